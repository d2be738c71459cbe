/**
 * What makes an evacuated server safe for maintainer scripts: its services cannot start, and its copies are outdated, so
 * that the next start replaces whatever is written to them (docs/decisions/changes-while-stopped.md).
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ModuleStatus } from '../../contract/agent.ts';
import { isPrimary } from '../../contract/primary.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { primaryUnits } from '../../checkers/listed-units.ts';
import { lookMs, otherServers, takeOverMs } from '../upgrade/moves.ts';
import { type Server } from '../upgrade/restart-plan.ts';
import type { PlannedPorts } from './ports.ts';
import { UnitBlock } from './unit-block.ts';

interface OfflinePorts extends PlannedPorts {
  readonly folderOf: (module: string) => string;
}

/** How long another server may take to continue without this one. */
const aloneMs = 30_000;

/** Returns the mirror on another server that is its primary, under a record that does not name this copy. */
function successor(
  { name, pair }: ModuleStatus,
  others: readonly Server[],
): ModuleStatus | undefined {
  return others
    .flatMap(({ modules }) => modules)
    .find((one) => one.name === name && (pair === null ? isPrimary(one) : one.state === 'ALONE'));
}

export class Offline {
  readonly #ports: OfflinePorts;
  readonly #lifting = new Map<string, Promise<void>>();

  constructor(ports: OfflinePorts) {
    this.#ports = ports;
  }

  /** Returns the mirrors whose copies must become outdated. Throws HF-EVACUATE-010 for one that no server runs. */
  mirrorsToLeave(own: Server, others: readonly Server[], force: boolean): readonly ModuleStatus[] {
    const mirrors = own.modules.filter(
      ({ name }) => this.#ports.table.get(name)?.hosted?.config.rfs,
    );
    const idle = mirrors.filter((one) => one.state === 'STOP' && !successor(one, others));
    if (idle[0] !== undefined && !force) throw this.#refusal(idle[0]);
    return mirrors.filter((one) => !idle.includes(one));
  }

  /** Call this when all modules have stopped. Rejects with HF-EVACUATE-010, or if systemd fails. */
  async begin(mirrors: readonly ModuleStatus[]): Promise<void> {
    const { nowMs, table, folderOf } = this.#ports;
    for (const byMs = nowMs() + aloneMs; ; await delay(lookMs)) {
      const others = await otherServers(this.#ports);
      // A forced evacuation makes no swap. If the application then fails over there, this server must stay as it is.
      const current = mirrors.find((one) => {
        const there = successor(one, others);
        return there === undefined || (isPrimary(one) && there.readiness !== 'Ready');
      });
      if (current === undefined) break;
      const isStarting = successor(current, others)?.readiness === 'Transient';
      if (nowMs() > byMs + (isStarting ? takeOverMs : 0)) throw this.#refusal(current);
    }
    await Promise.allSettled(this.#lifting.values());
    for (const [name, { config }] of table.allHosted()) {
      // A watched service runs only here, so there cannot be a second one.
      if (config.service.mode !== 'light')
        await new UnitBlock(name, folderOf(name)).impose(primaryUnits(config));
    }
  }

  /** Lets the services of these modules start again. Resolves with what has failed, which the next call repeats. */
  async end(modules: readonly string[]): Promise<readonly string[]> {
    const { folderOf, record } = this.#ports;
    const failures: string[] = [];
    for (const name of modules) {
      const lifted = this.#lifting.get(name) ?? new UnitBlock(name, folderOf(name)).lift();
      this.#lifting.set(name, lifted);
      await lifted.catch((error: unknown) => {
        failures.push(messageOf(error));
        record(name, `the units are not as they were before \`offline\`: ${messageOf(error)}`);
      });
      this.#lifting.delete(name);
    }
    return failures;
  }

  #refusal({ name: module }: ModuleStatus): HoldfastError {
    return new HoldfastError('HF-EVACUATE-010', { module, node: this.#ports.agent.node });
  }
}
