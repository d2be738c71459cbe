/** Finds the systemd units that a module lists in SERVICES, and gives each of them a monitor. */
import { checkResource } from './checker.ts';
import { procResource } from './procs.ts';
import type { UnitCare } from './units.ts';
import type { ModuleConfig } from '../config/model.ts';

/** No line of userconfig.xml has this number. */
const impliedLine = 0;

const shortName = (unit: string): string => unit.replace(/\.service$/, '');

/** Returns the units in SERVICES. Modules of SafeKit separate them with commas. A pattern names no particular unit. */
export function listedUnits({ user }: ModuleConfig): readonly string[] {
  const words = (user?.vars['SERVICES'] ?? '').split(/[\s,]+/);
  return [...new Set(words.filter((word) => /^[\w:.@\\-]+$/.test(word)).map(shortName))];
}

/** Returns the monitors of units, from `<check>` and from `<errd>`. */
function monitorsOf({ checks, errd }: ModuleConfig) {
  const procs = (errd?.procs ?? []).filter(({ service }) => service);
  return [
    ...checks.flatMap((one) =>
      one.kind === 'unit'
        ? [{ ...one, unit: shortName(one.unit), resource: checkResource(one) }]
        : [],
    ),
    ...procs.map((one) => ({ ...one, unit: shortName(one.name), resource: procResource(one) })),
  ];
}

/** Returns the listed units that must not run on a secondary: all but those that a monitor expects there. */
export function primaryUnits(config: ModuleConfig): readonly string[] {
  // `both` is the default, so without an action it may not be meant.
  const expected = monitorsOf(config).filter(({ when, action }) =>
    when === 'both' ? action !== 'noaction' : when !== 'prim' && when !== 'custom',
  );
  return listedUnits(config).filter((unit) => !expected.some((one) => one.unit === unit));
}

/** Adds a `<unit>` for each listed unit that has no monitor while the application runs. */
export function withListedUnits(config: ModuleConfig): ModuleConfig {
  const monitors = monitorsOf(config).filter(({ when }) => ['pre', 'prim', 'both'].includes(when));
  const checks = [...config.checks];
  for (const unit of listedUnits(config)) {
    if (monitors.some((one) => one.unit === unit)) continue;
    const taken = checks.map(checkResource);
    let ident = unit.replace(/[^\w-]/g, '-');
    while (taken.includes(`unit.${ident}`)) ident += '_';
    checks.push({
      kind: 'unit',
      ident,
      unit,
      when: 'prim',
      action: 'restart',
      failures: 1,
      delayMs: 0,
      onTimeout: 'fail',
      repair: null,
      line: impliedLine,
    });
  }
  return { ...config, checks };
}

/** Returns how the monitor of a unit treats it. `mayAct` is false on a secondary, and while no action can follow. */
export function careOf(config: ModuleConfig, resource: string, mayAct: boolean): UnitCare {
  const {
    unit = '',
    action,
    when,
    line,
  } = monitorsOf(config).find((one) => one.resource === resource) ?? {};
  const restarts = when !== 'pre' && (action === 'restart' || action === 'stopstart');
  return {
    isListed: listedUnits(config).includes(unit),
    isImplied: line === impliedLine,
    isPatient: mayAct && restarts,
  };
}
