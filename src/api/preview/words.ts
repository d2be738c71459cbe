/** Parts of the sentences in previews. */
import type { Preview } from '../../contract/answers/operation.ts';
import type { OtherServer, Situation } from './situation.ts';

export type Effect = Pick<Preview, 'consequence' | 'danger'>;

export const nothing = (consequence: string): Effect => ({ consequence, danger: 'none' });
export const confirm = (consequence: string): Effect => ({ consequence, danger: 'confirm' });
export const byName = (consequence: string): Effect => ({ consequence, danger: 'name' });

/** Returns `b`, `b and c`, or `b, c and 5 others`. */
export function list(nodes: readonly string[]): string {
  const shown = nodes.length > 3 ? [...nodes.slice(0, 2), `${nodes.length - 2} others`] : nodes;
  return shown.length < 2 ? shown.join('') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`;
}

/** Returns `b does not answer` or `b and c do not answer`. */
export function silence(others: readonly OtherServer[]): string {
  return `${list(others.map(({ node }) => node))} ${others.length === 1 ? 'does' : 'do'} not answer`;
}

/** Returns `about 2 s`, or null if one of the times is unknown. */
export function about(...times: readonly (number | null)[]): string | null {
  let sumMs = 0;
  for (const ms of times) {
    if (ms === null) return null;
    sumMs += ms;
  }
  const seconds = Math.max(1, Math.ceil(sumMs / 1000));
  return seconds < 120 ? `about ${seconds} s` : `about ${Math.ceil(seconds / 60)} min`;
}

/** Returns how long clients wait while the application stops and starts again, here or elsewhere. */
export function waiting({ stopMs, startMs }: Situation): string {
  return `Clients wait ${about(stopMs, startMs) ?? 'until the application has stopped and started again'}`;
}
