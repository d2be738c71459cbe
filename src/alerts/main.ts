/**
 * The process that talks to the receivers of alerts. The agent starts it without root, and it ends with the agent. It
 * stores nothing: each job brings what it needs, and the agent repeats those that fail.
 */
import { allowDistantHosts } from '../system/outbound.ts';
import { openChannel } from './channels/open.ts';
import { callWatcher } from './channels/webhook.ts';
import type { Asked, Done, Job } from './job.ts';
import { asDeliveryError, type Deliver } from './message.ts';

/** By name. A channel stays open between attempts, because mail remembers which recipients already have a message. */
const channels = new Map<string, { readonly settings: string; readonly deliver: Deliver }>();

async function carryOut(job: Job): Promise<string> {
  if (job.kind === 'beat') return await callWatcher(job.url);
  const { channel, secret, messages } = job;
  const settings = JSON.stringify([channel, secret]);
  const known = channels.get(channel.name);
  const deliver = known?.settings === settings ? known.deliver : openChannel(channel, secret);
  channels.set(channel.name, { settings, deliver });
  return await deliver(messages);
}

async function answer({ number, job }: Asked): Promise<Done> {
  try {
    return { number, text: await carryOut(job), failure: null };
  } catch (cause) {
    const { message, isFinal, retryAfterMs } = asDeliveryError(cause);
    return { number, text: message, failure: { isFinal, retryAfterMs } };
  }
}

allowDistantHosts();
process.on(
  'message',
  (asked: Asked) => void answer(asked).then((result) => process.send?.(result)),
);
process.on('disconnect', () => process.exit(0));
