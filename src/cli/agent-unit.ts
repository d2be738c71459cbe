/** Starts the agent's unit on a server that has just got its cluster, and writes the units that an installation lacks. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { writeDurable } from '../system/durable.ts';
import { HoldfastError } from '../errors.ts';
import { type Paths, pathsBelow } from '../system/paths.ts';
import { readProperty } from '../system/units.ts';
import { packageRoot } from '../system/version.ts';
import type { Io } from './io.ts';

const unit = 'holdfast.service';
const witnessUnit = 'holdfast-witness.service';
/** Longer than systemd waits for a unit, so that its own verdict is the one that is reported. */
const startMs = 120_000;
const answerMs = 30_000;

export const agentRuns = 'the agent is running, and starts with the server';

/**
 * Enables and starts the unit, and waits until the agent answers. An installation that brought no unit, such as one
 * by npm, gets one first. Returns false, and changes nothing, if systemd is not in charge of these paths or the unit
 * is masked. Throws HF-SETUP-001 if the agent does not come up.
 */
export async function startAgentUnit(io: Io): Promise<boolean> {
  if (!isManaged(io.paths)) return false;
  const sinceMs = io.nowMs();
  try {
    if ((await provideUnit(unit)) === 'masked') return false;
    // This also makes systemd read the unit files again.
    await systemctl('enable', unit);
    // An agent that is left over from a former cluster has the wrong keys.
    await systemctl('restart', unit);
    await untilAnswer(io);
    return true;
  } catch (cause) {
    const reason = (await loggedError(sinceMs)) ?? reasonOf(cause);
    throw new HoldfastError('HF-SETUP-001', { reason }, null, cause);
  }
}

/** An agent that is being replaced does not answer for a moment, so systemd is asked first. */
export async function isAgentRunning(io: Io): Promise<boolean> {
  const works = (attempt: Promise<unknown>) =>
    attempt.then(
      () => true,
      () => false,
    );
  if (isManaged(io.paths) && (await works(systemctl('is-active', unit)))) return true;
  return works(io.connect().status());
}

/**
 * Returns true if the server has a unit that is not enabled. Whoever has copied or disabled it starts it, too, and
 * may want to edit cluster.xml before.
 */
export async function isStartedByHand(paths: Paths): Promise<boolean> {
  if (!isManaged(paths)) return false;
  const state = readProperty(unit, 'UnitFileState', startMs);
  return (await state.catch(() => '')) === 'disabled';
}

/**
 * The unit uses the real paths of the server, so it has nothing to do with a cluster below HOLDFAST_ROOT. The servers
 * of a lab have these paths, but their own /run, in which they do not see the systemd of the machine.
 */
function isManaged(paths: Paths): boolean {
  return paths.clusterXml === pathsBelow('/').clusterXml && existsSync('/run/systemd/system');
}

/** Writes the unit of the witness if this installation brought none. The witness's own program starts it. */
export async function provideWitnessUnit(paths: Paths): Promise<void> {
  // The folder of a Debian package's release changes with each update. The package holdfast-witness has the unit.
  const isShipped = existsSync(join(packageRoot, 'packaging', witnessUnit));
  if (isShipped && isManaged(paths) && process.getuid?.() === 0) await provideUnit(witnessUnit);
}

/** Writes a unit unless systemd has one of that name. Returns the state in which systemd had it before. */
async function provideUnit(name: string): Promise<string> {
  const state = await readProperty(name, 'LoadState', startMs);
  const file = join('/etc/systemd/system', name);
  if (state !== 'not-found' || existsSync(file)) return state;
  const shipped = readFileSync(join(packageRoot, 'packaging', name), 'utf8');
  writeDurable(file, unitFor(shipped, packageRoot, process.execPath), 0o644);
  await systemctl('daemon-reload');
  return state;
}

/** Adapts a shipped unit, which is written for /opt/holdfast and /usr/bin/node, to an installation. */
export function unitFor(shipped: string, root: string, node: string): string {
  const adapted = (word: string): string =>
    word === '/usr/bin/node' ? node : word.replace(/^\/opt\/holdfast/, () => root);
  const quoted = (word: string): string =>
    /^[\w@+=:,./-]+$/.test(word) ? word : JSON.stringify(word).replaceAll('%', '%%');
  // Version managers such as nvm keep npm's packages in the home directory.
  const home = /^\/(root|home)\//.test(root) ? 'read-only' : 'yes';
  return shipped
    .replace('ProtectHome=yes', `ProtectHome=${home}`)
    .replace(/^(#.*\n)+/, '# Written by Holdfast for an installation that brought no unit.\n')
    .replace(/(?<=^Documentation=file:)\S+/gm, (path) =>
      encodeURI(adapted(path)).replaceAll('%', '%%'),
    )
    .replace(/^Exec\w+=.*/gm, (line) =>
      line.replace(/(?<=[= ])\/(opt\/holdfast|usr\/bin\/node)\S*/g, (at) => quoted(adapted(at))),
    );
}

async function systemctl(...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)('systemctl', args, { timeout: startMs });
  return stdout.trim();
}

async function untilAnswer(io: Io): Promise<void> {
  const end = performance.now() + answerMs;
  for (;;) {
    try {
      await io.connect().status();
      return;
    } catch (error) {
      if (performance.now() > end) throw error;
      await sleep(100);
    }
  }
}

/** Returns the last error with which the agent has ended since a time, which says more than systemctl does. */
async function loggedError(sinceMs: number): Promise<string | null> {
  const args = [`--unit=${unit}`, `--since=@${Math.floor(sinceMs / 1000)}`, '--output=cat'];
  const log = await promisify(execFile)('journalctl', [...args, '--lines=200'], {
    timeout: answerMs,
  }).catch(() => null);
  const line = log?.stdout.split('\n').findLast((text) => /^(error\[|\w*Error\b)/.test(text));
  return line?.replace(/^error\[(.*?)\] (.*)/, '$2 ($1)') ?? null;
}

function reasonOf(cause: unknown): string {
  const { stderr = '', message } = cause as { readonly stderr?: string; readonly message: string };
  return (stderr.trim() || message).split('\n')[0]?.replace(/\.$/, '') ?? '';
}
