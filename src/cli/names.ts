/** Finds host names in a configuration that this server cannot resolve. */
import { isIP } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { type Lookup, systemLookup } from '../system/names.ts';
import type { CheckConfig, ModuleConfig } from '../config/index.ts';
import type { ReachProblems } from '../config/reach.ts';
import { HoldfastError } from '../errors.ts';

/** The longest wait when checking a file. A name that takes longer is reported as unresolved. */
const patienceMs = 5000;

/**
 * Returns a warning for each check whose host name cannot be resolved, because such a check would
 * watch nothing.
 */
export async function unresolvedNames(
  config: Pick<ModuleConfig, 'checks'>,
  file: string,
  look: Lookup = systemLookup,
): Promise<ReachProblems> {
  const asked = config.checks.flatMap((check) =>
    hostsOf(check).map((name) => ({ name, line: check.line })),
  );
  const warnings = await Promise.all(
    asked.map(async ({ name, line }) =>
      (await isKnown(name, look))
        ? []
        : [new HoldfastError('HF-CONFIG-144', { name }, { file, line })],
    ),
  );
  return { errors: [], warnings: warnings.flat() };
}

function hostsOf(check: CheckConfig): readonly string[] {
  if (check.kind === 'splitbrain') return check.exec === 'ping' ? check.arg.split(/\s+/) : [];
  if (check.kind === 'ping') return check.addr.split(' ');
  const kinds: readonly string[] = ['tcp', 'http', 'greeting', 'module'];
  const isAsked = 'addr' in check && check.addr !== null && kinds.includes(check.kind);
  return isAsked ? [check.addr] : [];
}

async function isKnown(name: string, look: Lookup): Promise<boolean> {
  if (name === '' || isIP(name) !== 0) return true;
  const found = look(name).then(
    () => true,
    () => false,
  );
  return Promise.race([found, delay(patienceMs, false, { ref: false })]);
}
