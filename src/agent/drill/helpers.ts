/**
 * An application may need another service of its server without saying so in its unit. In the
 * sandbox, such a helper is started by the first connection to one of its sockets.
 */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { execute } from '../../system/spawn.ts';
import { orNull } from '../../machine/places.ts';
import type { Listener } from '../../machine/listeners.ts';

/** A service may listen only some time after its start. */
const patience = { tries: 600, everyMs: 100 };

async function forward(client: Socket, at: Listener['at']): Promise<void> {
  const target = 'path' in at ? at : { port: at.port, host: client.localAddress ?? 'localhost' };
  for (let tries = 0; tries < patience.tries; tries++) {
    const helper = connect({ ...target, allowHalfOpen: true });
    if (await once(helper, 'connect').catch(() => null))
      return void pipeline(client, helper, client, () => undefined);
    await delay(patience.everyMs);
  }
  client.destroy();
}

async function listen(server: Server, at: Listener['at']): Promise<void> {
  if ('path' in at) {
    orNull(() => rmSync(at.path));
    server.listen({ ...at, readableAll: true, writableAll: true });
  } else server.listen(at.host === '*' ? { port: at.port } : { ...at, ipv6Only: at.host === '::' });
  await once(server, 'listening');
}

export async function startOnDemand(
  listeners: readonly Listener[],
  onStart: (unit: string, started: Promise<void>) => void,
): Promise<void> {
  const all = listeners.map((one) => ({ ...one, server: createServer({ allowHalfOpen: true }) }));
  for (const { unit, at, server } of all) {
    server.on('connection', (client) => {
      client.on('error', () => undefined);
      for (const one of all) if (one.unit === unit) one.server.close();
      onStart(
        unit,
        execute('systemctl', ['start', '--', unit]).then(() => forward(client, at)),
      );
    });
    // The socket may lie in a folder that only its service sees.
    await listen(server, at).catch(() => undefined);
  }
}
