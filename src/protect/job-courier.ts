/** Guards the cron jobs that appear later, and takes those of a primary to its secondary. */
import { isAutomaticPrimary } from '../contract/primary.ts';
import { ask, type Team } from './servers.ts';

const everyMs = 5000;
/** One round of each minute comes so long before cron reads its files. */
const leadMs = 500;
/** Unchanged jobs are sent again after this time, because the other server may have been replaced. */
const repeatMs = 30_000;

/** With `force`, jobs that were edited on the other server are replaced too. */
export async function deliverJobs(team: Team, module: string, to: string, force = false) {
  const offer = await team.local.withJobs(module, (jobs) => jobs.offer());
  if (offer === null) return;
  const { record, notes } = await ask(team, to, {
    step: 'jobs',
    module,
    shares: offer.shares,
    force,
  });
  await team.local.withJobs(module, (jobs) =>
    record === null ? jobs.unsettle() : jobs.settle(offer, notes),
  );
}

export class JobCourier {
  readonly #team: Team;
  /** When the next delivery is due for each module; never while one is under way. */
  readonly #dueMs = new Map<string, number>();

  constructor(team: Team) {
    this.#team = team;
  }

  start(): void {
    const again = (): void => this.start();
    const waitMs = everyMs - ((Date.now() + leadMs) % everyMs);
    setTimeout(() => void this.#round().then(again, again), waitMs).unref();
  }

  async #round(): Promise<void> {
    for (const { isDone, ending, plan, jobs } of await this.#team.local.records()) {
      if (!isDone || ending !== null || jobs === undefined) continue;
      // What fails here leaves the jobs unequal, which the inspections report.
      this.#attend(plan.module, plan.servers).catch(() => undefined);
    }
  }

  async #attend(module: string, servers: readonly string[]): Promise<void> {
    const { agent, local } = this.#team;
    const changed = await local.withJobs(module, (jobs) => jobs.guard().then(() => jobs.changed()));
    const dueMs = this.#dueMs.get(module) ?? 0;
    if (dueMs === Infinity || (!changed?.length && performance.now() < dueMs)) return;
    const state = await ask(this.#team, agent.node, { step: 'state', module });
    const peer = servers.find((name) => name !== agent.node);
    if (peer === undefined || !isAutomaticPrimary(state.status) || state.status?.maintenance)
      return;
    this.#dueMs.set(module, Infinity);
    try {
      await deliverJobs(this.#team, module, peer);
      this.#dueMs.set(module, performance.now() + repeatMs);
    } catch {
      this.#dueMs.delete(module);
    }
  }
}
