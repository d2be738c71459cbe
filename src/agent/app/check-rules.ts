/** Translates the checks, `<errd>` and `<failover>` of a configuration into the rules that core/checks applies. */
import { checkResource } from '../../checkers/checker.ts';
import { procResource } from '../../checkers/procs.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { CheckConfig, ModuleConfig } from '../../config/model.ts';
import type { CheckAction, CheckMoment, CheckRule } from '../../core/checks/machine.ts';
import type { Expression } from '../../core/checks/failover-rules.ts';
import { afterLabel, leaderLabel } from '../../core/checks/dependency-holds.ts';

/** The label of the rule by which a module waits for another one. */
export const dependencyLabel = 'module_failure';

/** Labels of the checks' own rules, as in SafeKit. */
const labelOf: Readonly<Record<CheckConfig['kind'], (ident: string) => string>> = {
  tcp: (ident) => `t_${ident}`,
  http: (ident) => `h_${ident}`,
  greeting: (ident) => `g_${ident}`,
  script: (ident) => `s_${ident}`,
  ping: (ident) => `p_${ident}`,
  custom: (ident) => `c_${ident}`,
  intf: () => 'interface_failure',
  ip: () => 'ip_failure',
  module: () => dependencyLabel,
  splitbrain: () => 'splitbrain_failure',
  unit: (ident) => `unit_${ident}`,
  memory: (ident) => `memory_${ident}`,
  userspace: (ident) => `userspace_${ident}`,
  disk: (ident) => `disk_${ident}`,
  filesystem: (ident) => `filesystem_${ident}`,
};

const runLabels = { after: afterLabel, with: leaderLabel };
const runOf = (check: CheckConfig) => (check.kind === 'module' ? check.run : undefined);

const isDown = (resource: string): Expression => ({ is: 'state', resource, state: 'down' });

/** Servers share the faults of the machines that they ask, and do not ask them at the same moment. */
function skewOf(check: CheckConfig): number {
  return 'addr' in check && 'timeoutMs' in check ? check.intervalMs + check.timeoutMs : 0;
}

/** The administrator's rules, then those of the checks, unless `extends` leaves them out. */
export function rulesOf({ checks, errd, failover }: ModuleConfig): readonly CheckRule[] {
  const rules: CheckRule[] = (failover?.rules ?? []).map((rule) => ({
    ...rule,
    forMs: failover?.handleTimeMs ?? 0,
  }));
  const taken = new Set(rules.map(({ label }) => label));
  const mayAdd = failover?.extends !== false;
  for (const check of checks.filter((one) => mayAdd || runOf(one) !== undefined)) {
    const run = runOf(check);
    const label = run ? runLabels[run] : labelOf[check.kind](check.ident);
    // A rule with the same label replaces that of the check.
    if (taken.has(label)) continue;
    const rule = { label, when: isDown(checkResource(check)), forMs: 0 };
    if (check.swaps === true) {
      const isCompared = check.when === 'pre' || check.when === 'both';
      rules.push({ ...rule, action: 'swap', ...(isCompared && { skewMs: skewOf(check) }) });
    } else if (check.action !== 'noaction') {
      rules.push({ ...rule, action: check.action, repair: check.repair });
    }
  }
  for (const proc of errd?.procs ?? []) {
    if (proc.action === 'noaction') continue;
    const label = procResource(proc);
    const action = actionOf(proc.action, errd?.pollMs ?? 0);
    rules.push({ label, when: isDown(label), action, forMs: 0 });
  }
  // The first rule that applies names the hold. That of the leader is normal on a secondary, and must hide no other.
  return rules.toSorted(
    (a, b) => Number(a.label === leaderLabel) - Number(b.label === leaderLabel),
  );
}

/**
 * When a check runs. A module that waited for its own virtual IP would never start, because nobody else brings the
 * address up, so such a check begins with the application.
 */
export function momentOf(check: CheckConfig, module: ModuleConfig): CheckMoment {
  if (check.when !== 'pre' || !('addr' in check) || check.kind === 'module') return check.when;
  const own = virtualAddrsOf(module);
  return check.addr.split(' ').every((addr) => own.includes(addr)) ? 'prim' : 'pre';
}

/**
 * Returns the resources whose monitors another configuration adds or changes. Those of `<custom>` are not among them,
 * because a program or an operator reports their failures, and neither are those of a witness, which prevents damage.
 * A dependency applies at once, because it may never succeed on a secondary.
 */
export function changedChecks(before: ModuleConfig, after: ModuleConfig): readonly string[] {
  const text = (one: object): string => JSON.stringify({ ...one, line: 0 });
  const known = new Set([...before.checks, ...(before.errd?.procs ?? [])].map(text));
  const checks = after.checks.filter(({ kind }) => kind !== 'custom' && kind !== 'splitbrain');
  return [
    ...checks.filter((one) => runOf(one) === undefined && !known.has(text(one))).map(checkResource),
    ...(after.errd?.procs ?? []).filter((one) => !known.has(text(one))).map(procResource),
  ];
}

function actionOf(text: string, pollMs: number): CheckAction {
  switch (text) {
    case 'stop':
    case 'stopstart':
    case 'restart':
    case 'wait':
      return text;
    default:
      return { script: text, againMs: 2 * pollMs };
  }
}
