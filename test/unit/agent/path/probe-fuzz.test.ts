/** Gives damaged packets to the parsers of probes, traces and checks, which anybody on the network can reach. */
import assert from 'node:assert/strict';
import { isIP } from 'node:net';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Connection, type ConnectionWire } from '../../../../src/agent/path/connection.ts';
import {
  destinationOf,
  echoRequest,
  macText,
  neighbourRequest,
  type Packet,
  parseFrame,
  type Station,
  tcpFlag,
  tcpSegment,
} from '../../../../src/agent/path/packets.ts';
import { ipBytes } from '../../../../src/agent/path/wire.ts';
import { probeGreeting } from '../../../../src/checkers/greetings.ts';
import { readEchoReply } from '../../../../src/checkers/ping.ts';
import { Alive } from '../../../../src/checkers/poll.ts';
import { readPacket } from '../../../../src/trace/packet.ts';
import { Tally } from '../../../../src/trace/tally.ts';
import { fc } from '../../../support/random.ts';

/** Most values are lengths, protocols and types that lead a parser further. */
const byte = fc.oneof(
  fc.nat(255),
  fc.nat(8),
  fc.constantFrom(17, 43, 44, 58, 60, 129, 135, 136, 254, 255),
);

/** Yields one of the samples with some bytes changed, and sometimes cut short. */
function damaged(samples: readonly Buffer[]): fc.Arbitrary<Buffer> {
  const edits = fc.array(fc.tuple(fc.nat(), byte), { maxLength: 6 });
  return fc.tuple(fc.constantFrom(...samples), edits, fc.nat()).map(([sample, changes, cut]) => {
    const bytes = Buffer.from(sample);
    for (const [at, value] of changes) bytes[at % bytes.length] = value;
    return bytes.subarray(0, cut % (3 * bytes.length));
  });
}

const stationAt = (addr: string): Station => ({
  mac: Buffer.alloc(6, addr.slice(-1)),
  ip: ipBytes(addr),
});
const data = Buffer.alloc(24);
const segment = { fromPort: 80, toPort: 9, seq: 0, ack: 0, flags: tcpFlag.syn, data };

/** Returns a valid frame of each kind. Answers are made from questions by changing their type. */
function framesBetween(from: Station, to: Station): Buffer[] {
  const changed = (frame: Buffer, at: number, value: number) =>
    Buffer.from(frame).fill(value, at, at + 1);
  const tcp = tcpSegment(from, to, 0, segment);
  const question = neighbourRequest(from, to.ip, 0);
  const echo = echoRequest(from, to, 0, data);
  const quote = echoRequest(from, to, 0, tcpSegment(to, from, 0, segment).subarray(14));
  const withPriority = Buffer.concat([
    tcp.subarray(0, 12),
    Buffer.of(0x81, 0, 0, 0),
    tcp.subarray(12),
  ]);
  const others =
    to.ip.length === 4
      ? [changed(question, 21, 2), changed(echo, 34, 0), changed(quote, 34, 3)]
      : [changed(changed(question, 54, 136), 78, 2), changed(echo, 54, 129), changed(quote, 54, 1)];
  return [tcp, question, echo, withPriority, ...others];
}

for (const [family, prefix] of [
  [4, '192.0.2.'],
  [6, '2001:db8::'],
] as const) {
  const addr = `${prefix}1`;
  const [own, peer] = [stationAt(addr), stationAt(`${prefix}2`)];
  const samples = [...framesBetween(peer, own), ...framesBetween(own, peer)];
  const frames = damaged(samples);

  test(`IPv${family}: a path probe and a ping read only complete fields`, async () => {
    const kinds = new Set<string>();
    const property = fc.property(frames, (frame) => {
      const reply = readEchoReply(family, frame.subarray(family === 4 ? 14 : 54));
      if (reply !== null) kinds.add(`ping with ${reply.nonce.length} bytes`);
      const packet = parseFrame(frame);
      if (packet === null) return;
      kinds.add(packet.kind);
      assert.ok([4, 16].includes(packet.from.length));
      if (packet.kind === 'neighbour') assert.equal(packet.mac.length, 6);
      if (packet.kind === 'tcp') assert.equal(destinationOf(frame).length, packet.from.length);
    });
    await fc.assert(property, { numRuns: 10_000 });
    assert.deepEqual(kinds, new Set(['echo', 'neighbour', 'tcp', 'ping with 16 bytes']));
  });

  test(`IPv${family}: a trace reports only valid addresses`, async () => {
    assert.ok(samples.every((frame) => readPacket(frame) !== null));
    const decide = () => ({ reason: 'unfiltered', forwardedTo: null });
    const property = fc.property(fc.array(frames), (captured) => {
      const tally = new Tally({ addr, client: null, mac: macText(own.mac), decide });
      captured.forEach((frame, atMs) => tally.add(frame, atMs));
      const { flows, askers, answers } = tally.result();
      for (const one of [...askers, ...flows.map((flow) => flow.peer)]) assert.ok(isIP(one), one);
      for (const { mac } of answers) assert.match(mac, /^\w\w(:\w\w){5}$/);
    });
    await fc.assert(property, { numRuns: 2000 });
  });
}

test("a probe's connection survives any flags and numbers, and invents no data", async () => {
  const [own, server] = [stationAt('192.0.2.1'), stationAt('192.0.2.2')];
  const steps = fc.array(
    fc.record({ flags: fc.nat(31), seq: fc.nat(12), acked: fc.nat(6), size: fc.nat(8) }),
  );
  const property = fc.property(steps, async (segments) => {
    const base = { ...segment, kind: 'tcp', from: server.ip } as const;
    let deliver = (_packet: Packet): void => {};
    let ack = 0;
    const wire: ConnectionWire = {
      own,
      port: base.toPort,
      send: (frame) => assert.equal(parseFrame(frame)?.kind, 'tcp'),
      listen: (listener) => {
        deliver = listener;
        return () => {};
      },
      ask: (frame, match) => {
        ack = (frame.readUInt32BE(38) + 1) >>> 0;
        return Promise.resolve(match({ ...base, ack, seq: 2 ** 32 - 1 }));
      },
    };
    const connection = new Connection(wire, { ...server, port: base.fromPort, tag: 0 });
    assert.equal(await connection.knock(), 'accepted');
    const received: number[] = [];
    connection.establish().on('data', (chunk: Buffer) => received.push(...chunk));
    connection.end('ping');
    try {
      for (const { flags, seq, acked, size } of segments) {
        // Each byte is its own sequence number.
        const bytes = Buffer.from(Array.from({ length: size }, (_, at) => seq + at));
        deliver({ ...base, flags, seq, ack: (ack + acked) >>> 0, data: bytes });
        await nextTurn();
      }
    } finally {
      connection.abandon();
    }
    assert.deepEqual(received, [...received.keys()]);
  });
  await fc.assert(property, { numRuns: 1000 });
});

const greetings = [
  ['smtp', '220 ready\r\n', '421 too many\r\n'],
  ['ssh', 'notice\r\nSSH-2.0-x\r\n'],
  ['redis', '+PONG\r\n', '-LOADING data\r\n'],
  ['postgresql', 'R\0\0\0\x08\0\0\0\0', 'E\0\0\0\x12C57P03\0Mwait\0\0'],
  ['mysql', '\x02\0\0\0\x0a\0', '\x01\0\0\x02\xfe', '\x07\0\0\0\xff\x10\x04full'],
  ['mqtt', '\x20\x02\0\x03'],
  ['smb', '\0\0\0\x40\xfeSMB'],
] as const;

for (const [protocol, ...samples] of greetings) {
  test(`a check of ${protocol} turns any answer into a short, printable verdict`, async () => {
    const chunks = fc.array(damaged(samples.map((text) => Buffer.from(text, 'latin1'))));
    const property = fc.property(chunks, async (answer) => {
      const stream = new Duplex({ read: () => {}, write: (_chunk, _encoding, done) => done() });
      const patience = new AbortController();
      const target = { addr: '192.0.2.2', port: 1, stream };
      const verdict = probeGreeting(protocol, target, patience.signal).catch((error: unknown) => {
        assert.ok(error instanceof Alive);
        return error.message;
      });
      for (const chunk of answer) stream.emit('data', chunk);
      patience.abort();
      assert.match((await verdict) ?? '', /^\P{Cc}{0,200}$/u);
      stream.destroy();
    });
    await fc.assert(property, { numRuns: 500 });
  });
}
