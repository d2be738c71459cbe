/** Tests the choice of what is probed, the parser of frames, and TCP over a line that loses packets. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { Connection, type ConnectionWire } from '../../../../src/agent/path/connection.ts';
import {
  type Packet,
  parseFrame,
  type Segment,
  tcpFlag,
  tcpSegment,
} from '../../../../src/agent/path/packets.ts';
import { applicationPorts, serviceNames, targetsOf } from '../../../../src/agent/path/targets.ts';
import { againMs } from '../../../../src/agent/path/wire.ts';
import { config, parseModule } from '../../../support/config/fixtures.ts';
import { fc } from '../../../support/random.ts';

const vip = '10.0.0.100';
const moduleWith = (inner: string) =>
  parseModule(`<safe><service mode="farm">${inner.includes('<float') ? '' : '<float/>'}${inner}
    <vip><interface_list><interface><real_interface><virtual_addr addr="${vip}"/>
    </real_interface></interface></interface_list></vip></service></safe>`);

const services = [
  {
    unit: 'edge.service',
    aliases: [],
    main: { name: 'edged' },
    ports: [{ protocol: 'tcp', port: 7003, addrs: ['::'] }],
  },
] as never;
const others = [
  { service: { mode: 'mirror' }, user: { vars: { PORT: '5432' } }, checks: [] },
] as never;

/** Returns each port, with `!` if it is required, and with its request. */
function targets(inner: string, listening: Record<number, string>, proven: number[] = []): string {
  const sockets = Object.entries(listening).map(
    ([port, addr]) => ({ protocol: 'tcp', port: +port, addr, inode: 1 }) as const,
  );
  return targetsOf(config(moduleWith(inner)), vip, {
    listeners: sockets,
    application: applicationPorts(serviceNames(config(moduleWith(inner))), services),
    proven: new Set(proven),
    others,
  })
    .map(({ port, isRequired, request }) => {
      const what =
        request?.kind === 'http'
          ? request.path
          : request?.kind === 'greeting'
            ? request.protocol
            : undefined;
      return `${port}${isRequired ? '!' : ''}${what ?? ''}`;
    })
    .join(' ');
}

describe('what is probed', () => {
  const gate = (how: string) => `<farm><ready ${how}/></farm>`;

  test("the module's own request, and no unrelated service", () => {
    const page = gate('kind="http" port="81" path="/up"');
    assert.equal(targets(page, { 81: '::', 25: '::' }), '81!/up');
  });

  test('only a handshake with MariaDB, which would block the sender', () => {
    const greeting = (name: string) => gate(`kind="greeting" protocol="${name}" port="7"`);
    assert.equal(targets(greeting('mysql'), { 7: '::' }), '7!');
    assert.equal(targets(greeting('redis'), { 7: '::' }), '7!redis');
  });

  test('usual services if the module names none that clients could reach', () => {
    const listening = { 22: '::', 80: '0.0.0.0', 3306: '127.0.0.1', 7000: vip, 9000: '127.0.0.1' };
    assert.equal(targets(gate('kind="tcp" port="9000"'), listening), '80/ 7000');
  });

  test('a guessed service that has ended, unless it is probably unrelated', () => {
    assert.equal(targets('', {}, [389]), '389');
    assert.equal(targets('', { 25: '::' }, [25, 80]), '25 80/');
    assert.equal(targets('', { 80: '::' }, [25, 80]), '80/');
    assert.equal(targets('', { 5432: '::' }), '');
  });

  test('the ports of a tracked service, instead of usual ones', () => {
    for (const how of ['unit="edge"', 'exec="/usr/bin/killall -0 edged"'])
      assert.equal(targets(`<float><track name="a" ${how}/></float>`, { 80: '::' }), '7003');
  });

  test('the page of a track', () => {
    const track = '<float><track name="a" exec="curl -fk https://localhost:6444/livez"/></float>';
    assert.equal(targets(track, { 6444: '::' }), '6444!/livez');
  });

  test('the ports of <probe>, however they are separated', () => {
    for (const ports of ['7 65535', ' 7,65535', '7 ;\r\n65535, 7'])
      assert.equal(targets(`<probe ports="${ports}"/>`, { 80: '::' }), '7! 65535!');
    for (const wrong of [
      'ports="0"',
      'ports="65536"',
      `ports="${'1 '.repeat(17)}"`,
      'observer="x"',
    ])
      assert.equal(moduleWith(`<probe ${wrong}/>`).errors.length, 1, wrong);
  });
});

const station = (bytes: number, fill: number) => ({
  mac: Buffer.alloc(6, fill),
  ip: Buffer.alloc(bytes, fill),
});
const bare = { fromPort: 80, toPort: 9, seq: 0, ack: 0, flags: tcpFlag.ack, data: Buffer.alloc(0) };

test('a frame is read as it was built, and no damage makes the parser throw', async () => {
  const damage = fc.array(fc.tuple(fc.nat(70), fc.constantFrom(0, 1, 2, 6, 8, 58, 129, 136, 255)));
  await fc.assert(
    fc.property(
      fc.constantFrom(4, 16),
      fc.uint8Array(),
      damage,
      fc.nat(100),
      (size, bytes, edits, cut) => {
        const [from, segment] = [station(size, 1), { ...bare, data: Buffer.from(bytes) }];
        const frame = Buffer.concat([
          tcpSegment(from, station(size, 2), 0, segment),
          Buffer.alloc(6),
        ]);
        assert.deepEqual(parseFrame(frame), { kind: 'tcp', from: from.ip, ...segment });
        for (const [at, value] of edits) frame[at] = value;
        assert.doesNotThrow(() => parseFrame(frame.subarray(0, cut)));
      },
    ),
    { numRuns: 1000 },
  );
});

test('a connection carries both streams whole, despite losses, repeats and disorder', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const text = Buffer.from(Array.from({ length: 400 }, (_, at) => at).join());
  const server = station(4, 2);
  const firstSeq = 2 ** 32 - 700;
  const noise = fc.array(fc.tuple(fc.nat(text.length), fc.nat(600), fc.boolean()));
  await fc.assert(
    fc.property(noise, async (steps) => {
      const outgoing: Segment[] = [];
      const [atServer, atClient]: [Buffer[], Buffer[]] = [[], []];
      let deliver = (_packet: Packet): void => {};
      let ack = 0;
      const packet = (more: Partial<Segment>): Packet => ({
        kind: 'tcp',
        from: server.ip,
        ...bare,
        ack,
        ...more,
      });
      const wire: ConnectionWire = {
        own: station(4, 1),
        port: 9,
        send: (frame) => void outgoing.push(parseFrame(frame) as Segment),
        listen: (listener) => {
          deliver = listener;
          return () => {};
        },
        ask: async (frame, match) => {
          ack = ((parseFrame(frame) as Segment).seq + 1) >>> 0;
          return match(packet({ seq: firstSeq - 1, flags: tcpFlag.syn | tcpFlag.ack }));
        },
      };
      const connection = new Connection(wire, { ...server, port: 80, tag: 0 });
      assert.equal(await connection.knock(), 'accepted');
      connection.establish().on('data', (chunk: Buffer) => atClient.push(chunk));
      connection.write(text);
      const inOrder = [0, 400, 800, 1200].map((from) => [from, 400, false] as const);
      for (const [from, length, isLost] of [...steps, ...inOrder]) {
        t.mock.timers.tick(againMs);
        for (const { seq, data } of outgoing.splice(0)) {
          if (isLost || seq !== ack) continue;
          atServer.push(data);
          ack = (ack + data.length) >>> 0;
        }
        deliver(packet({ seq: (firstSeq + from) >>> 0, data: text.subarray(from, from + length) }));
      }
      await setImmediate();
      connection.abandon();
      assert.deepEqual([Buffer.concat(atServer), Buffer.concat(atClient)], [text, text]);
    }),
  );
});
