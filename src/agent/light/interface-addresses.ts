/**
 * The addresses that move together between network cards, as the kernel has them: the addresses on one card, and
 * the routes for packets that are sent from them. The main table may lead to a card without a link, so these packets
 * have a table of their own.
 */
import { isIPv4 } from 'node:net';
import { isNear, networkOf } from '../../config/reach.ts';
import { type Link, type LinkRoute, mainTable } from '../../native/link.ts';
import type { Arrival } from '../../config/model.ts';
import { messageOf } from '../../errors.ts';

export interface PlacedAddress {
  readonly addr: string;
  /** The prefix length of its network, or that of a single host if the configuration names no network. */
  readonly prefix: number;
}

export type PlaceLink = Pick<
  Link,
  | 'devices'
  | 'addresses'
  | 'addAddress'
  | 'removeAddress'
  | 'announce'
  | 'forgetUnresolved'
  | 'routes'
  | 'changeRoute'
  | 'changeRule'
>;

/**
 * How long the routes of the main table must be the same before they are copied. While a network is being
 * reconfigured, some of them are missing.
 */
const steadyMs = 5000;

type Target = Pick<LinkRoute, 'to' | 'prefix' | 'gateway'>;

export class CardPlace {
  readonly #link: PlaceLink;
  readonly #cards: readonly string[];
  readonly #addrs: readonly PlacedAddress[];
  readonly #table: number;
  readonly #arrival: Arrival;
  #routes: readonly Target[];
  #seen = { text: '', sinceMs: 0 };
  /** Why the kernel refused a route last time; empty if it accepted all of them. */
  #wrong = '';

  /** @param table the number of a table that nobody else uses */
  constructor(
    link: PlaceLink,
    cards: readonly string[],
    addrs: readonly PlacedAddress[],
    table: number,
    arrival: Arrival = 'arp',
  ) {
    this.#arrival = arrival;
    this.#link = link;
    this.#cards = cards;
    this.#addrs = addrs;
    this.#table = table;
    // A previous agent may have left them. The main table may have lost them since, together with a card.
    const left = link.routes(table);
    this.#routes = left.length > 0 ? directFirst(left) : this.#wanted();
  }

  /** Returns the card that already has one of the addresses, or null. */
  found(): string | null {
    const own = new Set(this.#addrs.map(({ addr }) => addr));
    const entries = this.#link.addresses().filter(isWhole);
    const there = entries.find(({ device, addr }) => own.has(addr) && this.#cards.includes(device));
    return there?.device ?? null;
  }

  /** Returns the gateway for an address, or null if none of the cards leads to one. */
  gateway(addr: string): string | null {
    const isFor4 = isIPv4(addr);
    const route = this.#routes.find(
      ({ to, prefix, gateway }) => prefix === 0 && gateway !== null && isIPv4(to) === isFor4,
    );
    return route?.gateway ?? null;
  }

  /**
   * Puts the addresses on a card, tells the neighbours, and removes the addresses from the other cards. During the
   * move, both cards have them, so that no packet is refused. Returns what is wrong with the routes, or an empty
   * text.
   */
  moveTo(card: string): string {
    // The addresses come first, because the kernel would otherwise ask for neighbours in the name of another one.
    for (const { addr } of this.#addrs) this.#add(card, addr);
    // A gateway that could not be found while this card had no link must not count as unreachable.
    this.#link.forgetUnresolved(card);
    this.#setRoutes(card, 'replace');
    for (const { addr } of this.#addrs) this.#link.changeRule(addr, this.#table, true);
    this.announce(card);
    for (const other of this.#cards.filter((one) => one !== card)) {
      this.#clear(other);
      // TCP repeats a packet only once it has left the queue. On a card without a link, that would take 3 s.
      this.#link.forgetUnresolved(other);
    }
    return this.#wrong;
  }

  #add(card: string, addr: string): void {
    this.#link.addAddress(card, addr, wholePrefix(addr), this.#arrival === 'route');
  }

  /** Sets all routes that the kernel accepts. Returns those that were missing or different. */
  #setRoutes(card: string, change: 'add' | 'replace'): readonly Target[] {
    this.#wrong = '';
    return this.#routes.filter((route) => {
      try {
        return this.#link.changeRoute(this.#table, { ...route, device: card }, change);
      } catch (error) {
        this.#wrong = messageOf(error);
        return false;
      }
    });
  }

  /** Tells the neighbours on which card the addresses are. */
  announce(card: string): void {
    const mac = this.#link.devices().find(({ name }) => name === card)?.mac;
    if (mac === undefined || this.#arrival !== 'arp') return;
    for (const { addr } of this.#addrs) this.#link.announce(card, addr, mac);
  }

  /**
   * Restores what others have removed, such as a network manager that removes what it does not know.
   * @returns what was restored, each as the subject of a sentence, and what is wrong with the routes
   */
  lookAfter(card: string): { readonly mended: readonly string[]; readonly wrong: string } {
    const all = this.#link.addresses();
    const missing = this.#addrs.filter(
      ({ addr }) => !all.some((one) => one.device === card && one.addr === addr && isWhole(one)),
    );
    for (const { addr } of missing) this.#add(card, addr);
    const rules = this.#addrs.filter(({ addr }) => this.#link.changeRule(addr, this.#table, true));
    // A route that was refused may still lead to the previous card.
    const isRetry = this.#wrong !== '';
    const set = this.#setRoutes(card, isRetry ? 'replace' : 'add');
    if (missing.length > 0) this.announce(card);
    const mended = [
      ...missing.map(({ addr }) => `the virtual IP ${addr}`),
      ...rules.map(({ addr }) => `the routing rule of ${addr}`),
      ...(isRetry ? [] : set).map(({ to, prefix }) => `the route to ${to}/${prefix}`),
    ];
    return { mended, wrong: this.#wrong };
  }

  /**
   * Follows changes of the main table while the addresses are on the first card. On another one, it only does so until
   * it has found any routes: those of the first card may be missing because its link is.
   */
  learn(card: string, nowMs: number): void {
    if (card !== this.#cards[0] && this.#routes.length > 0) return;
    const wanted = this.#wanted();
    const text = JSON.stringify(wanted);
    if (text !== this.#seen.text) this.#seen = { text, sinceMs: nowMs };
    const isSame = text === JSON.stringify(this.#routes.map(targetOf));
    if (isSame || wanted.length === 0 || nowMs - this.#seen.sinceMs < steadyMs) return;
    const former = this.#routes;
    this.#routes = wanted;
    this.#setRoutes(card, 'replace');
    for (const route of former.filter((one) => !wanted.some((other) => isSameNet(one, other))))
      this.#link.changeRoute(this.#table, { ...route, device: card }, 'remove');
  }

  /** Removes everything. */
  remove(): void {
    for (const card of this.#cards) this.#clear(card);
    for (const { addr } of this.#addrs) this.#link.changeRule(addr, this.#table, false);
    for (const route of this.#link.routes(this.#table))
      this.#link.changeRoute(this.#table, route, 'remove');
  }

  #clear(card: string): void {
    for (const { addr } of this.#addrs) this.#link.removeAddress(card, addr, wholePrefix(addr));
  }

  /** Returns the networks that the main table reaches through any of the cards, and those of the addresses. */
  #wanted(): readonly Target[] {
    const all = this.#link.routes(mainTable).filter(({ to }) => !/^f[ef]/.test(to));
    const routes = this.#cards.flatMap((card) =>
      all.filter(({ device }) => device === card).map(targetOf),
    );
    const own = this.#addrs
      .filter(({ addr, prefix }) => prefix < wholePrefix(addr))
      .filter(({ addr }) => !routes.some((route) => leadsTo(route, addr)))
      .map(({ addr, prefix }) => ({ to: networkOf(addr, prefix), prefix, gateway: null }));
    const found = [...routes, ...own];
    return directFirst(
      found.filter((one, n) => found.findIndex((other) => isSameNet(one, other)) === n),
    );
  }
}

/** Sorts the networks without a gateway to the front, because a gateway must already be in one of them. */
function directFirst(routes: readonly Target[]): readonly Target[] {
  return routes.toSorted((a, b) => Number(a.gateway !== null) - Number(b.gateway !== null));
}

function targetOf({ to, prefix, gateway }: Target): Target {
  return { to, prefix, gateway };
}

/** Returns whether a route leads to the network of an address without a gateway. */
function leadsTo({ to, prefix, gateway }: Target, addr: string): boolean {
  return gateway === null && isNear({ addr: to, prefix }, addr);
}

function isSameNet(a: Target, b: Target): boolean {
  return a.to === b.to && a.prefix === b.prefix;
}

/** The addresses of this file are those of single hosts. An entry with another prefix length belongs to others. */
function isWhole({ addr, prefix }: { readonly addr: string; readonly prefix: number }): boolean {
  return prefix === wholePrefix(addr);
}

function wholePrefix(addr: string): number {
  return isIPv4(addr) ? 32 : 128;
}
