/**
 * Watches when certificates expire: that of this server, that of the cluster CA, and the one that the operator has
 * given to the console. Those that `cluster init` and `cluster join` issue never do, but an operator may have put
 * others in their place. The console's own certificate renews itself.
 */
import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { alertId } from '../../messages/alert-ids.ts';
import type { Alerts } from './active-alerts.ts';
import type { Alert } from '../../contract/agent.ts';
import type { MetricsPage } from '../../system/prometheus-format.ts';

export interface CertificatePorts {
  /** The certificates that the agent uses, in PEM format. */
  readonly keys: { readonly cert: string; readonly caCert: string };
  /** The folder for the operator's certificate of the console. */
  readonly consoleFolder: string;
  readonly alerts: Pick<Alerts, 'set'>;
  readonly wallMs: () => number;
}

const subjects = {
  node: 'the certificate of this server',
  ca: 'the certificate of the cluster CA',
  console: 'the certificate of the console',
} as const;
type Which = keyof typeof subjects;

interface Validity {
  readonly fromMs: number;
  readonly toMs: number;
}

const dayMs = 86_400_000;

/**
 * Returns how urgent a renewal is, or null if it is not due. Programs that renew certificates do so when a third of the
 * lifetime is left, so a short-lived certificate is only reported when that has evidently failed.
 */
export function urgency({ fromMs, toMs }: Validity, nowMs: number): Alert['severity'] | null {
  const leftMs = toMs - nowMs;
  const lifeMs = toMs - fromMs;
  if (leftMs <= Math.min(7 * dayMs, lifeMs / 12)) return 'critical';
  return leftMs <= Math.min(30 * dayMs, lifeMs / 4) ? 'warning' : null;
}

export class CertificateWatch {
  readonly #ports: CertificatePorts;
  readonly #known = new Map<Which, Validity | null>();
  readonly #told = new Map<Which, Alert['severity'] | null>();
  #isReading = false;

  constructor(ports: CertificatePorts) {
    this.#ports = ports;
  }

  /** Call this regularly. The console's file is read each time, because a program may have renewed it. */
  async look(): Promise<void> {
    const { keys, consoleFolder } = this.#ports;
    this.#tell('node', keys.cert);
    this.#tell('ca', keys.caCert);
    if (this.#isReading) return;
    this.#isReading = true;
    const pem = await readFile(join(consoleFolder, 'cert.pem'), 'utf8').catch(() => '');
    this.#isReading = false;
    this.#tell('console', pem);
  }

  write(page: MetricsPage): void {
    for (const [certificate, validity] of this.#known) {
      if (validity === null) continue;
      const name = 'holdfast_certificate_expiry_timestamp_seconds';
      page.gauge(name, 'When the certificate expires.', validity.toMs / 1000, { certificate });
    }
  }

  #tell(which: Which, pem: string): void {
    const { alerts, wallMs } = this.#ports;
    const id = alertId('certificate', { which });
    const validity = validityOf(pem);
    const nowMs = wallMs();
    const severity = validity === null ? null : urgency(validity, nowMs);
    this.#known.set(which, validity);
    // An open alert keeps its severity, so it ends before it becomes critical.
    if (severity !== this.#told.get(which)) alerts.set(id, false, 'warning', '');
    this.#told.set(which, severity);
    if (validity === null || severity === null) return;
    const when = `${new Date(validity.toMs).toISOString().slice(0, 16).replace('T', ' at ')} UTC`;
    const verb = validity.toMs <= nowMs ? 'expired' : 'expires';
    alerts.set(id, true, severity, `${subjects[which]} ${verb} on ${when}`);
  }
}

/** Returns null if there is no certificate. The alert `console.certificate` reports a file that cannot be used. */
function validityOf(pem: string): Validity | null {
  try {
    const { validFrom, validTo } = new X509Certificate(pem);
    return { fromMs: Date.parse(validFrom), toMs: Date.parse(validTo) };
  } catch {
    return null;
  }
}
