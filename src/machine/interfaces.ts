/** The devices and addresses of this server, shared by the checkers of all modules. */
import type { LinkView } from '../checkers/address.ts';
import type { ModuleConfig } from '../config/model.ts';
import type { Link, LinkEvent } from '../native/link.ts';

export interface WatchedDevice {
  readonly name: string;
  isUp(): boolean;
}

/** Returns the device of each watched `<interface>` that has no link. `devices` has one for each interface. */
export function linkless(
  { vip }: ModuleConfig,
  devices: readonly WatchedDevice[],
): readonly string[] {
  const watched = devices.filter((_device, at) => vip?.interfaces[at]?.check === true);
  return watched.filter((device) => !device.isUp()).map(({ name }) => name);
}

/**
 * A shared view. Events from the kernel go to all subscribers; watching begins with the first one.
 */
export class Links implements LinkView {
  readonly #link: Link;
  readonly #listeners = new Set<(event: LinkEvent) => void>();
  #watched = false;

  constructor(link: Link) {
    this.#link = link;
  }

  devices(): ReturnType<LinkView['devices']> {
    return this.#link.devices();
  }

  addresses(): ReturnType<LinkView['addresses']> {
    return this.#link.addresses();
  }

  subscribe(listener: (event: LinkEvent) => void): () => void {
    this.#listeners.add(listener);
    if (!this.#watched) {
      this.#watched = true;
      this.#link.onEvents((event) => {
        for (const one of [...this.#listeners]) one(event);
      });
    }
    return () => this.#listeners.delete(listener);
  }
}
