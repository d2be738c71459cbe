/**
 * Compares the servers after an inspection, so that they know what they last had in common. With
 * `<inspect follow="on">`, it also sends a primary's changes, which the standby rehearses first.
 */
import { unordered } from '../../agent/journal/order-context.ts';
import type { Difference } from '../../sync/difference.ts';
import type { Inspection, RiskFinding } from '../../contract/protection.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { Turns } from '../../system/keyed-queue.ts';
import { within } from '../../system/time-limit.ts';
import { EditWatch } from './edit-watch.ts';
import { configOf, recordOf, statusOf, type SyncParts } from './parts.ts';
import { whyHeld } from './report.ts';
import { askStep, type Member } from './steps.ts';
import { scopeOf, Transfer } from './transfer.ts';

/** What a comparison adds to an inspection. */
interface Outcome {
  readonly findings: readonly RiskFinding[];
  readonly equivalent: readonly string[];
}

interface Followed {
  readonly watch: EditWatch;
  outcome: Outcome;
  /** While a pass is under way, this resolves when it has compared the servers. */
  compared: Promise<void> | null;
  /** The traits at the last pass, and the time until which they spare another one. */
  traits: string;
  restsUntilMs: number;
  /** The outcome that the last inspection has included. */
  shown: string;
  refused: {
    readonly attempt: string;
    readonly why: HoldfastError;
    readonly untilMs: number;
  } | null;
}

const nothing: Outcome = { findings: [], equivalent: [] };
/** A slower comparison is followed by another inspection. */
const waitMs = 4000;
/** Modes, owners and memberships are no traits, so equal servers are compared now and then too. */
const restMs = { following: 100_000, otherwise: 3_600_000 };
/** A change that has failed is tried again, because the cause may have been on the standby. */
const retryMs = 600_000;
const namedMax = 5;
const unproven = ['HF-RISK-019', 'HF-RISK-106', 'HF-RISK-120'];

const findingOf = ({ code, values }: HoldfastError): RiskFinding => ({
  reason: { code, values },
  blocksSwap: false,
});

function summaryOf({ changes }: Difference): string {
  const named = changes.slice(0, namedMax).map(({ text }) => text);
  return named.join(', ') + (changes.length > namedMax ? ', and more' : '');
}

export class Follower {
  readonly #parts: SyncParts;
  readonly #turns = new Turns(Infinity);
  readonly #modules = new Map<string, Followed>();
  readonly #paused = new Set<string>();
  readonly #justPrepared = new Set<string>();

  constructor(parts: SyncParts) {
    this.#parts = parts;
  }

  /** Carries out a command when the present pass has ended, and begins no other meanwhile. */
  async pausedFor<T>(module: string, command: () => Promise<T>): Promise<T> {
    this.#paused.add(module);
    try {
      const result = await this.#turns.take(module, command);
      this.#forget(module);
      return result;
    } finally {
      this.#paused.delete(module);
    }
  }

  /** `protect` has just compared the servers, so the next pass can wait for its rehearsal. */
  onPrepared(module: string): void {
    this.#justPrepared.add(module);
  }

  #forget(module: string): void {
    this.#modules.get(module)?.watch.set([]);
    this.#modules.delete(module);
  }

  /** Adds the outcome of a comparison to an inspection, and begins one if that is due. */
  async review(module: string, inspection: Inspection): Promise<Inspection> {
    const { state, protection } = statusOf(this.#parts, module) ?? {};
    const inspect = configOf(this.#parts, module)?.inspect;
    const record = await recordOf(this.#parts, module).catch(() => undefined);
    const isConcerned = record ? record.isDone && record.ending === null : inspect?.follows;
    if (!isConcerned || (state !== 'PRIM' && state !== 'UP')) {
      this.#forget(module);
      return inspection;
    }
    // Half of an upgrade may well pass a rehearsal.
    const inMaintenance = protection?.risks.some(({ reason }) => reason.code === 'HF-RISK-017');
    const follows = state === 'PRIM' && inspect?.follows === true && !inMaintenance;
    const isJudged = follows || inspect?.observes === true;
    const followed = this.#followed(module);
    const traits = JSON.stringify(inspection.traits);
    const differs =
      followed.outcome.findings.length + followed.outcome.equivalent.length > 0 ||
      protection?.risks.some(({ reason, accepted }) => reason.code === 'HF-RISK-022' && !accepted);
    const isUnproven = protection?.risks.some(({ reason }) => unproven.includes(reason.code));
    const rests =
      (follows && isUnproven && this.#justPrepared.has(module)) ||
      (traits === followed.traits && performance.now() < followed.restsUntilMs);
    if (followed.compared === null && !this.#paused.has(module) && (differs || !rests)) {
      this.#justPrepared.delete(module);
      followed.traits = traits;
      followed.restsUntilMs = performance.now() + (follows ? restMs.following : restMs.otherwise);
      unordered(() => this.#begin(module, followed, follows, isJudged));
    }
    if (!isJudged) return inspection;
    followed.shown = '';
    if (followed.compared !== null) await within(waitMs, followed.compared, () => null);
    followed.shown = JSON.stringify(followed.outcome);
    const { findings, equivalent } = followed.outcome;
    return { ...inspection, equivalent, findings: [...findings, ...inspection.findings] };
  }

  #followed(module: string): Followed {
    const onEdit = (): void => {
      followed.restsUntilMs = 0;
      this.#inspect(module);
    };
    const followed: Followed = this.#modules.get(module) ?? {
      ...{ watch: new EditWatch(onEdit), outcome: nothing, compared: null },
      ...{ traits: '', restsUntilMs: 0, shown: '', refused: null },
    };
    this.#modules.set(module, followed);
    return followed;
  }

  #inspect(module: string): void {
    this.#parts.agent.protection.inspect(module).catch(() => this.#forget(module));
  }

  #begin(module: string, followed: Followed, follows: boolean, isJudged: boolean): void {
    followed.compared = new Promise((onCompared) => {
      const pass = async (): Promise<boolean> => {
        const transfers = await this.#transfers(module);
        const [standby] = transfers;
        if (follows && standby) return this.#follow(standby, followed, onCompared);
        if (standby === undefined) followed.restsUntilMs = 0;
        const all = await Promise.all(transfers.map((one) => one.compare('remember')));
        const isEqual = all.every(({ id, held }) => id === null && held.length === 0);
        const equivalent = isEqual ? all.flatMap((one) => one.equivalent) : [];
        // No trait covers what lies behind a link that is not followed.
        const links = all[0]?.held.filter(({ cause }) => cause === 'userLink') ?? [];
        const errors = standby
          ? links.slice(0, namedMax).map((one) => whyHeld(standby.subject, one))
          : [];
        followed.outcome = { findings: errors.map(findingOf), equivalent };
        return false;
      };
      const fail = (error: unknown): boolean => {
        const values = { module, target: 'the standby', reason: messageOf(error) };
        const findings = follows ? [findingOf(new HoldfastError('HF-RISK-116', values))] : [];
        followed.outcome = { findings, equivalent: [] };
        followed.restsUntilMs = 0;
        return false;
      };
      const end = (hasTried: boolean): void => {
        followed.compared = null;
        onCompared();
        if (this.#modules.get(module) !== followed) followed.watch.set([]);
        const isOutdated = !['', JSON.stringify(followed.outcome)].includes(followed.shown);
        if (hasTried || (isJudged && isOutdated)) this.#inspect(module);
      };
      void this.#turns.take(module, pass).catch(fail).then(end);
    });
  }

  async #transfers(module: string): Promise<Transfer[]> {
    const parts = this.#parts;
    const { service, servers } = parts.agent.table.hosted(module).config;
    const others = parts.agent
      .cluster()
      .config.nodes.filter(
        ({ id, name }) =>
          name !== parts.agent.node && (service.mode === 'farm' || servers.includes(id)),
      );
    const members = await Promise.all(
      // The verdict already says that a server is lost.
      others.map(({ name }) =>
        askStep(parts, name, { step: 'describe', module }).catch(() => null),
      ),
    );
    const running = members.filter((one): one is Member => one !== null && !one.isNew);
    if (running.length === 0) return [];
    const scope = await scopeOf(parts, module);
    return running.map((member) => new Transfer(parts, module, scope, member));
  }

  /** Returns true if it has tried a change. */
  async #follow(transfer: Transfer, followed: Followed, onCompared: () => void): Promise<boolean> {
    const { subject } = transfer;
    const difference = await transfer.compare('stage');
    const { id, held, renumberings, obstacles } = difference;
    followed.watch.set(transfer.watched);
    const report = (...more: readonly HoldfastError[]): false => {
      const all = [...more, ...held.slice(0, namedMax).map((one) => whyHeld(subject, one))];
      // A file that one of these risks accounts for needs no second risk as a mere difference.
      const waiting = more.some(({ code }) => code === 'HF-RISK-110') ? difference.changes : [];
      const named = [
        ...held.map(({ path }) => path),
        ...(difference.unapproved ?? []),
        ...waiting.map((one) => one.subject),
      ];
      const isWhole = held.length <= namedMax && (more.length === 0 || waiting.length > 0);
      const equivalent = isWhole ? [...difference.equivalent, ...named] : [];
      followed.outcome = { findings: all.map(findingOf), equivalent };
      return false;
    };
    const why = (code: 'HF-RISK-110' | 'HF-RISK-111' | 'HF-RISK-116', reason: string) =>
      new HoldfastError(code, { ...subject, reason });
    // Renumbering restarts other services, which needs an administrator's order.
    const [numbers] = renumberings.map(
      ({ kind, name }) => `the ${kind} ${name} needs another number`,
    );
    const obstacle = obstacles[0]?.message ?? numbers;
    if (obstacle !== undefined) return report(why('HF-RISK-116', obstacle));
    // A change may succeed once the module has a further directory, or another file is edited.
    const attempt = `${id} ${configOf(this.#parts, subject.module)?.signature} ${followed.traits}`;
    if (followed.refused?.attempt !== attempt) followed.refused = null;
    if (id === null) return report();
    const { refused } = followed;
    if (refused !== null && performance.now() < refused.untilMs) return report(refused.why);
    report(why('HF-RISK-110', summaryOf(difference)));
    onCompared();
    const applied = await transfer
      .upload(id, difference)
      .then(() => transfer.apply(id, difference, 'required'))
      .catch((error: unknown) => ({ outcome: 'postponed', reason: messageOf(error) }) as const);
    followed.restsUntilMs = 0;
    if ('reason' in applied) {
      const error = why(
        applied.outcome === 'failed' ? 'HF-RISK-111' : 'HF-RISK-116',
        applied.reason,
      );
      const pauseMs = applied.outcome === 'postponed' ? restMs.following : retryMs;
      followed.refused = { attempt, why: error, untilMs: performance.now() + pauseMs };
      report(error);
    } else {
      // Something on the standby may undo the change, and must not cause endless rehearsals.
      const error = why('HF-RISK-116', 'they have been made, but have not lasted');
      followed.refused = { attempt, why: error, untilMs: performance.now() + retryMs };
      report();
    }
    return true;
  }
}
