/**
 * Gives each module a number, from which the port of a mirror follows. The servers tell each other their
 * numbers in the greeting, so that a module has the same one everywhere, whatever the order of installation.
 */
import type { ModuleConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { serversOf } from '../policy/mirror-endpoints.ts';
import { freeNumber } from './module-record.ts';

/** The port of the first module, as in SafeKit. Each module has four ports. */
const firstPort = 5600;
const portsEach = 4;

/** By the name of the module. `port` is null unless the server replicates that module. */
export type ModuleNumbers = Readonly<
  Record<string, { readonly number: number; readonly port: number | null }>
>;

interface Numbered {
  readonly record: { readonly value: { readonly number: number } };
  readonly hosted: { readonly config: ModuleConfig } | null;
}

/** Returns the TCP port for the replication of the module with this number. */
export function replicationPort({ rfs }: ModuleConfig, number: number): number {
  return rfs?.port ?? firstPort + (number - 1) * portsEach;
}

/** Returns the numbers of the modules that are installed on the server `me`. */
export function numbersOf(modules: ReadonlyMap<string, Numbered>, me: number): ModuleNumbers {
  const all = [...modules].map(([name, { record, hosted }]) => {
    const { number } = record.value;
    const config = hosted?.config;
    const replicates =
      config?.service.mode === 'mirror' && config.rfs !== null && serversOf(config).includes(me);
    return [name, { number, port: replicates ? replicationPort(config, number) : null }] as const;
  });
  return Object.fromEntries(all);
}

/**
 * Returns the number for a new module: the one that it has on another server if that is free here,
 * or else the lowest one that no server uses.
 */
export function chooseNumber(
  name: string,
  own: ModuleNumbers,
  others: readonly ModuleNumbers[],
): number {
  const numbers = (of: ModuleNumbers): number[] => Object.values(of).map(({ number }) => number);
  const taken = numbers(own);
  const known = others
    .flatMap((other) => (Object.hasOwn(other, name) ? (other[name] ?? []) : []))
    // A server that replicates the module comes before one that merely has it.
    .toSorted((a, b) => Number(a.port === null) - Number(b.port === null))
    .find(({ number }) => number > 0 && !taken.includes(number));
  return known?.number ?? freeNumber([...taken, ...others.flatMap(numbers)]);
}

/** Returns HF-MIRROR-014 if this server and `node` replicate a module through different ports. */
export function portsDiffer(
  module: string,
  here: ModuleNumbers,
  there: ModuleNumbers | undefined,
  node: string,
): HoldfastError | null {
  const own = here[module]?.port ?? null;
  const other = there?.[module]?.port ?? null;
  if (own === null || other === null || own === other) return null;
  return new HoldfastError('HF-MIRROR-014', { module, own, other, node });
}
