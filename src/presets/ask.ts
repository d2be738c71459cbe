/** Runs the scripts of a preset for an application that has no module yet. */
import { join } from 'node:path';
import { scriptEnvironment } from '../module/environment.ts';
import { type Finding, runFindings } from '../module/prerequisites.ts';
import { paths } from '../system/paths.ts';
import { execute } from '../system/spawn.ts';
import { packageRoot } from '../system/version.ts';
import type { Preset } from './preset.ts';

export interface Subject {
  readonly units: readonly string[];
  readonly port?: number | undefined;
  /** True on the server whose data counts. */
  readonly isServing: boolean;
}

const readyMs = 10_000;
const releaseMs = 90_000;

function environment({ units, port, isServing }: Subject): Record<string, string> {
  const vars = { SERVICES: units.join(' '), ...(port !== undefined && { PORT: String(port) }) };
  const state = isServing ? 'ALONE' : 'STOP';
  return {
    ...scriptEnvironment(paths(), { name: 'plan', node: '', vars }, state),
    HOLDFAST_ACTION: 'protect',
    // The package has presets/common.sh in the same place as the bin/ of a module.
    SAFEUSERBIN: packageRoot,
  };
}

/** Runs `inspect`. If it fails, takes too long or prints nothing, that is reported as missing. */
export async function inspectPreset(preset: Preset, subject: Subject): Promise<Finding> {
  if (!('inspect' in preset.scripts)) return { found: [], shared: [] };
  const file = join(preset.folder, 'inspect');
  const { finding, failure } = await runFindings(file, environment(subject));
  const isSilent = Object.values(finding).flat().length === 0;
  if (failure === null && !isSilent) return finding;
  const text = `${file} gave no answer: ${failure ?? 'it printed nothing that counts'}`;
  return { ...finding, found: [...finding.found, { state: 'missing', text, command: '' }] };
}

/** Runs `ready`, and returns why it fails, or null. */
export function tryReadyScript({ folder }: Preset, subject: Subject): Promise<string | null> {
  const file = join(folder, 'ready');
  return tryCheck(file, [file], subject, { cwd: folder, timeout: readyMs });
}

/** Returns the units for which `is_optional` of a preset succeeds. */
export async function optionalUnits(
  presets: readonly Preset[],
  units: readonly string[],
): Promise<string[]> {
  const optional: string[] = [];
  for (const { folder } of presets.filter(({ scripts }) => 'is_optional' in scripts)) {
    const file = join(folder, 'is_optional');
    for (const unit of units) {
      const why = await tryCheck(
        file,
        [file, unit],
        { units, isServing: true },
        { cwd: folder, timeout: readyMs },
      );
      if (why === null) optional.push(unit);
    }
  }
  return optional;
}

/** Runs `after_release`, and returns why it fails, or null. */
export function tryReleaseScript({ folder }: Preset, subject: Subject): Promise<string | null> {
  const file = join(folder, 'after_release');
  return tryCheck(file, [file], subject, { cwd: folder, timeout: releaseMs });
}

/** Runs a shell command, and returns why it fails, or null. */
export function tryCommand(command: string, subject: Subject, ms: number): Promise<string | null> {
  // Unlike Node.js, `timeout` also ends the children of the shell.
  const words = [
    'timeout',
    '-s',
    'KILL',
    `${ms / 1000}`,
    '/bin/sh',
    '-c',
    `exec </dev/null\n${command}`,
  ];
  return tryCheck('the command', words, subject, { cwd: '/', timeout: 2 * ms });
}

async function tryCheck(
  name: string,
  [file = '', ...args]: readonly string[],
  subject: Subject,
  options: { readonly cwd: string; readonly timeout: number },
): Promise<string | null> {
  const env = environment(subject);
  const { error, stdout, stderr } = await execute(file, args, { ...options, env });
  if (error === null) return null;
  const how = error.signal ? 'takes too long' : 'fails';
  return `${stdout}\n${stderr}`.trim().split('\n').at(-1) || `${name} ${how}`;
}
