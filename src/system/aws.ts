/** Signs requests to AWS and to services that imitate it. Credentials come only from a secret. */
import aws4 from 'aws4';
import { messageOf } from '../errors.ts';
import { type HttpAnswer, type HttpClient, type HttpRequest, NoAnswer } from './http-client.ts';
import { linesOf, SecretProblem } from './secret.ts';

export interface AwsCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** What the tools and consoles of providers call the three parts. */
const labels = ['access key(?: id)?', 'secret(?: access)? key', 'session token'].map((words) =>
  `(?:aws )?${words}`.replaceAll(' ', '[ _-]?'),
);

/**
 * Reads `ID KEY [TOKEN]`, also with colons, commas or line ends between them, or what providers
 * hand out: a credentials file, shell variables, JSON or CSV. Throws SecretProblem.
 */
export function credentialsIn(secret: string | null): AwsCredentials {
  const lines = linesOf(secret).filter((line) => !/^\s*[#;]/.test(line));
  const parts = inTable(lines) ?? inSettings(lines.join('\n')) ?? inWords(lines.join(' ').trim());
  const [accessKeyId, secretAccessKey, sessionToken] = parts;
  if (!accessKeyId || !secretAccessKey || parts.length > 3) {
    throw new SecretProblem('it must contain an access key ID and its secret key, in that order');
  }
  if (/[^!-~]/.test(parts.join(''))) {
    throw new SecretProblem('a key contains a space, or a character that is not ASCII');
  }
  return { accessKeyId, secretAccessKey, ...(sessionToken ? { sessionToken } : {}) };
}

type Parts = readonly (string | undefined)[];

const unquoted = (text: string): string => text.trim().replace(/^(["'])(.*)\1$/, '$2');

function only<T>([first, ...others]: readonly T[]): T | undefined {
  if (others.length > 0) throw new SecretProblem('it contains several keys; keep only one');
  return first;
}

function inTable(lines: readonly string[]): Parts | null {
  const [head = [], ...rows] = lines.map((line) => line.split(/[,;\t]/).map(unquoted));
  const columns = labels.map((label) =>
    head.findIndex((title) => new RegExp(`^${label}$`, 'i').test(title)),
  );
  return columns[0] === -1 ? null : columns.map((column) => only(rows)?.[column]);
}

function inSettings(text: string): Parts | null {
  const parts = labels.map((label) => {
    const form = String.raw`(?<![a-z]|secret[ _-])${label}"?[ \t]*[=:][ \t]*("[^"\n]*"|'[^'\n]*'|[^\s{]\S*?(?=;?(?:\s|$)))`;
    const values = Array.from(text.matchAll(new RegExp(form, 'gi')), ([, value = '']) => value);
    return only(values.map((value) => unquoted(value).replaceAll('\\/', '/')));
  });
  return parts.some((part) => part !== undefined) ? parts : null;
}

/** The first separator decides, so that a secret key may contain the other ones. */
function inWords(text: string): Parts {
  const separator = /^[^\s:,;]+\s*([:,;])/.exec(text)?.[1] ?? /\s+/;
  return text.split(separator).map(unquoted);
}

export interface AwsOptions {
  readonly service: 's3' | 'ec2';
  readonly region: string;
  /** Is called for each request, so that new credentials apply at once. */
  readonly secret: () => string | null;
}

export interface AwsAnswer extends HttpAnswer {
  /** The code of an error, such as `NoSuchKey`, or an empty text. */
  readonly code: string;
  /** The status, code and message in one line, without any credentials. */
  readonly summary: string;
}

/** Services tolerate at least five minutes, so a smaller difference never explains a refusal. */
const skewMs = 60_000;

export class AwsClient {
  readonly #http: HttpClient;
  readonly #options: AwsOptions;
  /** How far the clock of the service is ahead of this server's. */
  #aheadMs = 0;

  constructor(http: HttpClient, options: AwsOptions) {
    this.#http = http;
    this.#options = options;
  }

  /**
   * Settles like `HttpClient.send`. If a service whose clock differs refuses a request, it is signed
   * again with that service's time, so that a wrong clock prevents no takeover.
   */
  async send(request: HttpRequest): Promise<AwsAnswer> {
    const deadlineMs = performance.now() + request.limitMs;
    const assumedMs = this.#aheadMs;
    const answer = await this.#sendSigned(request);
    const aheadMs = Date.parse(answer.headers.date ?? '') - Date.now();
    const isSkewed = Math.abs(aheadMs - assumedMs) > skewMs;
    if (!isSkewed || ![400, 401, 403].includes(answer.status)) return answer;
    this.#aheadMs = aheadMs;
    return this.#sendSigned({ ...request, limitMs: deadlineMs - performance.now() });
  }

  async #sendSigned(request: HttpRequest): Promise<AwsAnswer> {
    const { service, region } = this.#options;
    const credentials = this.#credentials();
    const { method, body = '' } = request;
    const { host, origin, pathname, search } = new URL(request.url);
    const date = new Date(Date.now() + this.#aheadMs).toISOString().replace(/[:-]|\.\d+/g, '');
    const dated = { ...request.headers, 'X-Amz-Date': date };
    const unsigned = {
      service,
      region,
      method,
      host,
      body,
      path: pathname + search,
      headers: dated,
    };
    const { path, headers } = aws4.sign(unsigned, credentials) as typeof unsigned;
    const answer = await this.#http.send({ ...request, url: origin + path, headers });
    const field = (name: string): string => {
      const text = new RegExp(`<${name}>([^<]*)`).exec(answer.text)?.[1] ?? '';
      return text.replace(/&(?:#3[49]|quot|apos);/g, "'").replace(/[\s\p{Cc}]+/gu, ' ');
    };
    const code = field('Code');
    let summary = `HTTP ${answer.status} ${code}: ${field('Message')}`;
    for (const part of Object.values(credentials) as string[])
      summary = summary.replaceAll(part, '…');
    return { ...answer, code, summary: summary.slice(0, 300).replace(/[ :.]+$/, '') };
  }

  #credentials(): AwsCredentials {
    try {
      return credentialsIn(this.#options.secret());
    } catch (error) {
      throw new NoAnswer(`its secret cannot be used: ${messageOf(error)}`, false);
    }
  }
}
