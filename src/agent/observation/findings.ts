/** Turns what an application has used into risks, and into a list for people. */
import type { ModuleConfig } from '../../config/model.ts';
import type { FileRule, UsedFile } from '../../contract/observation.ts';
import type { RiskFinding } from '../../contract/protection.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { quoted } from '../../system/shell-word.ts';
import { listedUnits } from '../../checkers/listed-units.ts';
import { reportedMax } from '../../machine/inspection/links.ts';
import { isWithin } from '../../machine/places.ts';
import { belongsToServer } from '../../machine/observation/rules.ts';
import type { Entry, Usage } from '../../machine/observation/usage.ts';

/** The list has this order. */
const rules: Readonly<Record<FileRule, readonly [UsedFile['treatment'], string]>> = {
  written: ['atRisk', 'the application writes there'],
  stray: ['atRisk', 'the application writes it, in a directory of the whole server'],
  tooMany: ['atRisk', 'the application reads too many files there'],
  link: ['atRisk', "it is a user's link to another's files, which are not copied"],
  replicated: ['replicated', 'the module lists it in <replicated>'],
  otherMirror: ['replicated', 'another mirror replicates it'],
  compared: ['keptEqual', 'the module lists it in <compare>'],
  read: ['keptEqual', 'the application reads it'],
  reached: ['keptEqual', 'it was approved, or a unit or a link leads to it'],
  ignored: ['ignored', 'the module lists it in <ignore>'],
  identity: ['ignored', "it is part of the server's identity"],
  system: ['ignored', 'it belongs to the operating system or to Holdfast'],
  package: ['ignored', 'what the application reads there is as its packages ship it'],
  generated: ['ignored', 'each server generates it'],
  disposable: ['ignored', 'it is in a place for logs, caches or temporary files'],
};

export function listOf(entries: readonly Entry[]): UsedFile[] {
  return Object.entries(rules).flatMap(([rule, [treatment, text]]) =>
    entries
      .filter((one) => one.rule === rule)
      .sort((a, b) => (a.path < b.path ? -1 : 1))
      .map((one) => ({ ...one, treatment, text })),
  );
}

/** Returns why the observation of an application that serves proves nothing, or null. */
export function doubtAbout(
  config: ModuleConfig,
  usage: Usage,
  failure: string | null,
): Reason | null {
  if (failure !== null) return reason('HF-RISK-100', { reason: failure });
  // Every service at least reads its program.
  const hasService = listedUnits(config).some(
    (unit) => !/\.(?:socket|timer|path|mount)$/.test(unit),
  );
  return !usage.isComplete || (usage.isEmpty && hasService) ? reason('HF-RISK-101') : null;
}

/** `foreign` are the directories of other mirrors. */
export function findingsOf(
  config: ModuleConfig,
  { entries }: Usage,
  foreign: readonly string[] = [],
): RiskFinding[] {
  const written = config.service.mode === 'mirror' ? 'HF-RISK-102' : 'HF-RISK-103';
  const codes = { written, stray: 'HF-RISK-104', tooMany: 'HF-RISK-105' } as const;
  // A plan would refuse to replicate these, so no remedy may ask for that.
  const isShared = (path: string): boolean =>
    belongsToServer(path) || foreign.some((dir) => isWithin(dir, [path]));
  return Object.entries(codes).flatMap(([rule, code]) =>
    entries
      .filter((one) => one.rule === rule)
      .slice(0, reportedMax)
      .map(({ path }) => reason(isShared(path) ? codes.stray : code, { path: quoted(path) }))
      .map((why) => ({ reason: why, blocksSwap: false })),
  );
}

/** Says what the proof of a module has tried, and names the ignored places in which it writes. */
export function coverageOf({ ready }: ModuleConfig, { unsaved }: Usage): string {
  const tried = {
    none: 'only that its units run',
    tcp: `only that port ${ready?.port} opens`,
    greeting: `that port ${ready?.port} answers as ${ready?.protocol}`,
    http: `that port ${ready?.port} answers a request for ${ready?.path}`,
    script:
      ready?.path === 'ready' ? 'only that bin/ready succeeds' : `that bin/${ready?.path} succeeds`,
  }[ready?.kind ?? 'none'];
  const more = unsaved.length > reportedMax ? ' and elsewhere' : '';
  const places = `${unsaved.slice(0, reportedMax).join(', ')}${more}`;
  return `the proof covers ${tried}${places && `; what the application writes in ${places} is not replicated`}`;
}
