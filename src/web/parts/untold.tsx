/** The warning that a failure would reach nobody. */
import type { ComponentChildren } from 'preact';
import { whyUntold } from '../../contract/untold.ts';
import type { Lists } from '../lib/delivery.ts';
import { list } from '../lib/text.ts';
import { Notice } from './notice.tsx';

export function Untold({
  lists,
  children,
}: {
  readonly lists: Lists;
  readonly children?: ComponentChildren;
}) {
  const mute = [...lists].filter(([, server]) => whyUntold(server) !== null);
  if (mute.length === 0) return null;
  const which =
    mute.length === lists.size ? '' : ` that only ${list(mute.map(([node]) => node))} can report`;
  const reasons = new Set(mute.map(([, server]) => whyUntold(server)));
  return (
    <Notice tone="warn">
      <p>
        <b>Nobody would be told of a failure{which}.</b> {[...reasons].join(' ')} {children}
      </p>
    </Notice>
  );
}
