/**
 * Tracks how far a distant copy is behind, according to the last report of its primary. This is what would be
 * lost if the copy had to become primary now, which its own engine cannot know. The value is kept in /run for
 * the next agent.
 */
import { join } from 'node:path';
import * as z from 'zod';
import { bytesText } from '../../../config/values.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import { HoldfastError } from '../../../errors.ts';
import type { BehindStatus } from '../../../contract/agent.ts';
import type { MirrorPorts } from '../ports.ts';
import { Kept } from '../../state/runtime.ts';

/** How often the primary is asked. */
const everyMs = 5000;

interface Note extends Omit<BehindStatus, 'ageMs'> {
  /** Time on the clock of this boot. */
  readonly atMs: number;
}

const noteSchema: z.ZodType<Note> = z.object({
  primary: z.string().max(255),
  isKnown: z.boolean(),
  inRun: z.boolean(),
  bytes: z.number().min(0),
  ms: z.number().min(0),
  atMs: z.number(),
});

export class MirrorLag {
  readonly #ports: MirrorPorts;
  readonly #config: () => ModuleConfig;
  readonly #file: Kept<Note>;
  #note: Note | null;
  #askedMs = -Infinity;
  #asking = false;

  constructor(config: () => ModuleConfig, ports: MirrorPorts) {
    this.#config = config;
    this.#ports = ports;
    this.#file = new Kept(join(ports.paths.run, 'modules', `${config().name}.behind`), noteSchema);
    this.#note = this.#file.read();
  }

  /** Null if this server has no distant copy, or its primary has never reported on it. */
  get status(): BehindStatus | null {
    const note = this.#note;
    if (note === null || !this.#ports.isDistant(this.#config())) return null;
    const { atMs, ...said } = note;
    return { ...said, ageMs: Math.max(0, this.#ports.nowMs() - atMs) };
  }

  /**
   * A text such as `when db1 last reported, 12 s ago, it lacked 1.2 MiB, the changes of up to 4 s
   * before`.
   */
  get text(): string {
    const { status } = this;
    if (status === null) return 'the amount is not known';
    const { primary, isKnown, inRun, bytes, ms, ageMs } = status;
    const size = isKnown && bytes > 0 ? bytesText(bytes) : 'an unknown amount';
    const lacked = inRun
      ? `it was being resynchronised, and goes back to its state of up to ${seconds(ms)} before`
      : isKnown && bytes === 0 && ms === 0
        ? 'it lacked nothing'
        : `it lacked ${size}, the changes of up to ${seconds(ms)} before`;
    return `when ${primary} last reported, ${seconds(ageMs)} ago, ${lacked}`;
  }

  /** Returns why this server does not become primary without force. */
  refusal(): HoldfastError {
    const config = this.#config();
    const servers = this.#ports.pairNames(config).join(' and ');
    const values = { module: config.name, node: this.#ports.node, behind: this.text, servers };
    return new HoldfastError('HF-MIRROR-026', values);
  }

  /**
   * Asks the primary if enough time has passed. Call this regularly while the copy is a secondary.
   */
  look(): void {
    const nowMs = this.#ports.nowMs();
    if (this.#asking || nowMs - this.#askedMs < everyMs) return;
    if (!this.#ports.isDistant(this.#config())) return;
    this.#asking = true;
    this.#askedMs = nowMs;
    void this.#ask().finally(() => {
      this.#asking = false;
    });
  }

  async #ask(): Promise<void> {
    try {
      for (const { name, replica } of await this.#ports.askOthers(this.#config())) {
        const own = replica.distant.find(({ node }) => node === this.#ports.node);
        if (replica.role !== 'prim' || own === undefined || own.state === 'none') continue;
        this.#note = {
          primary: name,
          isKnown: own.isKnown,
          inRun: own.resync !== null,
          bytes: own.lagBytes,
          ms: own.lagMs,
          atMs: this.#ports.nowMs(),
        };
        this.#file.write(this.#note);
      }
    } catch {
      // The last report stays valid, together with its age.
    }
  }
}

function seconds(ms: number): string {
  return ms > 0 && ms < 1000 ? '1 s' : `${Math.round(ms / 1000)} s`;
}
