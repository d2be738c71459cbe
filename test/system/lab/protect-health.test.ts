/** Runs `protect` from end to end under systemd: for a farm, and for the preset that the manual shows. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { clientAddresses, curl, fromAllAddresses, unit } from '../../support/lab/contract/row.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const world = new World();
const write = (path: string, text: string): string => `cat >${path} <<'END'\n${text}\nEND\n`;
const holdfast = (words: string) => sh(world.primary, `holdfast ${words} 2>&1`, false);

/** Returns the servers that answer the clients of the farm. Rejects if one client gets an error. */
async function answering(path: string): Promise<string> {
  const pages = await sh(world.witness, fromAllAddresses(`-m 3 https://10.50.1.1${path}`));
  return [...new Set(pages.split('\n'))].sort().join();
}
const untilAnswering = (path: string, servers: string) =>
  world.until(async () => assert.equal(await answering(path), servers), 60_000);

/** As on most sites, port 80 only redirects, and so says nothing about the application. */
const site = `server { listen 80; return 301 https://$host$request_uri; }
server {
  listen 443 ssl; ssl_certificate /opt/site.pem; ssl_certificate_key /opt/site.pem;
  location = /static { alias /etc/hostname; }
  location / { proxy_pass http://127.0.0.1:9000/hostname; }
}`;

const manual = readFileSync(join(packageRoot, 'docs/operate/own-preset.md'), 'utf8');
const example = (language: string): string =>
  manual.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '';
const folder = '/etc/holdfast/presets/shop';
const ownPreset = `mkdir -p ${folder}; ${write(`${folder}/preset.json`, example('json'))}
  ${write(`${folder}/inspect`, example('sh'))} chmod +x ${folder}/inspect`;

describe('protect', { skip: lacksForSystemd('nginx', 'busybox-static') }, () => {
  before(() => world.up({ front: true }));
  after(() => world.down());

  test('a farm leaves out a member that fails or hangs, but not all that fail together', async () => {
    const { standby, witness } = world;
    await sh(witness, `for one in ${clientAddresses}; do ip addr add $one/16 dev eth0; done`);
    await world.onBoth(`${write('/etc/nginx/sites-available/default', site)}
      openssl req -x509 -newkey ed25519 -nodes -subj /CN=site -keyout - -out - >/opt/site.pem
      ${unit('app', 'ExecStart=/bin/busybox httpd -f -p 127.0.0.1:9000 -h /etc')}
      systemctl enable --now app nginx`);
    standby.writeFile('/opt/site.pem', world.primary.readFile('/opt/site.pem'));
    assert.match(await holdfast('protect nginx --vip 10.50.1.1'), /nginx is protected/);
    await untilAnswering('/', 's1,s2');

    await sh(standby, 'systemctl stop app');
    await untilAnswering('/', 's1');
    assert.equal((await world.shown('nginx')).verdict, 'atRisk');

    await sh(world.primary, 'systemctl stop app');
    await untilAnswering('/static', 's1,s2');
    await world.until(async () => assert.match(await world.inspected('nginx'), /answers 502/));
    await world.onBoth('systemctl start app');
    await world.untilProtected('nginx');

    assert.ok(standby.kill(/^nginx: worker/, 'SIGSTOP') > 0);
    await untilAnswering('/', 's1,s2');
    assert.match(await holdfast('unprotect nginx'), /nginx is removed/);
  });

  test('a failed installation names the service that it has stopped', async () => {
    await sh(
      world.primary,
      `${unit('good', 'ExecStart=/bin/sleep 999')}
      ${unit('bad', 'Type=oneshot', 'ExecStart=/bin/false')}; systemctl start good`,
    );
    const said = await holdfast('module install light -m both --set SERVICES=good,bad --start');
    assert.match(said, /`systemctl start good.service`/);
  });

  test('a faulty check reaches no server, and a replaced file keeps its mode', async () => {
    const till = '/etc/holdfast/presets/till';
    const files = [{ path: '/etc/till.conf', from: 'till.conf' }];
    await world.onBoth(`mkdir -p ${till}; cd ${till}; echo new >till.conf
      ${write('preset.json', JSON.stringify({ units: ['till'], directories: [], files }))}
      ${write('/opt/ready', '#!/bin/sh\ntrue')} chmod +x /opt/ready; ln -s /opt/ready .
      echo old >/etc/till.conf; chown 7:8 /etc/till.conf; chmod 640 /etc/till.conf
      ${unit('till', 'ExecStart=/bin/busybox httpd -f -p 7001')}; systemctl enable --now till`);
    assert.match(await holdfast('watch till'), /watched: .*the script presets\/till\/ready/);
    assert.match(await holdfast('protect till --vip 10.50.1.3 --timing vm'), /HF-RISK-146/);
    assert.match(await holdfast('risk accept HF-RISK-146 till'), /till is protected/);
    await world.onBoth('echo mistyped >>/opt/ready');
    assert.match(await holdfast("module update till -H '*'"), /HF-MODULE-053/);
    await world.onBoth('/etc/holdfast/modules/till/bin/presets/till/ready');
    await holdfast('unprotect till');
    const file = await sh(world.standby, 'stat -c %u:%g:%a /etc/till.conf; cat /etc/till.conf');
    assert.equal(file, '7:8:640\nold');
  });

  test("the manual's preset refuses what is unsafe, and its data survives a power cut", async () => {
    const { primary, standby, witness } = world;
    await world.onBoth(`mkdir -p /srv/shop /srv/uploads /etc/shop /opt/shop/plugins
      ${write('/usr/local/bin/shopctl', '#!/bin/sh\nexec cat /etc/shop/$2')}
      chmod +x /usr/local/bin/shopctl; touch /srv/shop/health; ln -s ../uploads /srv/shop
      cd /etc/shop; echo /srv/uploads >uploads; echo always >flush
      ${unit('shop', 'ExecStart=/bin/busybox httpd -f -p 7000 -h /srv/shop')}
      systemctl enable --now shop`);
    await sh(primary, `${ownPreset}; touch /opt/shop/plugins/tax`);
    const protect = () => holdfast('protect shop --vip 10.50.1.2 --timing vm');
    const refusal = await protect();
    assert.match(refusal, /s1 is not ready: .*inspect gave no answer: cat: .*plugins/);
    assert.match(refusal, /s2 is not ready: It lacks the preset/);

    await world.onBoth(`${ownPreset}; echo tax >/etc/shop/plugins`);
    assert.match(await protect(), /needs the plug-in tax, which s2 lacks/);
    await sh(standby, 'touch /opt/shop/plugins/tax');
    assert.match(await protect(), /port 7000 \(http \/health\)[^]*shop is protected/);

    await sh(primary, 'echo post >>/etc/shop/plugins; echo never >/etc/shop/flush');
    const risks = await world.inspected('shop');
    assert.match(risks, /s2.*needs the plug-in post/);
    assert.match(risks, /confirms orders before it writes them/);
    await sh(primary, `echo '#!/bin/sh' >${folder}/inspect`);
    assert.match(await holdfast("module update shop -H '*'"), /HF-MODULE-055/);
    await sh(standby, `echo '#!/bin/sh' >${folder}/inspect`);
    assert.match(await holdfast("module update shop -H '*'"), /replaced +bin\/presets\/shop\/insp/);
    assert.match(await world.inspected('shop'), /the preset shop printed nothing/);

    await sh(primary, 'echo picture >/srv/uploads/new');
    await primary.power();
    const upload = () => sh(witness, `${curl} -m 3 http://10.50.1.2:7000/uploads/new`);
    await world.until(async () => assert.equal(await upload(), 'picture'));
  });
});
