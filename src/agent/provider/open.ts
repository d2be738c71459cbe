/** Connects the assignment of a mirror or a float to its mover, its alerts and its journal. */
import type { ModuleConfig } from '../../config/model.ts';
import { alertId } from '../../messages/alert-ids.ts';
import { settleBeside } from '../../module/scripts.ts';
import type { Alert } from '../../contract/agent.ts';
import type { Mover } from '../../provider/mover.ts';
import type { Pauses } from '../../system/retry.ts';
import type { ScriptPorts } from '../app/scripts.ts';
import { Assignment } from './assignment.ts';
import { moveGraceMs, type ScriptMoment, scriptMover } from './script.ts';

/** What the modules need of service.ts. */
export interface Movers {
  /** Throws HF-PROVIDER-001 if the secret cannot work. */
  moverOf(config: ModuleConfig, now: ScriptMoment): Mover;
  onDoubt(module: string, listener: () => void): () => void;
}

export interface HolderPorts extends ScriptPorts {
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
  /** Without these, only a script can move the addresses. */
  readonly movers?: Movers | undefined;
}

interface Holder {
  readonly config: () => ModuleConfig;
  readonly moment: () => ScriptMoment;
  readonly onMoved?: () => void;
  /** These apply to a module without `<provider>`. */
  readonly pauses?: Pauses;
  readonly slowMs?: number;
}

export function openAssignment(holder: Holder, ports: HolderPorts): Assignment {
  const { config, moment, pauses = { firstMs: 1000, lastMs: 30_000 }, slowMs = 30_000 } = holder;
  const { movers, paths } = ports;
  const module = config().name;
  return new Assignment({
    slowMs,
    mover: () => movers?.moverOf(config(), moment()) ?? scriptMover(config(), ports, moment()),
    timing: () => config().provider ?? { pauses, intervalMs: 30_000 },
    endLeft: () => settleBeside(paths, module, 'move_clients', 0, moveGraceMs),
    ...(movers && { onDoubt: (listener) => movers.onDoubt(module, listener) }),
    onMoved: () => {
      holder.onMoved?.();
      // The run of a script has an event of its own.
      if ((config().provider?.type ?? 'script') === 'script') return;
      ports.record('peer', 'the provider has moved the addresses to this server', {});
    },
    record: (text) => ports.record('peer', text, {}),
    alert: (kind, text) => {
      const severity = kind === 'hook' ? 'critical' : 'warning';
      ports.alert(alertId(kind, { module }), text !== null, severity, `${module}: ${text ?? ''}`);
    },
  });
}
