/**
 * Delays the stop of a farm's application until the TCP handshakes that this server has begun are
 * complete. The application cannot see a half-open connection. If it stopped listening too early,
 * the client would get a reset for a connection that it already considers open.
 */
import { leaveMs } from '../../core/farm/handover.ts';
import type { Farm } from './runner.ts';

/** The time allowed for handshakes with SYN cookies, of which the kernel keeps no record. */
const cookiesMs = 500;
const lookEveryMs = 50;

export class Handshakes {
  #wait: { timer: NodeJS.Timeout } | null = null;

  /**
   * Calls `done` once no connection is half open. A client may never answer, so the caller sets a
   * time limit and then calls `cancel`. Does nothing if a wait is already under way.
   * @param justAnswered whether this server accepted new clients until a moment ago
   * @param noticeMs for how much longer a balancer may send new clients
   */
  finish(farm: Farm, justAnswered: boolean, done: () => void, noticeMs = 0): void {
    if (this.#wait !== null) return;
    const look = async (): Promise<void> => {
      // If the sockets cannot be read, it is safer to wait for the time limit.
      const isOpen = await farm.hasHalfOpen().catch(() => true);
      if (this.#wait !== wait) return;
      if (isOpen) {
        wait.timer = setTimeout(() => void look(), lookEveryMs);
        return;
      }
      this.#wait = null;
      done();
    };
    // Until `leaveMs` is over, a handover that fails could give the buckets back to this server.
    const ownMs = justAnswered ? Math.max(cookiesMs, leaveMs) : 0;
    const wait = { timer: setTimeout(() => void look(), Math.max(ownMs, noticeMs)) };
    this.#wait = wait;
  }

  cancel(): void {
    clearTimeout(this.#wait?.timer);
    this.#wait = null;
  }
}
