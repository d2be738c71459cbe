/** Runs the commands of tracks and the notify script. They start without a fork, which would delay a takeover. */
import { existsSync } from 'node:fs';
import type { TrackConfig } from '../../config/float-model.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { scriptEnvironment } from '../../module/environment.ts';
import { moduleDirs } from '../../module/name.ts';
import { type Group, type GroupEnd, signalGroup, spawnGroup } from '../../module/process.ts';
import { privilegedProgram, secureFunction } from '../../module/script-security.ts';
import { within } from '../../system/time-limit.ts';
import type { ScriptPorts } from '../app/scripts.ts';

/** After a pause of the agent, the end of a program may be reported only just after its time limit. */
export const lateMs = 50;

export type ProgramPorts = Pick<ScriptPorts, 'paths' | 'node'>;

/** Returns the working directory and the environment of these programs. */
export function settingOf({ name, user }: ModuleConfig, { paths, node }: ProgramPorts) {
  const { bin } = moduleDirs(paths, name);
  const env = scriptEnvironment(paths, { name, node, vars: user?.vars ?? {} }, 'UP');
  return { cwd: existsSync(bin) ? bin : '/', env };
}

export function startProgram(
  config: ModuleConfig,
  ports: ProgramPorts | ScriptPorts,
  [file, ...args]: readonly [string, ...string[]],
  more: { readonly env?: Readonly<Record<string, string>>; readonly output?: number | null },
): Group {
  const { cwd, env } = settingOf(config, ports);
  return spawnGroup(file, { args, cwd, env: { ...env, ...more.env }, output: more.output ?? null });
}

/** The command is not an argument, or `pgrep -f` would find its own shell. */
const evaluate = 'eval "$HOLDFAST_TRACK"';
const shellOf = {
  unit: 'exec systemctl is-active --quiet -- "$HOLDFAST_TRACK"',
  root: evaluate,
  user: `exec setpriv --reuid="$1" --regid="$(id -g -- "$1")" --init-groups /bin/sh -c '${evaluate}'`,
};

/** Starts one check of a unit or a command. */
export function startTrack(
  config: ModuleConfig,
  ports: ProgramPorts,
  { kind, target, user }: TrackConfig,
): Group {
  const isSecured = kind === 'exec' && config.float?.scriptSecurity === true;
  const program = isSecured ? privilegedProgram(target, user) : null;
  const guard = program === null ? '' : `${secureFunction}; secure "$HOLDFAST_PROGRAM" || exit\n`;
  const script = shellOf[kind === 'unit' ? kind : user === null ? 'root' : 'user'];
  const env = { HOLDFAST_TRACK: guard + target, HOLDFAST_PROGRAM: program ?? '' };
  return startProgram(config, ports, ['/bin/sh', '-c', script, 'sh', user ?? ''], { env });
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
