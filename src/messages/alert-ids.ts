/**
 * Writes and reads the ids of alerts. They are text because the journal, silences, the API and other
 * servers hold them. Everywhere else, the source names a kind and its values.
 */
import { alertKinds, type AlertName, type DeclaredKind, otherKind } from './alert-kinds.ts';
import { fill, placeholder, type Placeholders } from './placeholders.ts';

type Needed<Name extends AlertName> = Placeholders<(typeof alertKinds)[Name]['id']>;
type Values<Name extends AlertName> = [Needed<Name>] extends [never]
  ? []
  : [{ readonly [Key in Needed<Name>]: Key extends 'peer' | 'number' ? number : string }];

/** The kinds whose id needs nothing but the name of a module. */
export type ModuleAlertName = {
  [Name in AlertName]: [Needed<Name>, 'module'] extends ['module', Needed<Name>] ? Name : never;
}[AlertName];

export interface ParsedAlertId {
  /** Null if this version does not know the kind. */
  readonly name: AlertName | null;
  readonly kind: DeclaredKind;
  readonly values: Readonly<Partial<Record<Needed<AlertName>, string>>>;
}

export function alertId<Name extends AlertName>(name: Name, ...values: Values<Name>): string;
export function alertId(name: AlertName, values: { readonly name?: string } = {}): string {
  // A dot in the name of a monitor would hide where the name of the module ends.
  return fill(alertKinds[name].id, { ...values, name: values.name?.replaceAll('.', ':') ?? '' });
}

/** The values that are not arbitrary names, which may contain dots. */
const narrow: Readonly<Record<string, string>> = {
  peer: '\\d+',
  number: '\\d+',
  what: '[a-z]+',
  monitor: '[^.:]+',
};

const patterns = Object.entries(alertKinds).map(([name, kind]) => {
  const source = kind.id
    .replaceAll('.', '\\.')
    .replace(placeholder, (_all, key: string) => `(?<${key}>${narrow[key] ?? '.+'})`);
  return { name: name as AlertName, kind, pattern: new RegExp(`^${source}$`, 's') };
});

/** Every status asks about each open alert for each module, so the answers are kept. */
const known = new Map<string, readonly ParsedAlertId[]>();
const knownMax = 1024;

function readingsOf(id: string): readonly ParsedAlertId[] {
  const readings =
    known.get(id) ??
    patterns.flatMap(({ name, kind, pattern }) => {
      const found = pattern.exec(id);
      return found === null ? [] : { name, kind, values: { ...found.groups } };
    });
  if (known.size >= knownMax) known.clear();
  known.set(id, readings);
  return readings;
}

/** `modules` are the installed ones. They decide if a name with dots allows several readings. */
export function parseAlertId(id: string, modules: readonly string[] = []): ParsedAlertId {
  const readings = readingsOf(id);
  const installed = readings.find(({ values }) => modules.includes(values.module ?? ''));
  return installed ?? readings[0] ?? { name: null, kind: otherKind, values: {} };
}

export function isAlert(id: string, ...names: readonly AlertName[]): boolean {
  const { name } = parseAlertId(id);
  return name !== null && names.includes(name);
}

/** Returns whether an id of whatever kind begins like those of a module. */
export const isUnderModule = (id: string, module: string): boolean =>
  id.startsWith(`module.${module}.`);

export const topicOf = ({ topic, id }: DeclaredKind): string => topic ?? id;
