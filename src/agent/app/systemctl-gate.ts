/** Keeps the health gate from restarting an application that an administrator is stopping, starting or restarting. */
import type { LastStart } from '../../checkers/last-start.ts';
import { systemTimers, type Timers } from '../../checkers/poll.ts';
import type { ModulePorts } from '../module/ports.ts';

type Gate = ModulePorts['watch'];

const againMs = 1000;

/** Returns a gate that reports such an application as not ready, and as failed only when that excuse has ended. */
export function patientGate(
  gate: Gate,
  starts: () => LastStart,
  timers: Timers = systemTimers,
): Gate {
  return (ready, config, report) => {
    /** The last success was at most this long before the gate reports a failure. */
    const noticeMs = (ready.failures + 1) * (ready.intervalMs + ready.timeoutMs);
    let wellMs = timers.nowMs();
    /** Changes with each result, which ends the judgement of the one before. */
    let turn = 0;

    const judge = async (
      why: string,
      own: number,
      sinceMs: number,
      isTold: boolean,
    ): Promise<void> => {
      const atMs = await starts().lastOrderMs();
      if (own !== turn) return;
      const hasTime = ready.startTimeoutMs === 0 || timers.nowMs() - atMs < ready.startTimeoutMs;
      if (atMs <= sinceMs || !hasTime) return report(false, why, false);
      if (!isTold) report(false, `systemd was told to stop or start it: ${why}`, true);
      timers.after(againMs, () => own === turn && void judge(why, own, sinceMs, true));
    };

    const running = gate(ready, config, (up, why, isAlive) => {
      turn += 1;
      if (up) wellMs = timers.nowMs();
      if (up || isAlive === true || !starts().hasUnits) return report(up, why, isAlive);
      void judge(why, turn, Math.max(wellMs, timers.nowMs() - noticeMs), false);
    });
    return {
      stop() {
        turn += 1;
        running.stop();
      },
    };
  };
}
