/** Keeps the names of `<dns>` at this server while it is primary, and otherwise checks that it could move them. */
import type { DnsConfig } from '../../../config/dns-model.ts';
import type { Claim } from '../../../dns/claim.ts';
import { checkAccess, pointNames } from '../../../dns/update.ts';
import { HoldfastError } from '../../../errors.ts';
import type { Alert } from '../../../contract/agent.ts';
import { pause, type Pauses, repeat } from '../../../system/retry.ts';

export interface NamesPorts {
  readonly pauses: Pauses;
  /** How long after a success the DNS server is asked again. */
  readonly recheckMs: number;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
  /** Raises the alert with a sentence, or ends it. */
  readonly alert: (text: string | null, severity: Alert['severity']) => void;
}

export class FollowingNames {
  readonly #ports: NamesPorts;
  #config: DnsConfig | null = null;
  #claim: Claim | null = null;
  #abort = new AbortController();

  constructor(ports: NamesPorts) {
    this.#ports = ports;
  }

  /** `config` is null if there is nothing to do, and `claim` is null on a server that is not primary. */
  follow(config: DnsConfig | null, claim: Claim | null): void {
    const isSameRole = JSON.stringify(claim) === JSON.stringify(this.#claim);
    if (isSameRole && config === this.#config) return;
    this.#config = config;
    this.#claim = claim;
    this.#abort.abort();
    if (!isSameRole || config === null) this.#ports.alert(null, 'warning');
    if (config === null) return;
    this.#abort = new AbortController();
    void this.#keep(config, claim, this.#abort.signal);
  }

  abandon(): void {
    this.#abort.abort();
  }

  async #keep(config: DnsConfig, claim: Claim | null, signal: AbortSignal): Promise<void> {
    const { pauses, recheckMs, alert } = this.#ports;
    const names = config.names.map(({ name }) => name).join(', ');
    let isUrgent = claim !== null;
    const attempt = async (): Promise<boolean> => {
      const work =
        claim === null ? checkAccess(config, signal) : this.#point(config, claim, signal);
      const why = await work.then(() => null, reasonOf);
      if (signal.aborted) return false;
      if (why === null) isUrgent = false;
      const what =
        claim === null
          ? `this server would not be able to move ${names} at a takeover`
          : `it is not confirmed that clients of ${names} are sent to this server`;
      alert(why === null ? null : `${what}: ${why}`, isUrgent ? 'critical' : 'warning');
      return why === null;
    };
    while (!signal.aborted) {
      // oxlint-disable-next-line no-await-in-loop
      await repeat(attempt, pauses, signal).then(() => pause(recheckMs, signal));
    }
  }

  async #point(config: DnsConfig, claim: Claim, signal: AbortSignal): Promise<void> {
    const { server, changed } = await pointNames(config, claim, signal);
    if (!changed || signal.aborted) return;
    const names = config.names.map(({ name }) => name);
    const { node, epoch } = claim;
    const text = `DNS server ${server} has pointed ${names.join(', ')} at ${node}, under epoch ${epoch}`;
    this.#ports.record(text, { names, server, epoch });
  }
}

function reasonOf(error: unknown): string {
  if (error instanceof HoldfastError) return `${error.message} (${error.code}). ${error.hint}`;
  return String(error);
}
