/** Stores what a server knows about the keys of its cluster, and replaces its own key, so that any crash is harmless. */
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, renameSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import * as z from 'zod';
import type { KeyState } from '../../contract/answers/keys.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { ifMissing, replaceFile, syncDirectory } from '../../system/durable.ts';
import type { Paths } from '../../system/paths.ts';
import { checkPair, keyFiles, type NodeKeys } from '../certificates/pki.ts';
import { firstState, MembersForm, SecretsForm } from './state.ts';

export interface StoredKeys {
  readonly state: KeyState;
  /** The ids in the last cluster.xml that this server has followed. They show when a server is removed. */
  readonly ids: readonly number[];
}

const StoredForm = MembersForm.extend({ format: z.literal(1), ids: z.array(z.int()) });

/** Replaces a file unless it has this content. Rejects with HF-CLUSTER-015. */
export async function storeText(file: string, text: string): Promise<void> {
  try {
    if ((await ifMissing(readFile(file, 'utf8'), '')) === text) return;
    await replaceFile(file, text, 0o600, { temporary: `${file}.tmp` });
  } catch (cause) {
    throw new HoldfastError('HF-CLUSTER-015', { file, reason: messageOf(cause) }, null, cause);
  }
}

function parsed<Value>(file: string, text: string, form: z.ZodType<Value>): Value {
  try {
    return form.parse(JSON.parse(text));
  } catch {
    // The cause might quote a secret.
    throw new HoldfastError('HF-KEYS-007', { file });
  }
}

/** Older versions read only the first line of this file, which never changes. */
const secretLines = (paths: Paths): string[] =>
  readFileSync(keyFiles(paths).secret, 'utf8').trim().split(/\s*\n/);

/** Throws HF-KEYS-007. */
export function readKeyState(paths: Paths): StoredKeys {
  const files = keyFiles(paths);
  const [first = '', present] = secretLines(paths);
  const secrets = present === undefined ? {} : parsed(files.secret, present, SecretsForm);
  const state = { ...firstState(first.toLowerCase()), ...secrets };
  if (!existsSync(files.members)) return { state, ids: [] };
  const text = readFileSync(files.members, 'utf8');
  const { members, clusterMs, ids } = parsed(files.members, text, StoredForm);
  return { state: { ...state, members, clusterMs }, ids };
}

/** The members come first, so that no crash leaves a new secret with a server that would tell it to a replaced one. */
export async function writeKeyState(paths: Paths, { state, ids }: StoredKeys): Promise<void> {
  const files = keyFiles(paths);
  const { members, clusterMs, secret, heartbeats } = state;
  await storeText(files.members, `${JSON.stringify({ format: 1, members, clusterMs, ids })}\n`);
  if (secret.version === 0) return;
  const [first] = secretLines(paths);
  await storeText(files.secret, `${first}\n${JSON.stringify({ secret, heartbeats })}\n`);
}

/** Makes this server's next key, and returns the public key in PEM format. */
export async function prepareKey(paths: Paths): Promise<string> {
  const { privateKey, publicKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
  await completeKey(paths);
  await storeText(keyFiles(paths).newKey, privateKey);
  return publicKey;
}

/** Puts the prepared key in use, with its certificate. Rejects with HF-CLUSTER-007 or -015. */
export async function installKey(paths: Paths, keys: NodeKeys, cert: string): Promise<void> {
  const files = keyFiles(paths);
  const pair = { cert, key: await ifMissing(readFile(files.newKey, 'utf8'), keys.key) };
  try {
    if (checkPair(pair, keys.caCert) !== keys.node) throw new Error('it is for another name');
  } catch (cause) {
    throw new HoldfastError('HF-CLUSTER-007', { reason: messageOf(cause) }, null, cause);
  }
  await storeText(files.newCert, cert);
  await completeKey(paths);
}

/** Moves a certified new key into its place. The agent also calls this before it reads its keys, in case of a crash. */
export async function completeKey(paths: Paths): Promise<void> {
  const { cert, key, newCert, newKey } = keyFiles(paths);
  const movesCert = existsSync(newCert);
  const movesKey =
    existsSync(newKey) &&
    new X509Certificate(readFileSync(movesCert ? newCert : cert)).checkPrivateKey(
      createPrivateKey(readFileSync(newKey)),
    );
  if (movesCert) renameSync(newCert, cert);
  if (movesKey) renameSync(newKey, key);
  if (movesCert || movesKey) await syncDirectory(paths.pki);
}
