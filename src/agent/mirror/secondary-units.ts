/**
 * Finds services of a mirror that run on its secondary. Such a service keeps what it has read at its start. After a
 * takeover, `systemctl start` would leave it running, and it would serve that data and save it over the current data.
 */
import { alertId, type ModuleAlertName } from '../../messages/alert-ids.ts';
import { hostSystemd, orderUnits, showUnit, whyNoSystemd } from '../../checkers/systemctl.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { hasEnded, type UnitState } from '../../core/checks/systemd-unit.ts';
import { HoldfastError } from '../../errors.ts';
import type { MirrorPorts } from './ports.ts';
import type { MirrorRole } from './state.ts';
import { primaryUnits } from '../../checkers/listed-units.ts';
import { UnitStarts } from '../app/unit-starts.ts';

const everyMs = 5000;
/** While no unit starts, systemd is asked only this often, in case an event got lost. */
const quietMs = 120_000;
/** A service is killed if it takes longer to stop. On a secondary, it has nothing to save, and clients are waiting. */
const stopMs = { onSecondary: 2000, otherwise: 30_000 };

export class MirrorUnits {
  readonly #config: () => ModuleConfig;
  readonly #ports: Pick<MirrorPorts, 'alert' | 'record'>;
  readonly #starts = new UnitStarts();
  /** The services that were last seen to have ended, and until when that counts. */
  #quiet: { readonly units: string; readonly untilMs: number } | null = null;
  #role: MirrorRole | null = null;
  #looks = 0;
  #isAbandoned = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(config: () => ModuleConfig, ports: Pick<MirrorPorts, 'alert' | 'record'>) {
    this.#config = config;
    this.#ports = ports;
  }

  /** Raises an alert while the services do not fit this role; null ends that. `prim` is for distant copies. */
  watch(role: MirrorRole | null): void {
    if (role === this.#role || this.#isAbandoned) return;
    this.#tell([]);
    clearInterval(this.#timer);
    this.#starts.close();
    this.#role = role;
    if (role !== null) this.#timer = setInterval(() => void this.#look(), everyMs).unref();
  }

  abandon(): void {
    this.#isAbandoned = true;
    clearInterval(this.#timer);
    this.#starts.close();
    this.#role = null;
  }

  /** Stops the services before the directories become writable. Throws HF-MIRROR-195 if one of them survives. */
  async stop(): Promise<void> {
    const units = running((await this.#states()).filter(isKnown));
    if (units.length === 0) return;
    const text = `stopping ${units.join(', ')}, which was started before this server became primary`;
    this.#ports.record('check', text, { units });
    const limitMs = this.#role === 'second' ? stopMs.onSecondary : stopMs.otherwise;
    if (await orderUnits(['stop'], units, hostSystemd, limitMs)) return;
    await orderUnits(['kill', '--signal=KILL'], units, hostSystemd);
    if (await orderUnits(['stop'], units, hostSystemd)) return;
    throw new HoldfastError('HF-MIRROR-195', {
      module: this.#config().name,
      units: units.join(' '),
    });
  }

  /** Returns the states of the services and of their workers, or null for one that systemd does not tell. */
  async #states(): Promise<readonly (UnitState | null)[]> {
    const units = primaryUnits(this.#config());
    if (units.length === 0 || whyNoSystemd(hostSystemd) !== null) return [];
    const listed = await statesOf(units);
    return [...listed, ...(await statesOf(listed.flatMap((one) => one?.workers ?? [])))];
  }

  async #look(): Promise<void> {
    const role = this.#role;
    const units = primaryUnits(this.#config()).join();
    const mayHaveStarted = role !== 'second' || units === '' || this.#starts.take();
    const quiet = this.#quiet;
    if (!mayHaveStarted && quiet?.units === units && performance.now() < quiet.untilMs) return;
    this.#quiet = null;
    const look = ++this.#looks;
    const all = await this.#states();
    if (role !== this.#role) return;
    // The start of another kind of unit, such as a socket, leaves no trace.
    const isQuiet = all.every((one) => one?.id.endsWith('.service') && hasEnded(one));
    if (isQuiet && look === this.#looks)
      this.#quiet = { units, untilMs: performance.now() + quietMs };
    const states = all.filter(isKnown);
    this.#tell(role === 'second' ? running(states) : missing(states));
  }

  #tell(units: readonly string[]): void {
    if (this.#role === null) return;
    const { name } = this.#config();
    const [kind, text]: [ModuleAlertName, string] =
      this.#role === 'second'
        ? ['running', 'runs on the secondary, where it may answer with outdated data']
        : ['ended', 'does not run, and a distant copy restarts nothing'];
    const severity = this.#role === 'second' ? 'warning' : 'critical';
    this.#ports.alert(
      alertId(kind, { module: name }),
      units.length > 0,
      severity,
      `${name}: ${units.join(', ')} ${text}`,
    );
  }
}

const isKnown = (state: UnitState | null): state is UnitState => state !== null;

function statesOf(units: readonly string[]): Promise<readonly (UnitState | null)[]> {
  const asked = units.map((unit) =>
    showUnit(unit, hostSystemd, new AbortController().signal).catch(() => null),
  );
  return Promise.all(asked);
}

function running(states: readonly UnitState[]): readonly string[] {
  return states.filter((state) => !hasEnded(state)).map(({ id }) => id);
}

function missing(states: readonly UnitState[]): readonly string[] {
  const lasting = states.filter(({ load, isOneshot }) => load === 'loaded' && !isOneshot);
  return lasting.filter(hasEnded).map(({ id }) => id);
}
