/**
 * The place in the console is the fragment of the address, such as `#/modules/db/log`. It never reaches a
 * server, and works below any path.
 */
import { signal } from '@preact/signals';

export interface Place {
  /** The parts between the slashes, decoded. */
  readonly parts: readonly string[];
  readonly query: URLSearchParams;
}

export function parsePlace(fragment: string): Place {
  const [path = '', query = ''] = fragment.replace(/^#\/?/, '').split('?');
  const parts = path.split('/').filter((part) => part !== '');
  return { parts: parts.map(decoded), query: new URLSearchParams(query) };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** Returns a link to a place, such as `link('modules', 'db', 'log')`. */
export function link(...parts: readonly string[]): string {
  return `#/${parts.map(encodeURIComponent).join('/')}`;
}

export const place = signal<Place>(parsePlace(location.hash));

export function go(fragment: string): void {
  location.hash = fragment;
}

addEventListener('hashchange', () => {
  place.value = parsePlace(location.hash);
  // A new page begins at its top, with its heading in focus for screen readers.
  scrollTo(0, 0);
  const before = document.activeElement;
  requestAnimationFrame(() => {
    // Somebody who types quickly has already moved the focus on the new page.
    const now = document.activeElement;
    if (now === before || now === document.body) document.querySelector<HTMLElement>('h1')?.focus();
  });
});
