/** Keeps the other servers informed about what this one has sent, and remembers what they said last. */
import * as z from 'zod';
import { type Setting, Word } from '../../alerts/forms.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import { Settings } from './settings.ts';

const Said = z.object({ word: Word.optional(), settings: Settings.optional() });

export interface Speaker {
  settings(): readonly Setting[];
  onSettings(settings: readonly Setting[]): void;
  onWord(): void;
}

export class PeerReports {
  readonly #channel: Pick<PeerChannel, 'send'>;
  /** What each server said last. It stays when the server is lost, because that is when it is needed. */
  readonly heard = new Map<number, Word>();
  /** The servers that understand this, each with what it was told last. */
  readonly #told = new Map<number, { word: string; hasSettings: boolean }>();
  /** Settings that have arrived before anybody listened. */
  readonly #early = new Map<number, readonly Setting[]>();
  #speaker: Speaker | null = null;

  constructor(channel: Pick<PeerChannel, 'send' | 'onMessage' | 'onConnection'>) {
    this.#channel = channel;
    // Each direction has a connection of its own, so a greeting may arrive before this server can answer.
    channel.onConnection((node) => this.#meet(node, this.#told.has(node)));
    channel.onMessage((from, message) => {
      const { kind, alerts } = (message ?? {}) as Record<string, unknown>;
      if (kind === 'alerts') this.#take(from, message);
      // An older agent does not say `alerts`, and is told nothing.
      if (kind === 'hello') this.#meet(from, alerts === true);
    });
  }

  listen(speaker: Speaker): void {
    this.#speaker = speaker;
    for (const settings of this.#early.values()) speaker.onSettings(settings);
    this.#early.clear();
  }

  /** Returns false for a server that has an older version, or has never greeted this agent. */
  understands(node: number): boolean {
    return this.#told.has(node);
  }

  /** The settings have changed here, and go out with the next word. */
  touchSettings(): void {
    for (const told of this.#told.values()) told.hasSettings = false;
  }

  /** Sends each server what it does not know yet. */
  say(word: Word): void {
    const text = JSON.stringify(word);
    for (const [node, told] of this.#told) {
      const send = (said: z.infer<typeof Said>) =>
        this.#channel.send(node, { kind: 'alerts', ...said });
      told.hasSettings ||= send({ settings: this.#speaker?.settings() ?? [] });
      if (told.word !== text && send({ word })) told.word = text;
    }
  }

  /** The other agent may be a new one, so it is told everything again. */
  #meet(node: number, understands: boolean): void {
    if (understands) this.#told.set(node, { word: '', hasSettings: false });
    else this.#told.delete(node);
    this.#speaker?.onWord();
  }

  #take(from: number, message: unknown): void {
    const { word, settings } = Said.safeParse(message).data ?? {};
    if (settings !== undefined && this.#speaker === null) this.#early.set(from, settings);
    if (settings !== undefined) this.#speaker?.onSettings(settings);
    if (word === undefined) return;
    this.heard.set(from, word);
    this.#speaker?.onWord();
  }
}
