/** Waits for the secondary's backlog before a planned handover, so that the application serves in the meantime. */
import { type EngineStatus, engineStatus } from '../../../native/engine-status.ts';
import type { BacklogStatus } from '../../../contract/agent.ts';
import { backlogOf, backlogText, isInSync } from './backlog.ts';
import type { EngineAnswer } from './process.ts';

export interface BacklogPorts {
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<unknown>;
  /** Reads the status of this server's engine anew. It is empty if that engine or the other server is silent. */
  readonly own: () => Promise<EngineAnswer>;
  /** Asks the secondary's agent for the status of its engine. It is empty without an answer. */
  readonly secondary: () => Promise<EngineAnswer>;
  readonly askCheckpoint: () => Promise<unknown>;
  /** Called once if the wait is long enough to be noticed. */
  readonly onWait: (reason: string) => void;
}

/** A swap can be refused, so it gives up as soon as waiting is hopeless. A stop cannot, and gains from every second. */
export type Handover = 'swap' | 'stop';

const limitMs = { swap: 60_000, stop: 120_000 };
const lookMs = 50;
/** A backlog within both of these figures needs no wait. */
const negligible = { bytes: 1024 * 1024, ms: 500 };
/** This long after a checkpoint was asked for, the estimate reflects the present speed of the disk. */
const measuredMs = 3000;
/** An application that keeps writing always leaves a backlog. This much of it is accepted if waiting does not help. */
const steady = { afterMs: 10_000, ms: 5000 };

/** Resolves with why clients would have to wait for the secondary, or with null if there is nothing to wait for. */
export async function awaitBacklog(
  ports: BacklogPorts,
  handover: Handover,
): Promise<string | null> {
  const beganMs = ports.nowMs();
  let target: number | undefined;
  let steadySinceMs: number | undefined;
  for (let isTold = false; ; await ports.sleep(lookMs)) {
    const own = await ports.own();
    const { role, peer, last = 0 } = engineStatus(own);
    if (peer !== 'connected' || !isInSync(own)) return null;
    target ??= last;
    // If either engine is older, the primary's gets no reports.
    const values = role === 'prim' && backlogOf(own) === null ? await ports.secondary() : own;
    if (!isInSync(values)) return null;
    const backlog = backlogOf(values);
    const waitedMs = ports.nowMs() - beganMs;
    const status = engineStatus(values);
    if (isWorkedOff(status, backlog, target, waitedMs)) return null;
    const { checkpointed = -1, takeoverMs = Number.POSITIVE_INFINITY } = status;
    if (checkpointed >= target && takeoverMs <= steady.ms) {
      steadySinceMs ??= waitedMs;
      if (waitedMs - steadySinceMs >= steady.afterMs) return null;
    }

    const leftMs = limitMs[handover] - waitedMs;
    const isMeasured = waitedMs >= measuredMs;
    // An older secondary that is slow to apply will also be slow to sync, which it does not show.
    const isHopeless =
      backlog === null
        ? waitedMs >= steady.afterMs
        : isMeasured && (backlog.takeoverMs ?? 0) > leftMs;
    if (leftMs <= 0 || (isHopeless && handover === 'swap')) return backlogText(backlog);
    if (isMeasured && !isTold) ports.onWait(backlogText(backlog));
    isTold = isMeasured;
    if (backlogOf(own) !== null) await ports.askCheckpoint();
  }
}

/** `target` is the last change from before the wait. */
function isWorkedOff(
  status: EngineStatus,
  backlog: BacklogStatus | null,
  target: number,
  waitedMs: number,
): boolean {
  const lacks = (stage: 'last' | 'durable' | 'applied' | 'checkpointed'): boolean =>
    (status[stage] ?? target) < target;
  if (backlog === null) return !lacks('applied');
  const ms = backlog.takeoverMs ?? Number.POSITIVE_INFINITY;
  if (ms > negligible.ms || lacks('last')) return false;
  if (!lacks('checkpointed')) return true;
  if (backlog.bytes + (status.ringUsed ?? 0) <= negligible.bytes) return true;
  // Until the disk has been measured, a low estimate may date from when it was fast. After that, the checkpoint
  // only waits for a comparison, which a takeover skips.
  return waitedMs >= measuredMs && !lacks('durable');
}
