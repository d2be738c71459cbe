/**
 * Makes a shutdown of the server wait with the units of a module until the agent stops that module.
 *
 * A transient unit is ordered after them, so systemd stops it first, and its stop lasts until its script is emptied.
 * holdfast.service itself cannot have that order: the `systemctl stop` of a script would wait for the end of the agent.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { hostSystemd, orderUnits, whyNoSystemd } from '../../checkers/systemctl.ts';
import { arrivesBy } from '../../config/arrival.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { fullUnitName } from '../../core/checks/unit-properties.ts';
import { messageOf } from '../../errors.ts';
import { answerOf } from '../../system/answer.ts';
import type { Paths } from '../../system/paths.ts';
import { readUnits } from '../../system/units.ts';
import { noticeMsOf } from '../farm/notice.ts';
import { daemonPid } from '../../machine/running-release.ts';
import { listedUnits } from '../../checkers/listed-units.ts';

/** systemd waits no longer for an agent that hangs. This covers the drain, and the mirrors that stop first. */
const limitMs = 60_000;
const answerMs = 30_000;

/** Returns the units without which the clients of a module are not served. */
function servingUnits(config: ModuleConfig): readonly string[] {
  const tracked = (config.float?.tracks ?? []).filter(({ kind }) => kind === 'unit');
  const names = [
    ...listedUnits(config),
    ...config.checks.flatMap((check) => (check.kind === 'unit' ? check.unit : [])),
    ...tracked.map(({ target }) => target),
    ...(arrivesBy(config, 'route') ? ['bird', 'frr'] : []),
  ];
  return [...new Set(names.map(fullUnitName))];
}

/**
 * Returns the script that waits. It ends holdfastd itself, because systemd would first wait for a unit that is ordered after
 * it. It cannot be part of the unit's command, whose semicolons systemd 252 garbles when it is reloaded.
 */
const waitScript = (daemon: number): string => `is_wanted() {
    [ -s "$0" ] && grep -qsx holdfastd /proc/${daemon}/comm
}
if is_wanted && systemctl is-system-running | grep -qx stopping; then
    kill ${daemon}
    while is_wanted; do sleep 0.1; done
fi
`;

export class ShutdownDelay {
  readonly #unit: string;
  readonly #script: string;
  readonly #warn: (text: string) => void;
  /** Null while nothing is delayed, and undefined while the unit of a previous agent may exist. */
  #config: ModuleConfig | null | undefined;
  #changes: Promise<void> = Promise.resolve();

  constructor(module: string, paths: Paths, warn: (text: string) => void) {
    this.#unit = `holdfast-shutdown-${module}.service`;
    this.#script = join(paths.run, 'shutdown', module);
    this.#warn = warn;
  }

  /** Call this while the application runs. */
  impose(config: ModuleConfig): void {
    if (config === this.#config) return;
    this.#change(config);
  }

  /** Call this before a script runs, because it may wait for the stop of a unit. */
  lift(): void {
    if (this.#config !== null) this.#change(null);
  }

  #change(config: ModuleConfig | null): void {
    this.#config = config;
    if (whyNoSystemd(hostSystemd) !== null) return;
    this.#changes = this.#changes
      .then(async () => {
        if (existsSync(this.#script)) await this.#remove();
        if (config !== null) await this.#create(config);
      })
      .catch((error: unknown) =>
        this.#warn(`a shutdown may stop the application too early: ${messageOf(error)}`),
      );
  }

  async #remove(): Promise<void> {
    this.#write('');
    await orderUnits(['stop'], [this.#unit], hostSystemd, answerMs);
    rmSync(this.#script, { force: true });
  }

  #write(text: string): void {
    mkdirSync(dirname(this.#script), { recursive: true });
    writeFileSync(this.#script, text, { mode: 0o600 });
  }

  async #create(config: ModuleConfig): Promise<void> {
    const names = servingUnits(config);
    const daemon = names.length === 0 ? null : await daemonPid();
    if (daemon === null) return;
    const units = await readUnits(names, { properties: ['ConsistsOf'], timeoutMs: answerMs });
    const after = units.flatMap(({ id, words }) => [id, ...words('ConsistsOf')]);
    const properties = {
      Description: `Orderly stop of the Holdfast module ${config.name}`,
      Type: 'oneshot',
      RemainAfterExit: 'yes',
      IgnoreOnIsolate: 'yes',
      After: after.join(' '),
      ExecStop: `/bin/sh "${this.#script}"`,
      TimeoutStopSec: `${limitMs + noticeMsOf(config)}ms`,
    };
    // The unit may be left although its script is gone.
    await this.#remove();
    this.#write(waitScript(daemon));
    const settings = Object.entries(properties).map((one) => `--property=${one.join('=')}`);
    const args = ['--quiet', '--collect', '--no-block', `--unit=${this.#unit}`, ...settings];
    await answerOf('systemd-run', [...args, '/bin/true'], { timeout: answerMs });
  }
}
