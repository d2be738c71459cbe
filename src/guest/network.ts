/** Ties the network cards of a guest to the lease of its module. */
import { existsSync } from 'node:fs';
import { MemoryFile } from '../agent/mirror/automatic/state.ts';
import { HoldfastError } from '../errors.ts';
import { type GuestGuard, loadGuestGuard } from '../native/guest-guard.ts';
import { paths } from '../system/paths.ts';
import { isActive } from './definition.ts';
import { readDomain } from './domain.ts';
import { askQemu, failureOf, runningXml } from './virsh.ts';

/** The later rounds are for switches that open a port late. */
const announcements = { initial: 50, step: 500, max: 5000, rounds: 8 };

export class GuestNetwork {
  readonly #guest: string;
  readonly #mirror: MemoryFile;
  #slot: number;
  #guard: GuestGuard;
  #devices: readonly string[] = [];

  /** Throws HF-GUEST-004 if the module has no lease. */
  constructor(guest: string, module: string) {
    this.#guest = guest;
    this.#mirror = new MemoryFile(paths().run, module);
    const slot = this.#mirror.read()?.leaseSlot;
    if (slot === undefined) throw new HoldfastError('HF-GUEST-004', { guest });
    this.#slot = slot;
    this.#guard = loadGuestGuard(paths().bpf, slot);
  }

  get isLeased(): boolean {
    return this.#guard.isOpen();
  }

  /** Asks libvirt for the guest's present cards, and guards them. */
  async guardCards(): Promise<void> {
    const cards = isActive(this.#guest) ? readDomain(await runningXml(this.#guest)).cards : [];
    this.#devices = cards.flatMap(({ device }) => device || []);
    this.lookAfter();
  }

  /** libvirt removes a guard when it sets a card's bandwidth, and a new agent may use another slot. */
  lookAfter(): void {
    const slot = this.#mirror.read()?.leaseSlot ?? this.#slot;
    if (slot !== this.#slot) this.#guard = loadGuestGuard(paths().bpf, slot);
    this.#slot = slot;
    for (const device of this.#devices)
      this.#guard.attach(device, existsSync(`/sys/class/net/${device}/macvtap`));
  }

  /** Switches learn where the guest is from its frames, and those before the lease were dropped. */
  async announce(): Promise<void> {
    await failureOf(askQemu(this.#guest, 'announce-self', announcements));
  }
}
