/** Tests that Mosquitto, with the library of its preset, confirms only what it has saved. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Host, HostProcess } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { builtFile } from '../../../src/native/load.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const store = '/run/store';
const config = `user root
allow_anonymous true
persistence true
persistence_location ${store}/
log_dest file /run/broker.log
listener 1883
listener 8883
certfile /run/cert.pem
keyfile /run/key.pem
listener 9001
protocol websockets
`;

/** Publishes argv[1] to the topic `t` over a WebSocket, with QoS 1, and ends at the PUBACK. */
const overWebSocket = `
const socket = require('net').connect(9001, '127.0.0.1');
const send = (...bytes) => socket.write(Buffer.from([0x82, 0x80 | bytes.length, 0, 0, 0, 0, ...bytes]));
const text = [...Buffer.from(process.argv[1])];
socket.write('GET / HTTP/1.1\\r\\nHost: localhost\\r\\nUpgrade: websocket\\r\\nConnection: Upgrade\\r\\nSec-WebSocket-Protocol: mqtt\\r\\nSec-WebSocket-Version: 13\\r\\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\\r\\n\\r\\n');
socket.on('data', (data) => {
  if (data[0] === 0x48) send(0x10, 13, 0, 4, ...Buffer.from('MQTT'), 4, 2, 0, 60, 0, 1, 119);
  if (data[2] === 0x20) send(0x32, 5 + text.length, 0, 1, 116, 0, 1, ...text);
  if (data[2] === 0x40) process.exit(0);
});
socket.on('close', () => process.exit(1));`;

const publishers = {
  'QoS 1': ['mosquitto_pub', '-q', '1', '-t', 't', '-m'],
  'QoS 2': ['mosquitto_pub', '-q', '2', '-t', 't', '-m'],
  TLS: 'mosquitto_pub -h localhost -p 8883 --cafile /run/cert.pem -q 1 -t t -m'.split(' '),
  WebSocket: [process.execPath, '-e', overWebSocket],
};
const subscriber = ['mosquitto_sub', '-c', '-i', 'reader', '-q', '1', '-t', 't'];

/** Commands that make every save fail, each in its own way. */
const spoilers = {
  'a full disk': `cat /dev/zero >${store}/ballast; truncate -s -12K ${store}/ballast`,
  'a failed flush': 'touch /run/fail-flush',
  'a failed sync': 'touch /run/fail-sync',
  'a failed close': 'touch /run/fail-close',
  'a failed rename': 'touch /run/fail-rename',
  'a lack of memory': 'touch /run/fail-malloc',
  'a plug-in that alone can save': 'touch /run/fail-sync /run/fail-beside-plugin',
};

describe('Mosquitto', { skip, timeout: 180_000 }, () => {
  let lab: Lab;
  let host: Host;
  before(async () => {
    lab = await Lab.up({ hosts: 1, clients: 0 });
    host = lab.host('s1');
    host.writeFile('/run/broker.conf', config);
    const request = 'openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=localhost';
    await host.exec([...request.split(' '), '-keyout', '/run/key.pem', '-out', '/run/cert.pem']);
    const faults = join(packageRoot, 'test/fixtures/disk/failing-save.cc');
    await host.exec(['g++', '-shared', '-fPIC', '-o', '/run/faults.so', faults]);
    await host.exec(['sh', '-ec', `mkdir ${store}; mount -t tmpfs -o size=64m store ${store}`]);
  });
  after(() => lab?.down());

  async function start(hasLibrary: boolean): Promise<HostProcess> {
    const preload = `LD_PRELOAD=${hasLibrary ? builtFile('holdfast-mosquitto.so') : ''} /run/faults.so`;
    const broker = await host.spawn(['env', preload, 'mosquitto', '-c', '/run/broker.conf']);
    await eventually('the broker', async () => {
      const { code } = await host.exec(['mosquitto_pub', '-t', 'other', '-n'], { check: false });
      return code === 0 || null;
    });
    return broker;
  }

  async function crash(...processes: HostProcess[]): Promise<void> {
    for (const one of processes) one.kill('SIGKILL');
    await Promise.all(processes.map(({ ended }) => ended));
  }

  /** Starts an empty broker with a subscriber that is connected, but hangs. Its messages stay in flight. */
  async function withSubscriber(hasLibrary: boolean, ...options: string[]): Promise<HostProcess[]> {
    await host.exec(['sh', '-c', `rm -rf ${store}/* /run/broker.log /run/fail-*`]);
    const broker = await start(hasLibrary);
    const reader = await host.spawn(['stdbuf', '-oL', ...subscriber, '-d', ...options]);
    let said = '';
    reader.child.stdout?.on('data', (text) => (said += text));
    await eventually('the subscription', async () => said.includes('SUBACK') || null);
    reader.kill('SIGSTOP');
    return [broker, reader];
  }

  /** Asserts that the client gets no confirmation while several saves fail. */
  async function assertWaits({ child }: HostProcess): Promise<void> {
    const failures = () => host.readFile('/run/broker.log').match(/Error saving/g)?.length ?? 0;
    const enough = failures() + 4;
    await eventually(
      'several attempts to save',
      async () => failures() >= enough || child.exitCode,
    );
    assert.equal(child.exitCode, null, 'the client did not wait for a save');
  }

  for (const [name, spoil] of Object.entries(spoilers)) {
    test(`${name}: the good store stays, and clients wait until a save succeeds`, async () => {
      const running = await withSubscriber(true);
      // Mosquitto checks the writing of messages, but not that of subscriptions, which come later.
      await host.exec(['mosquitto_sub', '-c', '-i', 'wordy', '-E', '-t', 'x'.repeat(30_000)]);
      const stalled = async (message: string) => {
        await host.exec(['sh', '-c', spoil]);
        const sender = await host.spawn([...publishers['QoS 1'], message]);
        await assertWaits(sender);
        return sender;
      };
      const mend = () => host.exec(['sh', '-c', `rm -f ${store}/ballast /run/fail-*`]);
      const first = await stalled('plum');
      await mend();
      assert.equal(await first.ended, 0);
      const second = await stalled('pear');
      // The broker tries to save once more when it is stopped.
      running[0]?.kill('SIGTERM');
      assert.equal(await running[0]?.ended, 0);
      await crash(second, ...running);
      await mend();
      const broker = await start(true);
      await host.exec([...publishers['QoS 1'], 'fig']);
      assert.equal((await host.exec([...subscriber, '-C', '2', '-W', '20'])).stdout, 'plum\nfig\n');
      await crash(broker);
    });
  }

  for (const [name, publisher] of Object.entries(publishers)) {
    test(`${name}: nothing is confirmed while saving fails, and a crash loses nothing`, async () => {
      const running = await withSubscriber(true);
      await host.exec(['mkdir', `${store}/mosquitto.db.new`]);
      const sender = await host.spawn([...publisher, 'plum']);
      await assertWaits(sender);
      await host.exec(['rmdir', `${store}/mosquitto.db.new`]);
      assert.equal(await sender.ended, 0);
      await crash(...running);
      const broker = await start(true);
      assert.equal((await host.exec([...subscriber, '-C', '1', '-W', '20'])).stdout, 'plum\n');
      await crash(broker);
    });
  }

  test('a message with QoS 2 is released only after a save, so a crash does not repeat it', async () => {
    const [first, reader] = await withSubscriber(true, '-q', '2', '-C', '1');
    assert.ok(first && reader);
    await host.exec([...publishers['QoS 2'], 'plum']);
    await host.exec(['mkdir', `${store}/mosquitto.db.new`]);
    reader.kill('SIGCONT');
    await assertWaits(reader);
    await host.exec(['rmdir', `${store}/mosquitto.db.new`]);
    assert.equal(await reader.ended, 0);
    await crash(first);
    const broker = await start(true);
    await host.exec([...publishers['QoS 2'], 'fig']);
    assert.equal((await host.exec([...subscriber, '-C', '1', '-W', '20'])).stdout, 'fig\n');
    await crash(broker);
  });

  test('a new subscriber gets all retained messages, even more than the library holds', async () => {
    const running = await withSubscriber(true);
    const publish = 'seq 150000 | mosquitto_pub -r -q 1 -t large/$n -s';
    await host.exec(['sh', '-ec', `for n in $(seq 12); do ${publish}; done`]);
    const sums = await host.exec(
      [
        'sh',
        '-c',
        `mosquitto_sub -N -t 'large/#' -C 12 -W 60 | cksum; for n in $(seq 12); do seq 150000; done | cksum`,
      ],
      { timeoutMs: 90_000 },
    );
    const [received, sent] = sums.stdout.split('\n');
    assert.equal(received, sent);
    await crash(...running);
  });

  for (const qos of ['1', '2']) {
    test(`a burst with QoS ${qos} survives a crash, with each message once and in order`, async () => {
      const running = await withSubscriber(true);
      await host.exec(['sh', '-c', `seq 300 | mosquitto_pub -l -q ${qos} -t t`], {
        timeoutMs: 90_000,
      });
      await crash(...running);
      const broker = await start(true);
      const { stdout } = await host.exec([...subscriber, '-C', '300', '-W', '20']);
      assert.equal(stdout, Array.from({ length: 300 }, (_, at) => `${at + 1}\n`).join(''));
      await crash(broker);
    });
  }

  test('without the library, a crash loses a confirmed message', async () => {
    const running = await withSubscriber(false);
    await host.exec([...publishers['QoS 1'], 'plum']);
    await crash(...running);
    const broker = await start(false);
    assert.equal((await host.exec([...subscriber, '-W', '1'], { check: false })).stdout, '');
    await crash(broker);
  });
});
