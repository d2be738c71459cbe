/** The audit as the system's journal gets it: one line of `name=value` pairs for each record. */
import type { SyncChange } from '../../contract/answers/audit.ts';
import { FailureLimit, type FailureSource } from '../../system/failure-limit.ts';
import { JournaldStream, type Priority } from '../../system/journald-stream.ts';
import type { Journal } from './journal.ts';
import { orderer } from './order-context.ts';

/** Empty values are left out. */
type Fields = Readonly<Record<string, string | number | null | undefined>>;

/** The longest path fits. */
const maxValueChars = 4096;

export class AuditTrail {
  readonly #stream: JournaldStream;
  readonly #failures = new FailureLimit(({ by, from, code }, count) =>
    this.write('warning', { event: 'order', result: 'failed', code, count, from, by }),
  );

  constructor(socketPath?: string) {
    this.#stream = new JournaldStream('holdfast-audit', socketPath);
  }

  write(priority: Priority, fields: Fields): void {
    const pairs = Object.entries(fields).flatMap(([name, value]) =>
      (value ?? '') === '' ? [] : `${name}=${quoted(String(value).slice(0, maxValueChars))}`,
    );
    this.#stream.write(priority, pairs.join(' '));
  }

  /** Writes a failed order, or only counts it if its source has failed too often. */
  writeLimited(source: FailureSource, fields: Fields): void {
    if (this.#failures.admits(source)) this.write('warning', fields);
  }

  flush(): Promise<void> {
    this.#failures.report();
    return this.#stream.flush();
  }
}

/** Records a change of `sync`. `changes` keeps them apart from the orders, which one large folder would displace. */
export function auditSync(changes: Journal, trail: AuditTrail, change: SyncChange): void {
  const { module, action, path, source } = change;
  const { person: by, from } = orderer() ?? {};
  changes.append({ kind: 'config', module, text: `${action} ${path}`, data: { source } });
  trail.write('info', { event: 'sync', from, by, module, source, action, path });
}

/** Returns a plain word as it is, and anything else as a JSON string without invisible characters. */
function quoted(value: string): string {
  if (/^[\w./:@%+,-]+$/.test(value)) return value;
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  // Without an equals sign, no value looks like a field, even to `grep`.
  return JSON.stringify(value).replace(/[=\p{C}\p{Zl}\p{Zp}]/gu, (found) =>
    found.split('').map(escaped).join(''),
  );
}
