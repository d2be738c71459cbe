/** upgrade agent: replaces the agent of this server with the installed one, while everything else keeps running. */
import { readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { AgentReplacement } from '../../api/answers.ts';
import type { AgentClient } from '../../client/client.ts';
import { HoldfastError } from '../../errors.ts';
import type { NodeStatus } from '../../contract/agent.ts';
import { busyWith, objectionOf } from '../../agent/upgrade/replacement-readiness.ts';
import { updateAlert, waitingPrefix, workedMs } from '../../agent/upgrade/agent-replacement.ts';
import type { Paths } from '../../system/paths.ts';
import { version } from '../../system/version.ts';
import type { Io } from '../io.ts';
import { lackOfRight } from '../rights.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';

interface Options extends CommonOptions {
  readonly now?: boolean;
}

const lookMs = 100;
/** How long to wait for a good moment, and then for an agent that stays. */
const patienceMs = 60_000;
const orderMs = 90_000;
/** The next update must find the new release marked as one that has worked. */
const steadyMs = workedMs + 500;

export function upgradeAgentCommand(upgrade: Command, run: Run): void {
  const command = upgrade
    .command('agent')
    .description('replace the agent of this server with the installed one; nothing stops or moves')
    .option('--now', 'do not wait for operations, scripts and changes of roles to end');
  act<Options>(run, withJson(command), async () => {
    // The parent command takes the options that both have.
    const options = command.optsWithGlobals<Options>();
    const { io } = run;
    const client = io.connect();
    const before = await runningAgent(io, client);
    const after = before === null ? null : await replace(io, client, before, options.now === true);
    const runs = (after ?? before)?.version ?? null;
    if (options.json === true) {
      printJson(io, { replaced: after !== null, before: before?.version ?? null, runs });
    } else if (before === null) {
      io.out(`No agent is running on this server. Version ${version} runs from the next start.\n`);
    } else if (after === null) {
      io.out(`The installed agent, version ${runs}, is running already.\n`);
    } else {
      io.out(`The agent of version ${runs} has taken over from that of ${before.version}.\n`);
    }
  });
}

const hasCode = (error: unknown, code: string): boolean =>
  error instanceof HoldfastError && error.code === code;

/** Returns the status of the agent, for which it waits if it is starting. Returns null if there is none. */
async function runningAgent(io: Io, client: AgentClient): Promise<NodeStatus | null> {
  const untilMs = performance.now() + patienceMs;
  for (;;) {
    try {
      return await client.status();
    } catch (error) {
      const isAway = hasCode(error, 'HF-API-010') && lackOfRight(error, io.paths) === null;
      if (!isAway || performance.now() > untilMs) throw error;
      if (!isKept()) return null;
      await delay(lookMs);
    }
  }
}

/** Returns the status of the new agent, or null if there is nothing to replace. */
async function replace(
  io: Io,
  client: AgentClient,
  before: NodeStatus,
  now: boolean,
): Promise<NodeStatus | null> {
  try {
    const path = '/agent/replace';
    const call = { method: 'POST', path, json: { now }, timeoutMs: orderMs } as const;
    if (!(await client.ask<AgentReplacement>(call)).replaces) return null;
  } catch (error) {
    if (!hasCode(error, 'HF-API-003')) throw error;
    await endFirstVersion(io, client, before, now);
  }
  const after = await successor(io, client, before);
  const alert = after.alerts.find(({ id }) => id === updateAlert);
  // The agent of 0.1.0 has no such alert.
  if (alert !== undefined || after.version === '0.1.0') {
    throw new HoldfastError('HF-AGENT-061', { installed: version, running: after.version });
  }
  return after;
}

/** Waits until another agent has answered for a while. Throws HF-AGENT-062, -063. */
async function successor(io: Io, client: AgentClient, before: NodeStatus): Promise<NodeStatus> {
  const tell = teller(io);
  let untilMs = performance.now() + patienceMs;
  let seen = { started: before.startedWallMs, atMs: 0 };
  for (;;) {
    await delay(lookMs);
    const status = await client.status().catch(() => null);
    const nowMs = performance.now();
    if (status?.startedWallMs === before.startedWallMs) {
      const waiting = status.operations?.find(({ kind }) => kind === 'replacement')?.progress;
      const reason = waiting?.step.replace(waitingPrefix, '') ?? busyWith(io.paths, status);
      if (reason !== null) tell(reason);
      if (nowMs > untilMs)
        throw new HoldfastError('HF-AGENT-062', {
          reason: reason ?? 'an order is being carried out',
        });
      continue;
    }
    if (seen.atMs === 0) untilMs = nowMs + patienceMs;
    const started = status?.startedWallMs ?? 0;
    if (started !== seen.started) seen = { started, atMs: nowMs };
    if (status !== null && nowMs - seen.atMs >= steadyMs) return status;
    if (nowMs > untilMs) throw new HoldfastError('HF-AGENT-063');
  }
}

/** Returns a function that says what the command is waiting for, once for each reason. */
function teller(io: Io): (reason: string) => void {
  const told = new Set<string>();
  return (reason) => {
    if (!told.has(reason)) io.err(`Waiting, because ${reason}.\n`);
    told.add(reason);
  };
}

/** The agent of 0.1.0 cannot be asked to end without stopping its modules, but it may be killed. */
async function endFirstVersion(
  io: Io,
  client: AgentClient,
  before: NodeStatus,
  now: boolean,
): Promise<void> {
  const running = before.version;
  const agent = keptAgent(io.paths);
  if (agent === null) {
    throw new HoldfastError('HF-AGENT-060', { running, reason: 'no holdfastd would start it' });
  }
  const objection = await objectionOf(agent.command, before);
  if (objection !== null) throw new HoldfastError('HF-AGENT-060', { running, reason: objection });
  const tell = teller(io);
  const untilMs = performance.now() + patienceMs;
  for (;;) {
    const reason = now ? null : busyWith(io.paths, await client.status());
    if (reason === null) break;
    if (performance.now() > untilMs) throw new HoldfastError('HF-AGENT-065', { reason });
    tell(reason);
    await delay(lookMs);
  }
  // Without this file, packaging/libexec/forward-agent.js gives the current release a new chance.
  rmSync(join(io.paths.run, 'forwarded.json'), { force: true });
  if (keptAgent(io.paths)?.pid === agent.pid) process.kill(agent.pid, 'SIGKILL');
}

/** Returns whether a holdfastd runs on this server. Those of a lab have other network namespaces. */
function isKept(): boolean {
  const network = (pid: string): string => readlinkSync(`/proc/${pid}/ns/net`);
  return readdirSync('/proc').some((pid) => {
    try {
      const isKeeper = readFileSync(`/proc/${pid}/comm`, 'utf8') === 'holdfastd\n';
      return isKeeper && network(pid) === network('self');
    } catch {
      return false;
    }
  });
}

/** Returns the agent that has the lock, with the command that its holdfastd runs, or null if there is none. */
function keptAgent(paths: Paths): { pid: number; command: readonly string[] } | null {
  try {
    const pid = Number(readFileSync(join(paths.state, 'lock'), 'utf8'));
    // After an installation from source, a forwarder may stand between the two.
    const parent = parentOf(pid);
    const lines = [parent, parentOf(parent)].filter((one) => one > 0).map(commandOf);
    const words = lines.find(([program = '']) => basename(program) === 'holdfastd');
    return words === undefined ? null : { pid, command: words.slice(words.indexOf('--') + 1) };
  } catch {
    return null;
  }
}

const parentOf = (pid: number): number =>
  Number(/^PPid:\s*(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);

const commandOf = (pid: number): string[] =>
  readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0').slice(0, -1);
