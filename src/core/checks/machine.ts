/**
 * Decides what follows from the checks of one module, whatever its mode. The host runs the checks and reports
 * their results and the state of the module; the results lead to orders, holds and vetoes:
 *
 *   order     an automatic action, such as `restart`, once for each run of the application
 *   hold      a rule with the action `wait` applies: the application is stopped, and waits until it no longer does
 *   handicap  a check that both servers of a mirror make fails here: the service moves if the other one does better
 *   veto      a check that must succeed first has not: the module does not start, but nothing that runs is stopped
 *
 * This module is pure: the time arrives with the events, and everything that has an effect is returned as one.
 */
import {
  type Expression,
  holds,
  resourcesOf,
  type ResourceState,
  type RuleAction,
} from './failover-rules.ts';
import { isSameReason, labelOf, reason, type Why } from '../../messages/reason.ts';
import { leaderLabel } from './dependency-holds.ts';

/**
 * script: a file in bin/ that may repair the fault. If it fails, the module is stopped and started; if the fault is
 * still there `againMs` after the script succeeded, the script runs again.
 */
export type CheckAction = RuleAction | { readonly script: string; readonly againMs: number };

export interface CheckRule {
  readonly label: string;
  readonly when: Expression;
  readonly action: CheckAction;
  /** File in bin/ that may repair the fault before the action follows; see core/recovery/ladder.ts. */
  readonly repair?: string | null;
  /** How long the condition must hold before the action follows. */
  readonly forMs: number;
  /**
   * Present if the rule gives no order, and is a handicap instead. It is how much later than this server the other one
   * may notice a fault that both share, or its end.
   */
  readonly skewMs?: number;
}

/** When a check runs: while the application has this role, or `pre`, before it starts as well. */
export type CheckMoment = 'pre' | 'prim' | 'second' | 'both' | 'sec' | 'custom';

/** What the checks need to know about their module. */
export interface CheckedModule {
  /** Its state as users and scripts see it. */
  readonly shown: 'STOP' | 'WAIT' | 'ALONE' | 'UP' | 'PRIM' | 'SECOND';
  /** The module was started and has not been stopped, although its application may have to wait. */
  readonly started: boolean;
  /** Role of the running application; null while it does not run, starts or stops. Farm and light modules: prim. */
  readonly role: 'prim' | 'second' | null;
  /** The mirror runs without its other server. */
  readonly alone: boolean;
  /** The application will be stopped as soon as a script has ended. */
  readonly leaving: boolean;
  readonly hold: Why | null;
  readonly veto: Why | null;
  /** Why the application cannot move to another server; null if it can. */
  readonly swapObstacle: Why | null;
}

/** One check and its last result. */
export interface Checked {
  readonly resource: string;
  readonly when: CheckMoment;
  readonly state: Exclude<ResourceState, 'unknown'>;
  readonly reason: string;
}

export interface ChecksState {
  readonly rules: readonly CheckRule[];
  readonly checks: readonly Checked[];
  readonly module: CheckedModule;
  /** Since when the condition of a rule has held. Like the following fields, by the position of the rule. */
  readonly since: ReadonlyMap<number, number>;
  /** When the condition of a handicap last ceased to hold. */
  readonly ended: ReadonlyMap<number, number>;
  /** Rules that have acted during this run of the application. */
  readonly fired: ReadonlySet<number>;
  /** Rules whose script runs. */
  readonly asking: ReadonlySet<number>;
  /** When a rule whose script has succeeded may act again. */
  readonly again: ReadonlyMap<number, number>;
  /** Why an action that is due has not been carried out. */
  readonly why: readonly Why[];
  /** During maintenance, results are shown but lead to no action. What forbids a start still does. */
  readonly maintenance: boolean;
  /** When the rules were last applied. */
  readonly judgedMs: number;
  /**
   * Checks that have not succeeded since they were configured. Their failure may be a mistake in the configuration, such
   * as a wrong port, so rules that look at one of them do not apply.
   */
  readonly untried: ReadonlySet<string>;
}

export type ChecksEvent = { readonly nowMs: number } & (
  | { readonly kind: 'module'; readonly module: CheckedModule }
  | {
      readonly kind: 'report';
      readonly resource: string;
      readonly state: Exclude<ResourceState, 'unknown'>;
      readonly reason: string;
    }
  /** The repair script of a rule is to run. `by` has the label of the rule. */
  | { readonly kind: 'repair'; readonly by: Why }
  /** The script of a rule has ended; `why` is null if it succeeded. */
  | { readonly kind: 'scriptDone'; readonly rule: number; readonly why: string | null }
  /** Maintenance begins or ends. When it ends, the host starts all checks again. */
  | { readonly kind: 'maintenance'; readonly on: boolean }
  | { readonly kind: 'tick' }
);

export type ChecksOrder = Exclude<RuleAction, 'wait'>;

export type ChecksEffect =
  | {
      readonly kind: 'order';
      readonly verb: ChecksOrder;
      readonly by: Why;
      readonly canRepair: boolean;
    }
  | { readonly kind: 'hold'; readonly why: Why | null }
  | { readonly kind: 'veto'; readonly why: Why | null }
  | { readonly kind: 'script'; readonly rule: number; readonly file: string }
  | { readonly kind: 'cancelScripts' }
  /** Starts these checks again, because their last results no longer count. */
  | { readonly kind: 'again'; readonly resources: readonly string[] }
  | {
      readonly kind: 'record';
      readonly text: string;
      readonly data: Readonly<Record<string, unknown>>;
    };

type Step = readonly [ChecksState, readonly ChecksEffect[]];

const unstarted: CheckedModule = {
  shown: 'STOP',
  started: false,
  role: null,
  alone: false,
  leaving: false,
  hold: null,
  veto: null,
  swapObstacle: null,
};

export function initialChecks(
  rules: readonly CheckRule[],
  checks: readonly Pick<Checked, 'resource' | 'when'>[],
  untried: ReadonlySet<string> | 'all' = new Set(),
): ChecksState {
  return {
    rules,
    checks: checks.map(({ resource, when }) => ({ resource, when, state: 'init', reason: '' })),
    module: unstarted,
    since: new Map(),
    ended: new Map(),
    fired: new Set(),
    asking: new Set(),
    again: new Map(),
    why: [],
    maintenance: false,
    judgedMs: -Infinity,
    untried: untried === 'all' ? lookedAt(rules, checks) : untried,
  };
}

/** Whether a check runs while its module is in this state. */
export function isDue(when: CheckMoment, { started, role, alone }: CheckedModule): boolean {
  switch (when) {
    case 'pre':
      return started;
    case 'both':
      return role !== null;
    case 'prim':
    case 'second':
      return role === when;
    case 'sec':
      return role === 'second' || (role === 'prim' && alone);
    case 'custom':
      return false;
  }
}

/** Returns whether the application runs here, and an action would follow if this resource were down now. */
export function mayAct(state: ChecksState, resource: string): boolean {
  const { module, maintenance, untried, rules, checks } = state;
  if (module.role !== 'prim' || maintenance || untried.has(resource)) return false;
  return lookedAt(rules, checks).has(resource);
}

/** When the machine needs a tick; null: only after another event. */
export function checksDeadline(state: ChecksState): number | null {
  const ripening = [...state.since].map(([rule, at]) => at + (state.rules[rule]?.forMs ?? 0));
  const skews = [...state.since, ...state.ended].map(
    ([rule, at]) => at + (state.rules[rule]?.skewMs ?? 0),
  );
  // A time that has passed since the rules were applied still needs its tick.
  const times = [...ripening, ...skews, ...state.again.values()].filter(
    (at) => at > state.judgedMs,
  );
  return times.length === 0 ? null : Math.min(...times);
}

export function stepChecks(state: ChecksState, event: ChecksEvent): Step {
  const { nowMs } = event;
  switch (event.kind) {
    case 'module':
      return onModule(state, event.module, nowMs);
    case 'report': {
      const { resource } = event;
      const from = state.checks.find((one) => one.resource === resource);
      // A result that was under way when the check ended.
      if (from === undefined || !isDue(from.when, state.module)) return [state, []];
      const checks = state.checks.map((one) =>
        one === from ? { ...one, state: event.state, reason: event.reason } : one,
      );
      const text = `${resource}: ${from.state} -> ${event.state}, ${event.reason}`;
      const data = { resource, from: from.state, state: event.state, reason: event.reason };
      const untried = new Set(state.untried);
      if (event.state === 'up') untried.delete(resource);
      return after({ kind: 'record', text, data }, judge({ ...state, checks, untried }, nowMs));
    }
    case 'repair':
      return onRepair(state, event.by);
    case 'scriptDone':
      return onScriptDone(state, event);
    case 'maintenance':
      return onMaintenance(state, event.on, nowMs);
    case 'tick':
      return judge(state, nowMs);
  }
}

/** The state of all resources, as rules see them. */
export function resourceTable(state: ChecksState): ReadonlyMap<string, ResourceState> {
  return new Map(state.checks.map((one) => [one.resource, one.state]));
}

/**
 * Returns the resources by which this server is worse off, unless the other one lacks them too. The service must not move
 * merely because one server noticed something first. A primary therefore reports a fault late, whereas a secondary reports
 * its end late, and counts a check as failed until its first result.
 */
export function handicapsOf(state: ChecksState): readonly string[] {
  const { rules, checks, module, since, ended, judgedMs } = state;
  return rules.flatMap((rule, index) => {
    const { skewMs } = rule;
    if (skewMs === undefined) return [];
    const resources = lookedAt([rule], checks);
    const own = checks.filter((one) => resources.has(one.resource) && isDue(one.when, module));
    const applies =
      module.role === 'second'
        ? own.some((one) => one.state === 'down' || (one.state === 'init' && one.reason === '')) ||
          judgedMs < (ended.get(index) ?? -Infinity) + skewMs
        : judgedMs >= (since.get(index) ?? Infinity) + skewMs;
    return applies ? own.map(({ resource }) => resource) : [];
  });
}

/** What is wrong, and what cannot be checked. */
export function checksReasons({ why, checks, rules, module }: ChecksState): readonly Why[] {
  // It is normal that the leader of a secondary serves on the other server.
  const normal = lookedAt(
    rules.filter(({ label }) => label === leaderLabel && module.role === 'second'),
    checks,
  );
  const known = checks.filter((one) => one.reason !== '' && !normal.has(one.resource));
  const down = known.filter(({ state }) => state === 'down');
  const open = known.filter(({ state }) => state === 'init');
  return [
    ...why,
    ...down.map((one) => reason('checkDown', { resource: one.resource, reason: one.reason })),
    ...open.map((one) => reason('checkOpen', { resource: one.resource, reason: one.reason })),
  ];
}

/**
 * What a check found before the application started says nothing about the application that runs: a `pre` check that
 * was down would otherwise lead to another restart at once. A rule with the action `wait` needs no new look, because it
 * would have prevented the start.
 */
function onModule(before: ChecksState, module: CheckedModule, nowMs: number): Step {
  const state = follow(before, module);
  const starts = module.role !== null && before.module.role === null;
  const old = starts ? [...before.since.keys()] : [];
  const stale = old.filter(
    (rule) => state.rules[rule]?.action !== 'wait' && state.rules[rule]?.skewMs === undefined,
  );
  if (stale.length === 0) return judge(state, nowMs);
  const [fresh, again] = lookAgain(state, stale);
  const [judged, effects] = judge(fresh, nowMs);
  return [judged, [...again, ...effects]];
}

/** Checks that begin or end with the new state of the module have no result. */
function follow(state: ChecksState, module: CheckedModule): ChecksState {
  const checks = state.checks.map((one) =>
    isDue(one.when, module) === isDue(one.when, state.module)
      ? one
      : { ...one, state: 'init' as const, reason: '' },
  );
  return { ...state, module, checks };
}

/**
 * Cancels running scripts at the beginning. At the end, forgets all results, so that a fault has to last as long
 * as any other before an action follows.
 */
function onMaintenance(state: ChecksState, on: boolean, nowMs: number): Step {
  if (on === state.maintenance) return [state, []];
  if (!on) {
    const checks = state.checks.map((one) => ({ ...one, state: 'init' as const, reason: '' }));
    return judge(
      { ...state, checks, since: new Map(), fired: new Set(), maintenance: false },
      nowMs,
    );
  }
  const effects: ChecksEffect[] = state.asking.size === 0 ? [] : [{ kind: 'cancelScripts' }];
  const fired = new Set([...state.fired].filter((rule) => !state.asking.has(rule)));
  return [{ ...state, fired, asking: new Set(), maintenance: true }, effects];
}

function onRepair(state: ChecksState, by: Why): Step {
  const index = state.rules.findIndex(({ label }) => label === labelOf(by));
  const file = state.rules[index]?.repair ?? null;
  if (file === null || state.maintenance) return [state, []];
  const asking = new Set([...state.asking, index]);
  return [{ ...state, asking }, [{ kind: 'script', rule: index, file }]];
}

/** The checks of rules whose fault may be repaired start again. If they fail again, the rule acts again. */
function lookAgain(state: ChecksState, indexes: readonly number[]): Step {
  const resources = lookedAt(
    state.rules.filter((_, index) => indexes.includes(index)),
    state.checks,
  );
  const checks = state.checks.map((one) =>
    resources.has(one.resource) ? { ...one, state: 'init' as const, reason: '' } : one,
  );
  const fired = new Set([...state.fired].filter((one) => !indexes.includes(one)));
  const since = new Map([...state.since].filter(([one]) => !indexes.includes(one)));
  return [{ ...state, checks, fired, since }, [{ kind: 'again', resources: [...resources] }]];
}

function onScriptDone(
  state: ChecksState,
  { rule: index, why, nowMs }: Extract<ChecksEvent, { kind: 'scriptDone' }>,
): Step {
  const rule = state.rules[index];
  if (!state.asking.has(index) || rule === undefined) return [state, []];
  const asking = new Set([...state.asking].filter((one) => one !== index));
  const heard: ChecksState = { ...state, asking };
  const { action } = rule;
  if (why === null) {
    if (typeof action !== 'object') return lookAgain(heard, [index]);
    return [{ ...heard, again: new Map([...state.again, [index, nowMs + action.againMs]]) }, []];
  }
  const verb = typeof action === 'object' || action === 'wait' ? 'stopstart' : action;
  const by = cause(heard, rule, why);
  return [heard, [{ kind: 'order', verb, by, canRepair: false }]];
}

/** Carries out at most one thing; its effect on the module leads to the next event. */
function judge(before: ChecksState, nowMs: number): Step {
  const [state, cancelled] = rest(timed(before, nowMs));
  const { module } = state;
  const ripe = [...state.since.keys()].filter((rule) => isRipe(state, rule, nowMs));
  const veto = vetoOf(state);
  if (!isSameReason(veto, module.veto)) return [state, [...cancelled, { kind: 'veto', why: veto }]];
  const hold = holdOf(state, ripe);
  if (!isSameReason(hold, module.hold)) return [state, [...cancelled, { kind: 'hold', why: hold }]];
  if (module.role === null || module.leaving || state.maintenance) return [state, cancelled];
  const [fired, effects] = fire(
    state,
    ripe.filter((rule) => !state.fired.has(rule)),
  );
  return [fired, [...cancelled, ...effects]];
}

function isRipe({ since, rules }: ChecksState, rule: number, nowMs: number): boolean {
  return nowMs - (since.get(rule) ?? nowMs) >= (rules[rule]?.forMs ?? 0);
}

/** Notes since when each rule holds, and which scripts may run again. */
function timed(state: ChecksState, nowMs: number): ChecksState {
  const table = resourceTable(state);
  const since = new Map<number, number>();
  for (const [rule, one] of state.rules.entries()) {
    if (!isTried(state, one)) continue;
    if (holds(one.when, table)) since.set(rule, state.since.get(rule) ?? nowMs);
  }
  const over = new Set([...state.again].filter(([, at]) => at <= nowMs).map(([rule]) => rule));
  const ended = new Map(state.ended);
  for (const rule of state.since.keys()) if (!since.has(rule)) ended.set(rule, nowMs);
  const judged = { ...state, since, ended, why: [], judgedMs: nowMs };
  if (over.size === 0) return judged;
  const fired = new Set([...state.fired].filter((rule) => !over.has(rule)));
  const again = new Map([...state.again].filter(([rule]) => !over.has(rule)));
  return { ...judged, fired, again };
}

function isTried({ untried, checks }: ChecksState, rule: CheckRule): boolean {
  return untried.size === 0 || ![...lookedAt([rule], checks)].some((one) => untried.has(one));
}

/** While the application does not run, every rule may act again for its next run. */
function rest(state: ChecksState): Step {
  if (state.module.role !== null) return [state, []];
  const effects: ChecksEffect[] = state.asking.size === 0 ? [] : [{ kind: 'cancelScripts' }];
  return [{ ...state, fired: new Set(), asking: new Set(), again: new Map() }, effects];
}

/** A server whose witness does not answer, or whose checks have no result yet, does not start anything. */
function vetoOf({ checks, module, rules, untried }: ChecksState): Why | null {
  const waits = lookedAt(
    rules.filter(({ action }) => action === 'wait'),
    checks,
  );
  for (const { resource, when, state, reason: detail } of checks) {
    if (!isDue(when, module) || untried.has(resource)) continue;
    const isWitness = resource.startsWith('splitbrain.');
    if (isWitness && state === 'down') return reason('checkDown', { resource, reason: detail });
    const isNeeded = isWitness || (when === 'pre' && waits.has(resource));
    if (isNeeded && state === 'init') {
      const silent = reason('checkSilent', { resource });
      return detail === '' ? silent : reason('detail', { reason: silent, detail });
    }
  }
  return null;
}

/**
 * A hold that the previous agent set stays until the checks of this one have reported. During maintenance, no hold
 * begins, but one that is no longer needed ends.
 */
function holdOf(state: ChecksState, ripe: readonly number[]): Why | null {
  const { module, checks, rules } = state;
  if (!module.started) return null;
  if (state.maintenance && module.hold === null) return null;
  const rule = ripe.map((index) => rules[index]).find((one) => one?.action === 'wait');
  if (rule !== undefined) return cause(state, rule);
  if (module.hold === null) return null;
  const waits = lookedAt(
    rules.filter(({ action }) => action === 'wait'),
    checks,
  );
  const isOpen = checks.some(
    (one) => isDue(one.when, module) && one.state === 'init' && waits.has(one.resource),
  );
  return isOpen ? module.hold : null;
}

/** Carries out the first of these rules that can act now. */
function fire(state: ChecksState, due: readonly number[]): Step {
  let { why } = state;
  for (const index of due) {
    const rule = state.rules[index];
    if (rule === undefined || rule.action === 'wait' || rule.skewMs !== undefined) continue;
    const { action, label } = rule;
    const fired = new Set([...state.fired, index]);
    if (typeof action === 'object') {
      const asking = new Set([...state.asking, index]);
      const effect: ChecksEffect = { kind: 'script', rule: index, file: action.script };
      return [{ ...state, fired, asking, why }, [effect]];
    }
    const obstacle = action === 'swap' ? state.module.swapObstacle : null;
    if (obstacle === null) {
      const canRepair = typeof rule.repair === 'string';
      const by = cause(state, rule);
      const effect: ChecksEffect = { kind: 'order', verb: action, by, canRepair };
      return [{ ...state, fired, why }, [effect]];
    }
    // It is tried again with each change of either server. A secondary has nothing to hand over.
    if (state.module.role === 'prim')
      why = [...why, reason('cannotSwap', { label, reason: obstacle })];
  }
  return [{ ...state, why }, []];
}

/** The rule by its label, and those of its resources that are down. */
function cause({ checks }: ChecksState, rule: CheckRule, ...more: Why[]): Why {
  const names = lookedAt([rule], checks);
  const down = checks.filter((one) => one.state === 'down' && names.has(one.resource));
  const found = [
    ...down.map((one) => reason('ruleResource', { resource: one.resource, reason: one.reason })),
    ...more,
  ];
  if (found.length === 0) return rule.label;
  const all = found.reduce((first, detail) => reason('detail', { reason: first, detail }));
  return reason('rule', { label: rule.label, reason: all });
}

/** The resources on which these rules depend. */
function lookedAt(
  rules: readonly CheckRule[],
  checks: readonly Pick<Checked, 'resource'>[],
): ReadonlySet<string> {
  const names = checks.map(({ resource }) => resource);
  return new Set(rules.flatMap(({ when }) => resourcesOf(when, names)));
}

function after(first: ChecksEffect, [state, effects]: Step): Step {
  return [state, [first, ...effects]];
}
