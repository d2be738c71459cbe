/** Makes a mover of a module's script `move_clients`. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { probeScript } from '../../checkers/probes.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { providedAddrsOf } from '../../config/provider.ts';
import { HoldfastError } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import { scriptTimeoutMs } from '../../module/scripts.ts';
import { whyUnstartable } from '../../module/unstartable.ts';
import { withoutSecret } from '../../provider/api.ts';
import type { Mover } from '../../provider/mover.ts';
import { executeScript, type ScriptPorts, type ScriptRun } from '../app/scripts.ts';

/** The time between SIGTERM and SIGKILL. It is short, because another holder may be at work. */
export const moveGraceMs = 500;
const questionLimitMs = 60_000;

/** What the script is told about its module. */
export type ScriptMoment = Pick<ScriptRun, 'current' | 'action' | 'variables'>;

/** Throws HF-PROVIDER-008 or -011 unless the script of a module can start. */
export function needScript(paths: ScriptPorts['paths'], module: string): void {
  const script = join(moduleDirs(paths, module).bin, 'move_clients');
  if (!existsSync(script)) throw new HoldfastError('HF-PROVIDER-008');
  const reason = whyUnstartable(script);
  if (reason !== null) throw new HoldfastError('HF-PROVIDER-011', { reason });
}

export function scriptMover(config: ModuleConfig, ports: ScriptPorts, now: ScriptMoment): Mover {
  const { name, user, provider } = config;
  const script = 'move_clients';
  const provided = providedAddrsOf(config).map(({ addr }) => addr);
  const addrs = provided.length > 0 ? provided : virtualAddrsOf(config);
  const variables = { ...now.variables, HOLDFAST_VIPS: addrs.join(' ') };

  /** Questions run like checks, so that they fill neither the journal nor the user logs. */
  async function ask(verb: string, signal: AbortSignal): Promise<string | null> {
    const module = { name, node: ports.node, vars: { ...user?.vars, ...variables } };
    const target = { paths: ports.paths, module, file: script, args: [verb], state: now.current };
    const limitMs = Math.min(scriptTimeoutMs(user, false), questionLimitMs);
    const limit = new AbortController();
    const end = (): void => limit.abort();
    const timer = setTimeout(end, limitMs);
    signal.addEventListener('abort', end);
    const said = await probeScript(target, limit.signal).finally(() => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
    });
    if (limit.signal.aborted)
      throw new Error(`${script} ${verb} did not end within ${limitMs / 1000} s`);
    return said && withoutSecret(said, now.variables?.['HOLDFAST_SECRET'] ?? '');
  }

  async function move(signal: AbortSignal): Promise<void> {
    // A missing script would count as a success, and one that is added later would never run.
    if (provided.length > 0) needScript(ports.paths, name);
    const run = { ...now, script, next: now.current, variables, force: false } as const;
    const how = { beside: true, signal, graceMs: moveGraceMs };
    const { ok, why } = await executeScript(config, ports, { ...run, ...how });
    if (!ok) throw new Error(why);
  }

  async function validate(signal: AbortSignal): Promise<void> {
    const reason = await ask('validate', signal);
    if (reason !== null) throw new HoldfastError('HF-PROVIDER-009', { reason });
  }

  return {
    subject: `the script ${script}`,
    move,
    ...(provider?.checks === true && { check: (signal) => ask('check', signal) }),
    ...(provider?.validates === true && { validate }),
  };
}
