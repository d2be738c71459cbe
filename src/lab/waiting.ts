/** Clients that connect and then only wait, like one with a long query. They send no keepalives. */
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { Host } from './host.ts';

const script = `
const [port, count, ...addrs] = process.argv.slice(1);
let open = 0;
const closed = () => --open === 0 && console.log(Date.now());
const connect = (addr) => new Promise((resolve, reject) => {
  require('node:net').connect(Number(port), addr, resolve).on('error', reject).on('close', closed).resume();
});
(async () => {
  for (let made = 0; made < count; made++, open++) await connect(addrs[made % addrs.length]);
  console.log(open);
})();`;

export interface WaitingClients {
  /**
   * Resolves with the time of day, in ms, at which the last of them learned that its connection is gone, or with null if
   * some are still waiting after `limitMs`.
   */
  told(limitMs?: number): Promise<number | null>;
}

/** Opens `count` connections, to each of the addresses in turn. Resolves when all of them are established. */
export async function waitingClients(
  host: Host,
  addrs: readonly string[],
  port: number,
  count = addrs.length,
): Promise<WaitingClients> {
  const { child } = await host.spawn([
    // On a busy machine, the time would otherwise show when this process got a processor.
    'nice',
    '-n-15',
    process.execPath,
    '-e',
    script,
    `${port}`,
    `${count}`,
    ...addrs,
  ]);
  const lines = createInterface({ input: child.stdout as Readable })[Symbol.asyncIterator]();
  if (Number((await lines.next()).value) !== count) {
    throw new Error(`${host.name} cannot keep ${count} connections to ${addrs.join(' and ')}`);
  }
  const last = lines.next().then(({ done, value }) => (done === true ? null : Number(value)));
  return {
    told: (limitMs = 30_000) =>
      Promise.race([
        last,
        new Promise<null>((resolve) => setTimeout(resolve, limitMs, null).unref()),
      ]),
  };
}
