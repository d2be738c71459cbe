/** The headers in which the console's process, other servers and the command line say who asks. */

export const personHeader = 'holdfast-person';
export const roleHeader = 'holdfast-role';
export const fromHeader = 'holdfast-from';

/** Returns the headers that name a person. The name is percent-encoded. */
export function ordererHeaders(by: Orderer | null): Readonly<Record<string, string>> {
  if (by === null || by.person === '') return {};
  const person = { [personHeader]: encodeURIComponent(by.person) };
  return by.from === '' ? person : { ...person, [fromHeader]: by.from };
}

/** Who gave an order. Both are empty if they are unknown. */
export interface Orderer {
  readonly person: string;
  /** The address of the person's browser; empty for the command line. */
  readonly from: string;
}
