/** A web server among the clients of a lab, which receives the alerts of its cluster. */
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import type { Message } from '../../../src/alerts/message.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { eventually } from './support.ts';

export const hookPort = 8099;

/** Prints each request, and answers it a moment later, so that a killed agent misses some answers. */
const program = `
require('node:http').createServer(async (request, reply) => {
  let body = '';
  for await (const piece of request.setEncoding('utf8')) body += piece;
  console.log(JSON.stringify(JSON.parse(body)));
  setTimeout(() => reply.end(), 10);
}).on('clientError', (_error, socket) => socket.destroy()).listen(${hookPort}, () => console.log('null'));
process.on('unhandledRejection', () => null);`;

export interface Received extends Message {
  readonly receivedMs: number;
}

/**
 * Starts the receiver and makes it the channel `hook`. Returns the list to which it adds the messages.
 * With `chat`, it is also a channel for people, and adds their messages to that list.
 */
export async function receiveAlerts(
  cluster: LabCluster,
  attributes: string,
  name?: string,
  chat?: string[],
): Promise<Received[]> {
  const client = cluster.lab.clients[0] as Host;
  const { child } = await client.spawn([process.execPath, '-e', program]);
  assert.ok(child.stdout !== null);
  const received: Received[] = [];
  await new Promise((listening) =>
    createInterface(child.stdout as NodeJS.ReadableStream).on('line', (line) => {
      const message = JSON.parse(line) as Message | null;
      if (message === null) listening(null);
      else if ('mrkdwn' in message) chat?.push(...message.text.split('\n\n'));
      else received.push({ ...message, receivedMs: performance.now() });
    }),
  );
  const first = cluster.hosts[0] as Host;
  const json = { name: 'url', value: `http://${name ?? client.address()}:${hookPort}/` };
  await cluster.client(first).ask({ method: 'PUT', path: '/alerts/secret', json });
  const people = chat ? '<webhook name="chat" format="slack" secret="url"/>' : '';
  const alerts = `<alerts ${attributes}><webhook name="hook" secret="url"/>${people}</alerts></cluster>`;
  const xml = first.readFile('/etc/holdfast/cluster.xml').replace('</cluster>', alerts);
  await cluster.client(first).applyClusterXml(xml);
  for (const host of cluster.hosts) {
    await eventually(`the secret on ${host.name}`, async () =>
      (await cluster.cli(host, ['alert', 'list'])).includes('secrets: url') ? true : null,
    );
  }
  return received;
}
