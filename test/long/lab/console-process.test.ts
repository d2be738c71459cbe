/** Tests with real agents when the console runs, as whom, and what happens if it cannot. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { after, before, describe, test } from 'node:test';
import type { ConsoleCertificate, Invitation } from '../../../src/contract/answers/users.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { pidOf } from '../../../src/lab/tool.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

const consoleCommand = /console\.js/;
/** Prints the fingerprint of the certificate at an address. */
const look = `
const socket = require('node:tls').connect({ host: process.argv[1], port: 9443, rejectUnauthorized: false });
socket.on('secureConnect', () => { console.log(socket.getPeerCertificate().fingerprint256); socket.end(); });
socket.on('error', () => process.exit(1));`;

/** Accepts an invitation as the page does, and prints the status of the answer. */
const accept = `
const [host, secret] = process.argv.slice(1);
const body = JSON.stringify({ secret, password: 'correct horse battery' });
const headers = { 'content-type': 'application/json', 'content-length': body.length, 'sec-fetch-site': 'same-origin' };
const options = { host, port: 9443, path: '/console/invitation', method: 'POST', headers, rejectUnauthorized: false };
require('node:https').request(options, (answer) => console.log(answer.resume().statusCode)).end(body);`;

describe('the console', { skip, timeout: 120_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let a: Host;
  let b: Host;

  before(async () => {
    lab = await Lab.up({ hosts: 2, clients: 0 });
    cluster = await LabCluster.start(lab);
    [a, b] = cluster.hosts as [Host, Host];
  });
  after(async () => lab?.down());

  const consoles = (host: Host) =>
    host.processes().filter(({ command }) => consoleCommand.test(command));
  const alerts = async (host: Host): Promise<string> =>
    (await cluster.client(host).status()).alerts.map(({ message }) => message).join('\n');
  /** Returns the fingerprint that a browser on one server sees at the other, or null. */
  const seen = async (from: Host, at: Host): Promise<string | null> => {
    const found = await from
      .exec([process.execPath, '-e', look, at.address()])
      .catch(() => ({ stdout: '' }));
    return found.stdout.trim() || null;
  };

  test('runs on all servers as soon as one of them has invited somebody, and not as root', async () => {
    assert.deepEqual([...consoles(a), ...consoles(b)], []);
    const { fingerprint } = JSON.parse(
      await cluster.cli(a, ['console', 'invite', 'anna', '--json']),
    ) as Invitation;
    for (const [from, at] of [
      [a, b],
      [b, a],
    ] as const) {
      assert.equal(await eventually('the console to answer', () => seen(from, at)), fingerprint);
      const [process] = consoles(at);
      assert.ok(process !== undefined);
      const status = readFileSync(`/proc/${pidOf(process.id)}/status`, 'utf8');
      assert.match(status, /^Uid:(\t61100){4}$/m);
      assert.match(status, /^Gid:(\t61100){4}$/m);
      assert.match(status, /^Groups:\s*$/m);
      assert.match(status, /^CapEff:\t0+$/m);
      // With less priority than the applications, a login takes minutes on an overloaded server.
      assert.equal(getPriority(Number(pidOf(process.id))), 0);
    }
  });

  test('accepts an invitation once, on whichever server', async () => {
    const { secret } = JSON.parse(
      await cluster.cli(a, ['console', 'invite', 'ole', '--json']),
    ) as Invitation;
    const status = async (at: Host): Promise<string> =>
      (await a.exec([process.execPath, '-e', accept, at.address(), secret])).stdout.trim();
    assert.equal(await status(b), '200');
    assert.deepEqual([await status(a), await status(b)], ['403', '403']);
    assert.match(await cluster.cli(a, ['console', 'people']), /ole +monitor +yes/);
  });

  test('is started again after its end, and ends with its agent', async () => {
    const [former] = consoles(a);
    assert.equal(a.kill(consoleCommand), 1);
    await eventually('another process', async () => {
      const [process] = consoles(a);
      return process !== undefined && process.id !== former?.id ? true : null;
    });
    const [latter] = consoles(a);
    a.kill(agentCommand);
    await eventually('the end of the console', async () =>
      consoles(a).some(({ id }) => id === latter?.id) ? null : true,
    );
    await eventually('the console of the next agent', () => seen(b, a));
  });

  test('says what to do if another program has its port', async () => {
    // It takes the port as soon as the console leaves it.
    const squat = `
const server = require('node:net').createServer();
server.on('error', () => setTimeout(() => server.listen(9443), 20)).listen(9443);`;
    await b.spawn([process.execPath, '-e', squat]);
    assert.equal(b.kill(consoleCommand), 1);
    const text = await eventually('an alert', async () => {
      const found = await alerts(b);
      return found.includes('console') ? found : null;
    });
    assert.match(text, /port 9443 .* another program has it: `ss -ltnp/);
    b.kill(/createServer/);
    await eventually('the console to answer', () => seen(a, b));
  });

  test('shows the certificate of the operator if there is one', async () => {
    const own = JSON.parse(
      await cluster.cli(a, ['console', 'certificate', '--json']),
    ) as ConsoleCertificate;
    const make =
      'mkdir /etc/holdfast/console && cd /etc/holdfast/console && openssl req -x509 -newkey ec ' +
      '-pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ha.example -keyout key.pem -out cert.pem';
    await a.exec(['sh', '-c', make]);
    const shown = await eventually('the other certificate', async () => {
      const found = await seen(b, a);
      return found === null || found === own.fingerprint ? null : found;
    });
    const { from, fingerprint } = JSON.parse(
      await cluster.cli(a, ['console', 'certificate', '--json']),
    ) as ConsoleCertificate;
    assert.deepEqual([from, fingerprint], ['operator', shown]);
  });

  test('ends on all servers when the last person is removed', async () => {
    for (const name of ['anna', 'ole']) await cluster.cli(b, ['console', 'remove', name]);
    await eventually('the end of the consoles', async () =>
      consoles(a).length + consoles(b).length === 0 ? true : null,
    );
  });

  test('ends on a server that was removed from the cluster, because nobody tells it whom to let in', async () => {
    await cluster.cli(a, ['console', 'invite', 'eva']);
    await eventually('the consoles', async () => (await seen(a, b)) && (await seen(b, a)));
    const xml = await cluster.cli(a, ['cluster', 'config']);
    await cluster.client(a).applyClusterXml(xml.replaceAll(/ *<node name="s2"[^>]*>\n/g, ''));
    await eventually('the end of the console there', async () =>
      consoles(b).length === 0 ? true : null,
    );
    assert.equal(consoles(a).length, 1);
  });
});
