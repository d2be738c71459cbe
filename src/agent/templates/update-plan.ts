/** Decides what an update does with each file of a module. It reads and writes nothing. */
import { basename } from 'node:path';
import { mergeConfig, type MergedConfig } from '../../config/merge.ts';
import { elementsIn, spell, valueIn } from '../../config/spelling.ts';
import { HoldfastError } from '../../errors.ts';
import type { FileUpdate } from '../../contract/module-update.ts';
import {
  closestIn,
  lacksRequests,
  type Files,
  type TemplateVersion,
  userconfig,
  watchTemplate,
} from './history.ts';
import { mergeLines } from './merge.ts';

export interface Situation {
  readonly name: string;
  readonly installed: Files;
  /** The paths that must not be written: links, and whatever is not a short text. */
  readonly fixed: ReadonlySet<string>;
  /** The configuration in force, which the file may be ahead of. */
  readonly inForce: string | null;
  readonly origin: TemplateVersion;
  readonly present: TemplateVersion;
  /** All known versions of the template, oldest first. */
  readonly versions: readonly TemplateVersion[];
}

export interface Step extends Omit<FileUpdate, 'diff'> {
  /** The new text; for a file that is kept, that of the template. Null if there is none. */
  readonly text: string | null;
}

export interface Plan {
  readonly steps: readonly Step[];
  readonly inForce: string | null;
  readonly available: boolean;
  readonly errors: readonly HoldfastError[];
}

/** The scripts of a template need its functions, so this file is merged rather than kept. */
const moduleLibrary = 'bin/common.sh';

/** Whether a farm fails open is decided at its installation, and no update changes that. */
const configOf = ({ files }: TemplateVersion): string =>
  (files[userconfig] ?? '').replace(' fail_open="on"', '');

/** `amend` makes further changes to userconfig.xml. */
export function planUpdate(situation: Situation, amend = (xml: string) => xml): Plan {
  const { name, installed, origin, present } = situation;
  const merge = (xml: string): MergedConfig | null =>
    mergeConfig(configOf(origin), amend(xml), configOf(present), origin.template === watchTemplate);
  const paths = Object.keys({ ...origin.files, ...present.files }).filter(
    (path) => path !== userconfig,
  );
  const steps = paths.sort().flatMap((path) => stepFor(path, situation) ?? []);
  const errors = lacking(name, moduleLibrary, { installed, present: present.files, steps });
  const merged = merge(installed[userconfig] ?? '');
  const untried = lacksRequests(installed[userconfig] ?? null) ? checkNotes(merged?.xml ?? '') : [];
  const isMerged = merged?.xml !== installed[userconfig];
  if (merged === null) errors.push(new HoldfastError('HF-MODULE-052', { name }));
  else if (isMerged || merged.notes.length + untried.length > 0) {
    steps.push({
      path: userconfig,
      action: isMerged ? 'merged' : 'kept',
      text: merged.xml,
      notes: [...merged.notes, ...untried],
    });
  }
  const inForce =
    situation.inForce === null ? null : (merge(situation.inForce)?.xml ?? situation.inForce);
  const isNews = ({ action, path }: Step): boolean =>
    action !== 'kept' || origin.files[path] !== present.files[path];
  return {
    steps,
    inForce,
    errors,
    available: isMerged || inForce !== situation.inForce || steps.some(isNews),
  };
}

/** Says why the update of a module of `protect` has brought no real request. */
function checkNotes(xml: string): string[] {
  if (lacksRequests(xml))
    return ['Its checks can only be improved while the application runs. Repeat the update then.'];
  const [gate] = elementsIn(spell(xml), 'ready');
  if (gate === undefined || valueIn(gate, 'kind') !== 'tcp') return [];
  const remedy = 'Give <ready> one, such as kind="http" path="/health".';
  return [`The application answers no known request, so it could hang unnoticed. ${remedy}`];
}

function stepFor(
  path: string,
  { installed, fixed, origin, present, versions }: Situation,
): Step | null {
  const [own, text = null] = [installed[path], present.files[path]];
  if ((own ?? null) === text) return null;
  const step = (action: Step['action'], ...notes: string[]): Step => ({
    path,
    action,
    text,
    notes,
  });
  const isOriginal = (file: string): boolean =>
    !fixed.has(file) && versions.some(({ files }) => files[file] === installed[file]);
  if (own === undefined)
    return path in origin.files ? step('kept', 'You have removed it.') : step('added');
  if (text === null) {
    const isUsed = Object.entries(installed).some(
      ([file, content]) => !isOriginal(file) && content.includes(basename(path)),
    );
    return isOriginal(path) && !isUsed
      ? step('removed')
      : step('kept', 'The template no longer has it.');
  }
  if (isOriginal(path)) return step('replaced');
  // A file that an earlier update has kept is older than the rest of the module.
  const base =
    closestIn(
      path,
      installed,
      versions.filter(({ files }) => path in files),
    )?.files[path] ?? '';
  if (base === text) return step('kept');
  const isMergeable = path === moduleLibrary && !fixed.has(path) && origin.files[path] !== text;
  const merged = isMergeable ? mergeLines(base, own, text) : null;
  if (merged !== null && merged !== own) return { ...step('merged'), text: merged };
  return step('kept', 'The template has changed too. Take over what you need from the difference.');
}

interface Changes {
  readonly installed: Files;
  readonly present: Files;
  readonly steps: readonly Step[];
}

/** The names with which scripts have left root, or guarded its work, since version 0.4.0. */
const safeguard = /\b(use_unit|service_account|user_or_nobody|look_as|(enter|make)_folder)\b/;

/** Returns the scripts that lack the safeguards of their new versions, even if an update keeps them. */
export const unsafeScripts = ({ installed, steps }: Omit<Changes, 'present'>): string[] =>
  steps
    .filter(
      ({ path, action }) => path.startsWith('bin/') && (path in installed || action === 'added'),
    )
    .filter(
      ({ path, text }) => safeguard.test(text ?? '') && !safeguard.test(installed[path] ?? ''),
    )
    .map(({ path }) => path);

const functionsOf = (script = ''): readonly string[] =>
  Array.from(script.matchAll(/^[ \t]*(\w+) *\(\)/gm), ([, name = '']) => name);

/** Returns an error for each script that would call a function that no longer exists, or not yet. It would fail at the next takeover. */
export function lacking(
  name: string,
  library: string,
  { installed, present, steps }: Changes,
): HoldfastError[] {
  const after = { ...installed };
  for (const { path, action, text } of steps) if (action !== 'kept') after[path] = text ?? '';
  return Object.entries(after).flatMap(([script, text]) => {
    const code = text.replace(/(^|\s)#.*/g, '');
    if (!script.startsWith('bin/') || !code.includes(basename(library))) return [];
    const expected = text === present[script] ? present[library] : installed[library];
    const defined = [...functionsOf(after[library]), ...functionsOf(text)];
    const words = new Set(code.split(/\W+/));
    const functions = functionsOf(expected)
      .filter((one) => words.has(one) && !defined.includes(one))
      .join(', ');
    return functions === ''
      ? []
      : [new HoldfastError('HF-MODULE-051', { name, script, library, functions })];
  });
}
