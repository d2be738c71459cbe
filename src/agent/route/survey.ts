/** Finds the routing daemon of this server, and asks it. */
import { messageOf } from '../../errors.ts';
import { openBird } from './bird.ts';
import { openFrr } from './frr.ts';
import { familyOf, type OpenDaemon, type Session } from './session.ts';

export interface SurveyedSession extends Session {
  /** Which of the addresses in question it exports. */
  readonly exported: readonly string[];
}

export interface Survey {
  readonly isRunning: boolean;
  /** Why a running daemon could not be asked. */
  readonly failure: string | null;
  readonly sessions: readonly SurveyedSession[];
}

const absent: Survey = { isRunning: false, failure: null, sessions: [] };

/** Never rejects. A daemon that does not answer within `limitMs` has no sessions. */
export async function surveyDaemons(
  addrs: readonly string[],
  run = '/run',
  limitMs = 2000,
): Promise<Survey> {
  const ask = async (open: OpenDaemon): Promise<Survey> => {
    const control = new AbortController();
    const timer = setTimeout(() => control.abort(), limitMs);
    try {
      const daemon = await open(run, control.signal);
      if (daemon === null) return absent;
      const sessions: SurveyedSession[] = [];
      for (const session of await daemon.sessions()) {
        const exported: string[] = [];
        for (const addr of addrs.filter((one) => familyOf(one) === session.family))
          if (session.down === null && (await daemon.exports(session, addr))) exported.push(addr);
        sessions.push({ ...session, exported });
      }
      return { isRunning: true, failure: null, sessions };
    } catch (error) {
      // The queue of a hung daemon's socket is soon full.
      const hangs = control.signal.aborted || (error as NodeJS.ErrnoException).code === 'EAGAIN';
      const failure = hangs ? 'it does not answer' : messageOf(error);
      return { isRunning: true, failure, sessions: [] };
    } finally {
      clearTimeout(timer);
      control.abort();
    }
  };
  const [bird, frr] = await Promise.all([ask(openBird), ask(openFrr)]);
  return {
    isRunning: bird.isRunning || frr.isRunning,
    failure: bird.failure ?? frr.failure,
    sessions: [...bird.sessions, ...frr.sessions],
  };
}
