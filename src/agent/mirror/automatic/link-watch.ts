/** Watches the devices of a mirror's virtual IPs. core/mirror/links.ts decides what follows from a missing link. */
import { isDeepStrictEqual } from 'node:util';
import { whyNoDevice } from '../../../checkers/address.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import type { MirrorDriver } from '../../../core/mirror/driver.ts';
import { allLinked, type Links } from '../../../core/mirror/messages.ts';
import type { AutomaticPorts, MirrorAddress } from './ports.ts';
import { linkless } from '../../network/interfaces.ts';

export interface LinkWatchPorts extends Pick<AutomaticPorts, 'checks' | 'streamAddr'> {
  readonly loop: Pick<MirrorDriver, 'state' | 'take'>;
  readonly config: () => ModuleConfig;
  readonly vip: () => MirrorAddress | null;
}

/** How often a missing link is looked for. A device that was renamed or created again is found without an event. */
const againMs = 250;

export class LinkWatch {
  readonly #ports: LinkWatchPorts;
  readonly #unsubscribe: () => void;
  #timer: NodeJS.Timeout | undefined;
  #inMaintenance = false;

  constructor(ports: LinkWatchPorts) {
    this.#ports = ports;
    this.#unsubscribe = ports.checks.links.subscribe(({ kind }) => {
      if (kind === 'link' || kind === 'overrun') this.look();
    });
  }

  maintain(on: boolean): void {
    this.#inMaintenance = on;
    this.look();
  }

  look(): void {
    const { loop, vip } = this.#ports;
    const [before, links] = [loop.state.links, this.#found()];
    clearTimeout(this.#timer);
    if (links.down.length > 0) this.#timer = setTimeout(() => this.look(), againMs).unref();
    if (isDeepStrictEqual(before, links)) return;
    loop.take({ kind: 'links', links });
    if (links.down.length < before.down.length) vip()?.reannounce();
  }

  end(): void {
    this.#unsubscribe();
    clearTimeout(this.#timer);
  }

  #found(): Links {
    const { checks, config, vip, streamAddr } = this.#ports;
    const down = linkless(config(), vip()?.devices ?? []);
    if (down.length === 0) return allLinked;
    const localAddr = streamAddr(config());
    const cutsStream = localAddr !== null && whyNoDevice(checks.links, { localAddr }) !== null;
    return { down, cutsStream, inMaintenance: this.#inMaintenance };
  }
}
