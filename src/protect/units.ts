/** Finds the systemd units that must move together with those that an operator has named. */
import { chooseService } from '../agent/watch/choose-service.ts';
import type { RunningService } from '../contract/agent.ts';
import { ofServer } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { readUnit, readUnits, type Unit } from './commands.ts';

const isTrigger = ({ id }: Unit): boolean => /\.(?:socket|timer|path)$/.test(id);
const isUmbrella = ({ id, field }: Unit): boolean =>
  field('Type') === 'oneshot' || id.endsWith('.target');

/** Returns the units that do the work of these, such as postfix@- for postfix. */
export const workersOf = (units: readonly Unit[]): Promise<Unit[]> =>
  readUnits(units.filter(isUmbrella).flatMap((unit) => unit.words('ConsistsOf')));

/** Accepts the names that `watch` does, and those of units that are stopped. */
export async function findUnit(name: string, services: readonly RunningService[]): Promise<Unit> {
  let unit = await readUnit(name);
  if (['', 'not-found'].includes(unit.field('LoadState'))) {
    unit = await readUnit(chooseService(services, name).unit);
  }
  const [served] = unit.words('Triggers');
  const isFront = unit.id.endsWith('.socket') && unit.field('Accept') !== 'yes';
  if (isFront && served !== undefined) return readUnit(served);
  // An umbrella would start its only worker at boot.
  const umbrellas = (await readUnits(unit.words('PartOf'))).filter(isUmbrella);
  return umbrellas.find((one) => one.words('ConsistsOf').join() === unit.id) ?? unit;
}

/**
 * Adds the active units that start one of these, or that systemd stops together with it, in the order in which they
 * can start. Throws HF-PROTECT-003.
 */
export async function withRelatives(named: readonly Unit[]): Promise<Unit[]> {
  const found = new Map(named.map((unit) => [unit.id, unit]));
  for (const unit of found.values()) {
    if (ofServer.test(unit.id)) throw new HoldfastError('HF-PROTECT-003', { unit: unit.id });
    // A socket may have a service for each connection.
    if (isTrigger(unit)) continue;
    const parts = isUmbrella(unit) ? [] : unit.words('ConsistsOf');
    const names = [...unit.words('TriggeredBy', 'RequiredBy', 'BoundBy'), ...parts];
    for (const one of await readUnits(names.filter((name) => !found.has(name)))) {
      if (one.isActive && (isTrigger(one) || one.id.endsWith('.service'))) found.set(one.id, one);
    }
  }
  // systemd refuses to start a socket whose service already runs.
  const rank = ({ id }: Unit): number => Number(!id.endsWith('.socket'));
  return [...found.values()].toSorted((a, b) => rank(a) - rank(b));
}
