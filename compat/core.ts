/** Former calls of src/core that need more than sentences.ts. */
import { checksReasons } from '../src/core/checks/machine.ts';
import * as claim from '../src/core/mirror/claim.ts';
import * as driver from '../src/core/mirror/driver.ts';
import * as loops from '../src/core/mirror/loops.ts';
import { noLink } from '../src/core/mirror/messages.ts';
import * as phase from '../src/core/mirror/phase.ts';
import type { MirrorRules } from '../src/core/mirror/rules.ts';
import type { Work } from '../src/core/mirror/state.ts';
import * as status from '../src/core/mirror/status.ts';
import type { MirrorEffect, MirrorState } from '../src/core/mirror/types.ts';
import { moduleReasons } from '../src/core/module/machine.ts';
import * as ladder from '../src/core/recovery/ladder.ts';
import { fromFormer, inSentences, toFormer } from './sentences.ts';

/** @deprecated Use `checksReasons`. */
export const checksWhy = inSentences(checksReasons);

/** @deprecated Use `moduleReasons`. */
export const moduleWhy = inSentences(moduleReasons);

/** @deprecated Use core/mirror/status. */
export const namesakeOf = inSentences(status.namesakeOf);

/** @deprecated Use `noLink` of core/mirror/messages. */
export const noLinkText = inSentences(noLink);

/** @deprecated Use core/mirror/claim. */
export function waitsFor(...args: Parameters<typeof claim.waitsFor>): string {
  const { node, epoch } = claim.waitsFor(...args);
  return `${node}, which has the up-to-date data (epoch ${epoch})`;
}

/** @deprecated Use core/mirror/phase. */
export const onEngineOpened = inSentences((work: Work, failed: string | null) =>
  phase.onEngineOpened(work, { ok: failed === null, why: failed ?? '' }),
);

/** @deprecated Use core/recovery/ladder. */
export const tryRepair = inSentences((tried: ladder.Ladder, by: string, nowMs: number) =>
  ladder.tryRepair(tried, fromFormer(by, 'by'), nowMs),
);

/** @deprecated Use core/mirror/loops. */
export const repair = inSentences((work: Work, by: string) =>
  loops.repair(work, fromFormer(by, 'by')),
);

/** @deprecated Use core/mirror/loops. */
export const automatic = inSentences(
  (...[work, wanted, by, fault]: Parameters<typeof loops.automatic>) =>
    loops.automatic(work, wanted, fromFormer(by, 'by'), fault),
);

/** Lets a driver take and show sentences. */
export function adaptDriver(loop: driver.MirrorDriver): driver.MirrorDriver {
  const take = loop.take.bind(loop);
  loop.take = (event) => take(fromFormer(event));
  const get = () => toFormer(Reflect.get(driver.MirrorDriver.prototype, 'state', loop));
  return Object.defineProperty(loop, 'state', { get });
}

/** @deprecated Use core/mirror/driver. */
export class MirrorDriver extends driver.MirrorDriver {
  constructor(state: MirrorState, acts: driver.DriverActs, rules?: MirrorRules) {
    const adapted: driver.DriverActs = {
      ...acts,
      stepped: (next, event) => acts.stepped(toFormer(next), toFormer(event)),
      perform: (effect) => acts.perform(toFormer(effect) as MirrorEffect),
    };
    super(fromFormer(state), adapted, rules);
    adaptDriver(this);
  }
}
