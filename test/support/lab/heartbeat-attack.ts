/**
 * Sends test heartbeats inside a lab namespace (their layout is in native/beat/wire.h). Arguments:
 *   record DEVICE COUNT   prints the heartbeats that are sent or received there, as one line of hex each
 *   replay TARGET         sends lines of hex from its standard input to a server
 *   forge TARGET CLUSTER  sends invalid heartbeats of six kinds to the cluster, ten of each
 */
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { createRequire } from 'node:module';
import { text } from 'node:stream/consumers';

interface Capture {
  open(device: string, filter: string, bufferBytes: number, buffer: Buffer): string;
  setMinBytes?(bytes: number): void;
  on(event: 'packet', listener: (bytes: number) => void): void;
}

const port = 4800;
/** Ethernet, IPv4 without options, UDP. */
const headBytes = 14 + 20 + 8;

function record(device: string, count: number): void {
  const { Cap } = createRequire(import.meta.url)('cap') as { Cap: new () => Capture };
  const buffer = Buffer.alloc(65_535);
  const capture = new Cap();
  let left = count;
  capture.on('packet', (bytes) => {
    process.stdout.write(`${buffer.toString('hex', headBytes, bytes)}\n`);
    left -= 1;
    if (left === 0) process.exit(0);
  });
  capture.open(device, `udp dst port ${port}`, 1024 * 1024, buffer);
  capture.setMinBytes?.(0);
}

async function send(target: string, datagrams: readonly Buffer[]): Promise<void> {
  const socket = createSocket('udp4');
  for (const datagram of datagrams) {
    // oxlint-disable-next-line no-await-in-loop
    await new Promise((done) => socket.send(datagram, port, target, done));
  }
  socket.close();
}

function header(cluster: string): Buffer {
  const bytes = randomBytes(80 + 24 + 16);
  bytes.writeUInt32LE(0x31424648, 0);
  bytes.set([1, 0, 1, 0], 4);
  Buffer.from(cluster, 'hex').reverse().copy(bytes, 8);
  bytes.set([1, 0, 0, 0], 16);
  return bytes;
}

function forged(cluster: string): readonly Buffer[] {
  const kinds = [
    () => randomBytes(120),
    () => header(cluster).subarray(0, 20),
    () => Buffer.concat([header(cluster), randomBytes(1300)]),
    () => Buffer.concat([header(cluster), randomBytes(60_000)]),
    () => header('0123456789abcdef'),
    () => header(cluster),
  ];
  return Array.from({ length: 10 }, () => kinds.map((make) => make())).flat();
}

const [verb = '', first = '', second = ''] = process.argv.slice(2);
if (verb === 'record') record(first, Number(second));
else if (verb === 'forge') await send(first, forged(second));
else {
  const lines = (await text(process.stdin)).trim().split('\n');
  await send(
    first,
    lines.map((line) => Buffer.from(line, 'hex')),
  );
}
