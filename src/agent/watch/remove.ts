/** Ends the watching of a service. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Agent } from '../../contract/agent.ts';
import { HoldfastError } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import type { Paths } from '../../system/paths.ts';

/**
 * Removes a module without stopping its application: the stop scripts of these modules do nothing while a file says
 * so. Throws HF-CLI-036 if the module has other scripts.
 */
export async function removeOnly(
  agent: Pick<Agent, 'command' | 'uninstallModule'>,
  paths: Paths,
  module: string,
): Promise<void> {
  const { bin } = moduleDirs(paths, module);
  const script = await readFile(join(bin, 'stop_both'), 'utf8').catch(() => '');
  if (!script.includes('$SAFEUSERVAR/leave')) throw new HoldfastError('HF-CLI-036', { module });
  await leaveRunning(paths, module, true);
  try {
    await agent.command(module, 'stop');
    await agent.uninstallModule(module);
  } catch (error) {
    await leaveRunning(paths, module, false);
    throw error;
  }
}

/** While this is on, the stop script of a light module leaves its application running. */
export async function leaveRunning(paths: Paths, module: string, isOn: boolean): Promise<void> {
  const { userVar } = moduleDirs(paths, module);
  const leave = join(userVar, 'leave');
  if (!isOn) return rm(leave, { force: true });
  await mkdir(userVar, { recursive: true });
  await writeFile(leave, '');
}
