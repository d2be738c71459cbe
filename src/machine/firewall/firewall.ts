/**
 * Determines what a firewall does with a stray: a TCP packet of a connection that this kernel does not know,
 * because the server that had it has died. The packet must reach the kernel, which resets the connection so that
 * the client reconnects at once. If a rule tests something that is unknown here, the packet counts as accepted,
 * to avoid false alarms.
 */
import { BlockList, isIP } from 'node:net';

export interface Stray {
  readonly addr: string;
  readonly family: 4 | 6;
  /** Null means any port. */
  readonly port: number | null;
  /**
   * The state that connection tracking gives the packet: `invalid` if nf_conntrack_tcp_loose is
   * off.
   */
  readonly state: 'new' | 'invalid';
  /** Asks about the first packet of a new connection instead. */
  readonly isSyn?: boolean;
  /** Asks about a UDP datagram instead. */
  readonly isUdp?: boolean;
  /** A rule may change its destination, as for the published port of a container. */
  readonly mayBeTranslated?: boolean;
}

/** Whether a condition holds for the packet; null if that is unknown. */
export type Answer = boolean | null;

export type Verdict =
  'accept' | 'drop' | 'return' | { readonly jump: string; readonly isGoto?: boolean };

export interface Rule {
  readonly answers: readonly Answer[];
  /** Null if the packet continues with the next rule. */
  readonly verdict: Verdict | null;
  /** It changes the destination of the packet. */
  readonly translates?: boolean;
}

export interface Chain {
  readonly rules: readonly Rule[];
  readonly policy: 'accept' | 'drop';
}

/**
 * The kernel does not load chains that contain loops. This limit is for rules that were misread.
 */
const depthMax = 16;

/** Returns whether this base chain certainly drops the packet. */
export function isDropped(chains: ReadonlyMap<string, Chain>, base: string): boolean {
  const end = walk(chains, base, 0);
  return end === 'drop' || (end === null && chains.get(base)?.policy === 'drop');
}

/** Evaluates a chain. Returns null if it has no verdict. */
function walk(
  chains: ReadonlyMap<string, Chain>,
  name: string,
  depth: number,
): 'accept' | 'drop' | null {
  if (depth > depthMax) return 'accept';
  let mayHaveLeft = false;
  for (const { answers, verdict } of chains.get(name)?.rules ?? []) {
    if (verdict === null || answers.includes(false)) continue;
    const isSure = !answers.includes(null);
    if (verdict === 'return') {
      if (isSure) return null;
      mayHaveLeft = true;
      continue;
    }
    const end = typeof verdict === 'object' ? walk(chains, verdict.jump, depth + 1) : verdict;
    if (end === 'accept') return end;
    if (end === 'drop' && isSure) return mayHaveLeft ? null : end;
    if (typeof verdict === 'object' && verdict.isGoto === true && end === null) {
      if (isSure) return null;
      mayHaveLeft = true;
    }
  }
  return null;
}

/** Returns whether some rule may send the packet to another address or port. */
export const mayTranslate = (chains: ReadonlyMap<string, Chain>): boolean =>
  [...chains.values()]
    .flatMap(({ rules }) => rules)
    .some(({ translates, answers }) => translates === true && !answers.includes(false));

export const anyOf = (answers: readonly Answer[]): Answer =>
  answers.includes(true) ? true : answers.includes(null) ? null : false;

/** Compares the destination with an address, or with a network such as 10.0.0.0/8. */
export function isSentTo(network: string, { addr, family, mayBeTranslated }: Stray): Answer {
  const [base = '', bits = family === 4 ? '32' : '128'] = network.split('/');
  if (isIP(base) !== family || !/^\d+$/.test(bits)) return null;
  const list = new BlockList();
  list.addSubnet(base, Number(bits), `ipv${family}`);
  return list.check(addr, `ipv${family}`) || (mayBeTranslated === true ? null : false);
}

/** A client may have any address, except one of the loopback. */
export const isSentFrom = (network: string): Answer =>
  /^(?:127\.|::1(?:\/128)?$)/.test(network) ? false : null;

const flagBits: Readonly<Record<string, number>> = {
  fin: 1,
  syn: 2,
  rst: 4,
  psh: 8,
  ack: 16,
  urg: 32,
  all: 63,
  none: 0,
};
/** The flags of the stray packet, which carries or acknowledges data. */
export const strayFlags = flagBits['ack'] ?? 0;

export const flagsOf = ({ isSyn }: Stray): number =>
  isSyn === true ? (flagBits['syn'] ?? 0) : strayFlags;

/** Returns the bits for names such as `syn`, or null if a name is unknown. */
export function bitsOf(names: readonly string[]): number | null {
  const bits = names.map((name) => flagBits[name.toLowerCase()] ?? null);
  return bits.reduce<number | null>(
    (sum, bit) => (sum === null || bit === null ? null : sum | bit),
    0,
  );
}
