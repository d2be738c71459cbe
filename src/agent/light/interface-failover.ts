/**
 * The virtual IPs of one `<interface>` of a light module. They are on this server while the module runs, on the card
 * that core/cards chooses.
 */
import { arrivalDevice } from '../network/arrival.ts';
import { arrivalOf } from '../../config/arrival.ts';
import { alertId } from '../../messages/alert-ids.ts';
import type { LinkView } from '../../checkers/address.ts';
import type { VipInterface } from '../../config/model.ts';
import {
  type CardsEvent,
  type CardsState,
  initialCards,
  returnMs,
  stepCards,
} from '../../core/network/interface-failover.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Link } from '../../native/link.ts';
import { CardPlace, type PlaceLink } from './interface-addresses.ts';
import type { CardSettings } from './interface-sysctls.ts';
import { nearestDevice } from '../network/fabric.ts';
import type { Alert, CardsStatus } from '../../contract/agent.ts';
import type { Gateways } from '../network/gateway-probe.ts';
import { nextAnnouncementMs } from '../mirror/vip/primary.ts';
import { NeighbourWatch } from '../network/neighbours.ts';

export interface CardPorts {
  readonly module: string;
  readonly node: string;
  readonly link: PlaceLink & Pick<Link, 'probe' | 'ask'>;
  readonly links: LinkView;
  readonly settings: CardSettings;
  readonly gateways: Gateways;
  readonly nowMs: () => number;
  readonly serverOf: (mac: string) => string | null;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
}

/** Time between looks at the cards, for changes that the kernel does not report and repairs that have failed. */
const lookMs = 1000;
/** How long all other cards must have been without a link for an alert. A card that was just switched on needs time. */
const spareMs = 10_000;
/** Time from the end of a round of questions to the next one, and if the gateway answered nowhere. */
const askAgainMs = 1000;
const askSilentMs = 5000;

/** The cards while the addresses are on one of them. */
interface Running {
  readonly names: readonly string[];
  readonly place: CardPlace;
  readonly neighbours: NeighbourWatch;
}

export class MovingAddresses {
  readonly #ports: CardPorts;
  readonly #iface: VipInterface;
  readonly #table: number;
  readonly #addrs: readonly string[];
  /** Distinguishes the alerts and uses of several interfaces. */
  readonly #id: string;
  readonly #alertId: (what: string) => string;
  #running: Running | null = null;
  #state: CardsState = initialCards([], [], null, 0);
  /** The kernel's numbers of the cards. A card that is created again has another one. */
  #indexes: readonly (number | undefined)[] = [];
  /** False if the last move is not complete. */
  #isPlaced = false;
  #openedMs = 0;
  #announcing: NodeJS.Timeout | undefined = undefined;
  #looking: NodeJS.Timeout | undefined = undefined;
  #asking: NodeJS.Timeout | undefined = undefined;
  #unsubscribe: () => void = () => undefined;
  #isOn = false;

  /** @param table the number of a routing table that nobody else uses */
  constructor(iface: VipInterface, table: number, ports: CardPorts) {
    this.#iface = iface;
    this.#table = table;
    this.#ports = ports;
    this.#addrs = (iface.virtualInterface?.addrs ?? []).map(({ addr }) => addr);
    this.#id = `module.${ports.module}.card${table}`;
    this.#alertId = (what) => alertId('card', { module: ports.module, number: table, what });
  }

  /**
   * Puts the addresses on a card. If a previous agent has already done so, they stay there. If it is not possible,
   * tries again until `stop`.
   */
  start(): void {
    if (this.#isOn || this.#addrs.length === 0) return;
    this.#isOn = true;
    this.#unsubscribe = this.#ports.links.subscribe((event) => {
      if (event.kind === 'tc' || (event.kind === 'addr' && event.added)) return;
      this.#look(event.kind === 'link' && !event.up ? event.device : null);
    });
    this.#look(null);
    this.#askLater(0);
  }

  /** Removes the addresses, and puts the settings of the cards back. */
  stop(): void {
    this.abandon();
    const { alert, settings } = this.#ports;
    const running = this.#running;
    this.#running = null;
    this.#isPlaced = false;
    running?.neighbours.forget();
    this.#try(() => {
      // A previous agent may have left them.
      const names = running?.names ?? this.#names();
      (running?.place ?? this.#place(names)).remove();
      for (const name of names) settings.release(name, this.#id);
    });
    for (const id of ['place', 'routes', 'link', 'moved', 'spare'])
      alert(this.#alertId(id), false, 'warning', '');
  }

  /** Leaves the addresses where they are, for the next agent. */
  abandon(): void {
    this.#isOn = false;
    this.#unsubscribe();
    this.#running?.neighbours.stop();
    clearTimeout(this.#announcing);
    clearTimeout(this.#looking);
    clearTimeout(this.#asking);
  }

  /** Returns whether this address is on a card that still exists. */
  has(addr: string): boolean {
    const isThere = this.#isPlaced && this.#indexes[this.#state.at] !== undefined;
    return isThere && this.#addrs.includes(addr);
  }

  status(): CardsStatus {
    const { cards, at } = this.#state;
    return {
      addrs: this.#addrs,
      device: this.#isPlaced ? (cards[at]?.name ?? null) : null,
      why: this.#isOn && this.#isPlaced ? this.#whyDark() || this.#whyMoved() : '',
      cards: cards.map(({ name, link }) => ({ device: name, link })),
    };
  }

  /** Returns why clients cannot reach the addresses, or an empty text if they can. */
  #whyDark(): string {
    const { cards } = this.#state;
    if (cards.some(({ link }) => link)) return '';
    const names = cards.map(({ name }) => name).join(' and ');
    return `clients cannot reach ${this.#addrs.join(' and ')}, because there is no link on ${names}`;
  }

  /** Returns why the addresses are not on the first card, or an empty text if they are. */
  #whyMoved(): string {
    const { cards, at, reason } = this.#state;
    const [first] = cards;
    const here = cards[at];
    if (at === 0 || first === undefined || here === undefined) return '';
    const cause = !first.link
      ? `${first.name} has no link`
      : first.deaf
        ? `the gateway does not answer on ${first.name}`
        : reason === 'gateway'
          ? `the gateway did not answer on ${first.name}`
          : `${first.name} had no link`;
    const isOne = this.#addrs.length === 1;
    const then = `${isOne ? 'it returns' : 'they return'} once ${first.name} has been good for ${returnMs / 1000} s`;
    return `${this.#placeText(here.name)}: ${cause}; ${then}`;
  }

  #placeText(card: string): string {
    return `${this.#addrs.join(' and ')} ${this.#addrs.length === 1 ? 'is' : 'are'} on ${card}`;
  }

  /** Returns the configured cards, or else the one in whose network the addresses are. */
  #names(): readonly string[] {
    if (this.#iface.cards.length > 0) return this.#iface.cards;
    const { link, module, node } = this.#ports;
    const near = this.#usesArp
      ? nearestDevice(link.addresses(), this.#addrs[0] ?? '')
      : arrivalDevice(link, this.#iface);
    if (near === null) throw new HoldfastError('HF-AGENT-008', { node, module });
    return [near];
  }

  get #usesArp(): boolean {
    return arrivalOf(this.#iface) === 'arp';
  }

  #place(names: readonly string[]): CardPlace {
    const addrs = this.#iface.virtualInterface?.addrs ?? [];
    return new CardPlace(this.#ports.link, names, addrs, this.#table, arrivalOf(this.#iface));
  }

  #open(): Running {
    const { link, module, settings, nowMs } = this.#ports;
    const names = this.#names();
    const place = this.#place(names);
    const found = place.found();
    for (const name of names) settings.hold(name, this.#id, found === null);
    const devices = link.devices();
    const up = names.map((name) => devices.some((one) => one.name === name && one.up));
    this.#state = initialCards(names, up, found === null ? null : names.indexOf(found), nowMs());
    this.#indexes = names.map((name) => devices.find((one) => one.name === name)?.index);
    // A previous agent may have ended in the middle of a move, so that everything is set again.
    this.#isPlaced = false;
    // The card changes, and each question is for the one that has the address at that time.
    const nameOf = (): string => this.#state.cards[this.#state.at]?.name ?? '';
    const list = this.#addrs.map((one) => ({
      addr: one,
      get device() {
        return nameOf();
      },
    }));
    const neighbours = new NeighbourWatch(module, this.#usesArp ? list : [], {
      ...this.#ports,
      owner: 'this server',
      gatewayOf: (_, addr) => place.gateway(addr),
      claim: () => null,
      announce: () => this.#try(() => place.announce(nameOf())),
    });
    if (found === null) void neighbours.probe();
    return { names, place, neighbours };
  }

  /** @param lost a device that has just lost its link, even if it is back by now */
  #look(lost: string | null): void {
    clearTimeout(this.#looking);
    if (!this.#isOn) return;
    this.#looking = setTimeout(() => this.#look(null), lookMs).unref();
    const isDone = this.#try(() => {
      this.#running ??= this.#open();
      this.#follow(this.#running, lost);
      return true;
    });
    if (isDone === true) this.#ports.alert(this.#alertId('place'), false, 'critical', '');
  }

  #follow({ names, place }: Running, lost: string | null): void {
    const { link, settings, nowMs, record } = this.#ports;
    const devices = link.devices();
    const own = names.map((name) => devices.find((device) => device.name === name));
    for (const [n, device] of own.entries()) {
      if (device !== undefined)
        settings.hold(device.name, this.#id, device.index !== this.#indexes[n]);
    }
    this.#indexes = own.map((device) => device?.index);
    const broken = names.map((name) => name === lost);
    const wasUp = this.#here()?.link === true;
    this.#take({ kind: 'links', nowMs: nowMs(), up: own.map((one) => one?.up === true), broken });
    const here = this.#here();
    if (here === undefined || !this.#isPlaced) return;
    const { mended, wrong } = place.lookAfter(here.name);
    // Without a link, there is an alert that says more.
    this.#warnRoutes(here.link ? wrong : '');
    for (const what of mended) {
      const device = here.name;
      record(`another program removed ${what} on ${device}; it has been restored`, { device });
    }
    if (here.link) place.learn(here.name, nowMs());
    // Nobody has heard the announcements while there was no link.
    if (here.link && !wasUp) this.#announce(place);
  }

  #here(): CardsState['cards'][number] | undefined {
    return this.#state.cards[this.#state.at];
  }

  #take(event: CardsEvent): void {
    const before = this.#state;
    this.#state = stepCards(before, event);
    const here = this.#here();
    const running = this.#running;
    if (here === undefined || running === null) return;
    if (this.#state.at !== before.at) this.#isPlaced = false;
    if (!this.#isPlaced) {
      this.#warnRoutes(running.place.moveTo(here.name));
      this.#isPlaced = true;
      this.#announce(running.place);
      const from = before.cards[before.at]?.name ?? '';
      const why = this.#whyMoved();
      const text = why === '' ? this.#placeText(here.name) : why;
      this.#ports.record(text, { device: here.name, from, reason: this.#state.reason });
    }
    this.#warn();
  }

  #warnRoutes(wrong: string): void {
    const text = `${this.#ports.module} may not reach all of its clients: ${wrong}`;
    this.#ports.alert(this.#alertId('routes'), wrong !== '', 'warning', text);
  }

  #warn(): void {
    const { alert, module } = this.#ports;
    const { cards, at } = this.#state;
    const dark = this.#whyDark();
    alert(this.#alertId('link'), dark !== '', 'critical', `${module}: ${dark}`);
    const why = this.#whyMoved();
    alert(this.#alertId('moved'), why !== '', 'warning', `${module}: ${why}`);
    const others = cards.filter((_, n) => n !== at);
    const nowMs = this.#ports.nowMs();
    const isAlone =
      others.length > 0 && others.every(({ link, linkMs }) => !link && nowMs - linkMs >= spareMs);
    // A card whose link comes and goes is worth a single alert.
    const isSafe = others.some(({ link, linkMs }) => link && nowMs - linkMs >= returnMs);
    const names = others.map(({ name }) => name).join(' and ');
    const text = `${module}: no link on ${names}, so ${this.#addrs.join(' and ')} could not move there`;
    if (isAlone && why === '' && dark === '') alert(this.#alertId('spare'), true, 'warning', text);
    else if (isSafe || why !== '') alert(this.#alertId('spare'), false, 'warning', '');
  }

  /** Tells the neighbours at once, and again and again, in case some have missed it. */
  #announce(place: CardPlace): void {
    this.#openedMs = this.#ports.nowMs();
    this.#running?.neighbours.start(this.#openedMs);
    this.#announceLater(place);
  }

  #announceLater(place: CardPlace): void {
    clearTimeout(this.#announcing);
    const sinceMs = this.#ports.nowMs() - this.#openedMs;
    const nextMs = nextAnnouncementMs(sinceMs, this.#iface);
    this.#announcing = setTimeout(() => {
      const here = this.#here();
      // Without a link, nobody would hear it. The link's return starts the announcements again.
      if (here?.link === true) this.#try(() => place.announce(here.name));
      this.#announceLater(place);
    }, nextMs - sinceMs).unref();
  }

  #askLater(delayMs: number): void {
    clearTimeout(this.#asking);
    this.#asking = setTimeout(() => void this.#askGateway(), delayMs).unref();
  }

  /** With a single card, the answers would change nothing. */
  async #askGateway(): Promise<void> {
    const { cards, at } = this.#state;
    const gateway = this.#running?.place.gateway(this.#addrs[0] ?? '') ?? null;
    const names = cards.map(({ name, link }) => (link ? name : null));
    const answers =
      gateway === null || cards.length < 2
        ? names.map(() => null)
        : await this.#ports.gateways.round(gateway, names, at);
    if (!this.#isOn) return;
    this.#askLater(gateway !== null && !answers.includes(true) ? askSilentMs : askAgainMs);
    // If the address has moved in the meantime, the answers are of no use.
    if (at !== this.#state.at || cards.length < 2) return;
    this.#try(() => this.#take({ kind: 'gateway', nowMs: this.#ports.nowMs(), answers }));
  }

  /** Does something that the kernel may refuse. The next look tries again, unless the module has stopped. */
  #try<T>(work: () => T): T | null {
    try {
      return work();
    } catch (error) {
      const reason = messageOf(error);
      const text = `${this.#addrs.join(' and ')} of ${this.#ports.module}: ${reason}`;
      if (this.#isOn) this.#ports.alert(this.#alertId('place'), true, 'critical', text);
      else this.#ports.record(text, {});
      return null;
    }
  }
}
