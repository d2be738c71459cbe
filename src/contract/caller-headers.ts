/** The headers in which the console's process, other servers and the command line say who asks. */
import type { Orderer } from '../agent/history/order-context.ts';

export const personHeader = 'holdfast-person';
export const roleHeader = 'holdfast-role';
export const fromHeader = 'holdfast-from';

/** Returns the headers that name a person. The name is percent-encoded. */
export function ordererHeaders(by: Orderer | null): Readonly<Record<string, string>> {
  if (by === null || by.person === '') return {};
  const person = { [personHeader]: encodeURIComponent(by.person) };
  return by.from === '' ? person : { ...person, [fromHeader]: by.from };
}
