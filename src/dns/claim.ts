/** The TXT record that says which primary has set a name, and the order of such claims. */
import { counted, Reader } from './wire.ts';

/** One period during which a server is primary. The numbers are those with which it began. */
export interface Term {
  /** The incarnation of the arbiter's register; 0 in a manual mirror, which has none. */
  readonly incarnation: number;
  readonly epoch: number;
  /** Seconds since 1970. */
  readonly sinceS: number;
  /** An operator forced this server to be primary without an arbiter, so its epoch may be too low. */
  readonly forced: boolean;
}

export interface Claim extends Term {
  readonly cluster: string;
  readonly module: string;
  readonly node: string;
}

/** Returns the name of the record that holds the claim to a name. */
export const claimName = (name: string): string => `_holdfast.${name}`;

const marker = 'v=holdfast1';

/** Returns the data of the TXT record, with one string for each field. */
export function writeClaim(claim: Claim): Buffer {
  const fields = [
    marker,
    `cluster=${claim.cluster}`,
    `module=${claim.module}`,
    `node=${claim.node}`,
    `incarnation=${claim.incarnation}`,
    `epoch=${claim.epoch}`,
    `since=${claim.sinceS}`,
    `forced=${claim.forced ? 1 : 0}`,
  ];
  return Buffer.concat(fields.map(counted));
}

/** Returns null for any other TXT record. Fields that this version does not know are ignored. */
export function readClaim(data: Buffer): Claim | null {
  const strings: string[] = [];
  try {
    for (const reader = new Reader(data); !reader.isAtEnd;) {
      strings.push(reader.take(reader.number(1)).toString('latin1'));
    }
  } catch {
    return null;
  }
  const field = (name: string, form: RegExp): string | undefined => {
    const value = strings.find((one) => one.startsWith(`${name}=`))?.slice(name.length + 1);
    return value !== undefined && form.test(value) ? value : undefined;
  };
  const [cluster, module, node] = ['cluster', 'module', 'node'].map((name) =>
    field(name, /^[\w.-]+$/),
  );
  const count = (name: string): number => Number(field(name, /^\d{1,15}$/));
  const term = { incarnation: count('incarnation'), epoch: count('epoch'), sinceS: count('since') };
  if (strings[0] !== marker || Object.values(term).some(Number.isNaN)) return null;
  if (cluster === undefined || module === undefined || node === undefined) return null;
  return { cluster, module, node, ...term, forced: strings.includes('forced=1') };
}

/** Returns whether a primary may take a name from an earlier claim of the same mirror. */
export function supersedes(own: Claim, found: Claim): boolean {
  // A distant copy may have missed the last epochs. Only the clock can tell that its operator came later.
  if (own.forced && own.sinceS > found.sinceS) return true;
  if (found.forced && found.sinceS > own.sinceS) return false;
  const haveRegisters = own.incarnation > 0 && found.incarnation > 0;
  if (haveRegisters && own.incarnation !== found.incarnation) {
    return own.incarnation > found.incarnation;
  }
  return own.epoch > found.epoch || (own.epoch === found.epoch && own.node === found.node);
}
