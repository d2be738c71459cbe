/** Finds the code, the key and the next step of an alert by its id. */
import { type AlertKind, kinds, otherKind } from './kinds.ts';

export interface Described {
  readonly kind: AlertKind;
  readonly code: string;
  readonly key: string;
  readonly hint: string;
  readonly module: string | null;
  /** The name of the other server that the id names, or null. */
  readonly peer: string | null;
}

export interface Names {
  /** The name of this server. */
  readonly node: string;
  nameOf(node: number): string;
}

const placeholder = /\{(\w+)\}/g;
/** Names may contain dots; these never do. */
const narrow: Readonly<Record<string, string>> = {
  peer: '\\d+',
  number: '\\d+',
  what: '[a-z]+',
  monitor: '[^.:]+',
};

const patterns = [...kinds, otherKind].map((kind) => {
  const source = kind.id
    .replaceAll('.', '\\.')
    .replace(placeholder, (_all, name: string) => `(?<${name}>${narrow[name] ?? '.+'})`);
  return { kind, pattern: new RegExp(`^${source}$`, 's') };
});

export const codeOf = ({ number }: AlertKind): string => `HF-ALERT-${number}`;

function find(id: string): readonly [AlertKind, Readonly<Record<string, string>>] {
  for (const { kind, pattern } of patterns) {
    const found = pattern.exec(id);
    if (found !== null) return [kind, found.groups ?? {}];
  }
  return [otherKind, {}];
}

export const kindOf = (id: string): AlertKind => find(id)[0];

export function describe(id: string, names: Names): Described {
  const [kind, found] = find(id);
  const number = found['peer'];
  const peer = number === undefined ? (found['node'] ?? null) : names.nameOf(Number(number));
  const fill = (text: string): string =>
    text.replace(placeholder, (_all, name: string) => (name === 'peer' ? peer : found[name]) ?? '');
  return {
    kind,
    code: codeOf(kind),
    key: kind.shared === undefined ? `${names.node}/${id}` : fill(kind.shared),
    hint: fill(kind.hint),
    module: found['module'] ?? null,
    peer,
  };
}
