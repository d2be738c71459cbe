/** Tests an import against real agents: its trial, its routes and the security of its scripts. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Finding } from '../../../src/float/keepalived/ledger.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

describe('an import from keepalived', { skip, timeout: 240_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s1: Host;
  let s2: Host;
  before(async () => {
    lab = await Lab.up({ hosts: 2, lans: 2, clientAddresses: 1 });
    cluster = await LabCluster.start(lab, { heartbeatMs: 500, leaseMs: 1500 });
    [s1, s2] = [lab.host('s1'), lab.host('s2')];
  });
  after(() => lab?.down());

  const sh = async (host: Host, line: string) => (await host.exec(['sh', '-c', line])).stdout;
  const cli = (line: string) => cluster.cli(s1, line.split(' '));
  const until = (what: string, holds: () => Promise<boolean>) =>
    eventually(what, async () => (await holds()) || delay(300, null), 40_000);
  const alertsOf = async (host: Host) =>
    JSON.stringify((await cluster.client(host).status()).alerts);

  /** Each check is the script /run/NAME, with further settings. Returns what is left to do. */
  async function tasksOf(checks: Readonly<Record<string, string>>, more: string) {
    const definitions = Object.entries(checks).map(
      ([name, settings]) => `vrrp_script ${name} { script /run/${name}\ntimeout 20\n${settings} }`,
    );
    s1.writeFile(
      '/run/k.conf',
      `global_defs { enable_script_security\nscript_user root }
      ${definitions.join('\n')}
      vrrp_instance front { interface ${s1.device()}\n@s1 priority 110
        virtual_ipaddress { ${lab.vip()} }
        track_script { ${Object.keys(checks).join('\n')} }\n${more} }`,
    );
    const { tried, findings } = JSON.parse(
      await cli('import keepalived s1=/run/k.conf s2=/run/k.conf -o /run/out --replace --json'),
    ) as { tried: boolean; findings: Finding[] };
    assert.ok(tried, JSON.stringify(findings));
    return findings.filter(({ outcome }) => outcome === 'open').map(({ text }) => text);
  }

  test('a fault that only the other server has is named, and no dangerous script is run', async () => {
    const faults = {
      stops: ['echo "touch /run/ran; true || service keepalived stop" >>stops', /stops keepalived/],
      mode: ['chmod 644 mode', /not executable/],
      absent: ['rm absent', /absent does not exist/],
      shell: ['echo "#!/bin/none" >shell', /names \/bin\/none/],
      env: ['echo "#!/usr/bin/env none" >env', /needs an interpreter/],
      windows: [String.raw`printf '#!/bin/sh\r\n' >windows`, /CR LF/],
      private: ['chmod 700 private', /nobody may not run/],
      fails: ['echo exit 3 >>fails', /fails now \(exit status 3/],
      open: ['echo touch /run/ran >>open; chmod 777 open', /can change \/run\/open/],
      linked: ['mkdir -m 777 d; mv linked d; ln -s d/linked', /can change \/run\/d\./],
      circular: [`echo ping -c1 ${lab.vip()} >>circular`, /no server takes/],
    } as const;
    for (const [name, [damage]] of Object.entries(faults)) {
      for (const host of lab.hosts) host.writeFile(`/run/${name}`, '#!/bin/sh\n', 0o755);
      await sh(s2, `cd /run; ${damage}`);
    }
    const checks = Object.fromEntries(Object.keys(faults).map((name) => [name, '']));
    const tasks = await tasksOf({ ...checks, private: 'user nobody' }, 'notify_fault /run/stops');
    assert.ok(!s2.exists('/run/ran'), 'a dangerous script was run');
    for (const [name, [, cause]] of Object.entries(faults))
      assert.match(tasks.find((one) => one.startsWith(`On s2, the check ${name} `)) ?? name, cause);
    assert.match(tasks.at(-1) ?? '', /^On s2, the notify script stops keepalived/);
    assert.equal(tasks.length, Object.keys(faults).length + 1, tasks.join('\n'));
    const others = await tasksOf({ fails: 'user none' }, 'track_interface { none0 }');
    assert.match(others.join(), /no user none.*device none0 does not exist/);
  });

  test('routes follow the address, and a script that became insecure is not run', async () => {
    const gateway = '203.0.113.1';
    const list = 'ip -o route show table all proto 213';
    for (const host of lab.hosts) {
      host.writeFile('/run/well', '#!/bin/sh\n', 0o755);
      host.writeFile('/run/tell', `#!/bin/sh\necho $3 $(${list} | wc -l) >/run/told\n`, 0o755);
      await sh(host, `ip route add 10.9.0.0/16 dev ${host.device()}`);
    }
    const more = `notify /run/tell\nvirtual_ipaddress { 203.0.113.5/24 }
      virtual_routes { 10.9.0.0/16 dev ${s1.device()}\nblackhole 10.8.0.0/16
        src 203.0.113.5 to default gw ${gateway} table 7\nfd09::/64 dev ${s1.device()}
        10.7.0.0/16 via ${gateway} or 203.0.113.2 }`;
    assert.deepEqual(await tasksOf({ well: '' }, more), []);
    const routed = (what: string, counts: string) =>
      until(`the routes ${what}`, async () => {
        const seen = await Promise.all(lab.hosts.map((host) => sh(host, `${list} | wc -l`)));
        return seen.map(Number).join() === counts;
      });
    await cli('module install /run/out/front -H s1,s2');
    await cli('start front -H s1,s2');
    await routed('at the start', '6,0');
    await until(
      'the notification',
      async () => (await sh(s1, 'cat /run/told; true')) === 'MASTER 6\n',
    );
    await sh(s1, 'ip route flush table 7');
    await routed('after a flush', '6,0');
    assert.ok(s1.kill(agentCommand) > 0);
    await sh(s1, 'chmod 777 /run/tell /run/well');
    await routed('after a killed agent', '0,6');
    assert.match(await alertsOf(s1), /other than root/);
    assert.ok(s2.kill(/holdfastd|agent\.js/) > 0);
    await sh(s1, 'chmod 755 /run/well; echo never >/run/told');
    await routed('while Holdfast is dead', '6,6');
    await cluster.startAgent(s2);
    await routed('after its return', '6,0');
    assert.doesNotMatch(await alertsOf(s1), /front\.(reach|route)/);
    await sh(s1, 'echo "true || service keepalived stop" >>/run/well');
    const verdict = await cluster
      .client(s1)
      .ask({ method: 'POST', path: '/modules/front/inspect', json: {} });
    assert.match(JSON.stringify(verdict), /stops keepalived/);
    await cli('stop front -H s1,s2');
    await routed('after a stop', '0,0');
    assert.equal(s1.readFile('/run/told'), 'never\n');
    assert.match(await sh(s1, 'ip route'), /10\.9\.0\.0/);
  });

  test('a routed address floats on a named device without an alert', async () => {
    await cli(`float 198.51.100.9/32@${s1.device()} -m routed`);
    // An address in no network is reported after ten seconds.
    await delay(14_000);
    for (const host of lab.hosts) assert.doesNotMatch(await alertsOf(host), /routed/);
  });
});
