/** How full the disks of a server are, and how busy it is. */
import type { Usage } from '../../api/history-answers.ts';
import { bytes } from '../lib/text.ts';

/** A disk is shown as a warning from this part on. */
const nearlyFull = 0.9;

export function Space({ disk: { usedBytes, freeBytes } }: { readonly disk: Usage['disks'][0] }) {
  const size = usedBytes + freeBytes;
  const part = usedBytes / size;
  return (
    <span class={part < nearlyFull ? 'space' : 'space short'}>
      <i aria-hidden="true">
        <i style={{ width: `${100 * part}%` }} />
      </i>
      {bytes(usedBytes)} used, {bytes(freeBytes)} free
    </span>
  );
}

/** Returns a text such as "Processor 12 %, memory 40 %". */
export const loadOf = ({ processor, memory }: Usage): string =>
  `${processor === null ? 'Memory' : `Processor ${Math.round(processor)} %, memory`} ${Math.round(memory)} %`;
