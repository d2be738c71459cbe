/** Makes single attempts on the configured channels, and keeps a log of them. */
import { batchOf } from '../../alerts/channels/needs.ts';
import { openProgram } from '../../alerts/channels/program.ts';
import { DeliveryError, type Message } from '../../alerts/message.ts';
import type { BeatConfig, ChannelConfig } from '../../config/alerts-model.ts';
import { nobodyAccount } from '../../system/accounts.ts';
import type { Journal } from '../journal/journal.ts';
import { SenderProcess } from './sender-process.ts';
import type { Attempt } from '../../contract/alert-delivery.ts';
import type { AlertSettings } from './settings.ts';

const answerChars = 300;

export class Channels {
  readonly #settings: Pick<AlertSettings, 'secret'>;
  readonly #log: Journal;
  readonly #courier = new SenderProcess();
  /** Why the last attempt of a channel has failed, be it a test. */
  readonly errors = new Map<string, string>();
  #all: readonly ChannelConfig[] = [];

  constructor(settings: Pick<AlertSettings, 'secret'>, log: Journal) {
    this.#settings = settings;
    this.#log = log;
  }

  set(all: readonly ChannelConfig[], beat: BeatConfig | null): void {
    this.#all = all;
    this.errors.clear();
    this.#courier.set(beat !== null || all.some(({ kind }) => kind !== 'exec'));
  }

  batchOf(name: string): number {
    const channel = this.#all.find((one) => one.name === name);
    return channel === undefined ? 1 : batchOf(channel);
  }

  /** Returns why a channel cannot even try, or null. */
  lackOf({ secret }: Pick<ChannelConfig, 'secret'>): string | null {
    if (secret === null || this.#settings.secret(secret) !== null) return null;
    return `its secret is missing; run \`holdfast secret ${secret}\``;
  }

  /** Rejects with a DeliveryError. */
  async deliver(name: string, messages: readonly Message[]): Promise<string> {
    const channel = this.#all.find((one) => one.name === name);
    if (channel === undefined) throw new DeliveryError('it is not configured any more');
    const secret = this.#secretOf(channel);
    if (channel.kind !== 'exec') {
      return await this.#courier.carry({ kind: 'deliver', channel, secret, messages });
    }
    // The other process cannot change to another account, and a program in its own could read the secrets.
    return await openProgram(channel, process.getuid?.() === 0 ? nobodyAccount() : null)(messages);
  }

  /** Rejects with a DeliveryError. */
  async beat(config: BeatConfig): Promise<string> {
    return await this.#courier.carry({ kind: 'beat', url: this.#secretOf(config) ?? '' });
  }

  note(
    channel: string,
    messages: readonly Message[],
    answer: string,
    error: DeliveryError | null,
  ): void {
    const outcome = error === null ? 'delivered' : error.isFinal ? 'refused' : 'failed';
    if (outcome === 'failed') this.errors.set(channel, answer);
    else this.errors.delete(channel);
    // One line says enough about messages that will be tried again.
    for (const { key, kind, text } of outcome === 'failed' ? messages.slice(0, 1) : messages) {
      const data = { channel, key, kind, outcome, answer: answer.slice(0, answerChars) };
      this.#log.append({ kind: 'alert', text, data });
    }
  }

  attempts(limit: number): readonly Attempt[] {
    return this.#log
      .query({ after: 0, limit, module: null })
      .map(({ seq, wallMs, text, data }) => ({
        ...(data as unknown as Attempt),
        seq,
        wallMs,
        text,
      }));
  }

  #secretOf(channel: Pick<ChannelConfig, 'secret'>): string | null {
    const lack = this.lackOf(channel);
    if (lack !== null) throw new DeliveryError(lack);
    return channel.secret === null ? null : this.#settings.secret(channel.secret);
  }
}
