/** Tests addresses that a provider moves, behind a router that hears no announcements. A client is the judge. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { Pair } from '../../support/lab/pair-support.ts';
import { agentCommand, eventually, onAll, skip } from '../../support/lab/support.ts';
import { floatXml, vips } from '../../support/provider/fixtures.ts';
import { startProvider } from '../../support/provider/lab.ts';

const options = { skip, timeout: 240_000 };

async function world(t: TestContext, type: 'aws' | 'hetzner', module: string) {
  const lab = await Lab.up({ hosts: 2, subnets: 2, lans: 2, clientAddresses: 2 });
  t.after(() => lab.down());
  const path = join(lab.dir, 'register');
  mkdirSync(path);
  writeFileSync(join(path, 'holdfast-register'), '');
  const timing = { heartbeatMs: 100, lostCount: 8, leaseMs: 600, agentDeadlineMs: 15_000 };
  const cluster = await LabCluster.start(lab, { ...timing, arbiter: { type: 'directory', path } });
  const provider = await startProvider(lab, type, vips);
  const agent = (name: string) => cluster.client(lab.host(name));
  const until = async (what: string, look: () => Promise<string>, wanted: RegExp) => {
    let last = '';
    await eventually(
      what,
      async () => wanted.test((last = await look().catch(String))) || null,
      45_000,
    ).catch(async () => assert.fail(`no ${what}, but: ${last}\n${await cluster.story()}`));
  };
  const get = async (vip: string): Promise<string> => {
    const url = `http://${isIPv6(vip) ? `[${vip}]` : vip}:1080/`;
    const got = await lab.clients[0]?.exec(['curl', '--noproxy', '*', '-sgm1', url], {
      check: false,
    });
    return got?.stdout.trim() ?? '';
  };
  const verdictOf = async (name: string): Promise<string> => {
    const { verdict, risks = [] } = (await agent(name).module(module)).protection ?? {};
    return [verdict, ...risks.map(({ id, text }) => `${id} ${text}`)].join('\n');
  };
  return {
    ...{ lab, cluster, provider, agent, until },
    verdict: (wanted: RegExp) => until(`verdict ${String(wanted)}`, () => verdictOf('s1'), wanted),
    servedBy: (name: string) =>
      until(
        `answers of ${name}`,
        async () => (await onAll(vips, get)).join(),
        new RegExp(`^${name},${name}$`),
      ),
    /** Starts a float, which s1 holds. */
    float: async (element: string, script?: string): Promise<void> => {
      const folder = join(lab.dir, 'module');
      for (const sub of ['bin', 'conf']) mkdirSync(join(folder, sub), { recursive: true });
      writeFileSync(join(folder, 'conf/userconfig.xml'), floatXml(element));
      if (script) writeFileSync(join(folder, 'bin/move_clients'), script, { mode: 0o755 });
      await cluster.install(module, folder, {});
      for (const host of lab.hosts) {
        await host.spawn([toolPath(), 'serve', `name=${host.name}`, 'tcp=1080']);
        await cluster.startModule(module, [host]);
      }
    },
  };
}

test(
  'a mirror at AWS refuses a swap without permission, and survives a power pull',
  options,
  async (t) => {
    const { lab, cluster, provider, agent, verdict, servedBy } = await world(t, 'aws', 'db');
    const { api } = provider;
    const pair = Pair.of(lab, cluster);
    await provider.storeSecret(cluster);
    await onAll(lab.hosts, (host) => pair.mountData(host));
    await cluster.install('db', 'test/fixtures/modules/lab_pair', (xml) =>
      xml
        .replace('%VIP4%', vips[0])
        .replace('%VIP6%', vips[1])
        .replace('%TOOL%', toolPath())
        .replace('%TIMING%', 'vm')
        .replace('<interface name="eth0"', '<interface arrival="provider"')
        .replace('</service>', `${provider.element}$&`),
    );
    await pair.ready();
    await servedBy('s1');
    await verdict(/^protected/);

    api.mayWrite = false;
    await assert.rejects(
      agent('s1').swap('db', true),
      /on s2, AWS refuses ReplaceRoute.*UnauthorizedOperation/,
    );
    Object.assign(api, { mayWrite: true, secret: `${api.secret}2` });
    await provider.storeSecret(cluster);
    await verdict(/^protected/);

    api.failNext(api.moving, api.error(503, 'RequestLimitExceeded'));
    api.failNext(api.moving, api.error(500, 'InternalError'));
    await pair.a.power();
    await servedBy('s2');
    assert.doesNotMatch(pair.b.agentSaid() + (await pair.story(pair.b, 500)), /NOTAREAL|real\/key/);
  },
);

test("a float at Hetzner repairs a former holder's late request", options, async (t) => {
  const { lab, cluster, provider, agent, float, until, verdict, servedBy } = await world(
    t,
    'hetzner',
    'ip',
  );
  const { api } = provider;
  await float(provider.element.replace('/>', ' max_pause="2s"/>'));
  await verdict(/HF-PROVIDER-001.* on s2, the secret hetzner .* not been set/);
  await provider.storeSecret(cluster);
  await servedBy('s1');
  await verdict(/^protected/);

  // s2 is frozen in the middle of a move, and gets its answer when s1 has taken over.
  const assigned = api.holdNext(api.moving);
  await agent('s2').swap('ip', true);
  const answer = await assigned;
  await lab.pause('s2');
  await until('takeover', async () => (await agent('s1').module('ip')).float?.role ?? '', /holder/);
  answer();
  await lab.heal();
  await until('repair', async () => String(api.count(/"server":101/) > vips.length), /true/);
  await servedBy('s1');
  await verdict(/^protected/);
  assert.equal(api.count(/"server":102/), 1, 'a former holder goes on');

  const late = api.holdNext(api.moving);
  await agent('s2').swap('ip', true);
  const release = await late;
  await lab.power('s2');
  await servedBy('s1');
  // The agent that notices the late request is not the one that has taken over.
  lab.host('s1').kill(agentCommand);
  const lists = api.count(/GET \/v1\/floating_ips/);
  await until('check', async () => String(api.count(/GET \/v1\/floating_ips/) > lists + 1), /true/);
  const { onMove } = api;
  await new Promise<void>((landed) => {
    api.onMove = (addr, name) => onMove(addr, name).then(landed);
    release();
  });
  await servedBy('s1');
  assert.match(
    await cluster.cli(lab.host('s1'), ['events']),
    /again: 192.0.2.1 is assigned to server 102/,
  );
});

test(
  'a script moves a float, also after a partition, and gets verbs only on request',
  options,
  async (t) => {
    const { lab, cluster, provider, agent, float, verdict, servedBy } = await world(
      t,
      'hetzner',
      'ip',
    );
    const script = `#!/bin/sh
echo "$1" >>/run/calls
api() {
  echo "Authorization: Bearer $HOLDFAST_SECRET" | curl --noproxy '*' -fsS -H @- "$@"
}
ips=${provider.endpoint}/floating_ips
case $1 in
validate) [ ! -e /run/expired ] || { echo "$HOLDFAST_SECRET has expired"; exit 1; } ;;
check) [ "$(api $ips | grep -o "server.:$HOLDFAST_PROVIDER_ID" | wc -l)" = 2 ] ;;
*) for vip in $HOLDFAST_VIPS; do
     api -d "{\\"server\\":$HOLDFAST_PROVIDER_ID}" $ips/$((n += 1))/actions/assign || exit 1
   done ;;
esac
`;
    const element = (verbs: string): string =>
      `<provider secret="hetzner" ${verbs}><host name="s1" id="101"/><host name="s2" id="102"/></provider>`;
    await provider.storeSecret(cluster);
    await float(element(''), script);
    await servedBy('s1');
    await verdict(/^protected/);
    assert.ok(!lab.host('s2').exists('/run/calls'), 'the standby has run the script');

    await lab.partition(['s1'], ['s2']);
    await servedBy('s2');
    await lab.heal();
    await verdict(/^protected/);
    const holder = (await agent('s1').module('ip')).float?.holder ?? '';
    await servedBy(holder);
    assert.match(lab.host('s1').readFile('/run/calls'), /^(UP\n)+$/);

    const standby = lab.host(holder === 's1' ? 's2' : 's1');
    standby.writeFile('/run/expired', '');
    const xml = floatXml(element('check="on" validate="on" interval="2s"'));
    await onAll(['s1', 's2'], (name) => agent(name).applyConfig('ip', xml));
    await verdict(/HF-PROVIDER-009.*: \*\*\* has expired/);
    const env = { HOLDFAST_SECRET: provider.api.secret, HOLDFAST_VIPS: vips[0] };
    Object.assign(provider.api, { actionMs: 0 });
    await standby.exec(['sh', '-c', script], {
      env: { ...env, HOLDFAST_PROVIDER_ID: holder === 's1' ? '102' : '101' },
    });
    await servedBy(holder);
  },
);
