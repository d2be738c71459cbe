/** How full the disks of a server are, and how busy it is. */
import type { Usage } from '../../api/history-answers.ts';
import { bytes } from '../lib/text.ts';

/** The limit of the inspections, so that the colour of a disk agrees with the risk HF-RISK-051. */
const isShort = (freeBytes: number, size: number): boolean =>
  freeBytes < Math.min(size / 20, 5 * 2 ** 30);

export function Space({ disk: { usedBytes, freeBytes } }: { readonly disk: Usage['disks'][0] }) {
  const size = usedBytes + freeBytes;
  const part = usedBytes / size;
  return (
    <span class={isShort(freeBytes, size) ? 'space short' : 'space'}>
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
