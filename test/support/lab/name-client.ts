/**
 * A client that knows only a name: `name-client DNS-SERVER NAME PORT`. It keeps an address for its TTL, as a resolver
 * does, and prints "MS ADDRESS" for each request that is answered.
 */
import { Resolver } from 'node:dns/promises';
import { get } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';

const [server = '', name = '', port = ''] = process.argv.slice(2);
const resolver = new Resolver({ timeout: 1000, tries: 1 });
resolver.setServers([server]);

function request(host: string): void {
  const options = { host, port, agent: false, signal: AbortSignal.timeout(2000) };
  get(options, (response) => {
    response.resume();
    if (response.statusCode === 200) process.stdout.write(`${Date.now()} ${host}\n`);
  }).on('error', () => undefined);
}

for (;;) {
  const [found] = await resolver.resolve4(name, { ttl: true }).catch(() => []);
  const untilMs = performance.now() + (found?.ttl ?? 0) * 1000;
  do {
    if (found !== undefined) request(found.address);
    await delay(20);
  } while (performance.now() < untilMs);
}
