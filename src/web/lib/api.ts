/**
 * Requests to the console. All paths are relative to the page, so that it works below any path of a reverse
 * proxy. Those that begin with `api/v1/` are answered by the agent.
 */
import type { ErrorRecord } from '../../errors.ts';

/** What the server refused, in its own words. */
export class Refusal extends Error {
  readonly status: number;
  readonly code: string;
  readonly hint: string;
  /** The answer as a whole, for callers that expect more than one error. */
  readonly body: unknown;

  constructor(status: number, record: Partial<ErrorRecord>, body: unknown = null) {
    super(record.message ?? `The console answered with status ${status}.`);
    this.status = status;
    this.code = record.code ?? '';
    this.hint = record.hint ?? '';
    this.body = body;
  }
}

/**
 * Browsers send the cookie of a session to every port of a host, so the console also wants this value, which only its
 * own page can read. Several consoles may share one origin.
 */
const proofKey = `holdfast proof ${location.pathname}`;
let proof = '';
try {
  proof = localStorage.getItem(proofKey) ?? '';
} catch {
  // Without storage, the session ends with the page.
}

export function setProof(next: string): void {
  proof = next;
  try {
    localStorage.setItem(proofKey, next);
  } catch {
    // As above.
  }
}

export interface Call {
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly json?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** Called when the server reports that nobody is logged in, or that the session has ended. */
let onEnded: () => void = () => {};

export function whenEnded(listener: () => void): void {
  onEnded = listener;
}

/** Rejects with a Refusal if the server refuses, and with a TypeError if it does not answer. */
export async function call<T>(path: string, options: Call = {}): Promise<T> {
  const answer = await send(path, options);
  const text = await answer.text();
  return (text === '' ? null : JSON.parse(text)) as T;
}

/** Returns the answer once its headers have arrived. Rejects like `call`. */
export async function send(path: string, options: Call = {}): Promise<Response> {
  const { method = 'GET', json, signal } = options;
  const headers = { 'holdfast-proof': proof, ...options.headers };
  const answer = await fetch(path, {
    method,
    credentials: 'same-origin',
    cache: 'no-store',
    headers: json === undefined ? headers : { 'content-type': 'application/json', ...headers },
    ...(json === undefined ? {} : { body: JSON.stringify(json) }),
    ...(signal === undefined ? {} : { signal }),
  });
  if (answer.ok) return answer;
  const refusal = await refusalOf(answer);
  if (answer.status === 401 && path.startsWith('api/')) onEnded();
  throw refusal;
}

async function refusalOf(answer: Response): Promise<Refusal> {
  try {
    const body = (await answer.json()) as { error?: Partial<ErrorRecord> };
    return new Refusal(answer.status, body.error ?? {}, body);
  } catch {
    return new Refusal(answer.status, {});
  }
}

/** The path of the API on one server of the cluster. */
export function on(node: string, path: string): string {
  return `api/v1/nodes/${encodeURIComponent(node)}${path}`;
}

export function ofModule(node: string, module: string, path = ''): string {
  return on(node, `/modules/${encodeURIComponent(module)}${path}`);
}

/** Returns a sentence for people, whatever was thrown. */
export function sentenceOf(error: unknown): string {
  if (error instanceof Refusal) return error.message;
  return 'The server does not answer.';
}
