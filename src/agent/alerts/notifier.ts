/**
 * Tells people about the alerts of this server. It connects the parts: the journal feeds a ledger, the composer writes
 * what is due back into the journal as messages, and the outbox delivers those. Nothing that decides about a service
 * waits for it.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { alertId, isAlert } from '../../messages/alert-ids.ts';
import { describe, kindOf } from '../../alerts/catalogue.ts';
import { cableFaults, type Causes } from '../../alerts/causes.ts';
import { Composer, type Other, sentMax, storyKeys } from '../../alerts/compose.ts';
import type { Away, Envelope, Word } from '../../alerts/forms.ts';
import { impactOf, incidentsOf } from '../../alerts/incidents.ts';
import { asDeliveryError, type DeliveryError, type Message } from '../../alerts/message.ts';
import { Outbox } from '../../alerts/outbox.ts';
import { isAway, Relay } from '../../alerts/relay.ts';
import { failingAlert, fits, isForPeople } from '../../alerts/routes.ts';
import type { AlertsConfig, ChannelConfig } from '../../config/alerts-model.ts';
import { consoleOf } from '../../config/console.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { type HoldfastError, stackOf } from '../../errors.ts';
import type { Paths } from '../../system/paths.ts';
import type { Alerts } from './active-alerts.ts';
import type { Agent, Alert, EventRecord, NodeStatus, PeerStatus } from '../../contract/agent.ts';
import type { Journal } from '../journal/journal.ts';
import type { Logger } from '../../system/logger.ts';
import { LedgerCheckpoint } from './ledger-checkpoint.ts';
import { Channels } from './channels.ts';
import { Confirmations } from './confirmations.ts';
import { awayBefore, outageOf } from './outage.ts';
import { type Notice, Noteworthy } from './derived-alerts.ts';
import { changeEntry, messageEntry, noticeEntry, type Surroundings } from './records.ts';
import type { SecretUser } from '../../system/secret.ts';
import { AlertSettings } from './settings.ts';
import type { PeerReports } from './peer-reports.ts';

export interface NotifierPorts {
  readonly paths: Pick<Paths, 'state'>;
  readonly me: number;
  readonly clusterId: string;
  readonly agent: Pick<Agent, 'node' | 'status' | 'events' | 'why' | 'cluster' | 'protection'>;
  readonly alerts: Alerts;
  readonly journal: Journal;
  readonly logger: Pick<Logger, 'error'>;
  /** Where the attempts to deliver are recorded. */
  readonly deliveries: Journal;
  readonly words: PeerReports;
  /** Set if they have been read already. */
  readonly settings?: AlertSettings;
  readonly secretUsers?: () => readonly SecretUser[];
}

const fileTrouble = (alerts: Alerts, file: string) => (error: HoldfastError | null) =>
  alerts.set(alertId('alertsFile', { file }), error !== null, 'warning', error?.line() ?? '');

/** Reads the secrets and the silences. */
export function openSettings(
  ports: Pick<NotifierPorts, 'paths' | 'alerts'>,
): Promise<AlertSettings> {
  return AlertSettings.open(ports.paths.state, fileTrouble(ports.alerts, 'settings'));
}

/** The modules are looked at this long after an event, when the agent has dealt with it. */
const settleMs = 200;
const tickMs = 250;
/** The end of an order leaves no record, so planned work is looked at this often. */
const plannedLookMs = 5000;
/** After a cable is back, the servers need this long to tell each other what they have sent. */
const reconnectMs = 5000;
const allRecords = 100_000;
/** How long a message waits for a disk that does not answer. It may be about that very disk. */
const diskMs = 1000;
/** After this many failures in a row, a channel is an alert itself. */
const failuresMax = 3;
/** So much of what waits or lasts is told to the other servers. It has to fit into one frame. */
const wordMax = 40;
/** The rest is written in the next turn of the event loop, which a takeover may need in between. */
const messagesAtOnce = 10;
const beatAlert = failingAlert('beat');
/** Without `<alerts>`, only the calm matters: it is the time in which a new agent finds the alerts again. */
const unconfigured: AlertsConfig = {
  ...{ cluster: null, holdDownMs: 10_000, calmMs: 60_000, repeatMs: 0, flapCount: 0 },
  ...{ channels: [], routes: [], beat: null },
};

export class Notifier {
  readonly settings: AlertSettings;
  readonly channels: Channels;
  readonly outbox: Outbox;
  readonly around: Surroundings;
  readonly #ports: NotifierPorts;
  readonly #noteworthy: Noteworthy;
  readonly #relay = new Relay();
  readonly #startedMs = performance.now();
  readonly #confirmations: Confirmations;
  /** The begins of this server that people need not get, because the others have reported it as lost. */
  readonly #superseded = new Set<string>();
  #faults: Causes | null = null;
  #away: Away | undefined;
  #isOutageOpen = false;
  #relayedForMe = '';
  #lookedMs = 0;
  #book: LedgerCheckpoint | null = null;
  #cluster: ClusterConfig | null = null;
  /** What each lost server had said last. It is back when it has said something newer. */
  readonly #lastWords = new Map<number, Word>();
  #isStepDue = false;
  #isLookDue = false;
  #lastBug = '';
  #beating: NodeJS.Timeout | undefined;
  #ticking: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** Without channels, nothing is worth a write to the disk. */
  #hasHadChannels = false;
  #count = 0;

  private constructor(ports: NotifierPorts, settings: AlertSettings) {
    const { agent, journal, words } = ports;
    this.#ports = ports;
    this.settings = settings;
    this.#confirmations = new Confirmations(agent, () => this.#stepSoon());
    this.channels = new Channels(settings, ports.deliveries);
    this.#noteworthy = new Noteworthy({
      ...ports,
      isLost: (name) => this.#isLost(this.#nodes().find((node) => node.name === name)?.id ?? -1),
      isHeard: () => this.config.channels.length > 0,
      notice: (notice) => this.#notice(notice),
    });
    this.around = {
      node: agent.node,
      nameOf: (id) => this.#nodes().find((node) => node.id === id)?.name ?? `node ${id}`,
      partnerOf: (module) => this.#noteworthy.partnerOf(module),
    };
    this.outbox = new Outbox({
      deliver: (channel, messages) => this.channels.deliver(channel, messages),
      batchOf: (channel) => this.channels.batchOf(channel),
      stored: () => {
        const stored = Promise.all([journal.flush(), this.#book?.saved()]);
        return Promise.race([stored, delay(diskMs, null, { ref: false })]);
      },
      isRelayed: ({ id, node }) =>
        node === agent.node &&
        [...words.heard.values()].some(({ relayed }) => relayed.includes(id)),
      onAttempt: (...attempt) => this.#onAttempt(...attempt),
      onLost: (channel, count) => this.#lose(channel, `${count} messages waited for too long`),
      onProgress: () => {
        this.#book?.save();
        this.#stepSoon();
      },
    });
  }

  /** Call this when the modules have been loaded, and have raised their alerts again. */
  static async open(ports: NotifierPorts): Promise<Notifier> {
    const notifier = new Notifier(ports, ports.settings ?? (await openSettings(ports)));
    notifier.#configure();
    notifier.#noteworthy.look();
    notifier.#book = await LedgerCheckpoint.open({
      ...ports,
      state: ports.paths.state,
      outbox: notifier.outbox,
      around: notifier.around,
      onTrouble: fileTrouble(ports.alerts, 'checkpoint'),
      onGap: (channel, records) =>
        notifier.#lose(
          channel,
          `${records} records of the journal were lost before it could read them`,
        ),
    });
    notifier.#start();
    return notifier;
  }

  get config(): AlertsConfig {
    return this.#ports.agent.cluster().config.alerts ?? unconfigured;
  }

  /** Returns what decides about messages at this moment, with the ledger on which it works. */
  now(): { readonly composer: Composer; readonly book: LedgerCheckpoint } {
    const { me, alerts, agent } = this.#ports;
    let modules: NodeStatus['modules'] | undefined;
    const book = this.#book as LedgerCheckpoint;
    const silences = this.settings.inForce('silence');
    const composer = new Composer(book.ledger, {
      ...{ wallMs: Date.now(), config: this.config, me, sender: this.sender() },
      isBusy: this.#noteworthy.isBusy,
      others: this.#others(),
      textOf: (id) => alerts.get(id)?.message ?? null,
      isSilenced: (fact) => silences.some(({ name }) => fits(name, fact)),
      newId: () => this.newId(),
      work: this.#noteworthy.work,
      impactOf: (facts, open) =>
        impactOf(facts, (modules ??= agent.status().modules), agent.node, open),
      isConfirmed: (fact) => this.#confirmations.has(fact),
    });
    return { composer, book };
  }

  /** Adds the incidents to a status, and the cause to each of its alerts. */
  explain(status: NodeStatus): NodeStatus {
    const faults = this.#currentFaults();
    const alerts = status.alerts.map((alert): Alert => {
      const described = describe(alert.id, this.around);
      const cause = faults.rootOf(described)?.key ?? null;
      return faults.has(described) ? { ...alert, cause } : { ...alert, cause, planned: true };
    });
    return { ...status, alerts, incidents: incidentsOf(faults, status.modules, status.node) };
  }

  /** The status is read often, so the causes are kept until a record or a step may have changed them. */
  #currentFaults(): Causes {
    return (this.#faults ??= this.now().composer.faults());
  }

  sender(): Pick<Message, 'cluster' | 'clusterId' | 'node' | 'link'> {
    const { agent, clusterId } = this.#ports;
    const { publicUrl } = consoleOf(agent.cluster().config);
    const names = this.#nodes().map(({ name }) => name);
    const cluster =
      this.config.cluster ?? (names.length > 3 ? `${names[0]} and others` : names.join('+'));
    return { cluster, clusterId, node: agent.node, link: publicUrl && `${publicUrl}/#/alerts` };
  }

  newId(): string {
    return `${Date.now().toString(36)}.${this.#ports.me}.${++this.#count}`;
  }

  /** A secret or a silence has changed. */
  onSettings(): void {
    this.#ports.words.touchSettings();
    if (this.#ports.alerts.get(beatAlert) !== undefined) void this.#beat();
    this.step();
    this.outbox.pump(true);
  }

  /** Resolves when what is due has been delivered to all channels that work, or after this time. */
  async drain(limitMs: number): Promise<void> {
    const isWaiting = ({ name }: { readonly name: string }): boolean => {
      const { waiting, failures } = this.outbox.state(name);
      return waiting > 0 && failures < failuresMax;
    };
    const endMs = performance.now() + limitMs;
    this.step();
    this.outbox.pump(true);
    while (this.config.channels.some(isWaiting) && performance.now() < endMs) await delay(20);
    const leftMs = Math.max(0, endMs - performance.now());
    await Promise.race([this.#book?.saved(), delay(leftMs, null, { ref: false })]);
  }

  /** Stops at once. What has not been delivered is left to the next agent. */
  close(): void {
    this.#isClosed = true;
    this.#book?.close();
    clearInterval(this.#ticking);
    clearInterval(this.#beating);
    this.outbox.setChannels([]);
    this.channels.set([], null);
  }

  step(): void {
    this.#safely(() => this.#step());
  }

  /** An error in the delivery of alerts must not end the agent, on which the services depend. */
  #safely(work: () => void): void {
    try {
      if (!this.#isClosed) work();
    } catch (error) {
      const bug = stackOf(error);
      if (bug !== this.#lastBug) this.#ports.logger.error(`alerts cannot be sent: ${bug}`);
      this.#lastBug = bug;
    }
  }

  #step(): void {
    const { journal, me, words } = this.#ports;
    this.#configure();
    const { composer, book } = this.now();
    const { ledger } = book;
    const { dismissed } = ledger;
    const others = this.#others();
    // A server that cannot deliver its own messages takes only those of lost ones.
    const helped = this.#isStranded() ? others.map(asIfDelivering) : others;
    const relayed = this.#relay.take(me, helped, (key) => ledger.holds(key));
    for (const envelope of relayed) journal.append(messageEntry(envelope));
    for (const other of others) this.#welcome(other, composer);
    let count = 0;
    for (const envelope of composer.due()) {
      journal.append(messageEntry(envelope));
      if (++count < messagesAtOnce) continue;
      this.#stepSoon();
      break;
    }
    this.#endStale(book);
    if (ledger.dismissed !== dismissed && this.#hasHadChannels) book.save();
    for (const channel of this.config.channels) this.#judge(channel);
    this.#faults = null;
    this.#dropNeedless(composer, others);
    this.outbox.pump();
    words.say(this.#word(composer, book));
  }

  #isStranded(): boolean {
    const { agent, alerts, words } = this.#ports;
    const lost = storyKeys(agent.node);
    return (
      // What a server has written while it counted as lost is no longer urgent.
      ![...words.heard.values()].some(({ sent }) =>
        sent.some(({ fact }) => lost.includes(fact.key)),
      ) &&
      this.config.channels.some(({ name }) => this.outbox.state(name).failures > 0) &&
      alerts.list().some(({ id }) => isAlert(id, ...cableFaults, 'lanDown'))
    );
  }

  /** Takes back what the other servers have told people in the place of this one. */
  #dropNeedless(composer: Composer, others: readonly Other[]): void {
    const people = this.config.channels.filter(isForPeople).map(({ name }) => name);
    this.outbox.withdraw(({ message, origin }, channel) => {
      if (origin !== 'own' || !people.includes(channel)) return false;
      if (message.kind === 'begin' && composer.wasReported(message))
        this.#superseded.add(`${channel} ${message.beginId}`);
      const name = `${channel} ${message.beginId}`;
      return message.kind === 'end' ? this.#superseded.delete(name) : this.#superseded.has(name);
    });
    // The outbox leaves out what was relayed at its next attempt, which may be minutes away.
    const relayed = others.flatMap(({ word }) => word.relayed.at(-1) ?? []).join();
    if (relayed !== this.#relayedForMe) this.outbox.pump(true);
    this.#relayedForMe = relayed;
  }

  #noteBoot(record: EventRecord, former: EventRecord | undefined): void {
    if (this.#away !== undefined) return;
    this.#away = awayBefore(record, former);
    this.#isOutageOpen = this.#away !== undefined;
  }

  #tellOutage(away: Away): void {
    const { agent, me, words } = this.#ports;
    const others = this.#nodes()
      .filter(({ id }) => id !== me)
      .map(({ id }) => ({ id, isLost: this.#isLost(id), word: words.heard.get(id) }));
    const { modules } = agent.status();
    const text = outageOf({ wallMs: Date.now(), me, away, modules, others });
    this.#isOutageOpen = text === undefined;
    if (text) this.#notice({ id: alertId('outage'), severity: 'critical', text, cause: null });
  }

  #start(): void {
    const { alerts, journal, words } = this.#ports;
    const records = journal.query({ after: 0, limit: allRecords, module: null });
    const former = records.findLast(({ seq }) => seq <= journal.formerSeq);
    for (const record of records)
      if (record.seq > journal.formerSeq) this.#noteBoot(record, former);
    const { ledger } = this.#book as LedgerCheckpoint;
    const backdate = (id: string): void =>
      alerts.backdate(id, ledger.holderOf(id)?.fact.sinceWallMs ?? Date.now());
    for (const alert of alerts.list()) {
      // It was raised before the journal was open.
      if (ledger.holderOf(alert.id) === undefined)
        journal.append(changeEntry({ raised: true, alert }));
      backdate(alert.id);
    }
    // The former agent may have relayed them for a server that is back, and has sent newer ones since.
    this.outbox.withdraw(
      ({ origin, message }) =>
        origin === 'relayed' && (this.#reachOf(message.node) ?? 'silent') !== 'silent',
    );
    journal.onEvent((record) => {
      if ('envelope' in record.data) return;
      this.#faults = null;
      if (record.data['raised'] === true) backdate(String(record.data['id']));
      this.#noteworthy.onEvent(record);
      this.#noteBoot(record, former);
      // A channel may have failed for the same reason.
      const hasEnded = record.data['raised'] === false;
      if (hasEnded && isAlert(String(record.data['id']), ...cableFaults, 'lanDown'))
        setTimeout(() => this.outbox.pump(true), reconnectMs).unref();
      this.#lookSoon();
      if (record.kind === 'alert' || record.kind === 'config') this.#stepSoon();
    });
    words.listen({
      settings: () => this.settings.all(),
      onSettings: (theirs) => {
        if (this.settings.merge(theirs)) this.onSettings();
      },
      onWord: () => this.#stepSoon(),
    });
    this.#ticking = setInterval(() => {
      const isWatching = this.#isOutageOpen || this.#noteworthy.work.planned?.length;
      if (isWatching && performance.now() - this.#lookedMs >= plannedLookMs) this.#look();
      else if (ledger.tracked.size + ledger.notices.length > 0) this.step();
    }, tickMs).unref();
    this.#look();
  }

  #look(): void {
    this.#isLookDue = false;
    this.#lookedMs = performance.now();
    this.#safely(() => {
      this.#noteworthy.look();
      if (this.#isOutageOpen && this.#away !== undefined) this.#tellOutage(this.#away);
    });
    this.step();
    // A refusal may turn into another without a record.
    if (this.#noteworthy.isBusy && !this.#isClosed) this.#lookSoon();
  }

  #lookSoon(): void {
    if (!this.#isLookDue) setTimeout(() => this.#look(), settleMs).unref();
    this.#isLookDue = true;
  }

  #stepSoon(): void {
    if (this.#isStepDue) return;
    this.#isStepDue = true;
    setImmediate(() => {
      this.#isStepDue = false;
      this.step();
    });
  }

  #configure(): void {
    const { agent, alerts } = this.#ports;
    const cluster = agent.cluster().config;
    if (cluster === this.#cluster) return;
    const before = this.#cluster?.alerts?.channels.map(({ name }) => name) ?? [];
    this.#cluster = cluster;
    const { channels, beat } = this.config;
    const names = channels.map(({ name }) => name);
    this.#hasHadChannels ||= channels.length > 0;
    this.channels.set(channels, beat);
    const added = names.filter((name) => !before.includes(name));
    for (const [name, left] of this.outbox.setChannels(names)) this.#pass(name, left, added);
    const kept = [...names.map(failingAlert), ...(beat === null ? [] : [beatAlert])];
    for (const { id } of alerts.list()) {
      if (isAlert(id, 'channelFailing') && !kept.includes(id)) alerts.clear(id);
    }
    clearInterval(this.#beating);
    if (beat !== null)
      this.#beating = setInterval(() => void this.#beat(), beat.intervalMs).unref();
    void this.#beat();
    if (this.#book === null) return;
    this.#book.save();
    this.outbox.pump(true);
  }

  /** Channels that were added when another one was removed get what it had not delivered: it may have been renamed. */
  #pass(removed: string, left: readonly Envelope[], to: readonly string[]): void {
    if (left.length === 0) return;
    if (to.length === 0)
      return this.#lose(removed, `it was removed while ${left.length} messages waited`);
    for (const envelope of left)
      this.#ports.journal.append(messageEntry({ ...envelope, to, origin: 'extra' }));
  }

  /** The watcher hears nothing while a channel fails, because it may be the only one left who can tell somebody. */
  async #beat(): Promise<void> {
    const { beat, channels } = this.config;
    if (beat === null) return;
    if (channels.some(({ name }) => this.outbox.state(name).failures >= failuresMax)) return;
    const error = await this.channels.beat(beat).then(() => null, asDeliveryError);
    const text = `the watcher of <beat> cannot be called: ${error?.message}`;
    this.#ports.alerts.set(beatAlert, error !== null && this.config.beat !== null, 'warning', text);
  }

  /** Ends the alerts of a former agent that this one has not raised again within the calm. */
  #endStale({ ledger }: LedgerCheckpoint): void {
    if (performance.now() - this.#startedMs < this.config.calmMs) return;
    const { alerts, journal } = this.#ports;
    for (const { ids, fact } of ledger.tracked.values()) {
      for (const id of ids.filter((one) => alerts.get(one) === undefined)) {
        // After a boot, a server that has not been heard yet is given a minute before it counts as silent.
        const { peer } = describe(id, this.around);
        if (isAlert(id, 'peerSilent') && peer !== null && this.#reachOf(peer) === 'silent')
          continue;
        const severity = fact.severity === 'critical' ? 'critical' : 'warning';
        const alert = { id, severity, message: fact.text, sinceWallMs: fact.sinceWallMs } as const;
        journal.append(changeEntry({ raised: false, alert }, true));
      }
    }
  }

  /** Leaves its messages to a server again that was lost or stranded. */
  #welcome(other: Other, composer: Composer): void {
    const last = this.#lastWords.get(other.id);
    if (isAway(other)) this.#lastWords.set(other.id, other.word);
    if (isAway(other) || last === undefined || last === other.word) return;
    this.#lastWords.delete(other.id);
    const { ids, ends } = this.#relay.giveBack(other, Date.now());
    this.outbox.withdraw(({ message, origin }) => origin === 'relayed' && ids.includes(message.id));
    const forgotten = last.isStranded ? [] : composer.forgotten(other.id, last, other.word);
    const all = new Map([...forgotten, ...ends].map((one) => [one.message.key, one]));
    for (const envelope of all.values()) this.#ports.journal.append(messageEntry(envelope));
  }

  #word(composer: Composer, { ledger }: LedgerCheckpoint): Word {
    const shared = [...ledger.tracked.values()].filter(
      ({ fact }) => kindOf(fact.id).shared !== undefined,
    );
    const sent = [...new Set([...shared, ...ledger.tracked.values()])].flatMap(
      (one) => one.sent ?? [],
    );
    const isHeard = this.config.channels.length > 0;
    const undelivered = this.outbox.undelivered();
    return {
      isBusy: isHeard && this.#noteworthy.isBusy,
      seen: isHeard ? shared.filter(({ ids }) => ids.length > 0).map(({ fact }) => fact.key) : [],
      sent: sent.slice(0, sentMax),
      undelivered: sent.map(({ beginId }) => beginId).filter((id) => undelivered.has(id)),
      parts: isHeard ? composer.parts().slice(0, 2 * wordMax) : [],
      waiting: this.outbox.waiting(wordMax),
      relayed: this.#relay.done(),
      open: composer.open().slice(0, 2 * wordMax),
      ...this.#noteworthy.work,
      isStranded: this.#isStranded(),
      away: this.#away,
    };
  }

  #onAttempt(
    channel: string,
    messages: readonly Message[],
    answer: string,
    error: DeliveryError | null,
  ): void {
    this.channels.note(channel, messages, answer, error);
    this.#stepSoon();
    if (!this.config.channels.some(({ name }) => name === channel)) return;
    if (error === null) for (const message of messages) this.#relay.delivered(channel, message);
    const [first] = messages;
    // A refused notice about a refusal must not lead to the next one.
    if (
      error?.isFinal === true &&
      messages.length === 1 &&
      first?.key.includes('/channel.') === false
    ) {
      this.#lose(channel, `the receiver has refused the message about ${first.key} (${answer})`);
    }
  }

  #judge(channel: ChannelConfig): void {
    const { failures, error } = this.outbox.state(channel.name);
    const why = this.channels.lackOf(channel) ?? (failures >= failuresMax ? error : null);
    const text = `the channel ${channel.name} cannot deliver from ${this.around.node}: ${why}`;
    this.#ports.alerts.set(failingAlert(channel.name), why !== null, 'critical', text);
  }

  #lose(channel: string, why: string): void {
    const text = `the channel ${channel} has not delivered everything: ${why}`;
    // This may be called for a record of the journal, which all its listeners must see first.
    setImmediate(() =>
      this.#notice({
        id: alertId('channelLost', { channel }),
        severity: 'warning',
        text,
        cause: null,
      }),
    );
  }

  #notice(notice: Notice): void {
    this.#ports.journal.append(noticeEntry(notice, this.around));
  }

  #reachOf(name: string): PeerStatus['reach'] | undefined {
    return this.#ports.agent.status().peers.find(({ node }) => node === name)?.reach;
  }

  #nodes(): ClusterConfig['nodes'] {
    return this.#ports.agent.cluster().config.nodes;
  }

  #isLost(node: number): boolean {
    return (['peerSilent', 'peerHung'] as const).some(
      (how) => this.#ports.alerts.get(alertId(how, { peer: node })) !== undefined,
    );
  }

  #others(): readonly Other[] {
    return [...this.#ports.words.heard].map(([id, word]) => {
      const isRemoved = !this.#nodes().some((node) => node.id === id);
      return { id, word, isRemoved, isLost: isRemoved || this.#isLost(id) };
    });
  }
}

const asIfDelivering = (other: Other): Other => ({
  ...other,
  word: { ...other.word, isStranded: false },
});
