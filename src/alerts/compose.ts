/**
 * Decides which messages are due: hold-down, calm, flapping, repeats, silences, which of several servers speaks, and
 * one message for all that follows from one fault. It has no clock and does no I/O.
 */
import { isAlert } from '../messages/alert-ids.ts';
import type { AlertsConfig } from '../config/alerts-model.ts';
import { duration } from '../config/values.ts';
import { kindOf } from './catalogue.ts';
import {
  cableFaults,
  Causes,
  isAmong,
  lostServers,
  mayFollow,
  reporterOf,
  togetherMs,
} from './causes.ts';
import type { Envelope, Fact, Sent, Tracked, Word } from './forms.ts';
import { causeTextOf, consequenceTextOf, type Impact, leaderOf, wordsOf } from './incidents.ts';
import { flapWindowMs, type Ledger, partName } from './ledger.ts';
import type { Message } from './message.ts';
import { isPlanned, type PlannedWork } from './planned.ts';
import { channelsFor, isForPeople, severities } from './routes.ts';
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
  /** The orders and the evacuation of this server. */
  readonly work?: PlannedWork;
  readonly impactOf?: (facts: readonly Fact[], open?: readonly Fact[]) => Impact;
  /** Returns false until an alert that rests on a stored finding has been checked again. */
  readonly isConfirmed?: (fact: Fact) => boolean;
}

const shortHoldMs = 2000;
/** The servers need this long to tell each other what they see. */
const sharedHoldMs = 1000;
/** How long a server waits for the one that should send, and a message about a lost server for a takeover. */
export const patienceMs = 30_000;
const flapRepeatMs = 3600_000;
const recoveryMs = 600_000;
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
  #causes: Causes | null = null;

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
      const begin = one.sent === null ? this.#begin(one) : this.#release(one, one.sent);
      if (begin !== null) yield begin;
      if (one.sent !== null) this.#collect(one, one.sent);
      const next = one.sent === null ? null : this.#next(one, one.sent);
      if (next !== null) yield next;
    }
    for (const fact of this.#ledger.notices) {
      const fate = this.#fateOf(fact);
      const envelope = fate === 'send' ? this.#wrap('notice', fact, [fact], null) : null;
      if (envelope !== null && envelope.to.length > 0) yield envelope;
      else if (envelope?.withheld?.length ? this.#isRecorded(fact) : fate !== 'wait')
        this.#ledger.drop(fact);
    }
  }

  /** Returns the open alerts and the waiting notices of this server. */
  open(): readonly Fact[] {
    const lasting = [...this.#ledger.tracked.values()].filter(({ ids }) => ids.length > 0);
    return [...lasting.flatMap((one) => this.#current(one) ?? []), ...this.#ledger.notices];
  }

  /** Returns how the open alerts of the cluster follow from each other, without those of planned work. */
  faults(): Causes {
    const all = [...this.open(), ...this.#present.flatMap(({ word }) => word.open ?? [])];
    const isFault = (fact: Fact): boolean =>
      kindOf(fact.id).isNotice !== true && !this.#isPlanned(fact);
    return new Causes(all.filter(isFault));
  }

  /** Returns true if the others have reported this server as lost while a fault of its own cable cut it off. */
  wasReported({ key, sinceWallMs }: Message): boolean {
    const one = this.#ledger.tracked.get(key);
    if (one === undefined || one.ids.length > 0) return false;
    if (!isAmong(one.fact, [...cableFaults, ...lostServers])) return false;
    return this.#present.some(({ word }) =>
      storyKeys(this.#now.sender.node).some(
        (story) =>
          hasDelivered(word, story) &&
          Math.abs((sentIn(word, story)?.fact.sinceWallMs ?? 0) - sinceWallMs) <= togetherMs,
      ),
    );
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
    if (this.#isExcused(fact)) return 'planned';
    if (this.#isSilenced(fact)) return 'silenced';
    if (this.#isPart(fact)) return 'part of another';
    if (this.#present.some(({ word }) => hasDelivered(word, fact.key))) return 'another server';
    const routed = channelsFor(this.#now.config, [fact, ...this.#partsOf(fact)]);
    if (routed.length === 0) return 'no route';
    const withheld = this.#withheld(fact);
    if (routed.some((name) => !withheld.includes(name))) return null;
    return this.#isPlanned(fact) ? 'planned' : 'part of another';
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
        const { to, covers, withheld, told } = sent;
        const repeat = this.#wrap('repeat', sent.fact, [], sent);
        yield { ...repeat, to, covers, withheld, told, origin: 'inherited' };
      }
    }
  }

  #begin(one: Tracked): Envelope | null {
    const { wallMs } = this.#now;
    const isOver = one.ids.length === 0;
    const fact = isOver ? one.fact : this.#current(one);
    if (fact === null || (isOver && one.isSettled)) return null;
    const lastedMs = (isOver ? one.endedWallMs : wallMs) - fact.sinceWallMs;
    const isDue = lastedMs >= this.#waitMs(fact, isOver) && this.excuse(one) === null;
    // A finding that has ended may have been untrue for a while already.
    if (isDue && (isOver ? !isAlert(fact.id, 'risk') : this.#isConfirmed(fact))) {
      const kind = this.#isFlapping(one) ? 'flapping' : 'begin';
      return this.#wrap(kind, fact, this.#partsOf(fact), null);
    }
    if (isOver) this.#ledger.settle(one);
    return null;
  }

  #isConfirmed(fact: Fact): boolean {
    return this.#now.isConfirmed?.(fact) ?? true;
  }

  /** Tells people of an alert that has outlasted its cause, or that its cause no longer speaks for. */
  #release(one: Tracked, sent: Sent): Envelope | null {
    const fact = one.ids.length > 0 && sent.withheld?.length ? this.#current(one) : null;
    if (fact === null || this.#isSilenced(fact)) return null;
    const withheld = this.#withheld(fact);
    const to = sent.withheld?.filter((name) => !withheld.includes(name) && this.#hasChannel(name));
    if (!to?.length || !this.#isConfirmed(fact)) return null;
    return { ...this.#wrap('begin', fact, this.#partsOf(fact), sent), to };
  }

  /** Notes the consequences that its message has not named, so that none is lost. */
  #collect(one: Tracked, { fact, told }: Sent): void {
    // A server that returns may say why it was silent.
    const reasons = this.#present
      .flatMap(({ word }) => word.sent.map((sent) => sent.fact))
      .filter((own) => storyKeys(reporterOf(own)).includes(fact.key) && isAmong(own, cableFaults))
      .filter((own) => Math.abs(own.sinceWallMs - fact.sinceWallMs) <= togetherMs);
    for (const late of [...reasons, ...this.#all.consequencesOf(fact).filter(this.#isNews)]) {
      if (told?.keys.includes(late.key) !== true) this.#ledger.addLater(one, late);
    }
  }

  /** An alert within its hold-down may be over in a moment, as in every change of roles. */
  readonly #isNews = (fact: Fact): boolean => {
    if (this.#isSilenced(fact)) return false;
    return kindOf(fact.id).isNotice === true || this.#now.wallMs - fact.sinceWallMs >= shortHoldMs;
  };

  /** An alert goes on explaining others until its end has been sent. */
  get #all(): Causes {
    const unended = (word: Word) => (word.open ? word.sent.map(({ fact }) => fact) : []);
    return (this.#causes ??= new Causes([
      ...this.open(),
      ...[...this.#ledger.tracked.values()].flatMap(
        ({ sent, ids, isSettled, fact }) =>
          sent?.fact ?? (ids.length === 0 && !isSettled ? fact : []),
      ),
      ...this.#present.flatMap(({ word }) => [...(word.open ?? []), ...unended(word)]),
    ]));
  }

  #sentAnywhere({ key }: Fact): Sent | undefined {
    const own = this.#ledger.tracked.get(key)?.sent;
    return own ?? this.#present.flatMap(({ word }) => (word.open && sentIn(word, key)) ?? [])[0];
  }

  /** Returns the channels for people that do not get a message of its own about a fact now. */
  #withheld(fact: Fact): readonly string[] {
    const people = this.#now.config.channels.filter(isForPeople).map(({ name }) => name);
    if (people.length === 0 || this.#isPlanned(fact)) return people;
    const { isNotice } = kindOf(fact.id);
    const waitedMs = this.#now.wallMs - fact.sinceWallMs - (isNotice ? 0 : this.#holdMs(fact));
    const cause = this.#all.rootOf(fact);
    if (cause === null) {
      // Its cause may still be on the way from another server.
      const isEarly = isNotice === true && waitedMs >= 0 && waitedMs < shortHoldMs;
      return isEarly && mayFollow(fact) ? people : [];
    }
    const sent = this.#sentAnywhere(cause);
    if (sent === undefined) return waitedMs < patienceMs && !this.#isSilenced(cause) ? people : [];
    const { keys = [], down = [] } = sent.told ?? {};
    const covered = people.filter((name) => sent.to.includes(name));
    if (keys.includes(fact.key) || isAlert(fact.id, 'resynced')) return covered;
    const isDown = this.#now.impactOf?.([fact]).down.some((name) => !down.includes(name));
    const isGraver = rankOf(fact) > rankOf(sent.fact) && !down.includes(fact.module ?? '');
    const isWorse = isGraver || isDown === true || isAlert(fact.id, 'takeover', 'refused');
    // Whatever makes an incident worse than its message has said is news.
    return isWorse ? [] : covered;
  }

  /** Returns true if people need no message about a notice, and the server that ends its cause has had time to note it. */
  #isRecorded(fact: Fact): boolean {
    const cause = this.#all.rootOf(fact);
    const isTold = cause === null ? this.#isPlanned(fact) : this.#sentAnywhere(cause) !== undefined;
    return isTold && this.#now.wallMs - fact.sinceWallMs >= shortHoldMs;
  }

  /** Programs are still told that planned work takes place, but not of the alerts that it causes. */
  #isExcused(fact: Fact): boolean {
    return !kindOf(fact.id).isNotice && !isAlert(fact.id, 'maintenance') && this.#isPlanned(fact);
  }

  #isPlanned(fact: Fact): boolean {
    const { wallMs, work = {}, others } = this.#now;
    // The orders of a lost server have ended with it, but its evacuation lasts.
    const theirs = others
      .filter(({ isRemoved }) => !isRemoved)
      .map(({ isLost, word }) => (isLost ? { evacuated: word.evacuated } : word));
    // An order does not explain what follows from a server that fails meanwhile.
    const loss = this.#storyOf(fact)?.own;
    const facts = loss?.ids.length ? [fact, loss.fact] : [fact];
    return facts.every((one) => isPlanned(one, [work, ...theirs], wallMs));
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
    const awaitsOutcome =
      !isOver && (isStory(fact) ? isBusy || this.#hasJustMoved(fact) : this.#isUnfolding(fact));
    const holdMs = Math.max(awaitsOutcome ? patienceMs : 0, this.#holdMs(fact));
    return holdMs + (this.#isSecond(fact) ? patienceMs : 0);
  }

  /** The verdict, from which a message tells what clients notice, follows a takeover a moment later. */
  #hasJustMoved(story: Fact): boolean {
    return this.#partsOf(story).some(
      ({ id, sinceWallMs }) =>
        isAlert(id, 'takeover') && this.#now.wallMs - sinceWallMs < sharedHoldMs,
    );
  }

  /** Returns true while a mirror moves because of a fault, or a consequence has only just appeared. */
  #isUnfolding(fact: Fact): boolean {
    const { config, wallMs } = this.#now;
    if (!config.channels.some(isForPeople) || kindOf(fact.id).hold === 'none') return false;
    const all = this.#all.consequencesOf(fact);
    const hasMoved = (module: string | null): boolean =>
      all.some((one) => one.module === module && isAmong(one, ['takeover', 'handover', 'refused']));
    return all.some((one) =>
      isAlert(one.id, 'failed') ? !hasMoved(one.module) : wallMs - one.sinceWallMs < shortHoldMs,
    );
  }

  /** A silence of a whole server also covers what its absence means for the others, unless a service suffers. */
  #isSilenced(fact: Fact): boolean {
    const { follows, isNotice } = kindOf(fact.id);
    const isHarmless = follows === 'muted' || follows === 'expected' || isNotice === true;
    const isExpected = fact.cause !== null && isHarmless;
    const { isSilenced } = this.#now;
    if (this.#isExcused(fact)) return true;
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
    // A network to a server that has fallen silent has not been repaired; it can only no longer be seen.
    const isUnseen = isAlert(sent.fact.id, 'lanDown') && this.#storyOf(sent.fact) !== null;
    const isOver = one.ids.length === 0 && !isUnseen && !this.#isRecovering(one, sent);
    if (isOver && wallMs - one.endedWallMs >= calmMs) {
      const end = this.#wrap('end', sent.fact, [], sent);
      const lasted = `It lasted ${duration(one.endedWallMs - sent.fact.sinceWallMs)}.`;
      const story = [lasted, ...linesOf(one.later ?? []).map((line) => `Meanwhile: ${line}`)];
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

  /** For people, an incident ends when its mirrors have caught up, unless that takes long enough to be news. */
  #isRecovering(one: Tracked, sent: Sent): boolean {
    const { wallMs, config } = this.#now;
    const { recovering } = this.#ledger;
    const isRead = config.channels.some((to) => isForPeople(to) && sent.to.includes(to.name));
    if (!isRead || wallMs - one.endedWallMs >= recoveryMs) return false;
    if (this.#all.consequencesOf(sent.fact).some((fact) => isAmong(fact, ['alone', 'resynced'])))
      recovering.set(one, wallMs);
    // The notice of a finished resync comes a moment after the end of its alert.
    return Math.abs(wallMs - (recovering.get(one) ?? 0)) < shortHoldMs;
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
    const all = isStory(fact) ? [this.parts(), ...this.#present.map(({ word }) => word.parts)] : [];
    const parts = all.flat().filter((part) => isPartOf(fact, part));
    const others = this.#all
      .consequencesOf(fact)
      .filter((one) => this.#isNews(one) && !parts.some(({ key }) => key === one.key));
    return [...parts, ...others].filter(({ id }) => withNotices || kindOf(id).isNotice !== true);
  }

  #fateOf(fact: Fact): 'send' | 'wait' | 'drop' {
    if (this.#isSilenced(fact)) return 'drop';
    if (fact.withheld !== undefined) return 'send';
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
    const head = leaderOf(fact, parts);
    // Every server of a farm reports the same event in its own words.
    const distinct = new Map(parts.map((one) => [one.id, one]));
    distinct.delete(fact.id);
    // What still needs an operator comes before what went well.
    const others = [...distinct.values()].toSorted((a, b) => urgencyOf(a) - urgencyOf(b));
    const isPast = kind === 'notice' || kind === 'end' || fact.id === 'test';
    const impact = isPast ? undefined : this.#now.impactOf?.([fact, ...parts], this.faults().facts);
    const [lead = fact] = others.filter(({ id }) => kindOf(id).follows === 'leads');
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
      module: (sent?.fact ?? (isStory(fact) ? lead : fact)).module,
      text: causeTextOf(fact).slice(0, sentenceChars),
      impact: impact?.text,
      cause: this.#all.rootOf(fact)?.key,
      story: linesOf(others),
      hint: wordsOf(head).hint,
      sinceWallMs: (sent?.fact ?? fact).sinceWallMs,
      wallMs: kind === 'notice' ? fact.sinceWallMs : wallMs,
      isTest: fact.id === 'test',
    };
    const wanted = fact.withheld ?? channelsFor(config, [fact, ...parts]);
    // Whoever has had its begin gets what follows, and whoever has not gets no end.
    const held = (kind === 'end' ? sent?.withheld : this.#withheld(fact)) ?? [];
    const withheld = wanted.filter((name) => held.includes(name) && !sent?.to.includes(name));
    const routed = wanted.filter((name) => !withheld.includes(name));
    // Whoever has heard of an alert must hear of its end, whatever the routes say by now. A channel that is gone
    // may only have been renamed.
    const heard = kind === 'end' ? (sent?.to ?? []) : [];
    const isSame = heard.length > 0 && heard.every((name) => this.#hasChannel(name));
    const to = isSame
      ? heard
      : [...new Set([...heard.filter((name) => this.#hasChannel(name)), ...routed])];
    // What is muted is never sent beside the story, and a large farm has thousands of such parts.
    const covers = parts
      .filter((one) => kindOf(one.id).follows !== 'muted' && (one === fact || isPartOf(fact, one)))
      .map(partName);
    const keys = [...new Set(parts.map(({ key }) => key))].slice(0, sentMax);
    const told = isPast ? undefined : { keys, down: impact?.down ?? [] };
    return { message, to, covers, withheld, told, origin: 'own' };
  }
}

/** Returns the lines of a story. If there are too many, those that need an operator stay, and the rest are counted. */
function linesOf(facts: readonly Fact[]): string[] {
  const line = (fact: Fact): string => consequenceTextOf(fact).slice(0, sentenceChars / 4);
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
  const { isNotice, number, follows } = kindOf(id);
  if (follows !== 'leads') return 2000;
  return isNotice === true ? 1000 : number;
}

/** Returns true if a fact follows from the lost server that `story` is about. Programs get these as one message too. */
const isPartOf = (story: Fact, { cause }: Fact): boolean =>
  cause !== null && storyKeys(cause).includes(story.key);

const isStory = ({ id }: Fact): boolean => isAlert(id, 'peerSilent', 'peerHung');

const sentIn = (word: Word, key: string): Sent | undefined =>
  word.sent.find(({ fact }) => fact.key === key);

function hasDelivered(word: Word, key: string): boolean {
  const sent = sentIn(word, key);
  return sent !== undefined && !word.undelivered.includes(sent.beginId);
}
