/** Tests the real replication engine with peers and disks of other versions. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, createServer, type TLSSocket } from 'node:tls';
import {
  cannotRun,
  Engine,
  endWorld,
  makeWorld,
  treeOf,
  until,
  type World,
} from '../../support/native/replica-engine.ts';

const live = { skip: cannotRun, timeout: 120_000 };

/** The numbers and offsets of native/replica/wire/frames.h. */
const frames = { hello: 1, welcome: 2, refuse: 3 } as const;
const hello = { size: 72, version: 4, set: 8, node: 24, volumes: 28, epoch: 32, first: 40 };
const welcome = { size: 64, node: 48 };
/** The upper half of `flags`, in both frames. */
const upperFlags = 58;
const refusedVersion = 2;

async function engineFor(t: TestContext, name: string): Promise<Engine> {
  const world = await makeWorld();
  t.after(() => endWorld(world));
  return Engine.start(world, name);
}

function keysOf({ folder }: World): { cert: Buffer; key: Buffer; ca: Buffer } {
  const read = (name: string) => readFileSync(join(folder, `${name}.pem`));
  return { cert: read('cert'), key: read('key'), ca: read('ca') };
}

function send(socket: TLSSocket, type: number, body: Buffer): void {
  const head = Buffer.alloc(8);
  head.writeUInt32LE(type, 0);
  head.writeUInt32LE(body.length, 4);
  socket.write(Buffer.concat([head, body]));
}

/** Returns the first frame that arrives, or null if the connection ends before. */
function receive(socket: TLSSocket): Promise<{ type: number; body: Buffer } | null> {
  return new Promise((resolve) => {
    let bytes = Buffer.alloc(0);
    socket.on('data', (more: Buffer) => {
      bytes = Buffer.concat([bytes, more]);
      if (bytes.length < 8 || bytes.length < 8 + bytes.readUInt32LE(4)) return;
      resolve({ type: bytes.readUInt32LE(0), body: bytes.subarray(8) });
    });
    socket.on('error', () => undefined).on('close', () => resolve(null));
  });
}

/** Calls a secondary as a primary that speaks these versions. Returns the chosen one, or `refused`. */
async function call(world: World, lowest: number, highest: number): Promise<number | string> {
  const body = Buffer.alloc(hello.size);
  body.write('HFR1');
  body.writeUInt32LE(lowest, hello.version);
  body.writeUInt16LE(highest, upperFlags);
  body.write(world.set, hello.set, 'hex');
  for (const field of [hello.node, hello.volumes, hello.epoch, hello.first]) body[field] = 1;
  // The engine hangs up on a caller that a busy machine has delayed.
  for (let attempt = 0; attempt < 5; attempt++) {
    const socket = connect({ host: '127.0.0.1', port: world.port, ...keysOf(world) });
    send(socket, frames.hello, body);
    const answer = await receive(socket);
    socket.destroy();
    if (answer === null) continue;
    if (answer.type === frames.welcome) return answer.body.readUInt16LE(upperFlags) || lowest;
    assert.deepEqual([answer.type, answer.body.readUInt32LE(0)], [frames.refuse, refusedVersion]);
    return 'refused';
  }
  return 'no answer';
}

function reported(engine: Engine, state: string, reason?: string): Promise<void> {
  return until(`the peer is ${state}`, async () =>
    engine.events.some(({ values }) => values['state'] === state && values['reason'] === reason),
  );
}

test('a secondary chooses its own version among those of the primary', live, async (t) => {
  const engine = await engineFor(t, 'b');
  await engine.open({ role: 'second' });
  assert.equal(await call(engine.world, 3, 0), 3);
  assert.equal(await call(engine.world, 3, 9), 3);
  assert.equal(await call(engine.world, 2, 9), 3);
  assert.equal(await call(engine.world, 1, 2), 'refused');
  assert.equal(await call(engine.world, 8, 9), 'refused');
  await reported(engine, 'refused', 'version');
});

test('a primary names its versions, and refuses the choice of another one', live, async (t) => {
  const engine = await engineFor(t, 'a');
  const offers = new Set<string>();
  let choice = 9;
  const answer = async (socket: TLSSocket): Promise<void> => {
    const offer = (await receive(socket))?.body;
    if (offer === undefined) return;
    offers.add(`${offer.readUInt32LE(hello.version)} to ${offer.readUInt16LE(upperFlags)}`);
    const body = Buffer.alloc(welcome.size);
    body.writeUInt32LE(2, welcome.node);
    body.writeUInt16LE(choice, upperFlags);
    send(socket, frames.welcome, body);
  };
  const server = createServer(keysOf(engine.world), (socket) => void answer(socket));
  t.after(() => void server.close());
  await once(server.listen(engine.world.port, '127.0.0.1'), 'listening');
  await engine.open({ role: 'prim' });
  await reported(engine, 'refused', 'version');
  assert.ok(engine.events.every(({ values }) => values['state'] !== 'connected'));
  choice = 3;
  await reported(engine, 'connected');
  assert.deepEqual([...offers], ['3 to 3']);
});

function crc32c(bytes: Buffer): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}

test('a copy whose state a newer engine wrote is refused and left as it is', live, async (t) => {
  const engine = await engineFor(t, 'b');
  await engine.open({ role: 'second' });
  await engine.request('close');
  // The newer engine has written one of the two slots so far.
  const file = join(engine.state, 'super');
  const bytes = readFileSync(file);
  const slot = bytes.subarray(0, 4096);
  slot.write('HDFSUP03');
  slot.writeUInt32LE(0, 16);
  slot.writeUInt32LE(crc32c(slot), 16);
  writeFileSync(file, bytes);
  const before = await treeOf(engine.state);
  const refusal = { code: 'HF-MIRROR-043' };
  await assert.rejects(engine.open({ role: 'second' }), refusal);
  await assert.rejects(engine.open({ role: 'second', fullsync: 1 }), refusal);
  await assert.rejects(engine.open({ role: 'prim', force: 1 }), refusal);
  assert.deepEqual(await treeOf(engine.state), before);
  const { all } = await engine.status();
  assert.deepEqual([all['control_lowest'], all['control_highest']], ['1', '10']);
});
