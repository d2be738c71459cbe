/**
 * The overview of the cluster: the summaries of all servers. While at least one reader is there, this server keeps one
 * stream to each other server, however many readers there are.
 */
import type { FastifyReply } from 'fastify';
import type { Agent } from '../../contract/agent.ts';
import type { Overview, ServerSummary, ServerView } from '../../contract/answers/overview.ts';
import { dialNode, otherNodes } from '../../cluster/transport/dial.ts';
import { aliveMs, Neighbour } from './peer-summary.ts';
import type { OwnSummary } from './own-summary.ts';
import type { NodeKeys } from '../../cluster/certificates/pki.ts';
import { eventText, type OpenStream, Streams } from '../server-sent-events.ts';

/** Maximum number of readers of the overview, such as browsers. */
const maxReaders = 64;
/** Maximum number of readers of the own summary: the other servers, and some more. */
const maxSummaryReaders = 96;
/** How long the other servers may take to answer the first reader. */
const answerMs = 800;
/** The streams stay open for this long after the last reader, because many readers ask again. */
const lingerMs = 5000;

export interface OverviewOptions {
  readonly agent: Agent;
  readonly keys: NodeKeys;
  readonly port: number;
  readonly own: OwnSummary;
}

type Reader = (event: string) => void;

export class ClusterOverview {
  readonly #options: OverviewOptions;
  readonly #streams = new Streams(maxReaders);
  readonly #summaryStreams = new Streams(maxSummaryReaders);
  readonly #neighbours = new Map<string, Neighbour>();
  readonly #readers = new Set<Reader>();
  readonly #waiting = new Set<() => void>();
  /** Ends following the own summary, or null while nobody reads. */
  #end: (() => void) | null = null;
  #linger: NodeJS.Timeout | null = null;
  /** The servers and addresses that `#neighbours` has been made for. */
  #nodes = '';

  constructor(options: OverviewOptions) {
    this.#options = options;
  }

  stats(): { readonly open: number; readonly cutOff: number } {
    const all = [this.#streams.stats(), this.#summaryStreams.stats()];
    return {
      open: all.reduce((sum, { open }) => sum + open, 0),
      cutOff: all.reduce((sum, { cutOff }) => sum + cutOff, 0),
    };
  }

  close(): void {
    this.#streams.closeAll();
    this.#summaryStreams.closeAll();
    this.#rest();
  }

  /** Resolves within a second with all servers, including those that do not answer. */
  async read(): Promise<Overview> {
    const leave = this.#join(() => undefined);
    try {
      await this.#settled();
      return this.#overview();
    } finally {
      leave();
    }
  }

  /** Serves GET /cluster/overview/stream. */
  serve(reply: FastifyReply): void {
    const stream = this.#streams.open(reply);
    let isFirst = true;
    const leave = this.#join((event) => {
      if (!isFirst) stream.write(event);
    });
    keepAlive(stream, leave);
    void this.#settled().then(() => {
      isFirst = false;
      stream.write(eventText('overview', JSON.stringify(this.#overview())));
    });
  }

  /** Serves GET /summary/stream. */
  serveSummary(reply: FastifyReply): void {
    const { own } = this.#options;
    const stream = this.#summaryStreams.open(reply);
    const write = (summary: ServerSummary): void =>
      stream.write(eventText('summary', JSON.stringify(summary)));
    keepAlive(stream, own.follow(write));
    write(own.current());
  }

  #overview(): Overview {
    const { agent, own } = this.#options;
    const servers = [
      this.#ownView(own.current()),
      ...[...this.#neighbours.values()].map((neighbour) => neighbour.view()),
    ];
    return {
      node: agent.node,
      wallMs: Date.now(),
      servers: servers.toSorted((a, b) => a.id - b.id),
    };
  }

  #ownView(summary: ServerSummary): ServerView {
    const { agent } = this.#options;
    const { node } = agent;
    const id = agent.cluster().config.nodes.find(({ name }) => name === node)?.id ?? 0;
    return { node, id, ageMs: 0, error: null, summary };
  }

  /** Resolves when all other servers have answered or failed, or had enough time. */
  #settled(): Promise<void> {
    const isSettled = (): boolean => [...this.#neighbours.values()].every(({ isKnown }) => isKnown);
    if (isSettled()) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(look);
        resolve();
      };
      const look = (): void => {
        if (isSettled()) done();
      };
      const timer = setTimeout(() => {
        for (const neighbour of this.#neighbours.values()) neighbour.giveUp(answerMs);
        done();
      }, answerMs);
      this.#waiting.add(look);
    });
  }

  #join(reader: Reader): () => void {
    if (this.#linger !== null) clearTimeout(this.#linger);
    this.#linger = null;
    this.#readers.add(reader);
    if (this.#end === null) {
      this.#end = this.#options.own.follow((summary) => this.#onOwn(summary));
      this.#follow(this.#options.own.current());
    }
    return () => {
      this.#readers.delete(reader);
      if (this.#readers.size > 0 || this.#linger !== null) return;
      this.#linger = setTimeout(() => this.#rest(), lingerMs).unref();
    };
  }

  #rest(): void {
    if (this.#linger !== null) clearTimeout(this.#linger);
    this.#linger = null;
    this.#end?.();
    this.#end = null;
    for (const neighbour of this.#neighbours.values()) neighbour.stop();
  }

  #onOwn(summary: ServerSummary): void {
    const isOther = this.#follow(summary);
    // The complete overview replaces the servers that the readers know.
    if (isOther) this.#tell('overview', this.#overview());
    else this.#tell('server', this.#ownView(summary));
  }

  /** Follows all other servers of cluster.xml. Returns true if these are others than before. */
  #follow({ peers }: ServerSummary): boolean {
    const { agent, keys, port } = this.#options;
    const nodes = otherNodes(agent.cluster().config, agent.node);
    const text = JSON.stringify(nodes);
    const isOther = text !== this.#nodes;
    if (isOther) {
      this.#nodes = text;
      for (const neighbour of this.#neighbours.values()) neighbour.stop();
      this.#neighbours.clear();
      for (const node of nodes) {
        const target = { dial: () => dialNode(node, port, keys), where: node.name };
        const changed = (view: ServerView): void => this.#tell('server', view);
        this.#neighbours.set(
          node.name,
          new Neighbour({ node: node.name, id: node.id, target, changed }),
        );
      }
    }
    for (const [name, neighbour] of this.#neighbours) {
      const reach = peers.find(({ node }) => node === name)?.reach ?? 'both';
      neighbour.setReach(reach);
      neighbour.start(reach);
    }
    return isOther;
  }

  /** The text is made once, however many readers there are. */
  #tell(kind: 'overview' | 'server', what: Overview | ServerView): void {
    for (const look of this.#waiting) look();
    if (this.#readers.size === 0) return;
    const event = eventText(kind, JSON.stringify(what));
    for (const reader of this.#readers) reader(event);
  }
}

function keepAlive(stream: OpenStream, end: () => void): void {
  const timer = setInterval(
    () => stream.write(eventText('alive', `{"wallMs":${Date.now()}}`)),
    aliveMs,
  );
  stream.onClose(() => {
    clearInterval(timer);
    end();
  });
}
