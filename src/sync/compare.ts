/** Decides for each path whether it is copied, from both servers' files and their baselines. */
import { dirname, resolve } from 'node:path';
import * as z from 'zod';
import { isWithin } from '../machine/places.ts';
import { stepsTo } from '../machine/observation/learned.ts';
import { differInKind, Entry, fingerprintOf, Path } from './entry.ts';
import type { Mentions } from './mentions.ts';

/**
 * Each path as a server had it when it last agreed with another one. The serial counts those
 * agreements, so that a member of a farm that has missed one is known to be behind.
 */
export const Baseline = z.record(z.string(), z.object({ print: z.string(), serial: z.int() }));
export type Baseline = z.infer<typeof Baseline>;

export interface FoundEntry extends Entry, Mentions {
  /** `needed`: it merely has to exist. `compiled`: each server may have made it from its source. */
  readonly role?: 'needed' | 'compiled' | undefined;
  /** True for a compiled program or library. */
  readonly isProgram?: boolean | undefined;
}

export interface Side {
  readonly files: Readonly<Record<string, FoundEntry>>;
  /** Paths that are left alone, such as the files that only their packages change. */
  readonly excluded: readonly string[];
  readonly baseline: Baseline;
  readonly architecture?: string | undefined;
  /** The files of other modules that serve there. No rehearsal tries a change with those. */
  readonly inUse?: readonly string[] | undefined;
}

/** `roots` are the trees that both servers have read, and outside which nothing is known. */
type Source = Side & { readonly roots: readonly string[] };

export const FileChange = z.object({
  path: Path,
  before: Entry.nullable(),
  after: Entry.nullable(),
  isAdapted: z.boolean(),
});
export type FileChange = z.infer<typeof FileChange>;

export interface Choices {
  readonly overwrite?: boolean | undefined;
  readonly copy?: readonly string[] | undefined;
  readonly adapt?: readonly string[] | undefined;
}

export interface HeldFile {
  readonly path: string;
  readonly cause:
    | 'bothEdited'
    | 'targetEdited'
    | 'namesServer'
    | 'madeForServer'
    | 'otherKind'
    | 'otherArchitecture'
    | 'inUse'
    | 'unapproved'
    | 'hasSecrets'
    | 'accessSetting'
    | 'userLink'
    | 'hardLink';
  /** The name or the address that it contains, or where a link leads. */
  readonly name?: string | undefined;
}

export interface Comparison {
  /** A directory comes before its files. */
  readonly changes: FileChange[];
  readonly held: HeldFile[];
  /** Files that differ as they should, because each names its own server. */
  readonly equivalent: string[];
  /** All paths in which the servers agree already. */
  readonly agreed: string[];
}

type Outcome = 'equal' | 'equivalent' | 'skipped' | 'copy' | 'adapt' | HeldFile['cause'];

/** Returns whether a server has edited a path since the last agreement, or null without one. */
function wasEdited({ files, baseline }: Side, path: string): boolean | null {
  const agreed = baseline[path];
  return agreed === undefined ? null : agreed.print !== fingerprintOf(files[path]);
}

/** Returns what would be lost if the target's version were replaced, or null if nothing. */
function lossAt(path: string, source: Side, target: Side): HeldFile['cause'] | null {
  const [ours, theirs] = [source.files[path], target.files[path]];
  const [own, other] = [source.baseline[path], target.baseline[path]];
  const loss = wasEdited(source, path) === true ? 'bothEdited' : 'targetEdited';
  if (other !== undefined && other.serial > (own?.serial ?? Infinity)) return loss;
  // The target may have crashed between a change and the note of it.
  if (own?.print === fingerprintOf(theirs)) return null;
  if (other !== undefined) return wasEdited(target, path) ? loss : null;
  if (theirs === undefined) return null;
  if (ours === undefined) return 'targetEdited';
  // A file in a directory that was agreed on is new on both sides. Otherwise, only the times tell.
  if (target.baseline[path.slice(0, path.lastIndexOf('/'))] !== undefined) return 'bothEdited';
  return theirs.modifiedMs > ours.modifiedMs ? 'targetEdited' : null;
}

/** Decides by the servers' names alone. Lines with names that stay as they are need no question. */
function wayOf(path: string, ours: Mentions, theirs: Mentions, choices: Choices): Outcome {
  const isAdaptable = ours.adaptedContent !== undefined;
  if (isWithin(path, choices.copy ?? [])) return 'copy';
  if (isWithin(path, choices.adapt ?? []) && (isAdaptable || ours.own === undefined))
    return isAdaptable ? 'adapt' : 'copy';
  if (ours.lines === theirs.lines) return 'copy';
  if (ours.lines !== undefined && ours.adaptedLines === theirs.lines) {
    if (isAdaptable) return 'adapt';
    if (ours.isSelfSigned && theirs.isSelfSigned) return 'equivalent';
  }
  // A certificate that a package has generated for the target gives way to a real one.
  if (ours.own === undefined && (theirs.own === undefined || theirs.isSelfSigned)) return 'copy';
  return isAdaptable || (ours.own ?? ours.publicKey) === undefined
    ? 'namesServer'
    : 'madeForServer';
}

const adapted = (entry: FoundEntry): Entry => ({ ...entry, content: entry.adaptedContent ?? '' });

function outcomeAt(path: string, source: Side, target: Side, choices: Choices): Outcome {
  const [ours, theirs] = [source.files[path], target.files[path]];
  if (ours?.role === 'needed' && theirs !== undefined) return 'skipped';
  if (fingerprintOf(ours) === fingerprintOf(theirs)) return 'equal';
  if (differInKind(ours, theirs)) return 'otherKind';
  const isMixed = (source.architecture ?? target.architecture) !== target.architecture;
  if (isMixed && (ours?.isProgram || theirs?.isProgram) && !isWithin(path, choices.copy ?? []))
    return 'otherArchitecture';
  if (ours?.role === 'compiled') return !theirs || wasEdited(source, path) ? 'copy' : 'equal';
  if (ours === undefined && theirs?.kind === 'directory') return 'skipped';
  // A file that was agreed on may be deleted, whatever names it contains.
  const isDeleted = ours === undefined && wasEdited(target, path) === false;
  const way = isDeleted ? 'copy' : wayOf(path, ours ?? {}, theirs ?? {}, choices);
  if (way === 'equivalent') return way;
  if (way === 'adapt' && ours && fingerprintOf(adapted(ours)) === fingerprintOf(theirs))
    return 'equivalent';
  if (way !== 'copy' && way !== 'adapt') return way;
  const isChosen = isWithin(path, [...(choices.copy ?? []), ...(choices.adapt ?? [])]);
  // Whoever answers the question about a file that was never agreed on has decided to replace it.
  if (choices.overwrite || (isChosen && target.baseline[path] === undefined)) return way;
  return lossAt(path, source, target) ?? way;
}

const isChange = (outcome?: Outcome): boolean => outcome === 'copy' || outcome === 'adapt';

/** Keeps together what works only together. */
function joinRelated(outcomes: Map<string, Outcome>, source: Side, target: Side): void {
  const files = Object.entries(source.files);
  const certificates = files.filter(([, one]) => one.isSelfSigned !== undefined);
  for (const [path, { role, publicKey, isSelfSigned }] of files) {
    const own = outcomes.get(path);
    if (role === 'compiled') {
      const ofText = outcomes.get(path.replace(/\.\w+$/, ''));
      if (ofText !== 'equal') outcomes.set(path, ofText === 'copy' ? 'copy' : 'skipped');
    }
    if (publicKey === undefined || isSelfSigned !== undefined || own === 'equal') continue;
    const [certificate = ''] = certificates.find(([, one]) => one.publicKey === publicKey) ?? [];
    const theirs = outcomes.get(certificate) ?? 'equal';
    if (theirs === 'equal') continue;
    if (!isChange(theirs)) outcomes.set(path, theirs === 'equivalent' ? theirs : 'skipped');
    else if (wasEdited(target, path) !== true) outcomes.set(path, 'copy');
    else if (!isChange(own)) outcomes.set(certificate, 'skipped');
  }
  const below = (folder: string) => [...outcomes].filter(([one]) => one.startsWith(`${folder}/`));
  for (const [path, outcome] of [...outcomes].reverse()) {
    if (outcome === 'otherKind') for (const [one] of below(path)) outcomes.set(one, 'skipped');
    if (source.files[path] !== undefined || target.files[path]?.kind !== 'directory') continue;
    // A directory goes with its last file.
    const inside = below(path);
    if (inside.length > 0 && inside.every(([, one]) => one === 'copy')) outcomes.set(path, 'copy');
  }
}

/** Holds back each difference that nobody has approved, and the folders that only those need. */
function withhold(
  outcomes: Map<string, Outcome>,
  source: Source,
  isAllowed: (path: string) => boolean,
): void {
  const needless = new Set(source.roots.filter((path) => !isAllowed(path)).flatMap(stepsTo));
  const used = new Set<string>();
  for (const [path, outcome] of outcomes) {
    if (['equal', 'equivalent', 'skipped'].includes(outcome)) continue;
    const isHeld = !isAllowed(path);
    if (isHeld) outcomes.set(path, 'unapproved');
    const { role } = source.files[path] ?? {};
    if (isHeld || (role === 'needed' && needless.has(path))) continue;
    for (const folder of stepsTo(path)) used.add(folder);
  }
  // A link that works must not be switched to something that does not arrive.
  for (const [path, outcome] of outcomes) {
    const link = source.files[path];
    if (link?.kind !== 'link' || !isChange(outcome)) continue;
    if (outcomes.get(resolve(dirname(path), link.content)) === 'unapproved')
      outcomes.set(path, 'skipped');
  }
  for (const folder of needless)
    if (!used.has(folder) && source.files[folder]?.role === 'needed')
      outcomes.set(folder, 'skipped');
}

export function compare(
  source: Source,
  target: Side,
  choices: Choices,
  isAllowed: (path: string) => boolean = () => true,
): Comparison {
  const gone = Object.keys(source.baseline).filter(
    (path) => !source.files[path] && isWithin(path, source.roots),
  );
  const excluded = new Set([...source.excluded, ...target.excluded]);
  const paths = [...Object.keys({ ...source.files, ...target.files }), ...gone]
    .filter((path) => !excluded.has(path))
    .sort();
  const outcomes = new Map(paths.map((path) => [path, outcomeAt(path, source, target, choices)]));
  joinRelated(outcomes, source, target);
  for (const [path, outcome] of outcomes)
    if (isChange(outcome) && isWithin(path, target.inUse ?? [])) outcomes.set(path, 'inUse');
  withhold(outcomes, source, isAllowed);
  const result: Comparison = { changes: [], held: [], equivalent: [], agreed: [] };
  for (const [path, outcome] of outcomes) {
    const [after = null, before = null] = [source.files[path], target.files[path]];
    if (outcome === 'equivalent') result.equivalent.push(path);
    if (outcome === 'equal' || outcome === 'equivalent') result.agreed.push(path);
    else if (outcome === 'copy') result.changes.push({ path, before, after, isAdapted: false });
    else if (outcome === 'adapt')
      result.changes.push({ path, before, after: after && adapted(after), isAdapted: true });
    else if (outcome !== 'skipped')
      result.held.push({ path, cause: outcome, name: after?.own ?? before?.own });
  }
  const hasConflict = result.held.some(({ cause }) => cause === 'bothEdited');
  return hasConflict ? { ...result, changes: [] } : result;
}

/** Returns what each server must add to its baseline, once `applied` has reached the target. */
export function agreements(
  source: Side,
  target: Side,
  agreed: readonly string[],
  applied: readonly FileChange[],
): { source: Baseline; target: Baseline } {
  const next: ReturnType<typeof agreements> = { source: {}, target: {} };
  const unchanged = agreed.map((path) => ({ path, after: target.files[path] }));
  for (const { path, after } of [...unchanged, ...applied]) {
    if (source.files[path]?.role === 'needed') continue;
    const [own, other] = [source.baseline[path], target.baseline[path]];
    const [ours, theirs] = [fingerprintOf(source.files[path]), fingerprintOf(after)];
    const highest = Math.max(own?.serial ?? 0, other?.serial ?? 0);
    const isKnown =
      (own?.print === ours && own.serial === highest) ||
      (other?.print === theirs && other.serial === highest);
    const serial = isKnown ? highest : highest + 1;
    if (own?.print !== ours || own.serial !== serial) next.source[path] = { print: ours, serial };
    if (other?.print !== theirs || other.serial !== serial)
      next.target[path] = { print: theirs, serial };
  }
  return next;
}
