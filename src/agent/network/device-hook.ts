/** Decides which hook to ask for when several modules share the packet filter of a device. */
import type { VipInterface } from '../../config/model.ts';
import type { Filter } from '../../native/filter.ts';

type HookSetting = VipInterface['hook'];

/** What a module asks for. `any` is the default of a mirror: tc, unless another module prefers XDP. */
export type HookWish = HookSetting | 'any';

/** The first of these that a module asks for wins: a named hook before a default, and the gentler one first. */
const precedence = ['tc', 'xdp-generic', 'xdp-native', 'auto'] as const;

const isNamed = (wish: HookWish): boolean => wish !== 'auto' && wish !== 'any';

export class DeviceHook {
  readonly #filter: Pick<Filter, 'choose' | 'info'>;
  readonly #wishes = new Map<string, readonly HookWish[]>();
  #gathering: boolean;

  /** With `gathering`, wishes are collected without effect until `release`. */
  constructor(filter: Pick<Filter, 'choose' | 'info'>, gathering: boolean) {
    this.#filter = filter;
    this.#gathering = gathering;
  }

  /**
   * Takes the wishes of a module that starts, one for each of its interfaces on the device. Only a
   * hook that this module names may reset a card on which others are serving.
   */
  ask(module: string, wishes: readonly HookWish[]): void {
    if (this.#wishes.get(module)?.join() === wishes.join()) return;
    this.#wishes.set(module, wishes);
    const wanted = this.#wanted();
    if (!this.#gathering) this.#filter.choose(wanted, isNamed(wanted) && wishes.includes(wanted));
  }

  /** Forgets a module that has stopped. The filter stays where it is, so as not to disturb the others. */
  forget(module: string): void {
    this.#wishes.delete(module);
  }

  release(): void {
    this.#gathering = false;
    this.#filter.choose(this.#wanted(), false);
  }

  /** Returns why a module does not have the hook that it names; empty if all of them have theirs. */
  unmet(): string {
    if (this.#gathering) return '';
    const { device, hook, reasons } = this.#filter.info();
    for (const [module, wishes] of this.#wishes) {
      const wish = wishes.find((one) => isNamed(one) && one !== hook);
      if (wish === undefined) continue;
      const wanted = this.#wanted();
      const [rival] = [...this.#wishes].find(([, each]) => each.includes(wanted)) ?? [];
      const why =
        wish === wanted
          ? reasons.join('; ') ||
            `the module that needed that has stopped, so stop and start ${module}`
          : `another <interface>, of ${rival}, has asked for hook="${wanted}"`;
      return `${module} asks for hook="${wish}", but the filter of ${device} runs at ${hook}: ${why}`;
    }
    return '';
  }

  #wanted(): HookSetting {
    const all = new Set([...this.#wishes.values()].flat());
    return precedence.find((hook) => all.has(hook)) ?? 'tc';
  }
}
