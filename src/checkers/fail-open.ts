/**
 * Keeps a member of a farm serving while no other member answers its request any better. The cause
 * is then one that they share, such as a database, and closing every health gate would also take
 * away the pages that still work.
 */
import { errnoOf } from '../system/durable.ts';
import { type HttpTarget, probeHttp, probeTcp } from './probes.ts';

export interface FailOpen {
  /** The request to this server. */
  readonly target: HttpTarget;
  /** The limit for this server's answer, and again for those of the others. */
  readonly timeoutMs: number;
  /** Returns the addresses of the other servers. */
  readonly others: () => readonly string[];
  /** Called after each check: with the reason while the gate fails open, and otherwise with null. */
  readonly report: (why: string | null) => void;
}

/** Returns a signal that also aborts after some time. The poll aborts `signal` after each check. */
function limited(signal: AbortSignal, ms: number): AbortSignal {
  if (signal.aborted) return signal;
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), ms).unref();
  signal.addEventListener('abort', () => {
    clearTimeout(timer);
    controller.abort();
  });
  return controller.signal;
}

/** Returns `well` as soon as one of the others answers, or else whether any of them listens. */
function askOthers({ target, others }: FailOpen, signal: AbortSignal) {
  const site = target.site ?? (target.addr.includes(':') ? `[${target.addr}]` : target.addr);
  return new Promise<'well' | 'failing' | 'absent'>((resolve) => {
    const listening = others().map(async (addr) => {
      if ((await probeTcp(addr, target.port, signal)) !== null) return false;
      const request = { ...target, addr, site, from: undefined };
      if ((await probeHttp(request, signal).catch(errnoOf)) === null) resolve('well');
      return true;
    });
    void Promise.all(listening).then((all) => resolve(all.includes(true) ? 'failing' : 'absent'));
  });
}

/** Answers like `probeHttp`, but with null for a failure that all members share. */
export async function failingOpen(options: FailOpen, signal: AbortSignal): Promise<string | null> {
  const { target, timeoutMs, report } = options;
  const limit = limited(signal, timeoutMs);
  let hasAnswered = false;
  const onAnswer = (): void => void (hasAnswered = true);
  const own = probeHttp({ ...target, onAnswer }, limit);
  const found = await own.catch(errnoOf);
  const isSilent = found !== null && limit.aborted;
  const why = isSilent ? `${target.addr}:${target.port} gives no answer` : found;
  // A closed port serves no page at all.
  const mayServe = why !== null && (hasAnswered || isSilent);
  const others = mayServe ? await askOthers(options, limited(signal, timeoutMs)) : 'well';
  // If the last member is silent, it may hang, and then a restart helps.
  const isShared = others === 'failing' || (others === 'absent' && !isSilent);
  if (!signal.aborted) report(isShared ? why : null);
  if (isShared) return null;
  return isSilent ? why : own;
}
