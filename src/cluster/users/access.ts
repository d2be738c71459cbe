/** Tells the console's process whom to let in, and tells it again when something has changed. */
import { createHash, createHmac } from 'node:crypto';
import { consoleOf } from '../../config/console.ts';
import type { ClusterConfig } from '../../config/model.ts';
import type { ConsoleAccess } from '../../contract/answers/access.ts';
import type { People } from './users.ts';
import type { ConsoleStore } from './store.ts';

/** An answer comes after this time even if nothing has changed. */
const patienceMs = 20_000;
const lookMs = 2000;

export interface AccessOptions {
  readonly node: string;
  readonly version: string;
  readonly sessionKey: Uint8Array;
  readonly cluster: () => ClusterConfig;
  readonly people: People;
  readonly store: ConsoleStore;
}

export class Access {
  readonly #options: AccessOptions;

  constructor(options: AccessOptions) {
    this.#options = options;
  }

  /** Returns null if nobody has been invited yet. */
  now(): ConsoleAccess | null {
    const { node, version, cluster, people } = this.#options;
    const tls = people.keyPair();
    if (tls === null) return null;
    const answer = {
      node,
      version,
      ...consoleOf(cluster()),
      sessionKey: this.#sessionKey(),
      tls: { cert: tls.cert, key: tls.key },
      people: people.access(),
      invitations: people.invitations().map(([{ key, expiresWallMs }, name, role]) => ({
        name,
        role,
        secretHash: key,
        expiresWallMs,
      })),
      oidc: people.oidc,
      logouts: this.#options.store.state.logouts ?? [],
    };
    const revision = createHash('sha256').update(JSON.stringify(answer)).digest('hex').slice(0, 16);
    return { revision, ...answer };
  }

  /**
   * The key changes with the console's own certificate. Somebody who has seen the former key cannot make a session with
   * it any more.
   */
  #sessionKey(): string {
    const { sessionKey, store } = this.#options;
    const { value } = store.state.certificate;
    return createHmac('sha256', sessionKey)
      .update(value?.key ?? '')
      .digest('hex');
  }

  /** Returns the state as soon as its revision is not `after`, or after 20 s. */
  async next(after: string | undefined): Promise<ConsoleAccess | null> {
    const endMs = performance.now() + patienceMs;
    let present = this.now();
    while (after !== undefined && present?.revision === after && performance.now() < endMs) {
      await this.#change();
      present = this.now();
    }
    return present;
  }

  /** Resolves after a change, and soon in any case, because nobody reports changes of files and settings. */
  #change(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(end, lookMs);
      const forget = this.#options.store.onChange(end);
      timer.unref();
      function end(): void {
        clearTimeout(timer);
        forget();
        resolve();
      }
    });
  }
}
