import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { HoldfastError } from '../errors.ts';
import type { Host } from './host.ts';
import { clientAddress, type Family } from './plan.ts';
import { textOf, toolPath } from './tool.ts';

/**
 * tcp: one connection per request (connect, GET, read the server's name, close). keep: one
 * connection per client, which stays open, with a request at every interval. udp: one datagram per
 * request, answered by another one. icmp: one echo request per request; it does not show which
 * server answers ("echo").
 */
export type LoadKind = 'tcp' | 'keep' | 'udp' | 'icmp';

export interface LoadOptions {
  readonly kind: LoadKind;
  /** The address and port to which the clients send their requests. */
  readonly server: string;
  readonly port?: number;
  /** The number of clients, and the index of the first one (0 to 999). By default 1000, from 0. */
  readonly count?: number;
  readonly first?: number;
  /** The time from one request of a client to its next. Default 500. */
  readonly intervalMs?: number;
  /**
   * A try is given up and repeated if there is no answer within this time. For tcp and keep, it is
   * a quarter of the wait so far if that is longer. 0 means never. Default 100, or 0 for keep.
   */
  readonly timeoutMs?: number;
  /** The pause after a reset before the next try. Default 10. */
  readonly backoffMs?: number;
  /** The interval at which onStats is called; 0 means never. Default 0. */
  readonly statsMs?: number;
  /** The name of the client namespace. By default the first one. */
  readonly clients?: string;
}

/** What the clients observed since the last mark. Times are in microseconds of CLOCK_BOOTTIME. */
export interface LoadStats {
  readonly mark: string;
  readonly atUs: number;
  readonly sinceUs: number;
  readonly requests: number;
  readonly tries: number;
  readonly answers: number;
  /** Connections that ended with an RST (ECONNRESET, EPIPE). */
  readonly resets: number;
  /** First packets that were answered with an RST or ICMP port unreachable. */
  readonly refused: number;
  /**
   * Connections that the server closed before the answer was complete or, with keep, while they
   * were idle.
   */
  readonly closed: number;
  readonly unreachable: number;
  readonly timeouts: number;
  /** Datagrams that were answered twice. */
  readonly doubles: number;
  /** Answers that arrived after a later try of the same request had been answered. */
  readonly late: number;
  /** Answers from a different server than the client's previous one. */
  readonly moves: number;
  readonly localErrors: number;
  /**
   * The longest time from the first try of a request to its answer, and the client that had to
   * wait.
   */
  readonly longestGapUs: number;
  readonly longestGapClient: number;
  readonly p50GapUs: number;
  readonly p99GapUs: number;
  /** The longest delay of the load generator itself. */
  readonly worstTickUs: number;
  /**
   * The number of clients that are waiting for an answer, and how long the first of them has
   * waited.
   */
  readonly waiting: number;
  readonly oldestWaitUs: number;
  /** The number of answers from each server. */
  readonly servers: Readonly<Record<string, number>>;
  /** The number of clients that each server answered last. */
  readonly clientsByServer: Readonly<Record<string, number>>;
}

/** What a single client observed. */
export interface ClientRecord {
  readonly addr: string;
  readonly server: string | null;
  readonly answers: number;
  readonly moves: number;
  readonly lastAnswerUs: number;
  readonly longestGapUs: number;
  /** When the request without an answer was first tried, or 0 if there is none. */
  readonly waitingSinceUs: number;
}

/** What was seen on the clients' side of the cable since the last mark. */
export interface SniffStats {
  /** When these figures were taken, in microseconds of CLOCK_BOOTTIME. */
  readonly atUs: number;
  /** When the newest SYN-ACK or datagram for the clients came from each server. */
  readonly lastUsByMac: Readonly<Record<string, number>>;
  readonly synAcks: number;
  /** SYN-ACKs that the same server sent again. */
  readonly repeated: number;
  /** SYNs that two different servers answered. */
  readonly doubles: number;
  /**
   * SYNs of the clients that got neither a SYN-ACK nor a reset within 0.9 s. Each is counted when
   * that time is up, even if it was sent before the mark.
   */
  readonly unanswered: number;
  /** TCP segments with RST that were sent to the clients. */
  readonly resets: number;
  /** Resets of connections that their server had already ended; not included in `resets`. */
  readonly lateResets: number;
  readonly udp: number;
  /**
   * Flows that did not fit into memory, and frames that the capture lost. The figures are exact
   * only if both are 0.
   */
  readonly forgotten: number;
  readonly lost: number;
  readonly synAcksByMac: Readonly<Record<string, number>>;
  readonly udpByMac: Readonly<Record<string, number>>;
  /** ARP replies by the MAC address of their sender. */
  readonly arpByMac: Readonly<Record<string, number>>;
  /** The same for each IP address that the replies claim, since servers also answer for their own addresses. */
  readonly arpByAddress?: Readonly<Record<string, Readonly<Record<string, number>>>>;
  readonly examples: readonly string[];
}

type Record_ = Readonly<Record<string, unknown>>;

/**
 * Field names are snake_case in the tool's output. The names of servers are not field names, and
 * stay as they are.
 */
function camel(record: Record_): Record_ {
  const name = (key: string) => key.replace(/_(\w)/g, (_, c: string) => c.toUpperCase());
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [name(key), value]));
}

/** How long lab_tool may take to answer a command on a busy machine. */
const answerMs = 10_000;

/**
 * A running lab_tool that takes commands as lines "ID VERB ARG" and answers each with one JSON
 * object.
 */
class Spoken {
  readonly child: ChildProcess;
  private readonly waiting = new Map<string, (record: Record_ | Error) => void>();
  private readonly errors: () => string;
  private next = 0;
  private ended = false;
  onRecord: (record: Record_) => void = () => undefined;

  constructor(child: ChildProcess) {
    this.child = child;
    this.errors = textOf(child.stderr);
    child.stdin?.on('error', () => undefined);
    createInterface({ input: child.stdout as NodeJS.ReadableStream }).on('line', (line) => {
      const record = JSON.parse(line) as Record_;
      const { re, ...rest } = record;
      if (typeof re !== 'string') return this.onRecord(rest);
      this.waiting.get(re)?.(rest);
      this.waiting.delete(re);
    });
    child.once('close', () => {
      this.ended = true;
      for (const answer of this.waiting.values()) answer(this.gone());
      this.waiting.clear();
    });
  }

  private gone(): HoldfastError {
    const reason = this.errors() || 'it has ended';
    return new HoldfastError('HF-LAB-013', { reason });
  }

  ask(verb: string, argument = ''): Promise<Record_> {
    if (this.ended) return Promise.reject(this.gone());
    const id = String(++this.next);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.waiting.delete(id);
        reject(new HoldfastError('HF-LAB-013', { reason: `no answer to ${verb} in time` }));
      }, answerMs);
      this.waiting.set(id, (answer) => {
        clearTimeout(timer);
        if (answer instanceof Error) reject(answer);
        else resolve(camel(answer));
      });
      this.child.stdin?.write(argument === '' ? `${id} ${verb}\n` : `${id} ${verb} ${argument}\n`);
    });
  }

  /** Requests the final figures and waits until the tool has ended. */
  async stop(): Promise<Record_> {
    const last = await this.ask('stop');
    if (!this.ended) await new Promise((resolve) => this.child.once('close', resolve));
    return last;
  }
}

/**
 * Clients that send requests to one address from inside a client namespace. They end with the
 * process that started them.
 */
export class LoadGenerator {
  readonly options: LoadOptions;
  private readonly tool: Spoken;

  private constructor(tool: Spoken, options: LoadOptions) {
    this.tool = tool;
    this.options = options;
  }

  static async start(space: Host, options: LoadOptions): Promise<LoadGenerator> {
    const family: Family = options.server.includes(':') ? 6 : 4;
    const micros = (ms: number) => Math.round(ms * 1000);
    const argv = [
      toolPath(),
      'load',
      `kind=${options.kind}`,
      `server=${options.server}`,
      `port=${options.port ?? 80}`,
      `first=${clientAddress(space.state.index, options.first ?? 0, family)}`,
      `count=${options.count ?? 1000}`,
      `interval_us=${micros(options.intervalMs ?? 500)}`,
      `timeout_us=${micros(options.timeoutMs ?? (options.kind === 'keep' ? 0 : 100))}`,
      `backoff_us=${micros(options.backoffMs ?? 10)}`,
      `stats_us=${micros(options.statsMs ?? 0)}`,
    ];
    const { child } = await space.spawn(argv);
    const generator = new LoadGenerator(new Spoken(child), options);
    // An invalid option ends the tool at once. This reports it here rather than at the first
    // request.
    await generator.stats();
    return generator;
  }

  onStats(listener: (stats: LoadStats) => void): void {
    this.tool.onRecord = (record) => listener(camel(record) as unknown as LoadStats);
  }

  /** Returns the figures since the last mark. */
  async stats(): Promise<LoadStats> {
    return (await this.tool.ask('stats')) as unknown as LoadStats;
  }

  /** Begins a new phase: returns the figures of the previous one and counts from 0 again. */
  async mark(name: string): Promise<LoadStats> {
    return (await this.tool.ask('mark', name)) as unknown as LoadStats;
  }

  async clients(): Promise<readonly ClientRecord[]> {
    const answer = await this.tool.ask('clients');
    return (answer['clients'] as readonly Record_[]).map(
      (client) => camel(client) as unknown as ClientRecord,
    );
  }

  /** Stops sending new requests. Those without an answer continue. */
  async pause(): Promise<void> {
    await this.tool.ask('pause');
  }

  async resume(): Promise<void> {
    await this.tool.ask('resume');
  }

  /** Ends the clients and returns the figures since the last mark. */
  async stop(): Promise<LoadStats> {
    return (await this.tool.stop()) as unknown as LoadStats;
  }

  /**
   * Waits until the figures fulfil a condition. Throws HF-LAB-012 with the figures after timeoutMs.
   */
  async until(what: (stats: LoadStats) => boolean, timeoutMs: number): Promise<LoadStats> {
    const end = performance.now() + timeoutMs;
    while (true) {
      const stats = await this.stats();
      if (what(stats)) return stats;
      if (performance.now() > end) {
        const seen = JSON.stringify(stats);
        throw new HoldfastError('HF-LAB-012', { waitMs: timeoutMs, seen });
      }
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }
}

/** Counts which servers answer, on the clients' side of the cable. */
export class Sniffer {
  private readonly tool: Spoken;

  private constructor(tool: Spoken) {
    this.tool = tool;
  }

  static async start(space: Host, device: string): Promise<Sniffer> {
    const { child } = await space.spawn([toolPath(), 'sniff', device]);
    const sniffer = new Sniffer(new Spoken(child));
    await sniffer.stats();
    return sniffer;
  }

  async stats(): Promise<SniffStats> {
    return (await this.tool.ask('stats')) as unknown as SniffStats;
  }

  /** Returns the figures so far and counts from 0 again. */
  async mark(): Promise<SniffStats> {
    return (await this.tool.ask('mark')) as unknown as SniffStats;
  }

  async stop(): Promise<SniffStats> {
    return (await this.tool.stop()) as unknown as SniffStats;
  }
}
