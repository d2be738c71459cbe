/**
 * Gives a witness the member list, and renews its key. Each call uses a short connection of its own, may be repeated,
 * and rejects with a plain reason if the witness is silent or refuses.
 */
import { once } from 'node:events';
import {
  dialWitness,
  ownKeys,
  reasonOf,
  type WitnessOptions,
  witnessText,
} from './witness-dial.ts';
import {
  decodeReply,
  encodeOrder,
  encodeQuestion,
  type Order,
  ordersSinceVersion,
  type Reply,
} from './witness-wire.ts';

/** The witness does not list this server's key, or cannot read its list. It then answers no question either. */
export class NotListedByWitness extends Error {}

/** `outdated`: the witness has a later list. `unsupported`: it is too old for lists. `key` is the one that it showed. */
export async function tellMembers(
  options: WitnessOptions,
  text: string,
): Promise<{ outcome: 'stored' | 'outdated' | 'unsupported'; key: string }> {
  const { key, reply } = await send(options, 'storeMembers', text);
  if (reply === null) return { outcome: 'unsupported', key };
  return { outcome: reply.answer.outcome === 'won' ? 'stored' : 'outdated', key };
}

/**
 * Returns the fingerprint of the witness's present key, and its next public key in PEM format. That one is durable,
 * and stays the same until it is installed.
 */
export async function prepareWitnessKey(
  options: WitnessOptions,
): Promise<{ key: string; next: string }> {
  const { key, reply } = await send(options, 'prepareKey', '');
  if (reply === null) throw tooOld(options);
  return { key, next: reply.body };
}

/** Makes the witness use its next key with this certificate. The servers' member lists must have that key by then. */
export async function installWitnessCert(options: WitnessOptions, certPem: string): Promise<void> {
  const { reply } = await send(options, 'installCertificate', certPem);
  if (reply === null) throw tooOld(options);
}

const tooOld = (options: WitnessOptions): Error =>
  new Error(`${witnessText(options)}: it is too old to renew its key: update the witness`);

interface Exchange {
  readonly key: string;
  /** Null if the witness is too old for orders. */
  readonly reply: Reply | null;
}

async function send(options: WitnessOptions, order: Order, body: string): Promise<Exchange> {
  const { key, reply } = await exchange(options, encodeOrder(order, body)).catch((cause) => {
    throw new Error(`${witnessText(options)}: ${reasonOf(cause)}`, { cause });
  });
  if (reply === null || !('why' in reply.answer)) return { key, reply };
  const Failure = reply.isUnlisted ? NotListedByWitness : Error;
  throw new Failure(`${witnessText(options)}: ${reply.answer.why}`);
}

async function exchange(options: WitnessOptions, order: Buffer): Promise<Exchange> {
  let key = '';
  const socket = dialWitness(options, ownKeys(options), (shown) => {
    key = shown;
  });
  await once(socket, 'secureConnect');
  const late = () => socket.destroy(new Error(`no answer within ${options.timeLimitMs} ms`));
  const timer = setTimeout(late, options.timeLimitMs);
  const chunks: AsyncIterator<Buffer> = socket[Symbol.asyncIterator]();
  const ask = async (question: Buffer): Promise<Reply> => {
    socket.write(question);
    for (let received = Buffer.alloc(0); ;) {
      const chunk = await chunks.next();
      if (chunk.done === true) throw new Error('the connection was closed');
      received = Buffer.concat([received, chunk.value]);
      const reply = decodeReply(received);
      if (reply !== null) return reply;
    }
  };
  try {
    // Any answer names the witness's versions. An older one would mistake the order's body for questions.
    const first = await ask(encodeQuestion(0, { kind: 'read', module: '' }));
    if (first.highest < ordersSinceVersion) return { key, reply: null };
    return { key, reply: first.isUnlisted ? first : await ask(order) };
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
