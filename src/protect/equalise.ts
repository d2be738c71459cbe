/** The place of `sync` in the plan and in the sequence of `protect`. */
import { existsSync } from 'node:fs';
import { outermostOf } from '../machine/observation/learned.ts';
import type { Scope } from '../sync/snapshot.ts';
import { errorFrom } from '../cluster/modules/deploy-request.ts';
import type { SyncedServer } from '../contract/sync.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import type { Application } from './discover.ts';
import type { ServerSurvey } from './local-server.ts';
import { differences, obstaclesOn } from './obstacles.ts';
import { compareFindings, problemsIn } from './preset-findings.ts';
import type { Assignment } from './record.ts';
import { ask, type Team } from './servers.ts';
import type { StepOf } from './steps.ts';

const listedMax = 12;

export interface EqualiserOrder {
  readonly module: string;
  readonly app: Application;
  /** The survey of this server, and the question that the others have answered. */
  readonly here: ServerSurvey;
  readonly step: StepOf<'survey'>;
  readonly install: boolean;
}

export const keepEqual = (path: string): string => `Keep ${path} equal.`;
const isSoftware = ({ kind }: { kind: string }): boolean => kind === 'package' || kind === 'locale';
/** A file that is held back merely leaves the module at risk. */
const isRisk = ({ code }: { code: string }): boolean => code.startsWith('HF-RISK-');

/** The other members of a farm start before this one has been observed. */
function usualPaths({ mode, units }: Application): string[] {
  const names = mode === 'farm' ? units.map((unit) => unit.replace(/(?:@.*)?\.\w+$/, '')) : [];
  return names.flatMap((name) => [`/etc/${name}`, `/etc/${name}.conf`]).filter(existsSync);
}

export class Equaliser {
  readonly #team: Team;
  readonly #order: EqualiserOrder;
  readonly #scope: Scope;
  /** A server that is too old for `sync` has none. */
  readonly #previews: SyncedServer[] = [];

  private constructor(team: Team, order: EqualiserOrder) {
    const { app, here } = order;
    this.#team = team;
    this.#order = order;
    this.#scope = {
      paths: app.compared,
      expected: [...app.needed, ...usualPaths(app)],
      ignored: app.ignored,
      packages: app.packages ?? [],
      units: [...app.units, ...app.everywhere],
      users: app.users,
      dirs: app.directories.map(({ path }) => path),
      owners: here.owners,
      stocks: (here.findings ?? []).flatMap(({ stocks = [] }) => stocks),
    };
  }

  /** Finds out what would change on these servers. */
  static async plan(team: Team, order: EqualiserOrder, nodes: readonly string[]) {
    const { module, install } = order;
    const made = new Equaliser(team, order);
    // A guest has all its files in the mirror, and libvirt gives them to its own account.
    for (const node of order.app.guest ? [] : nodes) {
      try {
        const preview = await team.sync?.prepare(module, node, made.#scope, {
          install,
          dryRun: true,
        });
        if (preview !== undefined) made.#previews.push(preview);
      } catch (error) {
        if (!(error instanceof HoldfastError) || error.code !== 'HF-SYNC-003') throw error;
      }
    }
    return made;
  }

  /** The paths that the plan shows besides those in `<compare>`. */
  get #shown(): string[] {
    return outermostOf(this.#previews.flatMap(({ approved = [] }) => approved)).sort();
  }

  get steps(): string[] {
    if (this.#previews.length === 0) return [];
    const { module, app } = this.#order;
    return [
      ...app.compared.map(keepEqual),
      ...this.changes,
      ...(app.mode === 'mirror'
        ? [
            'Keep the certificates and keys equal that the application reads at its restart, if they are equal now.',
          ]
        : []),
      `Keep the units and their drop-ins equal. Whatever else the application reads waits for \`holdfast sync ${module}\`. Each server keeps the files that are replaced.`,
    ];
  }

  get changes(): string[] {
    return [...this.#shown.map(keepEqual), ...this.#changes];
  }

  get #changes(): string[] {
    return this.#previews.flatMap(({ node, changes }) => {
      const files = changes.filter(({ kind }) => kind === 'file');
      // The entry without a subject counts the files that the list has no room for.
      const rest = new Set(files.slice(listedMax));
      const more = files.some(({ subject }) => subject === '') ? 'over 1,000' : rest.size;
      return [
        ...changes.filter((one) => !rest.has(one)).map(({ text }) => `On ${node}, ${text}.`),
        ...(rest.size > 0 ? [`On ${node}, change ${more} more files.`] : []),
      ];
    });
  }

  get obstacles() {
    return this.#previews
      .flatMap(({ remaining }) => remaining.filter((one) => !isRisk(one)))
      .map(({ code, message, hint }) => ({ code, message, hint }));
  }

  notesOn(there: ServerSurvey): string[] {
    const preview = this.#previews.find(({ node }) => node === there.node);
    if (preview === undefined) return differences(this.#order.here, there);
    const { problems } = this.expected(there);
    return [
      ...preview.notes,
      ...preview.remaining
        .filter(isRisk)
        .map(({ message, hint }) => `${message}. Afterwards, ${hint}`),
      ...there.problems
        .filter((one) => !problems.includes(one))
        .map(({ problem }) => `${there.node} is checked again after its changes: ${problem}`),
    ];
  }

  /** Returns a survey without what the changes may mend. `beforeStart` checks that they have. */
  expected(there: ServerSurvey): ServerSurvey {
    const preview = this.#previews.find(({ node }) => node === there.node);
    if (preview === undefined) return there;
    const { accounts, findings: ours = [] } = this.#order.here;
    if (preview.changes.length === 0) return { ...there, accounts };
    const { findings = [] } = there;
    const ofPresets = findings.flatMap(problemsIn).map(({ problem }) => problem);
    const isIncomplete = ofPresets.length > 0 || preview.changes.some(isSoftware);
    return {
      ...{ ...there, accounts, lacks: [], missing: [] },
      unusable: there.unusable.filter(({ state }) => state === 'masked' || state === 'transient'),
      problems: there.problems.filter(({ problem }) => !ofPresets.includes(problem)),
      findings: isIncomplete ? ours : findings.map((one) => ({ ...one, shared: [] })),
    };
  }

  /** Changes the other servers while the application still runs as before. */
  async beforeStart(assignment: Assignment | null, tell: (text: string) => void): Promise<void> {
    const team = this.#team;
    const { module, app, here, step, install } = this.#order;
    const nodes = this.#previews.flatMap(({ node, changes }) => (changes.length > 0 ? node : []));
    if (nodes.length === 0 && assignment !== null) return;
    // With these records, the changes are undone after a crash too. An extension already has them.
    for (const node of [here.node, ...nodes])
      if (assignment !== null) await ask(team, node, { step: 'reserve', module, assignment });
    await team.sync?.approve(module, this.#shown);
    for (const node of nodes) {
      tell(`making ${node} equal to ${here.node}`);
      const done = await team.sync?.prepare(module, node, this.#scope, { install });
      const failure = done?.remaining.find((one) => !isRisk(one));
      if (failure !== undefined) throw errorFrom(failure);
      const there = await ask(team, node, step);
      const [obstacle] = [
        ...obstaclesOn(app, here, there),
        ...compareFindings([here, there]).obstacles,
      ];
      if (obstacle !== undefined)
        throw new Error(`${obstacle.message.replace(/\.$/, '')}. ${obstacle.hint}`);
    }
  }

  /** Brings over what the start has changed or needed, within the plan. The verdict reports the rest. */
  async afterStart(tell: (text: string) => void): Promise<void> {
    const { sync, cluster } = this.#team;
    const { module, app, install } = this.#order;
    await sync?.approve(module, this.#shown);
    for (const { node } of this.#previews) {
      tell(`comparing what the application has read with ${node}`);
      const done = await sync?.prepare(module, node, null, { install }).catch((error: unknown) => {
        tell(`${node} still differs: ${messageOf(error)}`);
        return null;
      });
      // The other members of a farm have started first.
      if (app.mode === 'farm' && done?.changes.length)
        await cluster.client(node).command(module, 'restart');
    }
  }
}
