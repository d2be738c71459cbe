/**
 * Follows docs/operate/servers.md and backup.md on real agents, while a farm and a mirror serve clients: one server is
 * renamed, one gets other addresses, one is removed and joins again, and the first one is lost and comes back from its backup.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import { setMacros } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import { toolPath } from '../../src/lab/tool.ts';
import { packageRoot } from '../../src/system/version.ts';
import { dir, module, Pair, type Writer } from '../support/lab/pair-support.ts';
import { assertUnharmed, everybody, eventually, onAll, skip } from '../support/lab/support.ts';

const farm = 'web';
const program = join(packageRoot, 'dist/programs/holdfast.js');
const patienceMs = 120_000;
const caKey = '/etc/holdfast/pki/ca.key';

describe('servers come, change their name and go', { skip, timeout: 600_000 }, () => {
  let pair: Pair;
  let s3: Host;
  let loads: readonly LoadGenerator[] = [];
  let writer: Writer;
  /** In the folder of the lab, which all servers see, and which is removed with it. */
  let backup: string;

  /** A renaming replaces every agent, which on a busy machine takes longer than the lab allows a command. */
  const cli = async (host: Host, ...words: string[]): Promise<string> =>
    (await host.exec([process.execPath, program, ...words], { timeoutMs: 240_000 })).stdout;
  const client = (host: Host) => pair.cluster.client(host);

  /** The farm of the fixture, without the groups that name servers. */
  const farmXml = (xml: string): string =>
    setMacros(xml.replaceAll(/ *<group name="(shares|cascade)">[^]*?<\/group>\n/g, ''), {
      VIP4: pair.lab.vip(2),
      VIP6: pair.lab.vip(2, 6),
      PORTS: '20',
      TOOL: toolPath(),
    });

  async function joinThird(through: Host, at = through.address()): Promise<void> {
    const { token } = await client(through).issueToken();
    const words = [at, '--token', token, '--node', 's3'];
    await cli(s3, 'cluster', 'join', ...words, '--lan', `net1=${s3.address()}`);
    await pair.cluster.startAgent(s3);
  }

  async function farmHas(host: Host, members: readonly string[]): Promise<void> {
    const look = async (): Promise<true | null> => {
      const status = (await client(host).module(farm)).farm;
      return status?.members.toSorted().join() === members.join() ? true : null;
    };
    await eventually(`the farm to have ${members.join()}`, look, patienceMs);
  }

  /** Checks that neither the clients nor the mirror notice a change. */
  async function unnoticed(work: () => Promise<void>): Promise<void> {
    const epoch = async () => (await pair.status(pair.a)).pair?.record?.epoch;
    const former = await epoch();
    await onAll(loads, (load) => load.mark('change'));
    await work().catch(async (cause: unknown) => {
      throw new Error(`${String(cause)}\n${await pair.cluster.story()}`, { cause });
    });
    await onAll(loads, (load) => everybody(load));
    for (const load of loads) assertUnharmed(await load.stats());
    await pair.goesOn(writer, 10, patienceMs);
    await pair.becomes(pair.a, 'PRIM Ready', patienceMs);
    await pair.becomes(pair.b, 'SECOND Ready', patienceMs);
    assert.equal(await epoch(), former, await pair.stories());
  }

  /** Moves s2 from one address to another, and takes the first one away at once. */
  async function readdress(former: string, addr: string): Promise<void> {
    const { b } = pair;
    await b.exec(['sysctl', '-qw', 'net.ipv4.conf.all.promote_secondaries=1']);
    await b.exec(['ip', 'addr', 'add', `${addr}/16`, 'dev', b.device()]);
    assert.match(await cli(b, 'cluster', 'readdress', 's2', addr), /no longer used/);
    await eventually('replication to have left the former address', async () => {
      const port = (await pair.status(b)).replica?.port;
      const filter = `src ${former} and ( sport = ${port} or dport = ${port} )`;
      return (await b.exec(['ss', '-Htn', 'state', 'established', filter])).stdout === '' || null;
    });
    await b.exec(['ip', 'addr', 'del', `${former}/16`, 'dev', b.device()]);
  }
  const otherAddress = (): string => pair.b.address().replace(/\d+$/, '22');

  before(async () => {
    pair = await Pair.up({
      more: ['s3'],
      clientAddresses: 40,
      // With this timing, a machine that stands still for a moment causes no takeover.
      edit: (xml) => xml.replace(/<heart\b[^>]*?(\/?)>/, '<heart servers="s1 s2" suspect="3s"$1>'),
    });
    s3 = pair.lab.host('s3');
    backup = join(pair.lab.dir, 'cluster.backup');
    const xml = await client(pair.a).clusterXml();
    const timing = '<lans pulse="100ms" slost_count="30" lease="2500ms" agent_deadline="30s">';
    await client(pair.a).applyClusterXml(xml.replace(/<lans[^>]*>/, timing));
    await Promise.all([pair.ready(), joinThird(pair.a)]);
    const all = [pair.a, pair.b, s3];
    await pair.cluster.install(farm, 'test/fixtures/modules/lab_farm', farmXml, all);
    await pair.cluster.startModule(farm, all);
    await pair.cluster.settled(farm, all);
    const ask = { kind: 'tcp', count: 20, intervalMs: 200, timeoutMs: 10_000 } as const;
    loads = [
      await pair.lab.load({ ...ask, server: pair.lab.vip(2), port: 2080 }),
      await pair.lab.load({ ...ask, server: pair.lab.vip(1), port: 1080, first: 20 }),
    ];
    await onAll(loads, (load) => everybody(load));
    writer = await pair.writer(pair.a);
  });
  after(async () => pair?.down());

  test('the primary, which has the key of the CA, is renamed from another server', async () => {
    await unnoticed(async () => {
      const said = await cli(s3, 'cluster', 'rename', 'S1', 'db1');
      assert.match(said, /db: its userconfig.xml gets the new name\n.*s1 is called db1 now/s);
    });
    const { node, id } = await client(pair.a).status();
    assert.deepEqual({ node, id }, { node: 'db1', id: 0 });
    const cert = new X509Certificate(pair.a.readFile('/etc/holdfast/pki/node.crt'));
    assert.doesNotMatch(`${cert.subject} ${cert.subjectAltName}`, /s1/);
    for (const host of [pair.a, pair.b]) {
      assert.match(host.readFile('/etc/holdfast/modules/db/conf/userconfig.xml'), /"db1 s2"/);
      assert.equal((await pair.status(host)).pair?.record?.primary, 'db1');
    }
    await farmHas(pair.b, ['db1', 's2', 's3']);
  });

  test('the secondary gets another address, which a new worker of its engine keeps', async () => {
    await unnoticed(async () => {
      await readdress(pair.b.address(), otherAddress());
      for (const host of [pair.b, pair.a]) {
        const engine = async () => (await pair.status(host)).replica?.engine ?? {};
        const { worker, addr_listen: listen, addr_peer: peer } = await engine();
        await host.exec(['kill', '-9', String(worker)]);
        const resumed = await eventually('the next worker', async () => {
          const now = await engine();
          return now['worker'] !== worker && now['peer'] === 'connected' ? now : null;
        });
        assert.deepEqual([resumed['addr_listen'], resumed['addr_peer']], [listen, peer]);
      }
    });
    await cli(pair.a, 'cluster', 'backup', backup);
  });

  test('a server of the mirror is not removed, but one of the farm is', async () => {
    await unnoticed(async () => {
      await assert.rejects(cli(s3, 'cluster', 'remove', 's2', '--force'), /HF-CLUSTER-050/);
      assert.match(await cli(s3, 'cluster', 'remove', 's3'), /can join a cluster again/);
      await pair.cluster.daemons.get('s3')?.ended;
    });
    await farmHas(pair.b, ['db1', 's2']);
    assert.equal(s3.exists('/etc/holdfast/pki'), false);
  });

  test('the lost first server returns from its backup, as the secondary', async () => {
    await onAll(loads, (load) => load.stop());
    await assert.rejects(cli(s3, 'cluster', 'restore', backup, '--force'), /still running/);
    await pair.a.power();
    const written = writer.last();
    rmSync(join(pair.lab.dir, 'disks', pair.a.name), { recursive: true });
    await pair.becomes(pair.b, 'ALONE Ready', patienceMs);
    assert.match(await cli(pair.b, 'cluster', 'restore', backup), /s2 has the key/);
    await joinThird(pair.b, otherAddress());

    await pair.a.boot();
    await pair.mountData(pair.a);
    assert.equal((await pair.sh(pair.a, `ls -A ${dir}`)).stdout, '');
    const said = await cli(pair.a, 'cluster', 'restore', backup);
    assert.match(said, /cluster.xml is that of s\d\ns2 has the key/);
    assert.equal(pair.a.exists(caKey), false);
    await pair.cluster.startAgent(pair.a);
    await onAll([module, farm], (name) => client(pair.a).command(name, 'start'));
    await client(s3).command(farm, 'start');
    await pair.becomes(pair.a, 'SECOND Ready', patienceMs);
    await pair.assertWritten(pair.a, written);
    await farmHas(pair.b, ['db1', 's2', 's3']);
  });

  test('the primary gets another address, and calls its secondary from there', async () => {
    const writing = await pair.writer(pair.b);
    await readdress(otherAddress(), pair.b.address());
    await pair.goesOn(writing);
    await pair.becomes(pair.b, 'PRIM Ready');
    await pair.becomes(pair.a, 'SECOND Ready');
  });
});
