/** A module is protected only while another machine gets answers from each server that has clients. */
import { reason } from '../../messages/reason.ts';
import { downCode, risk } from './risks.ts';
import type { Evidence, JudgedRisk, ReportingServer } from './types.ts';

/** Returns the risks of a module that is believed to serve. They include `downCode` if it does not. */
export function pathRisks({ probes, reporting, unknown }: Evidence): JudgedRisk[] {
  if (probes === undefined) return [];
  // A probe that fails has an alert of its own, and missing evidence wakes nobody.
  const quiet = { alerts: 'never' } as const;
  if (probes === 'off') return [risk('HF-PATH-008', null, {}, quiet)];
  const older = reporting.filter(({ condition }) => condition.serves && !condition.paths);
  const paths = reporting.flatMap(({ node, condition }) =>
    (condition.paths ?? []).map((path) => ({ ...path, node })),
  );
  const risks = [
    ...paths
      .filter(({ state }) => state !== 'answered')
      .map(({ node, reason: { code, values } }) =>
        // Only some probes fail, which raises no alert of its own, but clients may fail too.
        risk(code, node, values, code === 'HF-PATH-037' ? { alerts: 'late' } : quiet),
      ),
    ...older.map(({ node }) => risk('HF-PATH-010', node, {}, quiet)),
  ];
  const isComplete = older.length === 0 && !unknown.some(({ serves }) => serves);
  if (!isComplete || paths.some(({ state }) => state !== 'failed')) return risks;
  const why = paths.length === 0 ? reason('nobodyHolds') : reason('probesFail');
  return [risk(downCode, null, { reason: why }), ...risks];
}

/** Returns the reasons for which clients might not follow a move to this server. */
export function moveRisks({ node, condition }: ReportingServer): JudgedRisk[] {
  return (condition.moveDoubts ?? []).map(({ code, values }) =>
    risk(code, node, values, { alerts: code === 'HF-PATH-032' ? 'late' : 'never' }),
  );
}

/** Returns whether a risk only says that evidence is missing. */
export const lacksEvidence = ({ reason: { code } }: JudgedRisk): boolean =>
  code === 'HF-PATH-006' || code === 'HF-PATH-007' || code === 'HF-TUNNEL-005';
