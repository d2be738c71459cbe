/**
 * What states mean for the people who are responsible for a service. Pure functions, so that the tests can go
 * through every state.
 */
import type { BackupStatus } from '../contract/backup.ts';
import type { ModuleSummary, ServerView } from '../contract/answers/overview.ts';
import type { Readiness } from '../contract/agent.ts';
import type { DrillReport, Protection } from '../contract/protection.ts';
import { bytes, duration, list, plural } from './lib/text.ts';
import type { Tone } from './parts/state.tsx';
import { hasCode } from '../messages/reason.ts';

/** How well a module does as a whole. `weak`: it serves, but the next failure could end that. */
export type Health = 'good' | 'weak' | 'moving' | 'stopped' | 'down';

export interface Verdict {
  readonly module: string;
  readonly health: Health;
  /** A sentence without the name of the module, such as "answers clients on web1 and web2". */
  readonly text: string;
  /** A server that is only unreachable from here may well serve its clients. */
  readonly mayServe?: true;
  /** Present if its states are fine, and only risks make it weak. */
  readonly risks?: 'open' | 'accepted';
  /** With open risks: the sentence without the first of them. */
  readonly where?: string;
}

/** The risk that a server cannot use the arbiter. */
export const arbiterRisk = 'HF-RISK-014';
/** The risk that the last drill has failed. */
const drillRisk = 'HF-RISK-015';

export const readinessWords: Readonly<Record<Readiness, string>> = {
  Ready: 'ready',
  Transient: 'in transition',
  NotReady: 'not ready',
};

/** Returns whether a module is stopped because no automatic action helped. */
export const gaveUp = ({ state, readiness, codes = [] }: ModuleSummary): boolean =>
  state === 'STOP' &&
  readiness === 'NotReady' &&
  codes.some((code) => hasCode(code, ['action', 'gaveUp', 'leftStopped']));

type Meaning = readonly [Tone, string];

/** Returns what a module does on one server, in a few words. */
export const meaning = (module: ModuleSummary): string => stateOf(module)[1];

/** Returns those words with their tone, so that the two cannot disagree. tones.ts adds the risks and the alerts. */
export function stateOf(module: ModuleSummary): Meaning {
  const { mode, state, readiness } = module;
  const isMoving = readiness === 'Transient';
  if (gaveUp(module)) return ['bad', 'Stopped after failures'];
  if (state === 'STOP') {
    // A module that somebody has stopped is not a failure.
    const text = module.evacuated ? 'Evacuated' : isMoving ? 'Stopping' : 'Stopped';
    return [isMoving ? 'moving' : 'idle', text];
  }
  if (state === 'WAIT') return isMoving ? ['moving', 'Starting or stopping'] : ['bad', 'Waiting'];
  if (module.float !== undefined) return floatMeaning(module);
  if (mode === 'farm') return farmMeaning(module);
  if (mode === 'mirror') return mirrorMeaning(module);
  if (isMoving) return ['moving', 'Starting'];
  return readiness === 'Ready' ? ['good', 'Running'] : ['bad', 'Not working'];
}

function floatMeaning({ float, farm, readiness, addrs = [] }: ModuleSummary): Meaning {
  const tone = readiness === 'Ready' ? 'good' : readiness === 'Transient' ? 'moving' : 'bad';
  if (float?.role === 'holder')
    return [tone, `Holds the ${addrs.length > 1 ? 'addresses' : 'address'}`];
  if (float?.role === 'standby') return [tone, 'Standby, can take over'];
  if (farm?.draining === true) return ['idle', 'Drained: does not take over'];
  return readiness === 'Transient' ? ['moving', 'Starting'] : ['bad', 'Cannot take over'];
}

function farmMeaning({ farm, readiness }: ModuleSummary): Meaning {
  if (farm?.draining === true) return ['idle', 'Drained: no new clients'];
  if (readiness === 'Transient') return ['moving', 'Starting'];
  if (readiness === 'NotReady') return ['bad', 'Answers nobody'];
  if (farm?.serving === false) return ['warn', 'Runs, but takes no clients'];
  const share = farm?.share ?? 0;
  if (share === 0) return ['good', 'Ready, without clients'];
  const whom = share === 1 ? 'all clients' : `${Math.round(share * 100)} % of the clients`;
  return ['good', `Answers ${whom}`];
}

function mirrorMeaning({ state, readiness, mirror, protection }: ModuleSummary): Meaning {
  if (state === 'PRIM' || state === 'ALONE') {
    if (readiness === 'Transient') return ['moving', 'Taking over'];
    if (readiness === 'NotReady') return ['bad', 'Does not serve'];
    return state === 'PRIM'
      ? ['good', 'Serves; the copy is up to date']
      : ['warn', 'Serves, without a second copy'];
  }
  const resync = mirror?.resync ?? null;
  if (resync !== null) {
    const left = resync.leftMs === null ? '' : `, about ${duration(resync.leftMs)}`;
    return ['moving', `Is brought up to date: ${bytes(resync.leftBytes)} left${left}`];
  }
  if (readiness === 'Ready') {
    if (mirror?.failover === false) return ['warn', 'Up to date; takeover is off'];
    const risks = protection?.risks ?? [];
    if (
      risks.some(
        ({ blocksSwap, reason }) => blocksSwap || [arbiterRisk, drillRisk].includes(reason.code),
      )
    )
      return ['warn', 'Up to date, but a takeover may fail'];
    const arbiter = mirror?.arbiterNode;
    return arbiter === undefined
      ? ['good', 'Up to date, can take over']
      : ['good', `Up to date; takes over only while ${arbiter} runs`];
  }
  return readiness === 'Transient'
    ? ['moving', 'Is brought up to date']
    : ['bad', 'Cannot take over'];
}

interface At {
  readonly node: string;
  readonly isSilent: boolean;
  readonly module: ModuleSummary;
}

const doNot = ({ length }: readonly string[]): string => (length === 1 ? 'does not' : 'do not');

/** Returns whether a module is in a state that answers clients. They may still be unable to reach it. */
export const claimsToServe = ({ state, readiness, farm, float }: ModuleSummary): boolean =>
  ['UP', 'PRIM', 'ALONE'].includes(state) &&
  readiness === 'Ready' &&
  (float !== undefined || farm?.serving !== false);

/** Returns the name of the state. A bare UP would read like good news on a server that is not ready. */
export const stateWord = ({ state, readiness }: ModuleSummary): string =>
  readiness === 'NotReady' && state !== 'STOP' && state !== 'WAIT' ? `${state}, not ready` : state;

export const verdictWords = { protected: 'Protected', atRisk: 'At risk', down: 'Down' } as const;

/** Returns a module on each server that has it and answers. */
export function copiesOf(
  module: string,
  servers: readonly ServerView[],
): readonly (ModuleSummary & { readonly node: string })[] {
  return servers.flatMap(({ node, error, summary }) => {
    const found = error === null ? summary?.modules.find(({ name }) => name === module) : undefined;
    return found === undefined ? [] : [{ ...found, node }];
  });
}

/** Returns the state of a mirror's backups, from the server that knows the latest one. */
export function backupsOf(
  copies: ReturnType<typeof copiesOf>,
): { readonly node: string; readonly status: BackupStatus } | null {
  const known = copies.flatMap(({ node, backup }) => (backup ? { node, status: backup } : []));
  known.sort((one, other) => (other.status.latest?.wallMs ?? 0) - (one.status.latest?.wallMs ?? 0));
  return known[0] ?? null;
}

/**
 * Returns the verdict of the agents, or null if they are too old to have one. While they disagree, those that serve
 * are believed, and among them the one that sees a risk.
 */
export function protectionOf(module: string, servers: readonly ServerView[]): Protection | null {
  const all = copiesOf(module, servers).filter(({ protection }) => protection !== undefined);
  const active = all.filter(claimsToServe);
  const worried = active.find(({ protection }) => protection?.verdict !== 'protected');
  return (worried ?? active[0] ?? all[0])?.protection ?? null;
}

/** Returns a text such as "Rehearsal passed, recovery in 1.2 s". */
export function drillWords({ kind, outcome, recoveryMs }: DrillReport): string {
  const took =
    outcome === 'passed' && recoveryMs !== null ? `, recovery in ${duration(recoveryMs)}` : '';
  return `${kind === 'live' ? 'Live drill' : 'Rehearsal'} ${outcome}${took}`;
}

/** Judges a module by what all servers report. Reports of silent servers are not believed. */
export function verdictOf(module: string, servers: readonly ServerView[]): Verdict {
  const all = servers.flatMap(({ node, error, summary }): At[] => {
    const found = summary?.modules.find(({ name }) => name === module);
    return found === undefined ? [] : [{ node, isSilent: error !== null, module: found }];
  });
  const heard = all.filter(({ isSilent }) => !isSilent);
  const silent = all.filter(({ isSilent }) => isSilent).map(({ node }) => node);
  const good = heard.filter((one) => claimsToServe(one.module));
  const verdict = (health: Health, text: string): Verdict => ({ module, health, text });
  const silence = silent.length === 0 ? '' : `; ${list(silent)} ${doNot(silent)} answer`;
  if (good.length === 0) {
    if (heard.some(({ module: { readiness } }) => readiness === 'Transient')) {
      return verdict('moving', `is starting or moving${silence}`);
    }
    if (all.some(({ isSilent, module: { state } }) => isSilent && state !== 'STOP')) {
      const text = `is served by no server that answers${silence} and may still serve`;
      return { ...verdict('down', text), mayServe: true };
    }
    const last = heard.length === 0 ? all : heard;
    if (last.some((one) => gaveUp(one.module))) {
      return verdict('down', `has stopped after failures${silence}`);
    }
    if (last.every(({ module: { state } }) => state === 'STOP')) {
      return verdict('stopped', `is stopped${silence}`);
    }
    return verdict('down', `does not serve anybody${silence}`);
  }
  const isFloat = good.some((one) => one.module.float !== undefined);
  const holders = heard.flatMap((one) => (one.module.float?.role === 'holder' ? one.node : []));
  if (isFloat && holders.length === 0) {
    // A standby either takes over in a moment, or follows a holder that is silent only from here.
    const health = good.some((one) => one.module.float?.role === 'standby') ? 'moving' : 'down';
    return verdict(health, `is held by no server that answers${silence}`);
  }
  if (holders.length > 1) return verdict('weak', `is held by ${list(holders)} at the same time`);
  const where = isFloat
    ? `is held by ${list(holders)}`
    : `runs on ${list(good.map(({ node }) => node))}`;
  const lacking = lackOf(heard, silent);
  const protection = protectionOf(module, servers);
  if (protection?.verdict === 'down') return verdict('down', `${where}, but serves nobody`);
  const isProtected = protection?.verdict === 'protected';
  // The agents may not have noticed yet that a server is silent.
  if (lacking !== '' && (!isProtected || silent.length > 0))
    return verdict('weak', `${where}, ${lacking}`);
  if (protection === null || isProtected)
    return verdict('good', lacking === '' ? where : `${where}, ${lacking}`);
  const risk = protection.risks.find(({ accepted }) => !accepted);
  if (risk === undefined)
    return { ...verdict('weak', `${where}, with accepted risks`), risks: 'accepted' };
  return { ...verdict('weak', `${where}, but ${risk.text}`), risks: 'open', where };
}

/** Returns what a serving module lacks, or an empty string. */
function lackOf(heard: readonly At[], silent: readonly string[]): string {
  if (silent.length > 0) return `but ${list(silent)} ${doNot(silent)} answer`;
  const mode = heard[0]?.module.mode;
  if (mode === 'mirror') {
    const alone = heard.some(({ module: { state } }) => state === 'ALONE');
    return alone ? 'without a second copy' : '';
  }
  const bad = heard.filter(
    ({ module: { readiness, farm } }) => readiness !== 'Ready' && farm?.draining !== true,
  );
  if (bad.length === 0) return '';
  const nodes = list(bad.map(({ node }) => node));
  return heard[0]?.module.float ? `but ${nodes} cannot take over` : `but not on ${nodes}`;
}

const severity: readonly Health[] = ['down', 'weak', 'moving', 'stopped', 'good'];
const rankOf = ({ health, risks }: Verdict): number =>
  2 * severity.indexOf(health) + Number(risks === 'accepted');

/** The answer to "is everything all right?", with the most urgent fact first. */
export function headline(
  modules: readonly string[],
  servers: readonly ServerView[],
): { readonly health: Health; readonly title: string; readonly more: readonly Verdict[] } {
  const verdicts = modules.map((name) => verdictOf(name, servers));
  const worst = severity.find((health) => verdicts.some((one) => one.health === health)) ?? 'good';
  const more = verdicts
    .filter(({ health }) => health !== 'good')
    .sort((a, b) => rankOf(a) - rankOf(b));
  const count = (health: Health): number => verdicts.filter((one) => one.health === health).length;
  const silent = servers.filter(({ error }) => error !== null).map(({ node }) => node);
  const all = `${plural(modules.length, 'module')} on ${plural(servers.length, 'server')}`;
  if (modules.length === 0) return { health: 'stopped', title: 'No module is installed yet', more };
  // Silent servers are named once, and not again for each of their modules.
  const heard = servers.filter(({ error }) => error === null);
  const others = more.filter(({ module, health }) => {
    const own = verdictOf(module, heard);
    return health === 'down' || (own.health !== 'good' && (silent.length === 0 || !own.risks));
  });
  if (worst === 'down') {
    const [only] = verdicts.filter(({ health }) => health === worst);
    const isOne = count(worst) === 1;
    const isSure = !verdicts.some(({ mayServe }) => mayServe);
    const title = isSure
      ? `${isOne ? `${only?.module} serves` : `${count(worst)} modules serve`} nobody`
      : `No server that answers serves ${isOne ? only?.module : `${count(worst)} modules`}`;
    return { health: worst, title, more: others };
  }
  if (worst === 'weak') {
    const services = count('stopped') > 0 ? 'services' : 'all services';
    const open = more.filter(({ health, risks }) => health === worst && risks !== 'accepted');
    const which = open.length === 1 ? `${open[0]?.module} is` : `${open.length} modules are`;
    const caveat = open.length === 0 ? 'with accepted risks' : `but ${which} at risk`;
    const title =
      silent.length > 0
        ? `${list(silent)} ${doNot(silent)} answer; ${services} run on the others`
        : `${services === 'services' ? 'Services' : 'All services'} run, ${caveat}`;
    return { health: worst, title, more: others };
  }
  if (worst === 'moving') {
    return {
      health: worst,
      title: `${plural(count(worst), 'module is', 'modules are')} starting or moving`,
      more,
    };
  }
  if (silent.length > 0) {
    return {
      health: 'weak',
      title: `${list(silent)} ${doNot(silent)} answer`,
      more,
    };
  }
  if (worst === 'stopped') {
    return {
      health: worst,
      title: `${plural(count(worst), 'module is', 'modules are')} stopped`,
      more,
    };
  }
  const isJudged = modules.every((name) => protectionOf(name, servers) !== null);
  return {
    health: 'good',
    title: isJudged ? 'Everything is protected' : 'Everything is running',
    more: [{ module: '', health: 'good', text: all }],
  };
}
