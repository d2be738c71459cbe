/** Lists the virtual machines that run on a server, so that somebody can choose one to protect. */
import { useEffect, useState } from 'preact/hooks';
import type { RunningGuest } from '../../../contract/protect.ts';
import { call, on } from '../../lib/api.ts';
import { link } from '../../lib/route.ts';

/** In the address of the page, this marks a guest in the place of a unit, which has no blank. */
const prefix = 'vm ';

export const guestIn = (part: string): string | undefined =>
  part.startsWith(prefix) ? part.slice(prefix.length) : undefined;

export const titleOf = (part: string): string => guestIn(part) ?? part;

export function Guests({ node }: { readonly node: string }) {
  const [guests, setGuests] = useState<readonly RunningGuest[]>([]);
  useEffect(() => {
    // An older server does not know the question, and the list of services shows any other failure.
    call<readonly RunningGuest[]>(on(node, '/guests')).then(setGuests, () => setGuests([]));
  }, [node]);
  if (guests.length === 0) return null;
  return (
    <>
      <h2>Virtual machines</h2>
      <ul class="services" aria-label={`Virtual machines on ${node}`}>
        {guests.map(({ name, module }) => (
          <li key={name}>
            <div>
              <b>{name}</b>
            </div>
            {module === null ? (
              <a
                class="button"
                aria-label={`Choose the virtual machine ${name}`}
                href={link('new', 'protect', node, prefix + name)}
              >
                Choose
              </a>
            ) : (
              <span>
                Belongs to <a href={link('modules', module)}>{module}</a>
              </span>
            )}
          </li>
        ))}
      </ul>
    </>
  );
}
