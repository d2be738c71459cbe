/**
 * Decides which messages are due: hold-down, calm, flapping, repeats, silences, which of several servers speaks, and
 * one message for all that follows from a lost server. It has no clock and does no I/O.
 */
import { isAlert } from '../messages/alert-ids.ts';
import type { AlertsConfig } from '../config/alerts-model.ts';
import { duration } from '../config/values.ts';
import { kindOf } from './catalogue.ts';
import type { Envelope, Fact, Sent, Tracked, Word } from './forms.ts';
import { flapWindowMs, type Ledger, partName } from './ledger.ts';
import type { Message } from './message.ts';
import { channelsFor, severities } from './routes.ts';
import type { Reason, MessageKind } from '../contract/alert-delivery.ts';

/** Another server, with what it said last. */
export interface Other {
  readonly id: number;
  /** True if it is silent, or its agent hangs. */
  readonly isLost: boolean;
  /** True if it is not in the cluster any more, and will therefore never end its own alerts. */
  readonly isRemoved: boolean;
  readonly word: Word;
}

export interface Situation {
  readonly wallMs: number;
  readonly config: AlertsConfig;
  /** The number of this server. */
  readonly me: number;
  readonly sender: Pick<Message, 'cluster' | 'clusterId' | 'node' | 'link'>;
  /** True while this server takes over a mirror. */
  readonly isBusy: boolean;
  readonly others: readonly Other[];
  /** Returns the present sentence of an alert, or null if this agent has not raised it. */
  textOf(id: string): string | null;
  readonly isSilenced: (fact: Pick<Fact, 'key' | 'code'>) => boolean;
  newId(): string;
}

const shortHoldMs = 2000;
/** The servers need this long to tell each other what they see. */
const sharedHoldMs = 1000;
/** How long a server waits for the one that should send, and a message about a lost server for a takeover. */
export const patienceMs = 30_000;
const flapRepeatMs = 3600_000;
const storyMax = 20;
/** A word names at most so many alerts that have been sent. */
export const sentMax = 80;
const sentenceChars = 1000;

/** Returns the keys of the alerts about a lost server. */
export const storyKeys = (node: string): readonly string[] => [`${node}/silent`, `${node}/hung`];

export class Composer {
  readonly #ledger: Ledger;
  readonly #now: Situation;
  /** The other servers that can speak for themselves. */
  readonly #present: readonly Other[];

  constructor(ledger: Ledger, now: Situation) {
    this.#ledger = ledger;
    this.#now = now;
    this.#present = now.others.filter(({ isLost }) => !isLost);
  }

  /** Yields what is due. The ledger must be told of each message before the next one is asked for. */
  *due(): Generator<Envelope> {
    this.#ledger.tidy(this.#now.wallMs);
    yield* this.#inherited();
    for (const one of this.#ledger.tracked.values()) {
      const isUnheard = one.sent?.to.every((name) => !this.#hasChannel(name)) === true;
      if (isUnheard && one.ids.length > 0) this.#ledger.unsend(one);
      const begin = one.sent === null ? this.#begin(one) : null;
      if (begin !== null) yield begin;
      const next = one.sent === null ? null : this.#next(one, one.sent);
      if (next !== null) yield next;
    }
    for (const fact of this.#ledger.notices) {
      const fate = this.#fateOf(fact);
      const envelope = fate === 'send' ? this.#wrap('notice', fact, [fact], null) : null;
      if (envelope !== null && envelope.to.length > 0) yield envelope;
      else if (fate !== 'wait') this.#ledger.drop(fact);
    }
  }

  /** Returns what this server would add to a message about a lost one. */
  parts(): readonly Fact[] {
    const lasting = [...this.#ledger.tracked.values()]
      .filter(({ ids, sent }) => ids.length > 0 && sent === null)
      .flatMap((one) => this.#current(one) ?? []);
    const all = [...this.#ledger.notices, ...lasting];
    return all.filter((fact) => fact.cause !== null && !this.#isSilenced(fact));
  }

  /** Returns why an alert is not sent, or null if only time has to pass. */
  excuse({ fact }: Tracked): Exclude<Reason, 'hold-down'> | null {
    if (this.#isSilenced(fact)) return 'silenced';
    if (this.#isPart(fact)) return 'part of another';
    if (this.#present.some(({ word }) => hasDelivered(word, fact.key))) return 'another server';
    const facts = [fact, ...this.#partsOf(fact)];
    return channelsFor(this.#now.config, facts).length === 0 ? 'no route' : null;
  }

  /**
   * Returns the ends of the alerts that a server had sent before it was lost, and knows nothing of now that it is
   * back: it was replaced, or restored from a backup.
   */
  forgotten(from: number, before: Word, now: Word): readonly Envelope[] {
    if (this.#present.some(({ id }) => id !== from && id < this.#now.me)) return [];
    const known = [
      ...now.sent.map(({ fact }) => fact),
      ...now.waiting.map(({ message }) => message),
    ];
    return before.sent
      .filter(
        ({ fact }) => !known.some(({ key }) => key === fact.key) && !this.#ledger.holds(fact.key),
      )
      .filter(({ fact }) => kindOf(fact.id).shared === undefined && now.sent.length < sentMax)
      .map((sent) => ({ ...this.#wrap('end', sent.fact, [], sent), origin: 'extra' }));
  }

  /** Takes over the shared alerts that a lost server has sent, because it cannot send their ends. */
  *#inherited(): Generator<Envelope> {
    if (this.#present.some(({ id }) => id < this.#now.me)) return;
    const { tracked, inherited } = this.#ledger;
    for (const { word, isRemoved } of this.#now.others.filter(({ isLost }) => isLost)) {
      for (const sent of word.sent.filter((one) => !inherited.has(one))) {
        const { id, key } = sent.fact;
        if (kindOf(id).shared === undefined && !isRemoved) continue;
        inherited.add(sent);
        const own = tracked.get(key);
        if (own?.sent) continue;
        // This server sends a begin of its own for what it sees, and has relayed the others.
        if (!hasDelivered(word, key) && own !== undefined && own.ids.length > 0) continue;
        const { to, covers } = sent;
        yield { ...this.#wrap('repeat', sent.fact, [], sent), to, covers, origin: 'inherited' };
      }
    }
  }

  #begin(one: Tracked): Envelope | null {
    const { wallMs } = this.#now;
    const isOver = one.ids.length === 0;
    const fact = isOver ? one.fact : this.#current(one);
    if (fact === null || (isOver && one.isSettled)) return null;
    const lastedMs = (isOver ? one.endedWallMs : wallMs) - fact.sinceWallMs;
    if (lastedMs >= this.#waitMs(fact, isOver) && this.excuse(one) === null) {
      const kind = this.#isFlapping(one) ? 'flapping' : 'begin';
      return this.#wrap(kind, fact, this.#partsOf(fact), null);
    }
    if (isOver) this.#ledger.settle(one);
    return null;
  }

  /** Returns the fact with its present sentence, or null if it is only known from a former agent. */
  #current({ fact, ids }: Tracked): Fact | null {
    const [text] = ids.flatMap((id) => this.#now.textOf(id) ?? []);
    if (text !== undefined) return { ...fact, text };
    return this.#holdMs(fact) === 0 ? fact : null;
  }

  #holdMs({ id }: Fact): number {
    const { hold, shared } = kindOf(id);
    const { holdDownMs } = this.#now.config;
    // The alerts about a lost server always wait a little for what follows from them.
    if (hold !== undefined) return hold === 'none' ? 0 : shortHoldMs;
    return Math.max(holdDownMs, shared === undefined ? 0 : sharedHoldMs);
  }

  #waitMs(fact: Fact, isOver: boolean): number {
    const isBusy = this.#now.isBusy || this.#present.some(({ word }) => word.isBusy);
    const awaitsTakeover = isBusy && !isOver && isStory(fact);
    const holdMs = awaitsTakeover ? patienceMs : this.#holdMs(fact);
    return holdMs + (this.#isSecond(fact) ? patienceMs : 0);
  }

  /** A silence of a whole server also covers what its absence means for the others, unless a service suffers. */
  #isSilenced(fact: Fact): boolean {
    const { follows, isNotice } = kindOf(fact.id);
    const isHarmless = follows === 'muted' || follows === 'expected' || isNotice === true;
    const isExpected = fact.cause !== null && isHarmless;
    const { isSilenced } = this.#now;
    return isSilenced(fact) || (isExpected && isSilenced({ key: `${fact.cause}/`, code: '' }));
  }

  #hasChannel(name: string): boolean {
    return this.#now.config.channels.some((channel) => channel.name === name);
  }

  /** Returns true if another server should send this alert. */
  #isSecond({ key }: Fact): boolean {
    return this.#present.some(
      ({ id, word }) => (id < this.#now.me && word.seen.includes(key)) || sentIn(word, key),
    );
  }

  #isFlapping(one: Tracked): boolean {
    const { flapCount } = this.#now.config;
    return flapCount > 0 && this.#changes(one) > flapCount && one.fact.id !== 'test';
  }

  /** Counts the recent begins and ends. Those within the hold-down do not count: every swap has some. */
  #changes({ fact, past }: Tracked): number {
    const holdMs = this.#holdMs(fact);
    return 2 * past.filter(([beganMs, endedMs]) => endedMs - beganMs >= holdMs).length;
  }

  /** Returns what follows the begin of an alert, if anything is due. */
  #next(one: Tracked, sent: Sent): Envelope | null {
    const { wallMs, config } = this.#now;
    const isUnsteady = sent.isFlapping && this.#changes(one) > 0;
    const calmMs = isUnsteady ? flapWindowMs : one.fact.id === 'test' ? 0 : config.calmMs;
    if (one.ids.length === 0 && wallMs - one.endedWallMs >= calmMs) {
      const end = this.#wrap('end', sent.fact, [], sent);
      const story = [`It lasted ${duration(one.endedWallMs - sent.fact.sinceWallMs)}.`];
      return { ...end, message: { ...end.message, story, hint: '', wallMs: one.endedWallMs } };
    }
    if (this.#isSilenced(one.fact)) return null;
    const isWorse = rankOf(one.fact) > rankOf(sent.fact);
    const { severity } = isWorse ? one.fact : sent.fact;
    const fact = { ...(this.#current(one) ?? one.fact), severity };
    if (isWorse) return this.#wrap('repeat', fact, [], sent);
    const quietMs = wallMs - sent.lastWallMs;
    if (this.#isFlapping(one) && (!sent.isFlapping || quietMs >= flapRepeatMs)) {
      return this.#wrap('flapping', fact, [], sent);
    }
    const repeats = config.repeatMs > 0 && fact.severity === 'critical' && one.ids.length > 0;
    if (!repeats || isUnsteady || quietMs < config.repeatMs) return null;
    return this.#wrap('repeat', fact, this.#partsOf(fact, false), sent);
  }

  /** Returns the alert about the lost server from which a fact follows, as long as that is not over. */
  #storyOf({ cause }: Fact): { readonly own: Tracked; readonly sent: Sent | null } | null {
    for (const key of cause === null ? [] : storyKeys(cause)) {
      const own = this.#ledger.tracked.get(key);
      if (own === undefined) continue;
      const sent = own.sent ?? this.#present.flatMap(({ word }) => sentIn(word, key) ?? [])[0];
      if (own.ids.length > 0 || sent !== undefined) return { own, sent: sent ?? null };
    }
    return null;
  }

  /** Returns true if the message about a lost server tells a fact, or is going to. */
  #isPart(fact: Fact): boolean {
    const story = this.#storyOf(fact);
    if (story === null) return false;
    if (kindOf(fact.id).follows === 'muted') return true;
    if (story.sent === null) return !this.#isSilenced(story.own.fact);
    return story.sent.covers.includes(partName(fact));
  }

  #partsOf(fact: Fact, withNotices = true): readonly Fact[] {
    if (!isStory(fact)) return [];
    const all = [...this.parts(), ...this.#present.flatMap(({ word }) => word.parts)];
    return all.filter(
      ({ id, cause }) =>
        storyKeys(cause ?? '').includes(fact.key) && (withNotices || kindOf(id).isNotice !== true),
    );
  }

  #fateOf(fact: Fact): 'send' | 'wait' | 'drop' {
    if (this.#isSilenced(fact)) return 'drop';
    const ageMs = this.#now.wallMs - fact.sinceWallMs;
    const isMuted = kindOf(fact.id).follows === 'muted';
    const story = this.#storyOf(fact);
    // A takeover may be over before the silence of the other server counts as an alert.
    const isEarly = fact.cause !== null && story === null && ageMs >= 0 && ageMs < shortHoldMs;
    if (isEarly) return 'wait';
    if (!this.#isPart(fact)) return isMuted ? 'drop' : 'send';
    if (story?.sent !== null) return 'drop';
    if (ageMs < 3 * patienceMs) return 'wait';
    return isMuted ? 'drop' : 'send';
  }

  /** @param parts what the message tells in addition to the fact; for a notice, the notice itself */
  #wrap(kind: MessageKind, fact: Fact, parts: readonly Fact[], sent: Sent | null): Envelope {
    const { config, sender, wallMs } = this.#now;
    const leads = parts.filter(({ id }) => kindOf(id).follows === 'leads');
    // What still needs an operator comes before what went well.
    const head = leads.toSorted((one, other) => urgencyOf(one) - urgencyOf(other))[0] ?? fact;
    // Every server of a farm reports the same event in its own words.
    const distinct = new Map([fact, ...parts].map((one) => [one.id, one]));
    const others = [...distinct.values()].filter(({ id }) => id !== head.id);
    const worst = Math.max(...[fact, ...parts].map(rankOf));
    const id = this.#now.newId();
    const message: Message = {
      ...sender,
      id,
      beginId: sent?.beginId ?? id,
      key: fact.key,
      kind,
      code: fact.code,
      severity: severities[worst] ?? fact.severity,
      module: (sent?.fact ?? head).module,
      text: head.text.slice(0, sentenceChars),
      story: linesOf(others),
      hint: kindOf(head.id).isNotice === true ? fact.hint : head.hint,
      sinceWallMs: (sent?.fact ?? fact).sinceWallMs,
      wallMs: kind === 'notice' ? fact.sinceWallMs : wallMs,
      isTest: fact.id === 'test',
    };
    const routed = channelsFor(config, [fact, ...parts]);
    // Whoever has heard of an alert must hear of its end, whatever the routes say by now. A channel that is gone
    // may only have been renamed.
    const heard = kind === 'end' ? (sent?.to ?? []) : [];
    const isSame = heard.length > 0 && heard.every((name) => this.#hasChannel(name));
    const to = isSame
      ? heard
      : [...new Set([...heard.filter((name) => this.#hasChannel(name)), ...routed])];
    // What is muted is never sent beside the story, and a large farm has thousands of such parts.
    const covers = parts.filter((one) => kindOf(one.id).follows !== 'muted').map(partName);
    return { message, to, covers, origin: 'own' };
  }
}

/** Returns the lines of a story. If there are too many, those that need an operator stay, and the rest are counted. */
function linesOf(facts: readonly Fact[]): string[] {
  const line = ({ text }: Fact): string => text.slice(0, sentenceChars / 4);
  if (facts.length <= storyMax) return facts.map(line);
  const weight = ({ id }: Fact): number => {
    const { follows, isNotice } = kindOf(id);
    if (follows === 'muted' || isNotice === true) return 0;
    return follows === 'expected' ? 1 : 2;
  };
  const told = facts.toSorted((one, other) => weight(other) - weight(one)).slice(0, storyMax - 1);
  return [...told.map(line), `\`holdfast events\` shows ${facts.length - told.length} more.`];
}

const rankOf = ({ severity }: Fact): number => severities.indexOf(severity);

/** Lower comes first. */
function urgencyOf({ id }: Fact): number {
  const { isNotice, number } = kindOf(id);
  return isNotice === true ? 1000 : number;
}

const isStory = ({ id }: Fact): boolean => isAlert(id, 'peerSilent', 'peerHung');

const sentIn = (word: Word, key: string): Sent | undefined =>
  word.sent.find(({ fact }) => fact.key === key);

function hasDelivered(word: Word, key: string): boolean {
  const sent = sentIn(word, key);
  return sent !== undefined && !word.undelivered.includes(sent.beginId);
}
