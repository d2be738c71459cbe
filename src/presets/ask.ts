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
export async function tryReadyScript({ folder }: Preset, subject: Subject): Promise<string | null> {
  const options = { env: environment(subject), cwd: folder, timeout: readyMs };
  const { error, stdout, stderr } = await execute(join(folder, 'ready'), [], options);
  if (error === null) return null;
  return `${stdout}\n${stderr}`.trim().split('\n').at(-1) || `${join(folder, 'ready')} fails`;
}
