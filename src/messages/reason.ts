/** A reason is a code with values. Programs decide by the code, and wording.ts turns it into a sentence for people. */
import type { Placeholders } from './placeholders.ts';
import type { Wording } from './wording.ts';

/** Why something is as it is. `code` is that of an error, or the name of a phrase. Later versions may add codes. */
export interface CodedReason {
  readonly code: string;
  readonly values: { readonly [name: string]: string | number | boolean | CodedReason };
}

/** The API's document already has a schema of this name, so answers use the longer one. */
export type Reason = CodedReason;

/** A reason, or words that are only passed on: a name, the output of a script, or an error of the system. */
export type Why = Reason | string;

/** The reasons that have a hint in the registry of errors, by their names in the source. */
const codes = {
  noFailover: 'HF-MIRROR-101',
  noTakeoverBehind: 'HF-MIRROR-102',
  noTakeoverIncomplete: 'HF-MIRROR-103',
  noTakeover: 'HF-MIRROR-104',
  noTakeoverWithoutOperator: 'HF-MIRROR-105',
  awaitsOrder: 'HF-MIRROR-106',
  noAgreement: 'HF-MIRROR-107',
  noPrimaryYet: 'HF-MIRROR-110',
  peerKnowsEpoch: 'HF-MIRROR-111',
  awaitsArbiter: 'HF-MIRROR-116',
  awaitsPrimary: 'HF-MIRROR-117',
  awaitsDataOrForce: 'HF-MIRROR-118',
  awaitsBetterCopy: 'HF-MIRROR-119',
  awaitsData: 'HF-MIRROR-120',
  onlyCopyLost: 'HF-MIRROR-121',
  copyUnfit: 'HF-MIRROR-122',
  primaryExists: 'HF-MIRROR-123',
  vetoed: 'HF-MIRROR-124',
  parkedWithoutFailover: 'HF-MIRROR-125',
  parkedAfterSwap: 'HF-MIRROR-126',
  parkedUnsaved: 'HF-MIRROR-127',
  waiting: 'HF-MIRROR-128',
  orderRefused: 'HF-MIRROR-135',
  alreadySecond: 'HF-MIRROR-136',
  writesWait: 'HF-MIRROR-140',
  addressSilent: 'HF-MIRROR-141',
  awaitsLease: 'HF-MIRROR-142',
  awaitsAnswer: 'HF-MIRROR-143',
  needsRepair: 'HF-MIRROR-144',
  catchingUp: 'HF-MIRROR-145',
  willNotTakeOver: 'HF-MIRROR-146',
  asksToLeave: 'HF-MIRROR-147',
  asksWhoIsFirst: 'HF-MIRROR-148',
  unprotected: 'HF-MIRROR-149',
  arbiterSilent: 'HF-MIRROR-150',
  badRegister: 'HF-MIRROR-151',
  serviceUnknown: 'HF-MIRROR-152',
  isolated: 'HF-MIRROR-160',
  overtaken: 'HF-MIRROR-161',
  noAnswer: 'HF-MIRROR-162',
  copyFailed: 'HF-MIRROR-163',
  unsaved: 'HF-MIRROR-164',
  engineGone: 'HF-MIRROR-165',
  gaveUp: 'HF-MIRROR-166',
  action: 'HF-MIRROR-167',
  scriptFailed: 'HF-MIRROR-168',
  diskStalled: 'HF-MIRROR-169',
  namesakeServes: 'HF-MIRROR-170',
  peerServes: 'HF-MIRROR-171',
  calling: 'HF-MIRROR-172',
  namesakeWaits: 'HF-MIRROR-173',
  namesakeOvertook: 'HF-MIRROR-174',
  noCopies: 'HF-MIRROR-175',
  pausing: 'HF-MIRROR-180',
  awaitsOperator: 'HF-MIRROR-182',
  failedHere: 'HF-MIRROR-183',
  awaitsTakeover: 'HF-MIRROR-184',
  cutOff: 'HF-MIRROR-190',
  diskFull: 'HF-MIRROR-189',
  held: 'HF-MIRROR-191',
} as const;

type Name = keyof typeof codes | keyof Wording;
type Needed<N> = Placeholders<
  Wording[(N extends keyof typeof codes ? (typeof codes)[N] : N) & keyof Wording]
>;
type Values<N> = [Needed<N>] extends [never]
  ? []
  : [Record<Needed<N>, Why | number> & Reason['values']];

const byName: ReadonlyMap<string, string> = new Map(Object.entries(codes));
const codeOf = (name: Name): string => byName.get(name) ?? name;

/** For these causes, a reason has a code of its own, because the operator has something else to do. */
const specific: Partial<Record<Name, Partial<Record<string, keyof Wording>>>> = {
  awaitsOperator: { 'HF-MIRROR-031': 'HF-MIRROR-181' },
  waiting: {
    otherDirectory: 'HF-MIRROR-129',
    unsuitableDirectory: 'HF-MIRROR-176',
    linkedDirectories: 'HF-MIRROR-198',
    'HF-MIRROR-051': 'HF-MIRROR-192',
    'HF-MIRROR-052': 'HF-MIRROR-193',
  },
  awaitsArbiter: {
    registerEmpty: 'HF-MIRROR-112',
    registerAbandoned: 'HF-MIRROR-113',
    registerOutdated: 'HF-MIRROR-114',
    registerChanged: 'HF-MIRROR-115',
  },
  orderRefused: {
    peerOutdated: 'HF-MIRROR-130',
    peerUnreachable: 'HF-MIRROR-131',
    peerRefuses: 'HF-MIRROR-132',
    notServing: 'HF-MIRROR-133',
    notRunning: 'HF-MIRROR-134',
    arbiterUnusable: 'HF-MIRROR-137',
  },
};

/** Returns a reason. The compiler demands a value for each placeholder of its sentence. */
export function reason<N extends Name>(name: N, ...values: Values<N>): Reason;
export function reason(name: Name, values: Reason['values'] = {}): Reason {
  const given = values['reason'];
  if (typeof given === 'object') {
    const cause = given.code === codes.badRegister ? asReason(causeOf(given)) : given;
    const code = specific[name]?.[cause.code];
    if (code !== undefined) return { code, values: { ...values, ...cause.values } };
  }
  return { code: codeOf(name), values };
}

export const asReason = (why: Why): Reason =>
  typeof why === 'string' ? reason('text', { text: why }) : why;

/** Returns the cause that a reason quotes. */
export const causeOf = ({ values: { reason: cause = '' } }: Reason): Why =>
  typeof cause === 'object' ? cause : String(cause);

/** Returns whether this is one of the named reasons, with whatever cause. */
export function isReason(why: Why, ...names: readonly Name[]): boolean {
  return hasCode(asReason(why).code, names);
}

export function hasCode(code: string, names: readonly Name[]): boolean {
  return names.some(
    (name) => code === codeOf(name) || Object.values<unknown>(specific[name] ?? {}).includes(code),
  );
}

export function isSameReason(a: Reason['values'][string] | null | undefined, b: typeof a): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || a.code !== b?.code)
    return false;
  for (const name in a.values) if (!isSameReason(a.values[name], b.values[name])) return false;
  return true;
}

/** Returns a reason and all that it quotes. */
export function withCauses(why: Reason['values'][string]): readonly Reason[] {
  return typeof why === 'object' ? [why, ...Object.values(why.values).flatMap(withCauses)] : [];
}

/** Returns the name of the check, script or rule that asks for an action. */
export function labelOf(by: Why): string {
  const label = typeof by === 'string' ? by : by.values['label'];
  return typeof label === 'string' ? label : '';
}

export const scriptFailure = (script: string, why: Why, needsOperator = false): Reason =>
  reason('scriptFailed', { script, reason: why, needsOperator });

/** Returns the refusal of an order that does not suit the state of a mirror. */
export function wrongState(
  verb: string,
  { state, readiness }: { state: string; readiness: string },
): Reason {
  if (verb === 'prim' && state === 'SECOND') return reason('alreadySecond', { readiness });
  return reason('orderRefused', { verb, reason: reason('ownState', { state, readiness }) });
}

export const isRefusedOrder = (why: Why): boolean => isReason(why, 'orderRefused', 'alreadySecond');
