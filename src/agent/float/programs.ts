/** Runs the commands of tracks and the notify script. They start without a fork, which would delay a takeover. */
import { existsSync } from 'node:fs';
import type { ModuleConfig } from '../../config/model.ts';
import { scriptEnvironment } from '../../module/environment.ts';
import { moduleDirs } from '../../module/name.ts';
import { type Group, type GroupEnd, signalGroup, spawnGroup } from '../../module/process.ts';
import { within } from '../../system/time-limit.ts';
import type { ScriptPorts } from '../app/scripts.ts';

/** After a pause of the agent, the end of a program may be reported only just after its time limit. */
export const lateMs = 50;

export function startProgram(
  { name, user }: ModuleConfig,
  { paths, node }: ScriptPorts,
  [file, ...args]: readonly [string, ...string[]],
  more: { readonly env?: Readonly<Record<string, string>>; readonly output?: number | null },
): Group {
  const { bin } = moduleDirs(paths, name);
  const env = scriptEnvironment(paths, { name, node, vars: user?.vars ?? {} }, 'UP');
  const cwd = existsSync(bin) ? bin : '/';
  return spawnGroup(file, { args, cwd, env: { ...env, ...more.env }, output: more.output ?? null });
}

/** Resolves with null if the program exceeds its time limit. Its process group is killed then. */
export async function endOf({ pid, ended }: Group, limitMs: number): Promise<GroupEnd | null> {
  const end =
    (await within(limitMs, ended, () => null)) ?? (await within(lateMs, ended, () => null));
  if (end === null && pid !== null) signalGroup(pid, 'SIGKILL');
  return end;
}

/** Returns why a program has failed, or null if it has not. */
export function failureOf(end: GroupEnd | null): string | null {
  if (end === null) return 'it exceeded its time limit and was stopped';
  if (end.exit === 0) return null;
  return end.error ?? (end.exit === null ? `signal ${end.signal}` : `exit status ${end.exit}`);
}
