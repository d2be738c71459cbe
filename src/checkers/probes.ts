import { get as httpGet, type IncomingMessage, type RequestOptions } from 'node:http';
import { get as httpsGet } from 'node:https';
import { connect, isIP } from 'node:net';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { setImmediate } from 'node:timers/promises';
import type { Paths } from '../system/paths.ts';
import { errnoOf } from '../system/durable.ts';
import { type ScriptModule, type ScriptState, scriptEnvironment } from '../module/environment.ts';
import { moduleDirs } from '../module/name.ts';
import { endGroup, spawnGroup } from '../module/process.ts';
import { isHangUp, judgeHangUp } from './crowd.ts';
import { Alive } from './poll.ts';

/** Time between SIGTERM and SIGKILL for a check script that exceeded its time limit. */
const graceMs = 500;
const maxReasonBytes = 256;
/** This much of the end of a script's output is kept. */
const keptBytes = 4096;
/** With this line, a script says that its application is alive. No exit code could say so, because all have a meaning. */
const aliveLine = /^[ \t]*holdfast-alive[ \t]*:(.*)$/im;
const warningLine = /^[ \t]*holdfast-warning[ \t]*:[ \t]*(\S.*)$/im;
/** A script may write this much at full speed. After that, the agent pauses between two reads. */
const freeBytes = 65_536;
const pauseMs = 20;
/** The agent reads what is left in the pipe for this many turns of its event loop. */
const drainTurns = 10;

/**
 * Returns null if a TCP connection to the address opens, otherwise the reason.
 * @param from the local address to connect from; by default the kernel chooses it.
 */
export function probeTcp(
  addr: string,
  port: number,
  signal: AbortSignal,
  from?: string,
): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host: addr, port, signal, ...(from && { localAddress: from }) });
    const done = (why: string | null): void => {
      resolve(why);
      socket.destroy();
    };
    socket.once('connect', () => done(null));
    socket.once('error', (error) => done(`${addr}:${port} ${errnoOf(error)}`));
  });
}

export interface HttpTarget {
  readonly addr: string;
  readonly port: number;
  readonly path: string;
  /** CA certificates that may have signed the server's certificate, or null for plain HTTP. */
  readonly ca: string | null;
  /** The local address to connect from, as in `probeTcp`. */
  readonly from?: string | undefined;
  /** Uses TLS without verifying the certificate. */
  readonly tls?: boolean;
  /** Name of the site, if it is not the address. */
  readonly site?: string | null;
  /** Ranges of status codes that count as success; by default 200 to 399. */
  readonly status?: readonly (readonly [number, number])[];
  /** What the first 64 KiB of the body must contain. Without it, the body is not read. */
  readonly text?: string | null;
  /** Called when the server has sent a status, whichever it is. */
  readonly onAnswer?: (status: number) => void;
  /** A connection to the server that is already open. */
  readonly stream?: Duplex | undefined;
}

const bodyMaxBytes = 65_536;

/**
 * Returns null if the answer to a GET request is as it should be, otherwise the reason. Rejects with `Alive` if the server
 * has no connection left, or asks its clients to come back later.
 */
export function probeHttp(target: HttpTarget, signal: AbortSignal): Promise<string | null> {
  const { addr, port, path, ca, from, tls = false, site = null } = target;
  const { status: good = [[200, 399]], text = null, stream } = target;
  const unverified = {
    rejectUnauthorized: false,
    ...(site !== null && isIP(site) === 0 && { servername: site }),
  };
  const options: RequestOptions = {
    host: addr,
    port,
    path,
    signal,
    ...(stream === undefined
      ? { agent: false }
      : {
          defaultPort: tls ? 443 : 80,
          createConnection: () => (tls ? connectTls({ ...unverified, socket: stream }) : stream),
        }),
    headers: {
      'user-agent': 'holdfast-check',
      connection: 'close',
      'accept-encoding': 'identity',
      ...(site !== null && { host: site }),
    },
    ...(from && { localAddress: from }),
  };
  return new Promise((resolve, reject) => {
    let hasAnswered = false;
    const request = tls
      ? httpsGet({ ...options, ...unverified })
      : ca === null
        ? httpGet(options)
        : // The cluster's CA signed the certificate. It does not list the addresses that nodes are
          // reached at.
          httpsGet({ ...options, ca, checkServerIdentity: () => undefined });
    request.once('response', (response) => {
      hasAnswered = true;
      const status = response.statusCode ?? 0;
      target.onAnswer?.(status);
      const isGood = good.some(([low, high]) => status >= low && status <= high);
      if (isGood && text !== null) {
        return void findText(response, text).then((isThere) =>
          resolve(isThere ? null : `${addr}:${port} answers without "${text}"`),
        );
      }
      const why = `${addr}:${port} answers ${status}`;
      // A bare 503 is how many applications report that they are broken.
      const isLater = status === 429 || (status === 503 && 'retry-after' in response.headers);
      if (isLater && !isGood) reject(new Alive('unready', why));
      else resolve(isGood ? null : why);
      response.destroy();
    });
    // This handler stays after the response, because destroying the response may still raise an
    // error.
    request.on('error', (error) => {
      const why = `${addr}:${port} ${errnoOf(error)}`;
      if (hasAnswered || stream !== undefined || !isHangUp(errnoOf(error))) return resolve(why);
      judgeHangUp(addr, port, why).then(resolve, reject);
    });
  });
}

/** Reads no more of a body than is allowed. One that breaks off is searched as far as it came. */
function findText(response: IncomingMessage, text: string): Promise<boolean> {
  return new Promise((resolve) => {
    let body = Buffer.alloc(0);
    const done = (): void => {
      resolve(body.subarray(0, bodyMaxBytes).includes(text));
      response.destroy();
    };
    response.on('data', (chunk: Buffer) => {
      body = Buffer.concat([body, chunk]);
      if (body.length >= bodyMaxBytes || body.includes(text)) done();
    });
    response.once('close', done);
  });
}

export interface ScriptTarget {
  readonly paths: Paths;
  readonly module: ScriptModule;
  /** A file in `bin/`. */
  readonly file: string;
  readonly args?: readonly string[];
  readonly state: ScriptState;
  /** Called after each complete run with the warning that the script has printed, or with null. */
  readonly onWarning?: (text: string | null) => void;
}

/**
 * Runs a script of the module. Returns null if it exits with 0, otherwise the reason: the last line
 * that it wrote, or its exit status. If the signal aborts first, the script and what it started are
 * ended. Rejects with `Alive` if the script says that the application is alive but not ready.
 */
export async function probeScript(
  target: ScriptTarget,
  signal: AbortSignal,
): Promise<string | null> {
  const { paths, module, file, args = [], state } = target;
  const dirs = moduleDirs(paths, module.name);
  const { pid, ended, output } = spawnGroup(join(dirs.bin, file), {
    args,
    cwd: dirs.bin,
    env: scriptEnvironment(paths, module, state),
    output: 'pipe',
  });
  let text = '';
  let bytes = 0;
  let isOver = false;
  for (const stream of output) {
    stream.setEncoding('utf8').on('data', (chunk: string) => {
      text = (text + chunk).slice(-keptBytes);
      bytes += chunk.length;
      if (bytes < freeBytes || isOver) return;
      // A script that floods its output waits for the agent, not the other way round.
      stream.pause();
      setTimeout(() => stream.resume(), pauseMs).unref();
    });
  }
  let killing: Promise<unknown> = Promise.resolve();
  const onAbort = (): void => {
    if (pid !== null) killing = endGroup(pid, graceMs).catch(() => false);
  };
  signal.addEventListener('abort', onAbort, { once: true });
  if (signal.aborted) onAbort();
  try {
    const { exit, signal: by, error } = await ended;
    if (error !== null) return `bin/${file} cannot run: ${error}`;
    // The last output of the script may arrive after its end. Waiting for the pipe to close is not
    // possible, because a process that the script left running may hold it open.
    isOver = true;
    for (const stream of output) stream.resume();
    for (let turn = 0; turn < drainTurns; turn++) await setImmediate();
    if (!signal.aborted)
      target.onWarning?.(warningLine.exec(text)?.[1]?.trim().slice(0, maxReasonBytes) ?? null);
    const alive = aliveLine.exec(text)?.[1]?.trim().slice(0, maxReasonBytes);
    if (alive !== undefined && exit !== null) {
      throw new Alive(exit === 0 ? 'busy' : 'unready', `bin/${file}: ${alive || `exit ${exit}`}`);
    }
    if (exit === 0) return null;
    const last = text.slice(-maxReasonBytes).trimEnd().split('\n').at(-1) ?? '';
    return `bin/${file}: ${last === '' ? (by ?? `exit ${exit}`) : last}`;
  } finally {
    signal.removeEventListener('abort', onAbort);
    await killing;
    for (const stream of output) stream.destroy();
  }
}
