/** Finds out, without running it, why a check or a notify script would not do its job here. */
import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import {
  type Invocation,
  invocationOf,
  privilegedProgram,
  secureFunction,
} from '../../module/script-security.ts';
import { whyUnstartable } from '../../module/unstartable.ts';
import { lookUpAccounts } from '../../system/accounts.ts';
import { execute } from '../../system/spawn.ts';
import { findKeepalivedUse, type KeepalivedUse, keepalivedUseText } from './keepalived-use.ts';
import { readScriptSources, type ScriptSource } from './script-sources.ts';

export interface Script {
  readonly command: string;
  readonly user: string | null;
  /** Addresses that nobody gets until this script has succeeded. */
  readonly gates: readonly string[];
}

interface Order {
  readonly scripts: readonly Script[];
  readonly isSecured: boolean;
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
}

export interface Examined {
  /** Each continues a sentence that begins with "the check" or "the script". */
  readonly faults: readonly string[];
  readonly use: KeepalivedUse | null;
}

/** This reads the users' files, so the agent calls it in a subprocess. */
export function examineScripts(order: Order): Promise<readonly Examined[]> {
  return Promise.all(order.scripts.map((script) => examine(script, order)));
}

async function examine({ command, user, gates }: Script, order: Order): Promise<Examined> {
  const folders = [order.cwd, ...(order.env['PATH']?.split(':') ?? [])];
  const { sources, isPartial } = readScriptSources(command, folders);
  const use = findKeepalivedUse(sources);
  const obstacle = (await obstacleOf(invocationOf(command, user), order)) ?? crLfIn(sources);
  const guarded = order.isSecured ? privilegedProgram(command, user) : null;
  const insecure = guarded && (await shell(`${secureFunction}; secure "$1"`, guarded, order));
  const asked = askedAddress(sources, gates);
  const faults = [
    use && keepalivedUseText(use),
    obstacle &&
      `cannot be executed: ${obstacle}. keepalived does without such a script, but the module takes it for a failure.`,
    insecure &&
      `is insecure, because ${insecure}. keepalived ignores it, and the module refuses to run it. Correct the owner or the mode.`,
    asked &&
      `calls ${asked}, which no server takes until this check succeeds. Let it call the server's own address.`,
    isPartial &&
      'calls too many scripts to be examined. Make sure that none of them uses keepalived.',
  ];
  return { faults: faults.flatMap((one) => one || []), use };
}

async function shell(script: string, argument: string, { cwd, env }: Order): Promise<string> {
  const { stdout, error } = await execute('/bin/sh', ['-c', script, 'sh', argument], { cwd, env });
  if (error !== null && typeof error.code !== 'number') throw error;
  return stdout.trim();
}

async function obstacleOf(
  { program, user, group }: Invocation,
  order: Order,
): Promise<string | null> {
  const gid = user === null ? '0' : await shell('id -g -- "$1"', user, order);
  if (gid === '') return `there is no user ${user}`;
  if (group !== null && (await lookUpAccounts('group', [group], { timeout: 0 })).length === 0)
    return `there is no group ${group}`;
  if (program === null) return null;
  const found = program.includes('/') ? program : await shell('command -v -- "$1"', program, order);
  if (found === '') return `there is no program ${program}`;
  // The shell has this command built in.
  if (!found.includes('/')) return null;
  const file = resolve(order.cwd, found);
  if (!existsSync(file)) return `${file} does not exist`;
  if (!statSync(file).isFile()) return `${file} is not a file`;
  const why = whyUnstartable(file);
  if (why !== null) return `${file}: ${why}`;
  if (user === null) return null;
  const account = [`--reuid=${user}`, `--regid=${group ?? gid}`, '--init-groups'];
  const { error } = await execute('setpriv', [...account, 'test', '-x', file], { env: order.env });
  return error === null ? null : `the user ${user} may not run ${file}`;
}

function crLfIn(sources: readonly ScriptSource[]): string | null {
  const found = sources.find(({ language, hasCrLf }) => language === 'shell' && hasCrLf);
  return found === undefined ? null : `the lines of ${found.file} end with CR LF, as in Windows`;
}

/** Many checks rightly call the floating address after they have found it on their own server. */
function askedAddress(sources: readonly ScriptSource[], addrs: readonly string[]): string | null {
  const lines = sources.flatMap((source) => source.lines);
  if (lines.some((line) => /\bip( +-\S+)* +a|\bifconfig\b|hostname -I/.test(line))) return null;
  const words = lines
    .filter((line) => /\b(curl|wget|nc|ping|mysql\w*|psql|redis-cli|dig)\b|\/dev\/tcp/.test(line))
    .flatMap((line) => line.match(/\d+(\.\d+){3}|[\da-f]*:[\da-f:]+/g) ?? []);
  return addrs.find((addr) => words.includes(addr)) ?? null;
}
