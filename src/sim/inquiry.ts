/** The agent's second opinion on silent peers for one simulated server, like src/agent/heartbeats/inquiries.ts. */
import type { FarmNews } from '../core/farm/machine.ts';
import {
  hears,
  type InquiryEvent,
  inquiryDeadline,
  inquiryInit,
  type InquiryMessage,
  type InquiryRules,
  type InquiryState,
  inquiryStep,
} from '../core/peers/inquiry.ts';
import { noSummary, type Summary } from './keeper.ts';
import type { SimNode } from './node.ts';

/** The rules of the core, and those that the host adds. */
export interface SimInquiryRules extends InquiryRules {
  /** Whether the lease ignores missing echoes from peers that are reached only through their agents. */
  readonly frees: boolean;
  /** Whether an agent keeps silent while its heartbeat thread stands still. */
  readonly vouches: boolean;
}

export class SimInquiry {
  readonly #node: SimNode;
  readonly #rules: SimInquiryRules;
  #state: InquiryState;
  #said: Summary = noSummary;
  #tick = 0;

  constructor(node: SimNode, rules: SimInquiryRules) {
    this.#node = node;
    this.#rules = rules;
    this.#state = inquiryInit(node.config.timing);
  }

  /** Starts with a new agent. */
  start(): void {
    this.#state = inquiryInit(this.#node.config.timing);
    this.#said = this.#node.keeper?.summary ?? noSummary;
  }

  /** Returns what the farm learns from one item of news from the heartbeats. */
  onNews(item: FarmNews): FarmNews[] {
    return item.kind === 'peer' ? this.#step(item) : [item];
  }

  onMessage(from: number, message: InquiryMessage): void {
    this.#tell(this.#step({ kind: 'message', from, message }));
  }

  onTick(tick: number): void {
    if (tick === this.#tick) this.#tell(this.#step({ kind: 'tick' }));
  }

  announce(summary: Summary): void {
    this.#said = summary;
    this.#sayAll();
    this.#tell(this.#step({ kind: 'announced' }));
  }

  /** The lease must not wait for echoes from peers whose heartbeats cannot arrive. */
  #sayAll(): void {
    this.#node.announce(this.#said, this.#rules.frees ? this.#state.spoken : 0n);
  }

  #tell(news: FarmNews[]): void {
    const node = this.#node;
    if (news.length > 0) node.step({ kind: 'news', nowMs: node.nowMs, news });
  }

  #step(event: InquiryEvent): FarmNews[] {
    const node = this.#node;
    const [state, effects] = inquiryStep(this.#state, event, node.nowMs, this.#rules);
    this.#state = state;
    const news: FarmNews[] = [];
    for (const effect of effects) {
      switch (effect.kind) {
        case 'ask':
          node.world.sendInquiry(node.id, effect.to, { kind: 'ask', atMs: effect.atMs });
          break;
        case 'answer':
          if (this.#rules.vouches && node.keeperPaused) break;
          node.world.sendInquiry(node.id, effect.to, {
            kind: 'here',
            atMs: effect.atMs,
            hears: hears(state, effect.to),
            boot: BigInt(node.keeper?.boot ?? 0),
            modules: [
              {
                key: 0,
                flags: this.#said.flags,
                viewEpoch: this.#said.epoch,
                viewMembers: this.#said.members,
              },
            ],
          });
          break;
        case 'modules':
          for (const { flags, viewEpoch, viewMembers } of effect.modules) {
            news.push({ kind: 'summary', node: effect.node, flags, viewEpoch, viewMembers });
          }
          break;
        case 'back': {
          const summary = node.keeper?.peers.get(effect.node)?.summary ?? noSummary;
          const { flags, epoch, members } = summary;
          news.push({
            kind: 'summary',
            node: effect.node,
            flags,
            viewEpoch: epoch,
            viewMembers: members,
          });
          break;
        }
        case 'peer':
          news.push(effect);
          break;
        case 'spoken':
          this.#sayAll();
          break;
      }
    }
    this.#arm();
    return news;
  }

  #arm(): void {
    const node = this.#node;
    const deadline = inquiryDeadline(this.#state, node.nowMs);
    if (deadline === null) return;
    const at = Math.max(node.trueMs(deadline), node.world.nowMs + 0.01);
    const tick = ++this.#tick;
    node.world.at(at, { kind: 'inquiry', node: node.id, life: node.agentLife, tick });
  }
}
