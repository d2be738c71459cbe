/** Shortcuts: single keys, and pairs such as `g o`. They do nothing while somebody types. */
import { go, link } from './route.ts';

const places: Readonly<Record<string, readonly string[]>> = {
  o: [],
  a: ['alerts'],
  t: ['activity'],
  c: ['cluster'],
  d: ['detection'],
  p: ['people'],
};

/** What the help shows. */
export const shortcuts: readonly (readonly [string, string])[] = [
  ['/', 'Search modules, servers and pages'],
  ['j  k', 'Next or previous row'],
  ['Enter', 'Open it'],
  ['g o', 'Overview'],
  ['g a', 'Alerts'],
  ['g t', 'Activity'],
  ['g c', 'Cluster'],
  ['g d', 'Detection'],
  ['g p', 'People'],
  ['?', 'This help'],
];

function isTyping(target: EventTarget | null): boolean {
  return (
    target instanceof HTMLElement && target.closest('input, textarea, select, dialog') !== null
  );
}

/** Moves the focus between the elements marked with `data-row`. */
function step(by: number): void {
  const rows = [...document.querySelectorAll<HTMLElement>('[data-row]')];
  const at = rows.findIndex((row) => row === document.activeElement);
  const next = at < 0 ? (by > 0 ? 0 : rows.length - 1) : at + by;
  rows[Math.min(Math.max(next, 0), rows.length - 1)]?.focus();
}

/** Handles all shortcuts until the returned function is called. */
export function listenToKeys(actions: Readonly<Record<string, () => void>>): () => void {
  let isGoing = false;
  const onKey = (event: KeyboardEvent): void => {
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event.target)) return;
    const { key } = event;
    const target = isGoing ? places[key] : undefined;
    isGoing = key === 'g';
    if (target !== undefined) go(link(...target));
    else if (key === 'j') step(1);
    else if (key === 'k') step(-1);
    else if (actions[key] !== undefined) {
      event.preventDefault();
      actions[key]();
    }
  };
  document.addEventListener('keydown', onKey);
  return () => document.removeEventListener('keydown', onKey);
}
