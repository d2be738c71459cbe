/** What a rehearsal does inside its sandbox: it starts the application as a takeover would, waits for it, and probes it. */
import { statfsSync } from 'node:fs';
import { type Checker, startReadyGate } from '../../checkers/checker.ts';
import { systemTimers } from '../../checkers/poll.ts';
import { probeScript } from '../../checkers/probes.ts';
import type { DrillConfig, ReadyConfig } from '../../config/model.ts';
import { bytesText, formatDuration } from '../../config/values.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { messageOf } from '../../errors.ts';
import type { CodedReason } from '../../messages/reason.ts';
import type { ScriptModule } from '../../module/environment.ts';
import { failure, runScript, succeeded } from '../../module/scripts.ts';
import { readOutput } from '../../module/userlog.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import { oomKills, untilMemoryExceeds } from './memory.ts';
import { UnitSteps, type UnitsOrder } from './unit-steps.ts';

export interface RehearsalOrder {
  readonly paths: Paths;
  readonly module: ScriptModule;
  readonly drill: DrillConfig;
  readonly ready: ReadyConfig | null;
  readonly scriptTimeoutMs: number;
  readonly dirs: readonly string[];
  /** Present if the application consists of systemd units. */
  readonly units?: UnitsOrder;
}

export type RehearsalResult = Pick<DrillReport, 'outcome' | 'recoveryMs' | 'reason' | 'log'>;

/** These are found in an application that answers, so the sandbox is not their cause. */
const ownFaults = ['HF-DRILL-015', 'HF-DRILL-019', 'HF-DRILL-020'];
const idleMs = 60_000;
/** Answering frequent checks with an error would look like the work of a recovery. */
const asking = { eagerMs: 250, forMs: 30_000, thenMs: 5000 };
const outputBytes = 4096;
const spaceEveryMs = 20;
const ofSystemd =
  /^(?:\S+\.service: (?!Failed (?:at|to))|(?:St\w+|Finished|Failed to start|Listening on) \S+\.s\w+)/;

/** Resolves with null when the health gate opens, or with its last reason after the limit or `idle`. */
async function whyNotReady(
  order: RehearsalOrder,
  ready: ReadyConfig,
  limitMs: number,
  idle: Promise<void> | undefined,
): Promise<string | null> {
  let last = 'it gives no answer';
  const ask = async (everyMs: number, forMs: number): Promise<string | null> => {
    let gate: Checker | undefined;
    const opened = new Promise<string | null>((resolve) => {
      void idle?.then(() => resolve(last));
      gate = startReadyGate(
        { ...ready, intervalMs: everyMs },
        {
          ...order,
          state: () => 'PRIM',
          timers: systemTimers,
          eagerMs: everyMs,
          load: null,
          report({ state, reason }) {
            last = reason;
            if (state === 'up') resolve(null);
          },
        },
      );
    });
    return within(forMs, opened, () => last).finally(() => void gate?.stop());
  };
  const why = await ask(
    Math.min(asking.eagerMs, ready.intervalMs),
    Math.min(limitMs, asking.forMs),
  );
  return why === null || limitMs <= asking.forMs ? why : ask(asking.thenMs, limitMs - asking.forMs);
}

function whyProbeFails(
  order: RehearsalOrder,
  file: string,
  limitMs: number,
): Promise<string | null> {
  // Nothing needs to be aborted, because all processes end with the sandbox.
  const probing = probeScript({ ...order, file, state: 'PRIM' }, new AbortController().signal);
  return within(limitMs, probing.catch(messageOf), () => `bin/${file} exceeded the time limit`);
}

async function takeSteps(
  order: RehearsalOrder,
  log: string[] = [],
  units?: UnitSteps,
): Promise<RehearsalResult> {
  const { paths, module, drill, ready } = order;
  const begunMs = performance.now();
  const spentMs = (): number => Math.round(performance.now() - begunMs);
  const leftMs = (): number => Math.max(1, drill.timeoutMs - spentMs());
  let recoveryMs: number | null = null;
  const started = await runScript({
    paths,
    module,
    script: 'start_prim',
    current: 'SECOND',
    next: 'ALONE',
    action: 'failover',
    force: false,
    timeoutMs: Math.min(order.scriptTimeoutMs, drill.timeoutMs),
    log: { logging: 'userlog', userlogKib: 2048 },
  });
  const output = async (): Promise<string[]> => {
    const text = started.log === null ? '' : await readOutput(started.log, outputBytes);
    return text.split('\n').filter((line) => line.trim() !== '');
  };
  const failed = async (code: string, values: CodedReason['values']): Promise<RehearsalResult> => ({
    outcome: 'failed',
    recoveryMs,
    reason: { code, values },
    log: [...log, ...(await output())],
  });

  if (started.missing) return failed('HF-DRILL-006', { reason: 'the module has no start script' });
  if (!succeeded(started)) {
    const reason = [failure(started), ...lastWords(await output())].join(' | ');
    return failed('HF-DRILL-006', { reason });
  }
  log.push(`bin/${started.script} ended after ${spentMs()} ms`);
  const ended = units === undefined ? [] : [units.untilEnded()];
  const idle = units?.untilIdle(Math.max(idleMs, drill.timeoutMs / 10));
  for (const request of [...(ready === null ? [] : [ready]), ...(order.units?.requests ?? [])]) {
    const limitMs = Math.min(drill.timeoutMs, ready?.startTimeoutMs || Infinity);
    const reason = await Promise.race([
      whyNotReady(order, request, Math.min(limitMs, leftMs()), idle),
      ...ended,
    ]);
    if (typeof reason === 'string') {
      const waitedMs = Math.min(limitMs, Math.ceil(spentMs() / 1000) * 1000);
      return failed('HF-DRILL-007', { reason, limit: formatDuration(waitedMs) });
    }
    if (reason !== null) return failed(reason.code, reason.values);
  }
  recoveryMs = spentMs();
  log.push(
    ready === null
      ? 'the module has no health gate to wait for'
      : `the application was ready after ${recoveryMs} ms`,
  );
  const fault = await units?.judge();
  if (fault) return failed(fault.code, fault.values);
  if (drill.probe !== null) {
    const probedMs = spentMs();
    const reason = await whyProbeFails(order, drill.probe, leftMs());
    if (reason !== null) return failed('HF-DRILL-008', { reason });
    log.push(`bin/${drill.probe} passed in ${spentMs() - probedMs} ms`);
  }
  return { outcome: 'passed', recoveryMs, reason: null, log };
}

/** Returns the end of a program's output. Indented lines, such as those of a stack trace, would hide the error. */
function lastWords(lines: readonly string[]): string[] {
  const unindented = lines.filter((line) => /^\S/.test(line));
  return (unindented.length > 0 ? unindented : lines).slice(-3);
}

/** The last lines of a failed start are those of systemd, which do not name the cause. */
function withOwnWords(result: RehearsalResult, messages: readonly string[]): RehearsalResult {
  const own = lastWords(messages.filter((line) => !ofSystemd.test(line)));
  if (result.reason?.code !== 'HF-DRILL-006' || own.length === 0) return result;
  return { ...result, reason: { ...result.reason, values: { reason: own.join(' | ') } } };
}

/** Takes the steps under systemd. A failure that the sandbox has caused is no result. */
async function takeUnitSteps(order: RehearsalOrder, units: UnitsOrder): Promise<RehearsalResult> {
  const log: string[] = [];
  const steps = new UnitSteps(units, log);
  const interrupted = (code: string, values: CodedReason['values']): RehearsalResult => ({
    outcome: 'interrupted',
    recoveryMs: null,
    reason: { code, values },
    log,
  });
  const outOfMemory = interrupted('HF-DRILL-016', { limit: bytesText(units.memoryBytes) });
  const formerKills = oomKills();
  const run = async (): Promise<RehearsalResult> => {
    await steps.boot();
    let result: RehearsalResult;
    do result = await takeSteps(order, log, steps);
    while (result.outcome === 'failed' && (await steps.prepareRetry()));
    const isOwnFault = ownFaults.includes(result.reason?.code ?? '');
    if (result.outcome === 'passed' || isOwnFault) return result;
    if (oomKills() > formerKills) return outOfMemory;
    const { messages, doubt } = await steps.explainFailure();
    const judged =
      doubt === null
        ? withOwnWords(result, messages)
        : interrupted('HF-DRILL-014', { reason: doubt });
    return { ...judged, log: [...new Set([...result.log, ...messages])] };
  };
  return Promise.race([run(), untilMemoryExceeds(units.memoryBytes).then(() => outOfMemory)]).catch(
    (error: unknown) =>
      interrupted('HF-DRILL-005', { module: order.module.name, reason: messageOf(error) }),
  );
}

function isNearlyFull(dir: string): boolean {
  const { bavail, blocks, bsize } = statfsSync(dir);
  return bavail < blocks / 10 && bavail * bsize < 64 * 2 ** 20;
}

/** Takes the steps. If they fail for lack of space in the view, the application is not to blame. */
export async function rehearseInside(order: RehearsalOrder): Promise<RehearsalResult> {
  // An overlay frees the space again as soon as a file has not fitted.
  let wasFull = false;
  const look = (): boolean => (wasFull ||= ['/', ...order.dirs].some(isNearlyFull));
  const timer = setInterval(look, spaceEveryMs);
  const steps = order.units === undefined ? takeSteps(order) : takeUnitSteps(order, order.units);
  const result = await steps.finally(() => clearInterval(timer));
  const lackedSpace = look() || JSON.stringify(result).includes('No space left on device');
  if (result.outcome === 'passed' || !lackedSpace) return result;
  return { ...result, outcome: 'interrupted', reason: { code: 'HF-DRILL-012', values: {} } };
}
