/** Orders that this page has given, until somebody has seen how they ended. */
import { signal } from '@preact/signals';
import type { Operation } from '../../contract/answers/operation.ts';
import type { ModuleSummary } from '../../contract/answers/overview.ts';
import type { BackupProof } from '../../contract/backup.ts';
import type { Deployed } from '../../contract/deployment.ts';
import type { ExplainedDrill } from '../../contract/planned-work.ts';
import { gaveUp } from '../words.ts';
import { call, on, ofModule, Refusal, send } from './api.ts';
import type { Order } from './orders.ts';

export interface Given {
  readonly key: number;
  readonly title: string;
  readonly beganMs: number;
  /** `unclear` if the connection was lost before the server could report the end. */
  readonly state: 'running' | 'done' | 'failed' | 'unclear';
  readonly error: unknown;
}

export const given = signal<readonly Given[]>([]);
/** The operation can no longer be followed. It may go on. */
class Unfollowed extends Error {}

/** Successes leave the page by themselves. Everything else stays until somebody closes it. */
const doneMs = 6000;
const followMs = 15_000;
let count = 0;

export function dismiss(key: number): void {
  given.value = given.value.filter((one) => one.key !== key);
}

/**
 * Gives an order to a server, and follows it to its end, even if connections are cut in the
 * meantime. Never rejects: `given` shows how it went. Resolves with its result, or null if it
 * failed.
 */
export async function carryOut(node: string, module: string, order: Order): Promise<unknown> {
  const { method = 'POST', path, body } = order;
  const title = `${module} on ${node}: ${order.label.toLowerCase()}`;
  return await followed(title, node, () =>
    send(ofModule(node, module, path), {
      method,
      headers: { prefer: 'respond-async' },
      ...(body === undefined ? {} : { json: body }),
    }),
  );
}

/** Does the same for a POST to a path of the API on that server. */
export function post(title: string, node: string, path: string, json: object): Promise<unknown> {
  const headers = { prefer: 'respond-async' };
  return followed(title, node, () => send(on(node, path), { method: 'POST', headers, json }));
}

/** Does the same for any request that a server answers with an operation. */
async function followed(
  title: string,
  node: string,
  request: () => Promise<Response>,
): Promise<unknown> {
  const key = (count += 1);
  const own: Given = { key, title, beganMs: performance.now(), state: 'running', error: null };
  given.value = [...given.value, own];
  const end = (state: Given['state'], error: unknown = null): void => {
    // A success takes the place of the previous one, so that they do not pile up over the page.
    const kept = given.value.filter((one) => state !== 'done' || one.state !== 'done');
    given.value = kept.map((one) => (one.key === key ? { ...own, state, error } : one));
    if (state === 'done') setTimeout(() => dismiss(key), doneMs);
  };
  try {
    const answer = await request();
    const result = await resultOf(node, answer);
    end('done');
    return result ?? {};
  } catch (error) {
    // The server may have received the order even if its answer was lost.
    const isSure = error instanceof Refusal && error.status < 502;
    end(isSure ? 'failed' : 'unclear', error);
    return null;
  }
}

async function resultOf(node: string, answer: Response): Promise<unknown> {
  const text = await answer.text();
  const body = (text === '' ? null : JSON.parse(text)) as unknown;
  // An older server answers when it is done.
  if (answer.status !== 202) return body;
  let operation = body as Operation;
  while (operation.state === 'running') {
    operation = await ask(node, operation);
  }
  if (operation.error !== null) throw new Refusal(409, operation.error);
  const { verb, result } = operation;
  if (verb === 'start' || verb === 'restart') refuseStopped(result as ModuleSummary | null);
  if (verb === 'drill') refuseUnpassed(result as ExplainedDrill | null);
  if (verb === 'rehearse') refuseUnproven(result as BackupProof | null);
  if (verb === 'deploy') refuseUndone(result as Deployed | null);
  return result;
}

function refuseUndone(deployed: Deployed | null): void {
  // If both copies have files, nothing has failed: the page asks which of them counts.
  const [first, ...more] = deployed?.errors.filter(({ code }) => code !== 'HF-SETUP-008') ?? [];
  if (first === undefined) return;
  const hint = [
    first.hint,
    ...more.map(({ message }) => `Also, ${message.replace(/\.$/, '')}.`),
  ].join(' ');
  throw new Refusal(409, { ...first, hint });
}

function refuseUnpassed(report: ExplainedDrill | null): void {
  if (report === null || report.outcome === 'passed') return;
  throw new Refusal(409, {
    code: report.reason?.code ?? '',
    message: report.text,
    hint: report.remedy,
  });
}

function refuseUnproven(proof: BackupProof | null): void {
  if (proof?.error) throw new Refusal(409, proof.error);
}

/** The order to start was carried out, but nobody would call it done if the application has failed at once. */
function refuseStopped(module: ModuleSummary | null): void {
  if (module === null || !gaveUp(module)) return;
  const message = `the application does not start: ${module.why.at(-1)}`;
  const hint = `The log of ${module.name} shows what its scripts printed`;
  throw new Refusal(409, { code: '', message, hint });
}

/** Returns the newest state of an operation. A server that does not answer is asked again. */
async function ask(node: string, operation: Operation): Promise<Operation> {
  try {
    return await call<Operation>(on(node, `/operations/${operation.id}?waitMs=${followMs}`));
  } catch (error) {
    // The agent was restarted, or the session has ended.
    if (error instanceof Refusal && [401, 403, 404].includes(error.status)) throw new Unfollowed();
    await new Promise((resolve) => setTimeout(resolve, 500));
    return operation;
  }
}
