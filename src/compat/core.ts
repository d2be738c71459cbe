/** Former calls of src/core that need more than sentences.ts. */
import { checksReasons } from '../core/checks/machine.ts';
import * as claim from '../core/mirror/claim.ts';
import * as driver from '../core/mirror/driver.ts';
import * as loops from '../core/mirror/loops.ts';
import { noLink } from '../core/mirror/messages.ts';
import * as phase from '../core/mirror/phase.ts';
import type { MirrorRules } from '../core/mirror/rules.ts';
import type { Work } from '../core/mirror/state.ts';
import * as status from '../core/mirror/status.ts';
import type { MirrorEffect, MirrorState } from '../core/mirror/types.ts';
import { moduleReasons } from '../core/module/machine.ts';
import * as ladder from '../core/recovery/ladder.ts';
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
