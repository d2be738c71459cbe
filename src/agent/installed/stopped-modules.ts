/**
 * Remembers which modules a new agent leaves stopped: those that an operator has stopped, and those that Holdfast has
 * stopped because no automatic action helped, since a new agent must not begin a new round of restarts. Only an order
 * of an operator, or a restart of the server, starts them again.
 */
import { join } from 'node:path';
import * as z from 'zod';
import { alertId } from '../../messages/alert-ids.ts';
import type { Paths } from '../../system/paths.ts';
import type { Alert } from '../../contract/agent.ts';
import type { Hosted } from '../hosted-module.ts';
import { Kept } from '../state/runtime.ts';
import { isReason, reason, type Why, withCauses } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';

export interface GivenUpPorts {
  readonly paths: Pick<Paths, 'run'>;
  readonly modules: () => Iterable<readonly [string, Hosted]>;
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
}

/** Modules that an operator has stopped since the server booted. */
export class StoppedByOrder {
  /** In /run, so that it ends with the boot. */
  readonly #file: Kept<readonly string[]>;

  constructor({ paths }: Pick<GivenUpPorts, 'paths'>) {
    this.#file = new Kept(join(paths.run, 'stopped-by-order'), z.array(z.string()));
  }

  has(module: string): boolean {
    return this.#file.read()?.includes(module) === true;
  }

  set(module: string, isStopped: boolean): void {
    const others = (this.#file.read() ?? []).filter((name) => name !== module);
    try {
      this.#file.write(isStopped ? [...others, module] : others);
    } catch {
      // A full /run has an alert of its own. The next agent then starts the module if it has boot="on".
    }
  }
}

/** That maxloop was reached does not say what went wrong. The failed action and its cause come next in `why`. */
function reasonOf([last = 'no automatic action helped', ...earlier]: readonly Why[]): string {
  const isLimit = withCauses(last).some((one) => isReason(one, 'gaveUp', 'maxloop'));
  const causes = isLimit ? earlier.slice(0, 2).map(sentenceOf).join('; ') : '';
  return sentenceOf(last) + (causes && `; before that: ${causes}`);
}

export class GivenUp {
  readonly #ports: GivenUpPorts;
  /** In /run, so that it ends with the boot. */
  readonly #file: Kept<Readonly<Record<string, string>>>;
  /** Why each of them was stopped. */
  readonly #why: Map<string, string>;

  constructor(ports: GivenUpPorts) {
    this.#ports = ports;
    this.#file = new Kept(join(ports.paths.run, 'given-up'), z.record(z.string(), z.string()));
    this.#why = new Map(Object.entries(this.#file.read() ?? {}));
  }

  has(module: string): boolean {
    return this.#why.has(module);
  }

  /** Returns why a previous agent has given up a module, which the module itself does not remember. */
  why(hosted: Hosted): readonly Why[] {
    const why = this.#why.get(hosted.name);
    const isForgotten = why !== undefined && hosted.stopped && hosted.why().length === 0;
    return isForgotten ? [reason('leftStopped', { reason: why })] : [];
  }

  /** Call this regularly. `triesAgain` is asked about each module that has stopped by itself. */
  look(triesAgain: (hosted: Hosted) => boolean): void {
    for (const [name, hosted] of this.#ports.modules()) {
      // Only automatic actions count, and an order of an operator begins a new count.
      const isNew = hosted.stopped && !this.has(name) && hosted.status().loopCount > 0;
      if (isNew && !triesAgain(hosted)) this.add(name, reasonOf(hosted.why()));
      else if (!hosted.stopped) this.forget(name);
      const why = this.#why.get(name);
      const text = `${name} is stopped until you run \`holdfast start -m ${name}\`: ${why}`;
      this.#ports.alert(alertId('stopped', { module: name }), why !== undefined, 'critical', text);
    }
  }

  add(module: string, why: string): void {
    this.#set(module, why);
  }

  /** An operator has given an order, or the module is running. */
  forget(module: string): void {
    if (this.has(module)) this.#set(module, null);
  }

  #set(module: string, why: string | null): void {
    if (why === null) this.#why.delete(module);
    else this.#why.set(module, why);
    try {
      this.#file.write(Object.fromEntries(this.#why));
    } catch {
      // A full /run has an alert of its own. The next agent then starts the module.
    }
  }
}
