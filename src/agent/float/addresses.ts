/** Puts floating addresses on this server and takes them away, in the same way as those of a mirror. */
import { alertId } from '../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { Link } from '../../native/link.ts';
import { clearAddresses, MirrorVip, type MirrorVipPorts } from '../mirror/vip/primary.ts';
import { gatewayOf } from '../../machine/gateway-table.ts';
import type { FloatingRoutes } from './routes.ts';

export interface AddressPorts
  extends Omit<MirrorVipPorts, 'closeDevices' | 'gatewayOf' | 'confirmed'> {
  readonly link: Link;
  readonly routes?: FloatingRoutes;
  /** Called when the addresses have come or gone. */
  readonly changed: () => void;
  /** Called with a sentence if the kernel does not accept the addresses. */
  readonly refused: (why: string) => void;
}

export class FloatingAddresses {
  readonly #config: ModuleConfig;
  readonly #ports: AddressPorts;
  readonly #vip: MirrorVip;
  /** Null until the first order, because a previous agent may have left the addresses here. */
  #isWanted: boolean | null = null;
  #changes = 0;
  #isAbandoned = false;

  constructor(config: ModuleConfig, ports: AddressPorts) {
    this.#config = config;
    this.#ports = ports;
    this.#vip = new MirrorVip(config, {
      ...ports,
      gatewayOf,
      closeDevices: () => {},
      confirmed: () => null,
      alert: (id, on, severity, text) => {
        ports.alert(id, on, severity, text);
        if (on && id === this.#alertId) queueMicrotask(() => ports.refused(text));
      },
    });
  }

  get #alertId(): string {
    return alertId('vip', { module: this.#config.name });
  }

  get isOpen(): boolean {
    return this.#vip.isOpen;
  }

  get isChanging(): boolean {
    return this.#changes > 0;
  }

  /** Addresses that are not wanted are silent when this returns, or else it throws. */
  set(isWanted: boolean): void {
    const was = this.#isWanted;
    if (isWanted === was) return;
    if (was === null) this.#begin(isWanted);
    else if (isWanted) this.#perform('open');
    else this.#close();
    this.#isWanted = isWanted;
    this.#moveRoutes();
  }

  practise(): void {
    this.#vip.practise();
  }

  reannounce(): void {
    this.#vip.reannounce();
  }

  abandon(): void {
    this.#isAbandoned = true;
    this.#vip.abandon();
    this.#ports.routes?.abandon();
  }

  forget(): void {
    this.#ports.routes?.set([]);
    this.#ports.alert(this.#alertId, false, 'critical', '');
  }

  #begin(isWanted: boolean): void {
    if (isWanted) {
      this.#vip.adopt(true);
      // The previous agent may have died before it announced them.
      setImmediate(() => this.reannounce());
    } else {
      clearAddresses(this.#config, this.#ports.link, this.#ports.record);
      this.#vip.guard();
    }
  }

  #moveRoutes(): void {
    if (!this.#isAbandoned) this.#ports.routes?.set(this.isOpen ? this.#config.float?.routes : []);
  }

  #close(): void {
    const wasOpen = this.isOpen;
    void this.#vip.dismissClients();
    this.#perform('off');
    // A standby keeps its lease, so nothing else would silence what the kernel has opened or closed only in part.
    if (!wasOpen || this.isOpen) this.#vip.withdraw();
  }

  #perform(order: 'open' | 'off'): void {
    this.#changes++;
    void this.#vip.perform(order).then(() => {
      this.#changes--;
      this.#moveRoutes();
      this.#ports.changed();
    });
  }
}
