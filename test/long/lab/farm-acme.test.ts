/**
 * Runs the commands of docs/operate/acme.md with certbot. The authority is a pebble inside the lab,
 * which has no route to any other.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { read } from '../../support/house/source.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const vip = '10.50.1.1';
const authority = '10.50.0.3';
const name = 'www.example.com';
const [share = '', order = '', addRule = '', renew = '', ...untested] = [
  ...read('docs/operate/acme.md').matchAll(/^```sh\n([^]*?)^```/gm),
].map(([, block = '']) => block.replaceAll('10.0.0.', '10.50.0.'));

const pebble = {
  listenAddress: `${authority}:14000`,
  managementListenAddress: `${authority}:15000`,
  certificate: '/run/pebble.pem',
  privateKey: '/run/pebble.key',
  httpPort: 80,
  tlsPort: 443,
};
const startPebble = `cd /run
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble \\
    -addext subjectAltName=IP:${authority} -keyout pebble.key -out pebble.pem
  echo '${JSON.stringify({ pebble })}' >pebble.json
  exec >pebble.log 2>&1 </dev/null
  setsid pebble-challtestsrv -defaultIPv4 ${vip} -defaultIPv6 '' -dns01 127.0.0.1:8053 \\
    -management 127.0.0.1:8055 -http01 '' -https01 '' -tlsalpn01 '' &
  setsid env -i PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0 \\
    pebble -config pebble.json -dnsserver 127.0.0.1:8053 &`;

/** With these settings, every certificate is due at once. */
const certbotSettings = `server = https://${pebble.listenAddress}/dir
no-eff-email = true
force-renewal = true
no-random-sleep-on-renew = true
`;

const world = new World();
const curl = (words: string) => sh(world.witness, `curl -fsS --noproxy '*' -m 5 ${words}`);
/** certbot trusts nobody but this pebble. */
const type = (host: Host, commands: string) =>
  sh(host, `export REQUESTS_CA_BUNDLE=${pebble.certificate} no_proxy='*'\n${commands}`);

/** Returns the serial number of the valid certificate that a client gets at an address. */
async function serialAt(addr: string): Promise<string> {
  const options = `--cacert /run/root.pem --resolve ${name}:443:${addr} -w '%{certs}'`;
  const serial = /Serial Number:(.+)/.exec(await curl(`${options} https://${name}/`))?.[1];
  assert.ok(serial);
  return serial;
}

async function assertRenews(host: Host): Promise<void> {
  const former = await serialAt(host.address());
  await type(host, renew);
  await world.until(async () => assert.notEqual(await serialAt(host.address()), former), 20_000);
}

describe('ACME on a farm', { skip: lacksForSystemd('nginx', 'pebble', 'certbot') }, () => {
  before(async () => {
    await world.up({ front: true });
    await sh(world.witness, startPebble);
    const root = `https://${pebble.managementListenAddress}/roots/0`;
    await world.until(() => curl(`--cacert ${pebble.certificate} -o /run/root.pem ${root}`));
    for (const host of [world.primary, world.standby]) {
      host.writeFile(pebble.certificate, world.witness.readFile(pebble.certificate));
      host.writeFile('/etc/letsencrypt/cli.ini', certbotSettings);
    }
    await world.onBoth('echo page >/var/www/html/index.html; systemctl start nginx');
    await sh(world.primary, `holdfast protect nginx --vip ${vip} --ignore /etc/letsencrypt`);
  });
  after(() => world.down());

  test('each server gets a certificate, and the farm stays protected', async () => {
    assert.deepEqual(untested, []);
    await world.onBoth(share);
    // The authority has one address, so one of the two never gets its requests directly.
    for (const host of [world.primary, world.standby]) await type(host, order);
    await type(world.primary, addRule);
    await world.until(() => serialAt(vip), 20_000);
    await world.untilProtected('nginx');
  });

  test('a drained server renews its certificate', async () => {
    await sh(world.standby, 'holdfast farm drain s2');
    await assertRenews(world.standby);
  });

  test('a server renews its certificate while the other is down', async () => {
    await world.standby.power();
    await assertRenews(world.primary);
  });
});
