/**
 * Runs bin/prerequisites of a module, which prints what the application needs on this server. docs/reference/scripts.md
 * describes its lines.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { within } from '../system/time-limit.ts';
import { whileWorking } from '../system/work-limit.ts';
import { endGroup, signalGroup, spawnGroup } from './process.ts';
import type { Prerequisite, SharedFact } from '../contract/configuration.ts';
import type { Stock } from '../contract/protection.ts';

export interface Finding {
  readonly found: readonly Prerequisite[];
  readonly shared: readonly SharedFact[];
  /** The texts of what counts as missing, but need not make a start fail. */
  readonly risks?: readonly string[];
  /** The directories in which the application keeps data. */
  readonly data?: readonly string[];
  /** Those of them that must be volumes, and whose contents are the application's concern. */
  readonly volumes?: readonly string[];
  /** Further directories to replicate, without which a takeover loses nothing. */
  readonly uses?: readonly string[];
  /** What this server needs of the others, and what it has. */
  readonly stocks?: readonly Stock[];
  /** Sentences about what the application confirms without syncing it. */
  readonly unsynced?: readonly string[];
  /** Configuration that is to be kept equal on the servers. */
  readonly compared?: readonly string[];
  /** The ids of its processes outside its units. */
  readonly processes?: readonly string[];
  /** The script has failed, so its output may be incomplete. */
  readonly hasFailed?: true;
}

const limitMs = 20_000;
/** A process that the script has left behind may keep its output open. */
const drainMs = 1000;
const outputMax = 64 * 1024;
const linesMax = 1000;

/** Runs the script if the folder has one. Never rejects: a script that fails is reported as missing. The signal kills it. */
export async function runPrerequisites(
  bin: string,
  env: Readonly<Record<string, string>>,
  signal?: AbortSignal,
): Promise<Finding> {
  const file = join(bin, 'prerequisites');
  if (!existsSync(file)) return { found: [], shared: [] };
  const { finding, failure } = await runFindings(file, env, signal);
  if (failure === null) return finding;
  const text = `The module could not check its prerequisites: ${failure}`;
  const found = [...finding.found, { state: 'missing', text, command: '' } as const];
  return { ...finding, found, risks: [...(finding.risks ?? []), text], hasFailed: true };
}

/** Runs any script that prints such lines. `failure` says why they may be incomplete. */
export async function runFindings(
  file: string,
  env: Readonly<Record<string, string>>,
  signal?: AbortSignal,
): Promise<{ finding: Finding; failure: string | null }> {
  const group = spawnGroup(file, { args: [], cwd: dirname(file), env, output: 'pipe' });
  const texts = group.output.map(collect);
  const drained = Promise.allSettled(group.output.map((stream) => finished(stream)));
  const kill = (): void => {
    if (group.pid !== null) signalGroup(group.pid, 'SIGKILL');
  };
  signal?.addEventListener('abort', kill);
  // A script that waits for a disk may not end even when it is killed.
  const { exit, error } = await whileWorking(group.pid, limitMs, group.ended, (ms) => {
    if (group.pid !== null) void endGroup(group.pid, 1000);
    return { exit: null, error: `it did not end within ${ms / 1000} s` };
  });
  await within(drainMs, drained, () => null);
  signal?.removeEventListener('abort', kill);
  for (const stream of group.output) stream.destroy();
  const [out = '', err = ''] = texts.map((text) => text());
  const finding = readFindings(out);
  const isCut = Buffer.byteLength(out) >= outputMax || out.split('\n').length > linesMax + 1;
  const limit = `it printed more than ${linesMax} lines or ${outputMax / 1024} KiB`;
  if (exit === 0) return { finding, failure: isCut ? limit : null };
  const last = err.trim().split('\n').at(-1) ?? '';
  return { finding, failure: error ?? (last || 'it failed') };
}

/** Keeps the beginning of what a program writes. */
function collect(stream: Readable): () => string {
  const chunks: Buffer[] = [];
  let size = 0;
  stream.on('data', (chunk: Buffer) => {
    if (size < outputMax) chunks.push(chunk);
    size += chunk.length;
  });
  stream.on('error', () => undefined);
  return () => Buffer.concat(chunks).toString('utf8').slice(0, outputMax);
}

/** Reads the lines of such a script. Ignores those that do not begin with a known word. */
export function readFindings(output: string): Finding {
  const found: Prerequisite[] = [];
  const shared: SharedFact[] = [];
  const risks: string[] = [];
  const data: string[] = [];
  const volumes: string[] = [];
  const uses: string[] = [];
  const stocks: Stock[] = [];
  const unsynced: string[] = [];
  const compared: string[] = [];
  const processes: string[] = [];
  for (const line of output.split('\n').slice(0, linesMax)) {
    const [, word = '', text = ''] = /^(\w+)\s+(.*?)\s*$/.exec(line) ?? [];
    const [, name = '', value = ''] = /^(.+?): *(.*)$/.exec(text) ?? [];
    const before = found.at(-1);
    if (word === 'ok') found.push({ state: 'met', text, command: '' });
    else if (word === 'missing' || word === 'advice')
      found.push({ state: word, text, command: '' });
    else if (word === 'risk') {
      found.push({ state: 'missing', text, command: '' });
      risks.push(text);
    } else if (word === 'run' && before !== undefined)
      found[found.length - 1] = { ...before, command: text };
    else if (word === 'same' && name !== '') shared.push({ name, value, state: 'missing' });
    else if (word === 'alike' && name !== '') shared.push({ name, value, state: 'advice' });
    else if (word === 'data' && text.startsWith('/')) data.push(text);
    else if (word === 'volume' && text.startsWith('/')) {
      data.push(text);
      volumes.push(text);
    } else if (word === 'uses' && text.startsWith('/')) uses.push(text);
    else if ((word === 'needs' || word === 'has') && name !== '')
      stocks.push({ word, kind: name, names: value.match(/[^\s,]+/g) ?? [] });
    else if (word === 'unsynced') unsynced.push(text);
    else if (word === 'compare' && text.startsWith('/')) compared.push(text);
    else if (word === 'process') processes.push(...(text.match(/\d+/g) ?? []));
  }
  const lists = Object.entries({
    risks,
    data,
    volumes,
    uses,
    stocks,
    unsynced,
    compared,
    processes,
  });
  return { found, shared, ...Object.fromEntries(lists.filter(([, list]) => list.length > 0)) };
}
