/** Finds the secrets that this server has, so that they can be removed wherever a log quotes them. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { keyFiles } from '../cluster/certificates/pki.ts';
import { parseClusterConfig } from '../config/cluster.ts';
import { decodeText } from '../config/text.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { moduleDirs } from '../module/name.ts';
import { credentialsIn } from '../system/aws.ts';
import { errnoOf } from '../system/durable.ts';
import type { Paths } from '../system/paths.ts';
import {
  isFreeText,
  isHarmless,
  isSecretName,
  references,
  secretLabel,
  secretNames,
  type Setting,
  shortChars,
} from './redact.ts';
import type { InstalledModule } from './setup.ts';

/** Larger files are programs or data. */
const maxBytes = 16 * 1024 * 1024;
const maxSecretChars = 4096;

function unlessMissing(file: string, cause: unknown): null {
  if (['ENOENT', 'ENOTDIR'].includes(errnoOf(cause))) return null;
  throw new HoldfastError('HF-DOCTOR-051', { file, reason: messageOf(cause) }, null, cause);
}

/** Returns null if there is no such text file. Rejects with HF-DOCTOR-051. */
export async function readIfThere(file: string): Promise<string | null> {
  try {
    const stats = await stat(file);
    if (!stats.isFile() || stats.size > maxBytes) return null;
    const bytes = await readFile(file);
    const text = decodeText(bytes) ?? bytes.toString();
    return text.startsWith('\x7fELF') ? null : text;
  } catch (cause) {
    return unlessMissing(file, cause);
  }
}

async function filesBelow(folder: string): Promise<readonly string[]> {
  const items = await readdir(folder, { withFileTypes: true }).catch((cause: unknown) =>
    unlessMissing(folder, cause),
  );
  const lists = (items ?? []).map(async (item) =>
    item.isDirectory() ? filesBelow(join(folder, item.name)) : [join(folder, item.name)],
  );
  return (await Promise.all(lists)).flat();
}

/** Rejects with HF-DOCTOR-051. */
export async function findSecrets(
  paths: Paths,
  modules: readonly InstalledModule[],
): Promise<readonly string[]> {
  const secrets: (readonly string[])[] = [];
  const search = async (files: readonly string[], find: (text: string) => readonly string[]) => {
    for (const file of files) secrets.push(find((await readIfThere(file)) ?? ''));
  };
  const copies = (folder: string, name: string) =>
    ['', '.previous', '.damaged'].map((ending) => join(folder, name + ending));
  const etc = await filesBelow(paths.etc);
  const isXml = (file: string): boolean => /\.xml[^/]*$/.test(file);
  await search(etc.filter(isXml), inXml);
  await search(
    [...etc.filter((file) => !isXml(file)), ...(await filesOfArbiter(paths))],
    inSettings,
  );
  await search(
    [
      keyFiles(paths).secret,
      ...etc.filter((file) =>
        /\/\.?(\w+[._-])?(pgpass|passw(or)?d|secret|token)(\.txt)?$/i.test(file),
      ),
    ],
    withParts,
  );
  await search([keyFiles(paths).secret], (text) => captured(text, /"([0-9a-f]{64})"/g));
  await search(copies(paths.state, 'alert-settings.json'), (text) =>
    stringsAfter(/"kind":"secret"[^{]*?"value"/, text).flatMap((value) => [
      ...withParts(value),
      ...accessKeyIn(value),
    ]),
  );
  await search(copies(paths.state, 'console.json'), (text) => [
    ...stringsAfter(/"clientSecret"|"password":\{[^{}]*?"value"/, text),
    ...stringsAfter(/"key"/, text).flatMap(inSettings),
  ]);
  for (const { name, config } of modules) {
    // The logs are older than the configuration in force, so the former ones count, too.
    const records = ['active.json', 'versions.json'].flatMap((file) =>
      copies(moduleDirs(paths, name).state, file),
    );
    await search(records, (text) => stringsAfter(/"xml"/, text).flatMap(inXml));
    await search(
      [config?.dns ?? []].flat().map(({ keyFile }) => keyFile),
      inSettings,
    );
  }
  return secrets.flat().map((one) => one.trim().slice(0, maxSecretChars));
}

async function filesOfArbiter(paths: Paths): Promise<readonly string[]> {
  const files: string[] = [];
  for (const file of [paths.clusterXml, paths.formerClusterXml]) {
    const arbiter = parseClusterConfig((await readIfThere(file)) ?? '').config?.arbiter;
    if (arbiter?.type === 'fence') files.push(...(await filesBelow(arbiter.path)));
    if (arbiter?.type === 'etcd' && arbiter.keyFile !== null) files.push(arbiter.keyFile);
  }
  return files;
}

const captured = (text: string, form: RegExp): string[] =>
  Array.from(text.matchAll(form), (match) => match.at(-1) ?? '');

/** Returns strings of JSON by their keys. It does not parse the whole text, so that a damaged file yields its secrets, too. */
function stringsAfter(key: RegExp, json: string): readonly string[] {
  return captured(
    json,
    new RegExp(String.raw`(?:${key.source}):("[^"\\]*(?:\\.[^"\\]*)*")`, 'g'),
  ).map((quoted) => {
    try {
      return JSON.parse(quoted) as string;
    } catch {
      return quoted.slice(1, -1);
    }
  });
}

/** Returns a secret with those of its parts that may be quoted alone, such as the path of a URL. */
function withParts(secret: string): readonly string[] {
  const parts = secret
    .split(/[\s/?&=:@;,"']+/)
    .filter((part) => part.length > 8 && isIP(part) === 0);
  return [
    ...secret.split('\n'),
    ...parts,
    ...inSettings(secret),
    ...captured(secret, /^https?:\S+\s+(\S+)/g),
  ];
}

function accessKeyIn(secret: string): readonly string[] {
  try {
    const { secretAccessKey, sessionToken = '' } = credentialsIn(secret);
    return [secretAccessKey, sessionToken].filter((part) => part.length >= 8);
  } catch {
    return [];
  }
}

/** Returns the private keys, and the values of settings such as `password=…`, in a script or a file of settings. */
function inSettings(text: string): readonly string[] {
  const keys = captured(text, /PRIVATE KEY-----([\w+/=\s]+)-----END/g).flatMap((body) =>
    body.split(/\s+/).filter((line) => line.length >= shortChars),
  );
  const settings = text.replace(/^[ \t]*#.*/gm, '');
  const values = captured(settings, new RegExp(`${secretLabel}(?=(.+))`, 'gi')).flatMap((rest) => {
    const quoted = /^(["'])(.*?)\1/.exec(rest)?.[2];
    return quoted === undefined ? [rest, rest.replace(/[\s;].*/, '')] : [quoted];
  });
  return [...keys, ...values, ...captured(text, /:\/\/[^\s:/]*:([^\s/]+)@/g)];
}

const entities: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

function unescaped(value: string): string {
  return value.replace(/&(#?)(\w+);/g, (all, isNumber: string, name: string) => {
    const point = Number(`0${name}`);
    return isNumber !== '' && point <= 0x10ffff
      ? String.fromCodePoint(point)
      : (entities[name] ?? all);
  });
}

/** It uses no parser, so that it also finds what is in a comment or in a file with errors. */
function inXml(xml: string): readonly string[] {
  const tags = captured(xml, /<\w+((?:\s+[\w:-]+\s*=\s*(?:"[^"]*"|'[^']*'))+)/g).map(
    (tag) =>
      new Map(
        Array.from(
          tag.matchAll(/([\w:-]+)\s*=\s*(["'])(.*?)\2/gs),
          ([, name = '', , value = '']) => [name, unescaped(value)],
        ),
      ),
  );
  const written = tags.flatMap((tag): Setting[] =>
    tag.has('value') ? [[tag.get('name') ?? '', tag.get('value') ?? '']] : [],
  );
  const inherited = references(xml).map(
    (name): Setting => [name, name === 'HOLDFAST_NODE' ? '' : (process.env[name] ?? '')],
  );
  const settings = [...written, ...inherited];
  const secret = secretNames(settings);
  const values = settings
    .filter(
      (one) => !isHarmless(one, secret) && (secret.has(one[0]) || one[1].length >= shortChars),
    )
    .flatMap(([, value]) => [
      value,
      value.replaceAll('%%', '%'),
      ...value.split(/%\w+%/).filter((part) => part.length >= shortChars),
    ]);
  const others = tags
    .flatMap((tag) => [...tag])
    .flatMap(([name, value]) => {
      if (isFreeText(name, value))
        return [
          ...(value.length > 8 ? withParts(value) : []),
          ...captured(value, /(?:^|\s)-[pa] ?(\S{6,})/g),
        ];
      return isSecretName(name) && !/secret|key|auth/.test(name) ? [value] : inSettings(value);
    });
  return [...values.flatMap(withParts), ...others];
}
