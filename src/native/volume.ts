/** The typed interface to native/replica/worker/image.h: the commands that work on the image of a volume. */
import { createInterface } from 'node:readline';
import { HoldfastError } from '../errors.ts';
import { execute, start } from '../system/spawn.ts';
import { encodeValue, parseValues, replicaProgram } from './replica.ts';

/** The names of the image in its store, and of one that is still being filled. */
export const imageName = 'volume.img';
export const draftName = 'volume.new';

/** Where a volume is mounted, and the replicated directory that holds its image. */
export interface VolumePlace {
  readonly dir: string;
  readonly store: string;
}

export interface VolumeSpace {
  readonly sizeBytes: number;
  readonly freeBytes: number;
  readonly files: number;
  readonly freeFiles: number;
}

type Verb = 'prepare' | 'mount' | 'unmount' | 'guard' | 'grow' | 'copy';
type Values = Partial<VolumePlace & { bytes: number; state: string; index: number }>;

const refused = 4;
/** mke2fs is in a folder that the caller's PATH may lack. */
const surroundings = { cwd: '/', env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } };

const wordsOf = (values: Values): string[] =>
  Object.entries(values).map(([key, value]) => `${key}=${encodeValue(String(value))}`);

const reasonIn = (stderr: string): string => stderr.trim().split('\n').slice(-3).join('; ');

/**
 * Resolves with what the command has printed. Rejects with HF-VOLUME-001 if another attempt cannot
 * help, and otherwise with HF-VOLUME-002. It has no time limit, because writes may wait for the peer.
 */
export async function onVolume(
  verb: Verb,
  values: Values & { readonly dir: string },
  program: readonly string[] = [],
  signal?: AbortSignal,
): Promise<string> {
  const args = ['--volume', [verb, ...wordsOf(values)].join(' '), ...program];
  const options = { ...surroundings, ...(signal && { signal }), killSignal: 'SIGKILL' } as const;
  const { error, stdout, stderr } = await execute(replicaProgram, args, options);
  if (error === null) return stdout;
  signal?.throwIfAborted();
  const code = error.code === refused ? 'HF-VOLUME-001' : 'HF-VOLUME-002';
  throw new HoldfastError(code, { dir: values.dir, reason: reasonIn(stderr) || error.message });
}

/** Returns the words that run a command in a view with the files of these volumes. */
export function showing(volumes: readonly VolumePlace[]): string[] {
  const words = volumes.flatMap(({ store, dir }) => wordsOf({ store, dir }));
  return words.length === 0 ? [] : [replicaProgram, '--volume', `show ${words.join(' ')}`];
}

export interface VolumeNews {
  readonly space: (space: VolumeSpace) => void;
  /** The volume is unmounted, or takes no more writes. */
  readonly failed: (reason: string) => void;
  /** The process has ended for another reason, and nothing flushes the volume any more. */
  readonly ended: () => void;
}

/** Flushes a mounted volume every second, until the returned function is called or this process ends. */
export function watchVolume(dir: string, news: VolumeNews): () => void {
  const args = ['--volume', `watch ${wordsOf({ dir }).join(' ')}`];
  const child = start(replicaProgram, args, surroundings);
  let isEnded = false;
  let said = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (said += text));
  const take = (line: string): void => {
    const { size, free, files, free_files: freeFiles } = parseValues(line.split(' '));
    const bytes = { sizeBytes: Number(size), freeBytes: Number(free) };
    if (!isEnded) news.space({ ...bytes, files: Number(files), freeFiles: Number(freeFiles) });
  };
  if (child.stdout) createInterface(child.stdout).on('line', take);
  const finish = (): void => {
    if (isEnded) return;
    isEnded = true;
    if (said === '') news.ended();
    else news.failed(reasonIn(said));
  };
  child.on('error', finish).on('close', finish);
  return () => {
    isEnded = true;
    child.kill('SIGKILL');
    child.unref();
    for (const stream of child.stdio) stream?.destroy();
  };
}

export interface Keeper {
  readonly pid: number | undefined;
  /** Resolves with null when it has the connections, or with the reason why it has not. */
  readonly began: Promise<string | null>;
  /** Leaves it to the next agent. */
  readonly abandon: () => void;
}

/**
 * Starts a process that keeps the FUSE connections of an engine's worker open until it is killed, or for five minutes
 * after this process. `mark` is an argument by which it can be found.
 */
export function keepConnections(worker: number, mark: string, ended: () => void): Keeper {
  const args = ['--volume', `keep worker=${worker}`, mark];
  const child = start(replicaProgram, args, { ...surroundings, detached: true });
  let said = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => (said += text));
  const began = new Promise<string | null>((resolve) => {
    child.stdout?.once('data', () => resolve(null));
    child.on('error', ({ message }) => resolve(message));
    child.on('close', () => resolve(reasonIn(said) || 'it was killed'));
  });
  child.on('error', ended).on('close', ended);
  const abandon = (): void => {
    child.unref();
    for (const stream of child.stdio) stream?.destroy();
  };
  return { pid: child.pid, began, abandon };
}
