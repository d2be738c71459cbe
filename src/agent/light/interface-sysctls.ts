/**
 * Kernel settings of network cards that are connected to the same network. They apply while a module uses the cards,
 * and are put back afterwards. The original values are kept in /run, so that the next agent can do that, too.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import type { Link } from '../../native/link.ts';
import { Kept } from '../state/runtime.ts';

interface Setting {
  readonly name: string;
  /** Returns the value to set, or null if the one in force will do. The larger of the two applies. */
  readonly better: (own: number, all: number) => string | null;
}

/**
 * Linux answers ARP requests for an address on every card, and sends requests with any of its addresses as the
 * sender. Neighbours would learn the wrong card. Strict reverse path filtering would drop packets that clients still
 * send to the previous card. See Documentation/networking/ip-sysctl.rst.
 */
const settings: readonly Setting[] = [
  { name: 'arp_ignore', better: (own, all) => (Math.max(own, all) === 0 ? '1' : null) },
  { name: 'arp_announce', better: (own, all) => (Math.max(own, all) < 2 ? '2' : null) },
  { name: 'rp_filter', better: (own, all) => (Math.max(own, all) === 1 ? '2' : null) },
];

interface Originals {
  /** Values by path below /proc/sys/net. */
  readonly values: Readonly<Record<string, string>>;
  /** Cards that were off. */
  readonly off: readonly string[];
}

const schema: z.ZodType<Originals> = z.object({
  values: z.record(z.string(), z.string()),
  off: z.array(z.string()),
});

export class CardSettings {
  readonly #link: Pick<Link, 'switchDevice' | 'addresses'>;
  readonly #file: Kept<Originals>;
  readonly #folder: string;
  readonly #isFiltered: (card: string) => boolean;
  readonly #users = new Map<string, Set<string>>();
  #originals: Originals;

  /**
   * @param isFiltered returns whether a card also has a packet filter, which needs the same settings
   * @param folder where the kernel has its network settings; tests use another one
   */
  constructor(
    runFolder: string,
    link: Pick<Link, 'switchDevice' | 'addresses'>,
    isFiltered: (card: string) => boolean,
    folder = '/proc/sys/net',
  ) {
    this.#isFiltered = isFiltered;
    this.#link = link;
    this.#folder = folder;
    this.#file = new Kept(join(runFolder, 'cards'), schema);
    this.#originals = this.#file.read() ?? { values: {}, off: [] };
  }

  /**
   * Prepares a card for a user. Call it again to restore what others have changed.
   * @param switchOn whether to switch the card on if it is off. An operator may have switched it off, so do this only
   * when the module starts, or when the card appears.
   */
  hold(card: string, user: string, switchOn: boolean): void {
    const users = this.#users.get(card) ?? new Set();
    this.#users.set(card, users.add(user));
    for (const { name, better } of settings) {
      const [own, all] = [`ipv4/conf/${card}/${name}`, `ipv4/conf/all/${name}`];
      const value = better(Number(this.#read(own) ?? '2'), Number(this.#read(all) ?? '0'));
      if (value !== null) this.#change(own, value);
    }
    if (switchOn) this.#switchOn(card);
  }

  /** Ends the use of a card, and puts its settings back if nobody else uses it. */
  release(card: string, user: string): void {
    const users = this.#users.get(card);
    users?.delete(user);
    if (users !== undefined && users.size > 0) return;
    const { values, off } = this.#originals;
    const isOwn = (path: string): boolean => path.split('/')[2] === card;
    if (off.includes(card) && !this.#isUsed(card)) this.#switch(card, false);
    if (!this.#isFiltered(card)) {
      for (const [path, value] of Object.entries(values)) if (isOwn(path)) this.#write(path, value);
    }
    this.#keep({
      values: Object.fromEntries(Object.entries(values).filter(([path]) => !isOwn(path))),
      off: off.filter((name) => name !== card),
    });
  }

  /** A card that only the network's configuration left off would never have a link. */
  #switchOn(card: string): void {
    if (!this.#switch(card, true)) return;
    // Without an address of its own, the card must not get one from a router either. It would come with a second
    // default route.
    this.#change(`ipv6/conf/${card}/accept_ra`, '0');
    const { values, off } = this.#originals;
    if (!off.includes(card)) this.#keep({ values, off: [...off, card] });
  }

  /** Returns whether that changed anything. A card may be missing, and another one take its place. */
  #switch(card: string, on: boolean): boolean {
    try {
      return this.#link.switchDevice(card, on);
    } catch {
      return false;
    }
  }

  /** Returns whether somebody has given the card an address in the meantime. */
  #isUsed(card: string): boolean {
    return this.#link
      .addresses()
      .some(({ device, addr }) => device === card && !addr.startsWith('fe80:'));
  }

  #change(path: string, value: string): void {
    const was = this.#read(path);
    if (was === null || was === value) return;
    const { values, off } = this.#originals;
    if (values[path] === undefined) this.#keep({ values: { ...values, [path]: was }, off });
    this.#write(path, value);
  }

  #keep(originals: Originals): void {
    this.#originals = originals;
    try {
      if (Object.keys(originals.values).length + originals.off.length > 0)
        this.#file.write(originals);
      else this.#file.remove();
    } catch {
      // If /run is full, the next agent cannot put the settings back. They do no harm.
    }
  }

  /** Returns null if the card is not there. */
  #read(path: string): string | null {
    try {
      return readFileSync(join(this.#folder, path), 'utf8').trim();
    } catch {
      return null;
    }
  }

  #write(path: string, value: string): void {
    try {
      writeFileSync(join(this.#folder, path), value);
    } catch {
      // The card is gone, and its settings with it.
    }
  }
}
