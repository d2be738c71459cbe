/** Makes the module that watches a service, for the command and for the console. */
import type { RunningService } from '../../contract/agent.ts';
import { HoldfastError } from '../../errors.ts';
import { tryReadyScript } from '../../presets/ask.ts';
import { presetOf, readPresets } from '../../presets/catalogue.ts';
import { presetFiles, templateWith } from '../../presets/module-files.ts';
import { userconfig } from '../templates/history.ts';
import { choosePortChecks, type PortWishes } from './port-checks.ts';
import { type HealthCheck, moduleXml } from '../templates/service-module.ts';

/** Throws HF-CLI-034, -035. */
export async function designWatch(
  service: RunningService & { readonly unit: string },
  wishes: PortWishes,
) {
  const { unit, main, ports } = service;
  const preset = presetOf(await readPresets(), unit, main.name);
  const hasRequest = (preset?.checks ?? wishes.http ?? wishes.greeting) !== null;
  // The script of an application that stays on all servers asks for its role in a mirror.
  const hasScript = preset !== undefined && 'ready' in preset.scripts && !preset.everywhere;
  const scripted = hasScript && !hasRequest ? [preset] : [];
  const port = scripted.length === 0 ? undefined : (wishes.ports?.[0] ?? ports[0]?.port);
  const checks: HealthCheck[] = [...(await choosePortChecks(service, wishes))];
  for (const one of scripted) {
    const reason = await tryReadyScript(one, { units: [unit], port, isServing: true });
    if (reason !== null) throw new HoldfastError('HF-CLI-035', { unit, reason });
    checks.push({ kind: 'script', preset: one.name });
  }
  const xml = moduleXml(unit, checks, port);
  const files = { [userconfig]: xml, ...(await presetFiles(scripted, false)) };
  return { checks, xml, archive: await templateWith('light', files) };
}
