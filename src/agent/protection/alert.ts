/** Raises and ends the one alert of a module that is not protected. */
import { alertId } from '../../messages/alert-ids.ts';
import { holdMs, type LastingRisk, lastingRisks } from '../../core/protection/alert.ts';
import { downCode } from '../../core/protection/risks.ts';
import type { Judgement } from '../../core/protection/types.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Journal } from '../journal/journal.ts';
import { explained } from './wording.ts';

export interface RiskAlertPorts {
  readonly nowMs: () => number;
  readonly alerts: Pick<Alerts, 'get' | 'raise' | 'clear' | 'list'>;
  readonly journal: Pick<Journal, 'query' | 'onEvent'>;
}

const namedMax = 3;
const allRecords = 100_000;

export class RiskAlert {
  readonly #module: string;
  readonly #id: string;
  readonly #ports: RiskAlertPorts;
  #lasting: readonly LastingRisk[] = [];
  /** Until then, the alert that a former agent left open is raised without a wait, or people would be told twice. */
  #resumesUntilMs: number | undefined;

  constructor(module: string, ports: RiskAlertPorts) {
    this.#module = module;
    this.#id = alertId('risk', { module });
    this.#ports = ports;
  }

  update(judgement: Judgement, accepted: ReadonlySet<string>): void {
    const { alerts } = this.#ports;
    const nowMs = this.#ports.nowMs();
    this.#resumesUntilMs ??= this.#wasOpen() ? nowMs + holdMs.soon : Number.NEGATIVE_INFINITY;
    this.#lasting = lastingRisks(this.#lasting, judgement, accepted, nowMs);
    if (nowMs < this.#resumesUntilMs && judgement.uninspected.length === 0) {
      this.#lasting = this.#lasting.map((one) =>
        one.risk.alerts === 'soon' ? { ...one, dueMs: nowMs } : one,
      );
      if (this.#lasting.length > 0) this.#resumesUntilMs = nowMs;
    }
    const due = this.#lasting.filter(({ dueMs }) => dueMs <= nowMs).map(({ risk }) => risk);
    if (due.length === 0) return alerts.clear(this.#id);
    const isDown = due.some(({ reason }) => reason.code === downCode);
    const severity = isDown || due.some(({ blocksSwap }) => blocksSwap) ? 'critical' : 'warning';
    const texts = due.slice(0, namedMax).map((risk) => explained(risk, this.#module).text);
    if (due.length > namedMax) texts.push(`and ${due.length - namedMax} more`);
    if (alerts.get(this.#id)?.severity !== severity) alerts.clear(this.#id);
    const verdict = judgement.verdict === 'down' ? 'down' : 'at risk';
    alerts.raise(this.#id, severity, `${this.#module} is ${verdict}: ${texts.join('; ')}`);
  }

  #wasOpen(): boolean {
    const records = this.#ports.journal.query({ after: 0, limit: allRecords, module: null });
    return records.findLast(({ data }) => data['id'] === this.#id)?.data['raised'] === true;
  }
}
