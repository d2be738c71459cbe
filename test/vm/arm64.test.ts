/**
 * An arm64 guest installs the package, and shares a mirror and a farm with an amd64 server, which
 * is not emulated. The guest has pages of 16 KiB at first, and then Linux 6.1 with pages of 4 KiB.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type AgentClient, connectAgent } from '../../src/client/client.ts';
import { setMacros } from '../../src/lab/cluster.ts';
import { Lab } from '../../src/lab/lab.ts';
import { packageFolder } from '../../src/module/package.ts';
import { packageRoot, version } from '../../src/system/version.ts';
import { DebianServer, packagesFolder, token } from '../package/servers.ts';
import { assertSingle } from '../support/lab/support.ts';
import { addWitness, slowCluster, slowModule } from './cluster.ts';
import { Guest, limitMs, until } from './guest.ts';
import { ledgerAt, unit } from './ledger.ts';
import { arm64 } from './qemu.ts';
import { Writer } from './writer.ts';

const engines = '/usr/lib/holdfast/current/build/Release';

/** Returns a script that prints what the observer notes with one of its hooks. */
const observing = (hook: string): string => `cd $(mktemp -d)
  unit=/sys/fs/cgroup/system.slice/app.service
  mkdir -p $unit; echo >key; echo >old; ln -s key link
  {
    printf 'watch\\t%s\\tapp.service\\nstart\\t%s\\n' $PWD/accesses $PWD/accesses
    for _ in $(seq 300); do [ -s accesses ] || sleep 1; done
    sh -c "echo 0 >$unit/cgroup.procs; cat $PWD/link >>old"
    rm lock
  } | ${engines}/holdfast-observer $PWD/lock /sys/fs/cgroup ${engines}/observer.bpf.o ${hook}
  cat accesses`;

describe('a cluster of an amd64 and an arm64 server', () => {
  let lab: Lab;
  let server: DebianServer;
  let guest: Guest;
  let writer: Writer;
  const serverAgent = (): AgentClient => connectAgent({ socketPath: server.agentSocket });

  before(async () => {
    lab = await Lab.up({ hosts: ['s1', 's2', 'w1'], lans: 2, clientAddresses: 40, xdpPass: false });
    guest = new Guest(lab.host('s2'), 'ext4');
    guest.platform = arm64('16k');
    server = await DebianServer.boot(lab.host('s1'));
    await Promise.all([server.install(), guest.create()]);
  });
  after(async () => {
    await server?.stop().catch(() => undefined);
    await lab?.down();
  });

  async function writeOnBoth(path: string, text: string): Promise<void> {
    server.writeFile(path, text);
    await guest.sh(`cat >${path}; sync`, text);
  }

  /** Runs a service in a ready-made module on both servers. */
  async function startModule(
    name: string,
    template: string,
    service: string,
    macros: Record<string, string>,
  ): Promise<void> {
    await writeOnBoth(`/etc/systemd/system/${name}.service`, service);
    const folder = join(packageRoot, 'modules', template);
    const xml = readFileSync(join(folder, 'conf/userconfig.xml'), 'utf8');
    for (const agent of [serverAgent(), guest.agent]) {
      await agent.installModule(name, await packageFolder(name, folder), true);
      await agent.applyConfig(name, slowModule(setMacros(xml, { ...macros, SERVICES: name })));
    }
    for (const agent of [serverAgent(), guest.agent]) await agent.command(name, 'start');
  }

  const reaches = (agent: AgentClient, wanted: string): Promise<void> =>
    until(`the state ${wanted}`, async () => {
      const { state, readiness } = await agent.module('ledger');
      assert.equal(`${state} ${readiness}`, `${wanted} Ready`);
      return true;
    });

  async function assertEqualCopies(primary: AgentClient, secondary: AgentClient): Promise<void> {
    await reaches(secondary, 'SECOND');
    await reaches(primary, 'PRIM');
    assert.deepEqual((await primary.verify('ledger')).differences, []);
  }

  async function assertObserves(): Promise<void> {
    for (const hook of ['kprobe', 'syscalls']) {
      const said = await guest.sh(observing(hook));
      assert.match(said, /^read \S+\/key\t\S+\/link$/m);
      assert.match(said, /^write \S+\/old\b/m);
    }
  }

  test('the guest installs the package, and joins the cluster', async () => {
    assert.equal(await guest.sh('uname -m; getconf PAGESIZE'), 'aarch64\n16384');
    await guest.copy(join(packagesFolder, `holdfast_${version}_arm64.deb`), 'holdfast.deb');
    await guest.sh('apt-get install -y ./holdfast.deb');
    const lans = `--lan front=${server.address(0)} --lan back=${server.address(1)}`;
    await server.sh(`holdfast cluster init --node s1 ${lans}`);
    await serverAgent().applyClusterXml(slowCluster(await serverAgent().clusterXml()));
    await addWitness(lab.host('w1'), serverAgent(), server.address());
    const secret = await token(server);
    await guest.sh(`holdfast cluster join ${server.address()} --token ${secret} --node s2`);
  });

  test('it gets a copy from the amd64 server', async () => {
    const program = readFileSync(join(packageRoot, 'test/fixtures/vm/ledger.mjs'), 'utf8');
    await writeOnBoth('/opt/ledger.mjs', program);
    await guest.sh('mkdir /srv/data');
    // These names sort differently as signed and as unsigned characters.
    await server.sh('mkdir /srv/data; cd /srv/data; for f in a é z; do seq 400000 >$f; done');
    await startModule('ledger', 'mirror', unit, { VIP: lab.vip(), LAN: 'back' });
    await serverAgent().prim('ledger', false);
    await assertEqualCopies(serverAgent(), guest.agent);
  });

  test('the verdict names the two architectures', () =>
    until('the risk', async () => {
      const { protection } = await serverAgent().module('ledger');
      return protection?.risks.some(({ id }) => id === 'HF-RISK-150') === true;
    }));

  test('after a power cut, it serves every acknowledged write', async (t) => {
    const client = lab.host('clients');
    const ask = async (script: string): Promise<string> =>
      (await client.exec(['sh', '-ec', script], { timeoutMs: limitMs })).stdout;
    writer = await Writer.start({ client, until, ask }, ledgerAt(lab.vip()));
    await server.power();
    await reaches(guest.agent, 'ALONE');
    assert.deepEqual(await writer.lost(), []);
    t.diagnostic(`none of ${writer.acknowledged.length} writes is lost`);
    await server.boot();
    await assertEqualCopies(guest.agent, serverAgent());
  });

  test('large, direct and mapped writes on pages of 16 KiB reach the other server', async (t) => {
    const said = await guest.sh(`cd /srv/data
      dd if=é of=direct bs=4M iflag=direct oflag=direct; dd if=direct of=cached bs=4M
      seq 400000 | cmp - cached
      mkdir fsx; ${engines}/replica_tool fsx fsx --seed 1 --seconds 15`);
    t.diagnostic(said);
    await assertEqualCopies(guest.agent, serverAgent());
  });

  test('the observer reads the registers of arm64', assertObserves);

  test('the amd64 server takes over, and the guest returns with Linux 6.1', async () => {
    await guest.cutPower();
    guest.platform = arm64('4k');
    await guest.boot();
    assert.match(await guest.sh('uname -r; getconf PAGESIZE'), /^6\.1\.\S+\n4096$/);
    assert.deepEqual(await writer.lost(), []);
    await assertEqualCopies(serverAgent(), guest.agent);
    await assertObserves();
  });

  test('in a farm of both, each client is answered by exactly one', async () => {
    const service = `[Service]\nExecStart=${engines}/lab_tool serve name=%H tcp=80\n`;
    await startModule('web', 'farm', service, { VIP: lab.vip(2), PORT: '80' });
    await until('the farm to be balanced', async () => {
      const { farm } = await guest.agent.module('web');
      return farm?.groups[0]?.buckets === 2048;
    });
    const sniffer = await lab.sniff();
    const pace = { count: 40, intervalMs: 3000, timeoutMs: 3000 };
    const clients = await lab.load({ kind: 'tcp', server: lab.vip(2), ...pace });
    await clients.until(({ clientsByServer }) => {
      const [one = 0, other = 0] = Object.values(clientsByServer);
      return one > 0 && other > 0 && one + other === pace.count;
    }, limitMs);
    await clients.stop();
    assertSingle(await sniffer.stop());
  });
});
