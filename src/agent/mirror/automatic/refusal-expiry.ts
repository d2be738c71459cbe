/** Takes orders that were refused a while ago out of the reasons for a module's state. */
import type { Journal } from '../../journal/journal.ts';
import { isRefusedOrder, type Why } from '../../../messages/reason.ts';
import { sentenceOf } from '../../../messages/wording.ts';

interface Sources {
  readonly journal: Pick<Journal, 'query'>;
  /** Has the clock of `bootMs` in the journal. */
  readonly beat: { nowMs(): number };
}

/** Every further refusal of the same order begins this time again. */
const shownMs = 60_000;
/** More records than a module writes within that time. */
const recentRecords = 1000;

/**
 * Returns the reasons without orders that were last refused more than a minute ago. Lasting refusals, such as that of
 * a takeover, stay for as long as they apply. The times are those of the journal, so they outlive the agent.
 */
export function withoutOldRefusals(
  reasons: readonly Why[],
  module: string,
  { journal, beat }: Sources,
): readonly Why[] {
  if (!reasons.some(isRefusedOrder)) return reasons;
  const recent = journal
    .query({ after: 0, limit: recentRecords, module })
    .filter(({ kind, bootMs }) => kind === 'refusal' && Math.abs(beat.nowMs() - bootMs) < shownMs);
  return reasons.filter(
    (why) => !isRefusedOrder(why) || recent.some((record) => record.text === sentenceOf(why)),
  );
}
