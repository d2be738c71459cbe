/**
 * Gives a UDP reply the virtual IP as its source if the request was sent there. For a socket that
 * listens on all addresses, Linux would choose the server's own. See docs/internals/mirror-address.md.
 */
import { isIPv6 } from 'node:net';
import { messageOf } from '../../../errors.ts';
import { answerOf, NoAnswer } from '../../../system/answer.ts';

/** A firewall that is reloaded may delete all tables. */
const checkMs = 10_000;
const clientsMax = 262_144;
const clientTimeout = '60s';

/** All changes take turns, so that a module's stop cannot delete the table of its next start. */
let changes: Promise<unknown> = Promise.resolve();

const nft = (...commands: readonly string[]): Promise<string> =>
  answerOf('nft', ['--terse', commands.join('\n')]);

export const hasNftables = (): Promise<boolean> =>
  nft('list tables').then(
    () => true,
    () => false,
  );

const familyOf = (addr: string): string => (isIPv6(addr) ? 'ip6' : 'ip');

/** Returns one transaction, which replaces the rules and keeps the clients that are known. */
function commandsFor(table: string, addrs: readonly string[], ports: readonly string[]): string[] {
  const wrong = ports.find((port) => !/^[1-9]\d*$/.test(port) || Number(port) > 65_535);
  if (wrong !== undefined) throw new Error(`"${wrong}" in UDP_REPLY_PORTS is not a port`);
  const requests = `add rule ${table} requests udp dport { ${ports.join()} }`;
  const replies = `add rule ${table} replies udp sport { ${ports.join()} }`;
  return [
    `add table ${table}`,
    // Requests are seen after the firewall, and replies before its connection tracking.
    `add chain ${table} requests { type filter hook input priority 300; }`,
    `add chain ${table} replies { type route hook output priority -300; }`,
    `flush chain ${table} requests`,
    `flush chain ${table} replies`,
    ...addrs.map((addr) => `${replies} ${familyOf(addr)} saddr ${addr} accept`),
    ...addrs.flatMap((addr, at) => {
      const ip = familyOf(addr);
      const set = `clients-${ip}-${at}`;
      const type = `${isIPv6(addr) ? 'ipv6_addr' : 'ipv4_addr'} . inet_service . inet_service`;
      const limits = `size ${clientsMax}; timeout ${clientTimeout};`;
      const sender = `${ip} saddr . udp sport . udp dport`;
      const receiver = `${ip} daddr . udp dport . udp sport`;
      return [
        `add set ${table} ${set} { type ${type}; flags dynamic, timeout; ${limits} }`,
        `${requests} ${ip} daddr ${addr} update @${set} { ${sender} }`,
        `${requests} ${ip} daddr != ${addr} delete @${set} { ${sender} }`,
        // Once the address has left this server, no reply may use it, on whatever device.
        `${replies} ${receiver} @${set} ${ip} saddr set ${addr} fib saddr type != local drop`,
      ];
    }),
  ];
}

export class ReplySource {
  readonly #table: string;
  readonly #commands: () => readonly string[];
  readonly #report: (failure: string | null) => void;
  #timer: NodeJS.Timeout | undefined;
  /** How nft listed the rules when they had just been written. */
  #written: string | null = null;
  #abandoned = false;

  constructor(
    module: string,
    addrs: readonly string[],
    ports: readonly string[],
    report: (failure: string | null) => void,
  ) {
    this.#table = `inet holdfast-${module}`;
    this.#commands = () => commandsFor(this.#table, addrs, ports);
    this.#report = report;
  }

  /** Writes the rules, now and whenever they have been lost. Never rejects. */
  async maintain(): Promise<void> {
    const attempt = changes
      .then(() => this.#restore())
      .then(
        () => null,
        (error) => (error instanceof NoAnswer ? `nft: ${error.reason}` : messageOf(error)),
      );
    changes = attempt;
    const failure = await attempt;
    if (this.#abandoned) return;
    this.#report(failure);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.maintain(), checkMs).unref();
  }

  /** Leaves the rules in the kernel for the next agent. */
  abandon(): void {
    this.#abandoned = true;
    clearTimeout(this.#timer);
  }

  /** Never rejects, because rules that remain have no effect once their clients have expired. */
  async remove(): Promise<void> {
    this.abandon();
    this.#report(null);
    changes = changes.then(() => nft(`delete table ${this.#table}`)).catch(() => null);
    await changes;
  }

  async #restore(): Promise<void> {
    const list = (): Promise<string> => nft(`list chain ${this.#table} replies`);
    if (this.#written !== null && this.#written === (await list().catch(() => ''))) return;
    if (this.#abandoned) return;
    await nft(...this.#commands());
    this.#written = await list();
  }
}
