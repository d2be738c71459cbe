/**
 * What somebody has typed but not sent yet. It outlives moving to another page and a new login of the same person.
 * Drafts without secrets also outlive a reload of the page.
 */
import { useState } from 'preact/hooks';
import { session } from './session.ts';

const drafts = new Map<string, unknown>();

/** Drafts belong to a person, because somebody else may log in on the same page. */
const keyOf = (name: string): string => `draft ${session.value?.person ?? ''} ${name}`;

export interface DraftOptions<T> {
  /** Returns what may be stored in the browser, without passwords. Nothing is stored by default. */
  readonly storable?: (draft: T) => T;
}

function read<T>(key: string): T | undefined {
  if (drafts.has(key)) return drafts.get(key) as T;
  try {
    return (JSON.parse(sessionStorage.getItem(key) ?? 'null') as T | null) ?? undefined;
  } catch {
    return undefined;
  }
}

function write<T>(key: string, draft: T | undefined, storable: DraftOptions<T>['storable']): void {
  if (draft === undefined) drafts.delete(key);
  else drafts.set(key, draft);
  if (storable === undefined) return;
  try {
    if (draft === undefined) sessionStorage.removeItem(key);
    else sessionStorage.setItem(key, JSON.stringify(storable(draft)));
  } catch {
    // The browser may refuse to store anything. The draft then lives as long as the page.
  }
}

/**
 * Returns the draft with this name, or undefined, a function that replaces or removes it, and one that reads it
 * again later.
 */
export function useDraft<T>(
  name: string,
  { storable }: DraftOptions<T> = {},
): readonly [T | undefined, (next: T | undefined) => void, () => T | undefined] {
  const key = keyOf(name);
  const [, redraw] = useState(0);
  const set = (next: T | undefined): void => {
    write(key, next, storable);
    redraw((count) => count + 1);
  };
  return [read<T>(key), set, () => read<T>(key)];
}

/** Browsers ask before they close or reload the page while this is true. */
let unsaved = 0;
addEventListener('beforeunload', (event) => {
  if (unsaved > 0) event.preventDefault();
});

/** Returns a function that ends the warning. */
export function warnBeforeClosing(): () => void {
  unsaved += 1;
  return () => {
    unsaved -= 1;
  };
}

const secretName = /PASS|SECRET|TOKEN|KEY/i;

/** Returns the values without those that are secrets according to their names. */
export function withoutSecrets(
  values: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(values).filter(([name]) => !secretName.test(name)));
}
