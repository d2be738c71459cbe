/**
 * Everything that follows a mirror, and for which the mirror never waits: the script `transition`,
 * the addresses at a provider, and the names in DNS. Automatic and manual mirrors both report to it.
 */
import { alertId, type ModuleAlertName } from '../../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import { scriptTimeoutMs, settleBeside } from '../../../module/scripts.ts';
import type { Alert } from '../../../contract/agent.ts';
import type { Assignment } from '../../provider/assignment.ts';
import { type HolderPorts, openAssignment } from '../../provider/open.ts';
import type { ScriptMoment } from '../../provider/script.ts';
import { FollowingNames } from './dns-names.ts';
import {
  type Change,
  FollowFile,
  type FollowMemory,
  type Moment,
  type Remembering,
} from './state.ts';
import { Transitions } from './transition.ts';
import type { MirrorPorts } from '../ports.ts';
import { executeScript, type ScriptOutcome } from '../../app/scripts.ts';
import type { Pauses } from '../../../system/retry.ts';
import { keepForNext } from '../../state/runtime.ts';

/**
 * primary: this server serves, or is about to. forced: the same, by an operator's force and without an arbiter.
 * unsure: it has been primary, but its lease has expired.
 */
export type FollowRole = 'none' | 'primary' | 'forced' | 'unsure';

export interface FollowTiming {
  readonly scripts: Pauses;
  readonly names: Pauses;
  readonly recheckMs: number;
  readonly slowHookMs: number;
}

const followTiming: FollowTiming = {
  scripts: { firstMs: 1000, lastMs: 30_000 },
  names: { firstMs: 250, lastMs: 5000 },
  recheckMs: 60_000,
  slowHookMs: 30_000,
};

type Ports = Pick<MirrorPorts, 'paths' | 'node' | 'record' | 'alert' | 'clusterId' | 'address'> &
  Pick<HolderPorts, 'movers'>;

export class Followers {
  readonly #config: () => ModuleConfig;
  readonly #ports: Ports;
  readonly #memory: Remembering;
  readonly #transitions: Transitions;
  readonly #assignment: Assignment;
  readonly #names: FollowingNames;
  #abandoned = false;

  constructor(config: () => ModuleConfig, ports: Ports, timing: FollowTiming = followTiming) {
    this.#config = config;
    this.#ports = ports;
    const { name } = config();
    const { paths } = ports;
    const memory = this.#remember(name);
    this.#memory = memory;
    const alert = (kind: ModuleAlertName, text: string | null, severity: Alert['severity']) => {
      const id = alertId(kind, { module: name });
      if (!this.#abandoned) ports.alert(id, text !== null, severity, `${name}: ${text ?? ''}`);
    };
    this.#transitions = new Transitions({
      memory,
      pauses: timing.scripts,
      settle: () => settleBeside(paths, name, 'transition', scriptTimeoutMs(config().user, false)),
      run: (change) => this.#runTransition(change),
      alert: (text) => alert('transition', text, 'warning'),
    });
    const holder = {
      config,
      moment: () => this.#momentOfMove(),
      onMoved: () => memory.change({ moved: true }),
      pauses: timing.scripts,
      slowMs: timing.slowHookMs,
    };
    this.#assignment = openAssignment(holder, ports);
    this.#names = new FollowingNames({
      pauses: timing.names,
      recheckMs: timing.recheckMs,
      record: (text, data) => ports.record('peer', text, data),
      alert: (text, severity) => alert('dns', text, severity),
    });
  }

  /** Returns the variables that every script of a mirror receives. */
  variables({ incarnation, epoch }: Pick<Moment, 'incarnation' | 'epoch'>): Record<string, string> {
    return {
      HOLDFAST_ADDRESS: this.#ports.address(),
      HOLDFAST_EPOCH: String(epoch),
      HOLDFAST_INCARNATION: String(incarnation),
    };
  }

  /** Reports a change of state that may be over before the next call of `follow`. */
  pass(now: Moment): void {
    if (!this.#abandoned) this.#transitions.see(now);
  }

  /** Reports the state, as often as the caller likes. The epoch of a primary must be durable by now. */
  follow(now: Moment, role: FollowRole): void {
    if (this.#abandoned) return;
    this.#transitions.see(now);
    if (role !== 'none' && this.#memory.value.term === null) {
      const { incarnation, epoch } = now;
      const sinceS = Math.floor(Date.now() / 1000);
      const term = { incarnation, epoch, sinceS, forced: role === 'forced' };
      this.#memory.change({ term, moved: false });
    }
    this.limit(role);
  }

  /** Ends what the role no longer allows, but begins no term. The caller need not wait for any disk first. */
  limit(role: FollowRole): void {
    if (this.#abandoned) return;
    if (role === 'none' && this.#memory.value.term !== null) this.#memory.change({ term: null });
    const { term, last, moved } = this.#memory.value;
    const { name: module, dns } = this.#config();
    const { clusterId: cluster, node } = this.#ports;
    this.#assignment.follow(role === 'unsure' ? null : term, moved);
    // The DNS server itself refuses the update of a server that has been replaced, so doubt changes nothing here.
    if (term !== null) this.#names.follow(dns, { ...term, cluster, module, node });
    else this.#names.follow(last?.state === 'SECOND' ? dns : null, null);
  }

  /** Leaves the unfinished work to the next agent. */
  abandon(): void {
    this.#abandoned = true;
    this.#transitions.abandon();
    this.#assignment.abandon();
    this.#names.abandon();
  }

  #remember(name: string): Remembering {
    const file = new FollowFile(this.#ports.paths.run, name);
    const memory = {
      value: file.read(),
      change: (part: Partial<FollowMemory>): void => {
        if (this.#abandoned) return;
        memory.value = { ...memory.value, ...part };
        keepForNext(name, this.#ports.alert, () => file.write(memory.value));
      },
    };
    return memory;
  }

  #momentOfMove(): ScriptMoment {
    const { last, term } = this.#memory.value;
    const { state = 'ALONE', action = 'start' } = last ?? {};
    return { current: state, action, variables: term === null ? {} : this.variables(term) };
  }

  async #runTransition(change: Change): Promise<ScriptOutcome> {
    const script = 'transition';
    const { from: current, state: next, action, readiness } = change;
    const variables = { ...this.variables(change), HOLDFAST_READINESS: readiness };
    const run = { script, current, next, action, force: false, beside: true, variables } as const;
    // An exception here must lead to another attempt, and not end the agent.
    return executeScript(this.#config(), this.#ports, run).catch((error: unknown) => ({
      script,
      ok: false,
      why: String(error),
    }));
  }
}
