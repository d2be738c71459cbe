/** Finds the code, the key and the next step of an alert by its id. */
import { fill } from '../messages/placeholders.ts';
import { parseAlertId } from '../messages/alert-ids.ts';
import type { AlertKind } from '../messages/alert-kinds.ts';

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

export const codeOf = ({ number }: AlertKind): string => `HF-ALERT-${number}`;

export const kindOf = (id: string): AlertKind => parseAlertId(id).kind;

export function describe(id: string, names: Names): Described {
  const { kind, values } = parseAlertId(id);
  const peer =
    values.peer === undefined ? (values.node ?? null) : names.nameOf(Number(values.peer));
  const named = { ...values, peer: peer ?? '' };
  return {
    kind,
    code: codeOf(kind),
    key: kind.shared === undefined ? `${names.node}/${id}` : fill(kind.shared, named),
    hint: fill(kind.hint, named),
    module: values.module ?? null,
    peer,
  };
}
