/** The objects of one cluster in a bucket, which are read and conditionally written by S3's API. */
import type { BucketConfig } from '../config/model.ts';
import { type AwsAnswer, AwsClient } from '../system/aws.ts';
import { HttpClient, type HttpRequest, NoAnswer } from '../system/http-client.ts';

export interface BucketAccess {
  readonly config: BucketConfig;
  readonly clusterId: string;
  /** Returns the present credentials. */
  readonly secret: () => string | null;
}

export interface StoredObject {
  readonly text: string;
  /** Its ETag, without quotes. */
  readonly tag: string;
  /** A rule of the bucket that would delete or copy it, or null. */
  readonly rule: string | null;
  /** True if the bucket keeps its former versions. */
  readonly isVersioned?: boolean;
}

/** HTTP wants quotes around a tag, but some versions of Ceph then never find it equal. */
export type TagForm = 'quoted' | 'bare';

export type Condition = { readonly 'If-Match': string } | { readonly 'If-None-Match': '*' };

/** Returns the condition that an object is still as it was read, or still missing. */
export function ifUnchanged(held: StoredObject | null, form: TagForm): Condition {
  if (held === null) return { 'If-None-Match': '*' };
  return { 'If-Match': form === 'quoted' ? `"${held.tag}"` : held.tag };
}

/** refused: the condition does not hold. busy: the write has collided, or came too soon. */
export type Written = 'written' | 'refused' | 'busy';

/** With these statuses, a request has certainly changed nothing. */
const rejections = new Set([301, 302, 307, 308, 400, 401, 403, 404, 405, 501]);

/** All methods reject with NoAnswer, at the latest at `byMs` of `performance.now()`. */
export class BucketStore {
  readonly http: HttpClient;
  readonly #aws: AwsClient;
  readonly #folder: string;
  readonly #region: string;

  constructor({ config, clusterId, secret }: BucketAccess) {
    this.http = new HttpClient({ caFile: config.caFile, maxAnswerBytes: 64 * 1024 });
    this.#aws = new AwsClient(this.http, { service: 's3', region: config.region, secret });
    this.#folder = `${config.url}/${clusterId}/`;
    this.#region = config.region;
  }

  /** Resolves with null only if the store itself says that the object is missing. */
  async get(key: string, byMs: number): Promise<StoredObject | null> {
    const request = { method: 'GET', headers: { 'Cache-Control': 'no-cache' } } as const;
    const first = await this.#send(key, byMs, request);
    // Among a million reads a month, some end with a server error, which is worth no alert.
    const answer = first.status >= 500 ? await this.#send(key, byMs, request) : first;
    if (isCopy(answer)) {
      throw new NoAnswer(
        'a cache or a replica has answered; use the URL of the store itself',
        false,
      );
    }
    if (answer.status === 404 && answer.code === 'NoSuchKey') return null;
    const { etag } = answer.headers;
    if (answer.status !== 200 || etag === undefined) throw this.#failure(answer);
    const isVersioned = (answer.headers['x-amz-version-id'] ?? 'null') !== 'null';
    const tag = etag.replace(/^"|"$/g, '');
    return { text: answer.text, tag, rule: ruleIn(answer), isVersioned };
  }

  async put(key: string, body: string, condition: Condition, byMs: number): Promise<Written> {
    const headers = { ...condition, 'Content-Type': 'application/json' };
    const answer = await this.#send(key, byMs, { method: 'PUT', headers, body });
    const { status, code } = answer;
    if (status === 200 && answer.headers.etag !== undefined) return 'written';
    if (status === 412 || code === 'NoSuchKey') return 'refused';
    if (status === 409 || status === 429) return 'busy';
    throw this.#failure(answer);
  }

  async delete(key: string, byMs: number): Promise<void> {
    await this.#send(key, byMs, { method: 'DELETE' });
  }

  async #send(key: string, byMs: number, request: Omit<HttpRequest, 'url' | 'limitMs'>) {
    const limitMs = byMs - performance.now();
    if (limitMs <= 0) throw new NoAnswer('it is too slow, or keeps refusing a write', false);
    return this.#aws.send({ ...request, url: this.#folder + key, limitMs });
  }

  #failure(answer: AwsAnswer): NoAnswer {
    const advice = adviceFor(answer, this.#region);
    const why = advice === null ? answer.summary : `${answer.summary}; ${advice}`;
    return new NoAnswer(why, !rejections.has(answer.status));
  }
}

function isCopy({ headers }: AwsAnswer): boolean {
  return (
    Number(headers.age) > 0 ||
    /\bhit\b/i.test(String(headers['x-cache'])) ||
    headers['x-amz-replication-status'] === 'REPLICA'
  );
}

function ruleIn({ headers }: AwsAnswer): string | null {
  if ('x-amz-expiration' in headers) return 'a lifecycle rule would delete its records';
  return 'x-amz-replication-status' in headers ? 'a replication rule copies its records' : null;
}

function adviceFor({ status, code, headers, text }: AwsAnswer, ownRegion: string): string | null {
  const named = headers['x-amz-bucket-region'] ?? /<Region>([^<]+)/.exec(text)?.[1];
  const region = /^[\w-]{1,64}$/.exec(String(named ?? ''))?.[0] ?? ownRegion;
  if (status >= 300 && status < 400) {
    const where = region === ownRegion ? '' : ` in the region ${region}`;
    return `redirects are not followed, so use the URL of the bucket${where}`;
  }
  if (status === 400 && region !== ownRegion) return `set region="${region}"`;
  if (code === 'NoSuchBucket') return 'create the bucket, and name it in the URL';
  // Without the right to list, S3 denies access to a missing object instead of saying so.
  if (code === 'AccessDenied') return 'the key needs s3:GetObject, s3:PutObject and s3:ListBucket';
  if (/AccessKeyId|SignatureDoesNotMatch|Token/.test(code)) return 'replace the credentials';
  if (status === 501) return 'the store does not support conditional writes';
  return code === '' && status < 500 ? 'this is not an answer of S3, so check the URL' : null;
}
