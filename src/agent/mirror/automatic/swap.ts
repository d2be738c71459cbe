/** The waits of the command `swap` of an automatic mirror, before and after its order. */
import type { ModuleConfig } from '../../../config/model.ts';
import { refusesClaim } from '../../../core/mirror/claim.ts';
import { noLink } from '../../../core/mirror/messages.ts';
import { swapObstacle } from '../../../core/mirror/primary.ts';
import { isPrimaryYet, nameOf } from '../../../core/mirror/state.ts';
import { type ArbiterAnswer, type MirrorState, shownOf } from '../../../core/mirror/machine.ts';
import { failureOf } from '../../../core/recovery/backoff.ts';
import { HoldfastError } from '../../../errors.ts';
import { scriptTimeoutMs } from '../../../module/scripts.ts';
import { rests, serves, works } from './status.ts';
import type { StateWaiter } from '../../state-waiter.ts';
import { reason as because } from '../../../messages/reason.ts';
import { sentenceOf } from '../../../messages/wording.ts';

/** A primary that accepts a request to swap begins within this time. */
const refusalMs = 5000;
/** How long a swap may make no progress, apart from the limits of the scripts and of the application's start. */
const answerMs = 60_000;

export interface SwapPorts {
  readonly loop: { readonly state: MirrorState; readonly idle: boolean };
  readonly waiter: StateWaiter;
  readonly nowMs: () => number;
}

/**
 * Returns why the arbiter cannot be used at this moment, or null if it can. The core knows only the answer to its last
 * question, and the arbiter may have fallen silent since. A swap would then stop the application on both servers.
 */
export async function arbiterFault(
  state: MirrorState,
  read: () => Promise<ArbiterAnswer>,
): Promise<string | null> {
  // In all other cases, the swap is refused for another reason.
  if (state.phase !== 'second' && swapObstacle(state) !== null) return null;
  const answer = await read();
  return 'why' in answer ? answer.why : null;
}

/**
 * A primary refuses a swap if its last question to the arbiter has failed. The arbiter may be back since then, so
 * this waits for the answer to the next one.
 */
export function untilArbiterIsAsked({ loop, waiter, nowMs }: SwapPorts): Promise<void> {
  const byMs = nowMs() + 2 * loop.state.config.timing.lookMs;
  return waiter.until(() => {
    const { phase, arbiterWhy, arbiterBad } = loop.state;
    const isPrimary = phase === 'prim' || phase === 'primGate';
    return !isPrimary || (arbiterBad ?? arbiterWhy) === null || waiter.isLate(byMs);
  }, byMs);
}

/** Returns what is known about the service on one of the two servers. */
export function serviceOn(state: MirrorState, node: number) {
  const { status } = state.peer;
  const isOwn = node === state.config.me;
  const isPrimary = isOwn ? isPrimaryYet(state) : status?.role === 'primary';
  return {
    /** null if that server is not primary. */
    readiness: isPrimary ? ((isOwn ? shownOf(state) : status)?.readiness ?? null) : null,
    released: (isOwn ? state : status)?.released ?? 0,
    failure: isOwn ? failureOf(state.ladder.setback) : (status?.failure ?? null),
  };
}

/**
 * Waits for the end of a swap that was ordered in `phase`, which is when the application answers on the other server.
 * Throws HF-MIRROR-040 if the roles have not changed, and HF-MIRROR-046 if the application does not start.
 */
export async function untilSwapped(
  ports: SwapPorts,
  { name: module, user }: ModuleConfig,
  phase: MirrorState['phase'],
  verb: 'swap' | 'swap nosync',
): Promise<void> {
  const { loop, waiter, nowMs } = ports;
  const { me, peer, startMs } = loop.state.config;
  const [from, to] = phase === 'second' ? [peer, me] : [me, peer];
  const epoch = loop.state.durable.record?.epoch ?? 0;
  const on = (node: number) => serviceOn(loop.state, node);
  const hasEnded = () => on(to).released > epoch;
  const refusal = await untilMoved(ports, phase, () => on(to).readiness !== null || hasEnded());
  if (refusal !== null) throw new HoldfastError('HF-MIRROR-040', { module, verb, reason: refusal });

  const limitMs = answerMs + scriptTimeoutMs(user, false) + startMs;
  const within = (ms: number, isSo: () => boolean): Promise<void> => {
    const byMs = nowMs() + ms;
    return waiter.until(() => isSo() || waiter.isLate(byMs), byMs);
  };
  await within(limitMs, () => on(to).readiness !== 'Transient');
  const { readiness, failure } = on(to);
  if (readiness === 'Ready') return within(answerMs, () => loop.idle && rests(loop.state));

  const isStarting = readiness === 'Transient';
  if (verb === 'swap' && !isStarting) {
    const hasPrimary = () => on(from).readiness !== null || on(to).readiness === 'Ready';
    await within(answerMs, () => hasPrimary() || loop.state.peer.reach === 'silent');
    await within(limitMs, () => on(from).readiness !== 'Transient');
    // A further attempt has succeeded before the service could go back.
    if (on(to).readiness === 'Ready') return;
  }
  const former = nameOf(loop.state, from);
  const outcome =
    on(from).readiness === 'Ready'
      ? `it runs on ${former} again`
      : verb === 'swap' || isStarting
        ? 'no server is known to serve it'
        : `\`holdfast start -m ${module} -H ${former}\` brings it back`;
  const reason = isStarting ? 'it has not answered yet' : (failure ?? 'its start was interrupted');
  throw new HoldfastError('HF-MIRROR-046', {
    module,
    node: nameOf(loop.state, to),
    outcome,
    reason: sentenceOf(reason),
  });
}

/** Resolves with null as soon as the primary role has moved, or with the reason why it has not. */
export async function untilMoved(
  { loop, waiter, nowMs }: SwapPorts,
  phase: MirrorState['phase'],
  hasMoved: () => boolean,
  limitMs: number = answerMs,
): Promise<string | null> {
  const beganMs = nowMs();
  let [left, byMs] = [false, beganMs + limitMs];
  await waiter.until(() => {
    const now = loop.state;
    left ||= now.phase !== phase;
    if (works(now)) byMs = nowMs() + limitMs;
    const isRefused = !left && waiter.isLate(beganMs + refusalMs) && serves(now);
    // A server without a role rests at once after `swap nosync`, but the other one still has its time to claim.
    const mayClaim = now.timers.ask !== undefined && now.arbiterWhy === null;
    const isOver = left && loop.idle && rests(now) && !mayClaim && !isPromoted(now);
    return hasMoved() || isOver || isRefused || waiter.isLate(byMs);
  }, byMs);
  if (hasMoved()) return null;
  if (!left) return ownRefusal(loop.state) ?? 'it had no effect';
  const fault = loop.state.arbiterBad ?? loop.state.arbiterWhy;
  if (fault === null) return 'the other server did not take over';
  return `the arbiter could not name the next primary: ${sentenceOf(fault)}`;
}

/** Returns why this server, if it is the secondary, would not take the primary role. */
function ownRefusal(state: MirrorState): string | null {
  if (state.phase !== 'second') return null;
  const isWorse = state.links.down.length > (state.peer.status?.links?.down.length ?? 0);
  const reason = isWorse
    ? because('lacksLink', { reason: noLink(state.links) })
    : refusesClaim(state);
  if (reason === null) return null;
  return sentenceOf(because('peerRefuses', { node: nameOf(state, state.config.me), reason }));
}

/** Returns true if the other server has won its claim, and is still ending its role as the secondary. */
function isPromoted({ peer: { status }, config }: MirrorState): boolean {
  return status?.state === 'SECOND' && status.record?.primary === config.peer;
}
