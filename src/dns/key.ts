/** Reads a TSIG key from a file as `tsig-keygen` writes it. No message ever quotes the file. */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { constants, open } from 'node:fs/promises';
import { hostName } from '../config/values.ts';
import { HoldfastError } from '../errors.ts';

export interface TsigKey {
  readonly name: string;
  /** The name of the algorithm in messages, and that of its hash in node:crypto. */
  readonly algorithm: string;
  readonly hash: string;
  /** Unlike a buffer, this object does not show the secret if it is logged. */
  readonly secret: KeyObject;
}

const fileMax = 16 * 1024;
/** RFC 8945 forbids the use of MD5. */
const algorithms = /^hmac-(sha(?:1|224|256|384|512))$/;
const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=|[A-Za-z0-9+/]{4})$/;
/** Quoted texts come first, because a secret may contain "//". */
const tokens = /"[^"]*"|\/\*[^]*?\*\/|(?:#|\/\/).*|[{};]|[^\s{};"]+/g;

/** Throws HF-DNS-001. */
export function parseKey(text: string, file: string): TsigKey {
  const wrong = (reason: string): Error => new HoldfastError('HF-DNS-001', { file, reason });
  const words = (text.match(tokens) ?? [])
    .filter((word) => !/^(?:#|\/[/*])/.test(word))
    .map((word) => word.replaceAll('"', ''));
  const valueOf = (keyword: string, before: readonly (string | undefined)[]): string => {
    const values = words.filter(
      (_, at) => words[at - 1]?.toLowerCase() === keyword && before.includes(words[at - 2]),
    );
    if (values.length > 1) throw wrong('it contains more than one key');
    if (values[0] === undefined) throw wrong(`it has no "${keyword}" statement`);
    return values[0];
  };
  const name = hostName(valueOf('key', [undefined, ';']))?.replace(/\.$/, '');
  if (name === undefined) throw wrong('the name of the key is not a DNS name');
  const algorithm = valueOf('algorithm', ['{', ';']).toLowerCase();
  const hash = algorithms.exec(algorithm)?.[1];
  if (hash === undefined) {
    throw wrong('the algorithm is not hmac-sha1, -sha224, -sha256, -sha384 or -sha512');
  }
  const secret = valueOf('secret', ['{', ';']).replace(/\s/g, '');
  if (!base64.test(secret)) throw wrong('the secret is not in base64');
  return { name, algorithm, hash, secret: createSecretKey(Buffer.from(secret, 'base64')) };
}

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist on this server',
  EACCES: 'it may not be read',
};

/** Rejects with HF-DNS-001. */
export async function readKey(file: string): Promise<TsigKey> {
  const text = await readSmallFile(file).catch((error: NodeJS.ErrnoException) => {
    const reason = reasons[error.code ?? ''] ?? error.message;
    throw new HoldfastError('HF-DNS-001', { file, reason });
  });
  return parseKey(text, file);
}

async function readSmallFile(file: string): Promise<string> {
  // Opening a named pipe would otherwise wait for a writer.
  const handle = await open(file, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stat = await handle.stat();
    if (!stat.isFile()) throw new Error('it is not a regular file');
    if (stat.size > fileMax) throw new Error('it is too large for a key');
    return await handle.readFile('utf8');
  } finally {
    await handle.close();
  }
}
