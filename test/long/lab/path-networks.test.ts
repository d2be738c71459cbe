/** The path probes of a mirror with nginx, on networks that are unusual but work, and on some that do not. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { mirror, Site } from '../../../bench/path/site.ts';
import { portName } from '../../../src/lab/plan.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('the path probes of a mirror', { skip, timeout: 600_000 }, () => {
  const { name, vip, port } = mirror;
  let site: Site;
  before(async () => {
    site = await Site.up([mirror]);
    await site.start();
  });
  after(() => site?.lab.down());

  const sh = async (host: string, line: string): Promise<string> =>
    (await site.lab.host(host).exec(['sh', '-c', `exec 2>&1; ${line}; true`])).stdout;
  const verdict = () => sh('s1', `holdfast risk list ${name}`);
  const page = () =>
    sh(
      'clients',
      `curl --noproxy '*' -sm2 -o /dev/null -w '%{http_code}' ${vip}:${port}/holdfast-ready`,
    );
  const firewall = (host: string, rules: string) =>
    site.lab
      .host(host)
      .exec([
        'nft',
        `flush ruleset; table inet t { chain c { type filter hook input priority 0; ${rules} }; }`,
      ]);
  async function untilSaid(ask: () => Promise<string>, wanted: RegExp): Promise<void> {
    let said = '';
    await eventually('it', async () => wanted.exec((said = await ask()))).catch(() => null);
    assert.match(said, wanted);
  }
  async function configure(probe: string): Promise<void> {
    const xml = site.lab.host('s1').readFile(`/etc/holdfast/modules/${name}/conf/userconfig.xml`);
    site.lab
      .host('s1')
      .writeFile('/run/new.xml', xml.replace(/(<probe .*\/>)?<\/service>/, `${probe}</service>`));
    assert.doesNotMatch(
      await sh('s1', `holdfast config ${name} -f /run/new.xml -H s1,s2`),
      /error/,
    );
  }

  test("are not disturbed by the observer's firewall", async () => {
    await firewall(
      's2',
      `ct state established accept; ip saddr ${vip} meta l4proto tcp reject with tcp reset;`,
    );
    assert.match(await verdict(), /is protected\n.*s1 answers GET \/holdfast-ready from s2/);
    await firewall('s2', '');
  });

  test('leave no invalid packets for a firewall to log', async () => {
    await firewall('s1', 'ip protocol icmp ct state invalid counter drop;');
    assert.match(await verdict(), /is protected/);
    assert.match(await sh('s1', 'nft list ruleset'), /packets 0 /);
    await firewall('s1', '');
  });

  test('do not call a module down while clients pass a firewall that stops the probes', async () => {
    await firewall('s1', `ip saddr 10.50.0.2 tcp dport ${port} drop;`);
    assert.match(await verdict(), /is down/);
    await sh(
      'clients',
      `curl --noproxy '*' -s --http1.0 ${vip}:${port}/holdfast-ready --ignore-content-length ${vip}:${port}/`,
    );
    await untilSaid(verdict, /is at risk[^]*s2 cannot connect/);
    await firewall('s1', '');
    await site.untilProtected();
  });

  test("notice a wrong entry for the gateway in the server's own ARP table", async () => {
    const entry = `${site.gateway.address()} dev eth0`;
    await sh('s1', `ip neigh replace ${entry} lladdr 02:00:00:00:00:99 nud permanent`);
    assert.equal(await page(), '000');
    assert.match(await verdict(), /is at risk[^]*has a wrong entry/);
    await sh('s1', `ip neigh del ${entry}`);
    await site.untilProtected();
  });

  test('go through the gateway if the switch isolates the servers', async () => {
    const isolate = async (how: string) => {
      for (const host of site.cluster.hosts)
        await site.lab.switchExec([
          'bridge',
          'link',
          'set',
          'dev',
          portName(host.state, 0),
          'isolated',
          how,
        ]);
    };
    await sh(
      'clients',
      'sysctl net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0',
    );
    for (const host of site.cluster.hosts)
      await sh(host.name, `ip route add 10.50.0.0/30 via ${site.gateway.address()}`);
    await isolate('on');
    assert.match(await verdict(), /s1 answers GET \/holdfast-ready from s2/);
    await isolate('off');
    for (const host of site.cluster.hosts) await sh(host.name, 'ip route del 10.50.0.0/30');
  });

  test('come from a named observer, which sees a firewall that admits only the other server', async () => {
    await configure('<probe observer="s3"/>');
    await untilSaid(verdict, /is protected\n.*s1 answers GET \/holdfast-ready from s3/);
    await firewall('s1', `iifname eth0 ip saddr != 10.50.0.2 tcp dport ${port} drop;`);
    assert.equal(await page(), '000');
    assert.match(await verdict(), /is down[^]*s3 cannot connect to port 8001/);
    await firewall('s1', '');
  });

  test('leave the module at risk if they are switched off', async () => {
    await configure('<probe enabled="off"/>');
    await untilSaid(verdict, /is at risk[^]*HF-PATH-008/);
    await configure('');
    await site.untilProtected();
  });

  test('fail a live drill if the gateway does not follow, and the service returns', async () => {
    assert.match(await sh('s1', `holdfast drill --live --yes ${name}`), /s2 answers GET/);
    await site.untilProtected();
    const mac = site.lab.host('s1').mac();
    await sh('clients', `ip neigh replace ${vip} dev eth0 lladdr ${mac} nud permanent`);
    const said = await sh('s1', `holdfast drill --live --yes ${name}`);
    assert.match(said, /its virtual IP did not answer there: the router/);
    assert.match(await page(), /^20/);
  });

  test('keep `why` from naming a wait until clients are served', async () => {
    const why = () => sh('s2', `holdfast why ${name}`);
    await site.lab.power('s1');
    await untilSaid(why, /s2 took over .* clients are not known to be served, .*: the router/);
    assert.equal(await page(), '000');
    await sh('clients', `ip neigh del ${vip} dev eth0`);
    await untilSaid(why, /s2 took over .* clients waited up to [\d.]+ s/);
    assert.match(await page(), /^20/);
  });
});
