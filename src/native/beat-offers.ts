/** The offers of holdfastd, and its reports on them (native/beat/command.h). */

/** A health port, or with the port 0, an entry for the routing daemon. */
export interface OfferId {
  /** The module's key. */
  readonly key: number;
  readonly addr: string;
  readonly port: number;
}

export interface OfferOrder extends OfferId {
  /** Null keeps the last wish, even that of a previous agent. */
  readonly wanted: boolean | null;
  readonly leaseSlot: number | null;
}

export interface OfferReport extends OfferId {
  readonly active: boolean;
  /** Why the offer cannot be made, whether it is wanted or not; otherwise 0. */
  readonly errno: number;
}

export interface BeatOffers {
  /** Replaces all offers of this server. */
  order(offers: readonly OfferOrder[]): void;
  onReport(listener: (reports: readonly OfferReport[]) => void): void;
}

/** This many fit into one command. */
export const offersMax = 512;

/** Returns a function that takes what holdfastd sends, and passes on each complete report. */
export function reportReader(listener: (reports: readonly OfferReport[]) => void) {
  let rest = '';
  return (chunk: Buffer): void => {
    const lines = (rest + chunk.toString('latin1').replaceAll('\u0001', '')).split('\n');
    rest = lines.pop() ?? '';
    // A full socket may have cut a line short. It is then sent again.
    const line = lines.findLast((one) => one.endsWith(';'));
    if (line !== undefined) listener(line.split(',').slice(0, -1).map(reportOf));
  };
}

function reportOf(text: string): OfferReport {
  const [key, addr = '', port, active, errno] = text.split(' ');
  const id = { key: Number(key), addr, port: Number(port) };
  return { ...id, active: active === '1', errno: Number(errno) };
}
