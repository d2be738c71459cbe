/** Decides whether a module would survive the failure of a server. */
import { covers, traitText, valueText } from './traits.ts';
import { reason } from '../../messages/reason.ts';
import { hostKind, inForce, loginKind, loginSourceKind, shellKind, unmetNeeds } from './needs.ts';
import { lacksEvidence, moveRisks, pathRisks } from './path.ts';
import { declarable, downCode, endangering, otherDataCode, reportedBy, risk } from './risks.ts';
import type { Evidence, JudgedRisk, Judgement, ReportingServer, UnknownServer } from './types.ts';

export function judge(evidence: Evidence): Judgement {
  const { mode, pair, reporting, unknown, accepted } = evidence;
  const isServed =
    reporting.some(({ condition }) => condition.serves) || unknown.some(({ serves }) => serves);
  // A farm that serves does not depend on its other servers.
  const counts = (node: string, serves: boolean): boolean =>
    serves || (mode === 'mirror' ? pair.includes(node) : !isServed);
  const servers = reporting.filter(({ node, condition }) => counts(node, condition.serves));
  const absent = unknown.filter(({ node, serves }) => counts(node, serves));
  const lacking = mode === 'light' ? [] : servers.flatMap(inspectionRisks);
  const weaknesses = [
    ...(isServed ? redundancyRisks(evidence, servers) : [downRisk(servers, absent)]),
    ...absent.map(absenceRisk),
  ];
  const observed = isServed ? pathRisks(evidence) : [];
  const idle = mode === 'farm' ? reporting.filter((one) => !servers.includes(one)) : [];
  const found = [
    ...observed.filter((one) => !lacksEvidence(one)),
    ...weaknesses,
    ...servers.flatMap(findingRisks),
    ...servers.flatMap(moveRisks),
    ...needRisks(servers, 'stocks'),
    ...needRisks(servers, 'inForce'),
    ...traitRisks(servers),
    ...architectureRisks(servers),
    ...servers.flatMap((server) => conditionRisks(server, servers)),
    ...[...servers, ...idle].flatMap(faultRisks),
    ...arbiterRisks(evidence),
    ...lacking,
    ...servers.flatMap(proofRisks),
    ...(haveOneScope(servers)
      ? packageRisks(servers)
      : [risk('HF-RISK-106', null, {}, { alerts: 'late' })]),
    // A server that is left alone has no observer either, which need not be said twice.
    ...(weaknesses.length === 0 ? observed.filter(lacksEvidence) : []),
  ];
  const topics = reporting.flatMap(({ condition }) => condition.alerts.map(({ topic }) => topic));
  const isIntended = mode === 'light' || (!isServed && servers.every(isStopped));
  const open = found.filter(({ id }) => !(declarable.includes(id) && accepted.has(id)));
  const risks = open.map((one): JudgedRisk => {
    const isReported = reportedBy[one.reason.code]?.some((topic) => topics.includes(topic));
    return {
      ...one,
      accepted: accepted.has(one.id),
      blocksSwap: one.blocksSwap && mode === 'mirror',
      alerts: isIntended || isReported === true ? 'never' : one.alerts,
    };
  });
  const times = servers.flatMap(({ inspection }) => inspection?.wallMs ?? []);
  const isDown = risks.some(({ id }) => id === downCode);
  return {
    verdict: isDown ? 'down' : risks.length === 0 ? 'protected' : 'atRisk',
    risks: risks.toSorted((a, b) => rankOf(a) - rankOf(b)),
    uninspected: [...absent, ...lacking].flatMap(({ node }) => node ?? []),
    inspectedWallMs: times.length === 0 ? null : Math.min(...times),
  };
}

function rankOf({ id, accepted, blocksSwap }: JudgedRisk): number {
  return id === downCode ? 0 : (accepted ? 4 : 2) - Number(blocksSwap);
}

const isStopped = ({ condition }: ReportingServer): boolean => condition.state === 'STOP';
const isChanging = ({ condition }: ReportingServer): boolean =>
  condition.readiness === 'Transient' || condition.draining;

function downRisk(
  servers: readonly ReportingServer[],
  absent: readonly UnknownServer[],
): JudgedRisk {
  if (absent.length === 0 && servers.every(isStopped)) {
    return risk(downCode, null, { reason: reason('stoppedEverywhere') });
  }
  const alerts = servers.some(isChanging) ? 'late' : 'soon';
  return risk(downCode, null, { reason: reason('nobodyReady') }, { alerts });
}

function absenceRisk({ node, cause }: UnknownServer): JudgedRisk {
  if (cause === 'lost') return risk('HF-RISK-002', node, {}, { alerts: 'never' });
  if (cause === 'older') return risk('HF-RISK-003', node, {}, { alerts: 'late' });
  return risk('HF-RISK-004', node);
}

/** Returns why no other server would answer the clients of a module that serves. */
function redundancyRisks(evidence: Evidence, servers: readonly ReportingServer[]): JudgedRisk[] {
  const { mode, reporting, unknown } = evidence;
  if (mode === 'light') return servers.map(({ node }) => risk('HF-RISK-005', node));
  if (mode === 'mirror') return mirrorRisks(evidence, servers);
  if (unknown.some(({ serves }) => serves)) return [];
  const isLost = unknown.some(({ cause }) => cause === 'lost');
  const alerts = isLost ? 'never' : reporting.some(isChanging) ? 'late' : 'soon';
  const willing = servers.filter(({ condition }) => !condition.draining);
  if (willing.length < 2) return [risk('HF-RISK-006', null, {}, { alerts })];
  const groups = willing.flatMap(({ condition }) => condition.groups);
  return groups
    .filter((name) => groups.indexOf(name) === groups.lastIndexOf(name))
    .map((name) => risk('HF-RISK-007', null, { name }, { alerts }));
}

function mirrorRisks(
  { pair, unknown }: Evidence,
  servers: readonly ReportingServer[],
): JudgedRisk[] {
  const standbys = servers.filter(({ condition }) => !condition.serves);
  const risks = standbys.flatMap((server) => {
    const { node, condition } = server;
    const { state, readiness, obstacle } = condition;
    if (isStopped(server)) return risk('HF-RISK-008', node);
    const alerts = isChanging(server) ? 'late' : 'soon';
    if (obstacle !== null) return risk('HF-RISK-009', node, { reason: obstacle });
    if (state === 'SECOND' && readiness === 'Ready') return [];
    return risk('HF-RISK-010', node, { state, readiness }, { alerts });
  });
  if (risks.length > 0 || unknown.some(({ node }) => pair.includes(node))) return risks;
  // The primary is the first to know that the other copy has fallen behind.
  return servers
    .filter(({ condition: { serves, state, readiness } }) => {
      return serves && (state !== 'PRIM' || readiness !== 'Ready' || standbys.length !== 1);
    })
    .map(({ node }) => risk('HF-RISK-011', node));
}

function arbiterRisks({ mode, pair, arbiter }: Evidence): JudgedRisk[] {
  if (mode !== 'mirror') return [];
  if (arbiter === null) return [risk('HF-RISK-012', null)];
  const { node } = arbiter;
  return node !== null && pair.includes(node) ? [risk('HF-RISK-013', node)] : [];
}

function conditionRisks(server: ReportingServer, all: readonly ReportingServer[]): JudgedRisk[] {
  if (isStopped(server)) return [];
  const { node, condition, drillFailure } = server;
  const { serves, arbiterFault, failover, maintenance } = condition;
  const risks: JudgedRisk[] = [];
  if (arbiterFault !== null) {
    // If neither server reaches the arbiter, the mirror itself refuses a swap, and force does not help.
    const blocksSwap =
      !serves && condition.probeFailed && all.some((other) => !other.condition.probeFailed);
    risks.push(risk('HF-RISK-014', node, { reason: arbiterFault }, { blocksSwap }));
  }
  if (drillFailure !== null) {
    const blocksSwap = server.drillBlocksSwap ?? false;
    risks.push(risk('HF-RISK-015', node, { reason: drillFailure }, { blocksSwap }));
  }
  if (!failover && !serves) risks.push(risk('HF-RISK-016', node));
  if (maintenance) risks.push(risk('HF-RISK-017', node, {}, { alerts: 'never' }));
  return risks;
}

/** A standby that is not ready, or has failed its rehearsal, has a risk that says more. */
function proofRisks({ node, condition, standing, drillBlocksSwap }: ReportingServer): JudgedRisk[] {
  const isStandby = condition.state === 'SECOND' && condition.readiness === 'Ready';
  if (!isStandby || !standing?.lack || drillBlocksSwap === true) return [];
  return [risk(standing.lack.code, node, standing.lack.values, { alerts: 'late' })];
}

/** Returns the failed checks and the alerts of a server, even if a farm serves without it. */
function faultRisks(server: ReportingServer): JudgedRisk[] {
  if (isStopped(server)) return [];
  const { node, condition } = server;
  const quiet = { alerts: 'never' } as const;
  const risks = (condition.failedChecks ?? []).map((name) =>
    risk('HF-RISK-024', node, { name }, quiet),
  );
  for (const { topic, message, endangers = endangering.includes(topic) } of condition.alerts) {
    const isShown = topic === 'delivery' && condition.paths !== undefined;
    if (!endangers || isShown) continue;
    risks.push(risk('HF-RISK-018', node, { name: topic, reason: message }, quiet));
  }
  return risks;
}

function inspectionRisks(server: ReportingServer): JudgedRisk[] {
  const { node, inspection, isOutdated } = server;
  if (isStopped(server)) return [];
  if (inspection === null) return [risk('HF-RISK-019', node, {}, { alerts: 'late' })];
  const alerts = isChanging(server) ? 'late' : 'soon';
  if (isOutdated) return [risk('HF-RISK-020', node, {}, { alerts })];
  if (inspection.failure !== null)
    return [risk('HF-RISK-021', node, { reason: inspection.failure }, { alerts })];
  return [];
}

/** The application may well do without these, so they do not block a swap. */
const possibleNeeds = {
  [loginKind]: 'HF-RISK-108',
  [loginSourceKind]: 'HF-RISK-109',
  [shellKind]: 'HF-RISK-109',
  [hostKind]: 'HF-RISK-119',
  [inForce.key]: 'HF-RISK-152',
  [inForce.image]: 'HF-RISK-153',
  [inForce.routing]: 'HF-RISK-154',
  [inForce.profile]: 'HF-RISK-155',
};

/** Returns a risk for each thing that one server needs and another lacks. */
function needRisks(servers: readonly ReportingServer[], list: 'stocks' | 'inForce'): JudgedRisk[] {
  const known = servers.flatMap(({ node, inspection, isOutdated }) =>
    inspection?.[list] === undefined || isOutdated ? [] : { node, stocks: inspection[list] },
  );
  return unmetNeeds(known).map(({ node, what }) => {
    const code = Object.entries(possibleNeeds).find(([kind]) => what.startsWith(kind))?.[1];
    return risk(code ?? 'HF-RISK-068', node, { what }, { blocksSwap: !code, isInspected: true });
  });
}

function findingRisks({ node, inspection, isOutdated }: ReportingServer): JudgedRisk[] {
  if (inspection === null || isOutdated) return [];
  return inspection.findings.map(({ reason: { code, values }, blocksSwap }) => {
    // A finding outlasts the alert that has reported its cause, and must not take its place then.
    const isUrgent = code === otherDataCode || (blocksSwap && !(code in reportedBy));
    const alerts = isUrgent ? 'now' : 'soon';
    return risk(code, node, values, { blocksSwap, alerts, isInspected: true });
  });
}

/** A rehearsal misses a plug-in that is loaded only for certain requests. */
function packageRisks(servers: readonly ReportingServer[]): JudgedRisk[] {
  const running = servers.filter((one) => !isStopped(one) && !one.isOutdated);
  const serving = running.filter(({ condition }) => condition.serves);
  const used = [...new Set(serving.flatMap(({ inspection }) => inspection?.packages ?? []))];
  return running.flatMap(({ node, inspection }) => {
    const names = used.filter((name) => inspection?.packages?.includes(name) === false).join(', ');
    return names === '' ? [] : risk('HF-RISK-107', node, { names }, { isInspected: true });
  });
}

/** Returns false while one server has compared a file of which another has not heard yet. */
function haveOneScope(servers: readonly ReportingServer[]): boolean {
  const running = servers.filter((one) => !isStopped(one) && !one.isOutdated);
  return new Set(running.flatMap(({ inspection }) => inspection?.scope ?? [])).size <= 1;
}

/** A rehearsal does not settle this: an index in the wrong order opens well, and hides rows. */
function architectureRisks(servers: readonly ReportingServer[]): JudgedRisk[] {
  const [first, ...rest] = servers.flatMap(({ node, inspection }) =>
    inspection?.architecture === undefined ? [] : { node, value: inspection.architecture },
  );
  const other = rest.find(({ value }) => value !== first?.value);
  if (first === undefined || other === undefined) return [];
  const values = {
    one: first.node,
    value: first.value,
    other: other.node,
    otherValue: other.value,
  };
  return [risk('HF-RISK-150', null, values, { isInspected: true })];
}

/** Returns one risk for each trait in which the servers differ, or that only some of them have. */
function traitRisks(servers: readonly ReportingServer[]): JudgedRisk[] {
  const known = servers.flatMap(({ node, inspection, isOutdated }) => {
    if (inspection === null || isOutdated) return [];
    const isWhole =
      inspection.failure === null && inspection.isPartial !== true && haveOneScope(servers);
    return { node, isWhole, traits: new Map(inspection.traits.map((one) => [one.name, one])) };
  });
  const names = new Set(known.flatMap(({ traits }) => [...traits.keys()]));
  const equivalent = servers.flatMap(({ inspection, isOutdated }) =>
    isOutdated ? [] : (inspection?.equivalent ?? []),
  );
  return [...names].flatMap((name) => {
    const [first, ...rest] = known
      .filter(({ isWhole, traits }) => isWhole || traits.has(name))
      .map(({ node, traits }) => ({ node, ...traits.get(name) }));
    const other = rest.find(({ value }) => value !== first?.value);
    if (first === undefined || other === undefined) return [];
    if (equivalent.some((path) => covers(first.key, path))) return [];
    const values = {
      ...{ name, one: first.node, value: valueText(first, other) },
      ...{ other: other.node, otherValue: valueText(other, first) },
    };
    // A server that lacks something essential says so in a finding. It must remain possible to leave that server.
    const isComparable = first.value !== undefined && other.value !== undefined;
    const blocksSwap = isComparable && (first.blocksSwap === true || other.blocksSwap === true);
    const found = risk('HF-RISK-022', null, values, { blocksSwap, isInspected: true });
    // The wording is added only now, so that it has no part in the id.
    const text = traitText({ name, key: first.key ?? other.key });
    return { ...found, reason: { ...found.reason, values: { ...values, name: text } } };
  });
}
