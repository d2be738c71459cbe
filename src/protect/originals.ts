/** Removes the files from which a volume was filled, once its application has run on both servers. */
import { existsSync } from 'node:fs';
import type { Team } from './servers.ts';
import { dropOriginal, originalOf, plannedVolumes } from './volume-files.ts';

const everyMs = 60_000;

export class Originals {
  readonly #team: Team;
  #timer: NodeJS.Timeout | undefined;

  constructor(team: Team) {
    this.#team = team;
  }

  /** Looks now, and then again for as long as an original is kept. Never rejects. */
  async attend(): Promise<void> {
    const isLeft = await this.#round().catch(() => true);
    clearTimeout(this.#timer);
    if (isLeft) this.#timer = setTimeout(() => void this.attend(), everyMs).unref();
  }

  async #round(): Promise<boolean> {
    const { agent, local } = this.#team;
    let isLeft = false;
    for (const { plan } of await local.records()) {
      const kept = plannedVolumes(plan).filter(({ store }) => existsSync(originalOf(store)));
      if (kept.length === 0) continue;
      const proven = agent.protection?.risks(plan.module).proofs?.map(({ node }) => node) ?? [];
      if (proven.some((node) => node !== agent.node)) {
        await local.unlessEnding(plan.module, async () => {
          for (const { store } of kept) await dropOriginal(store);
        });
      } else isLeft = true;
    }
    return isLeft;
  }
}
