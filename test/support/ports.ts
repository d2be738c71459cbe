/**
 * Chooses ports for the servers of tests. A port that the kernel has chosen could go to any other
 * connection while its server is down, so these lie below the kernel's range.
 */
import { once } from 'node:events';
import { createServer, type ListenOptions, type Server } from 'node:net';

const [lowest, blockSize, blocks] = [20_000, 100, 120];
const reserved: number[] = [];

function listening(where: ListenOptions): Promise<Server | null> {
  const server = createServer().listen(where);
  return once(server, 'listening').then(
    () => server,
    () => null,
  );
}

/** An abstract socket keeps other test files out of a block until this process ends. */
async function reserveBlock(): Promise<void> {
  for (let tries = 0; tries < blocks; tries++) {
    const first = lowest + ((process.pid + tries) % blocks) * blockSize;
    const lock = await listening({ path: `\0holdfast-test-ports-${first}` });
    if (lock === null) continue;
    lock.unref();
    reserved.push(...Array.from({ length: blockSize }, (_, at) => first + at));
    return;
  }
  throw new Error('all ports for tests are taken');
}

/** Returns a port that is free on all addresses, and that no other test gets. */
export async function freePort(): Promise<number> {
  for (;;) {
    if (reserved.length === 0) await reserveBlock();
    const port = reserved.shift() ?? 0;
    const server = await listening({ port, host: '0.0.0.0' });
    if (server === null) continue;
    await once(server.close(), 'close');
    return port;
  }
}
