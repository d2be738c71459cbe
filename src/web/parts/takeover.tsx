/** One takeover: what happened in a sentence, and where the time went as a bar. */
import type { Takeover, TakeoverPart } from '../../api/history-answers.ts';
import { plain } from '../lib/plain.ts';
import { duration } from '../lib/text.ts';
import { upper } from './notice.tsx';
import { Mark, type Tone } from './state.tsx';
import { Time } from './time.tsx';

const kinds: Readonly<Record<Takeover['kind'], readonly [Tone, string]>> = {
  failure: ['bad', 'Takeover after a failure'],
  handover: ['good', 'Planned move'],
  restart: ['warn', 'Restart on the same server'],
};

const partNames: Readonly<Record<TakeoverPart['kind'], string>> = {
  silence: 'Silence',
  decision: 'Decision',
  data: 'Data',
  application: 'Application',
  address: 'Address',
  other: 'Other',
};

/** Milliseconds, because the parts have to add up to the whole. */
const exactly = (ms: number): string => `${ms.toLocaleString()} ms`;

export function TakeoverItem({ takeover }: { readonly takeover: Takeover }) {
  const { kind, node, endedWallMs, beganWallMs, text, parts } = takeover;
  const [tone, title] = kinds[kind];
  const ms = endedWallMs - beganWallMs;
  return (
    <li class={`takeover ${kind}`}>
      <header>
        <Mark tone={tone} />
        <h3>{title}</h3>
        <span class="muted">
          {node}, <Time at={endedWallMs} />
        </span>
        <b class="whole">{takeover.beganEarlier ? `more than ${duration(ms)}` : duration(ms)}</b>
      </header>
      {/* The heading has the time already. */}
      <p>{upper(plain(text).replace(/ at \d\d:\d\d:\d\d/, ''))}</p>
      {parts.length > 0 && (
        <>
          <div class="bar" aria-hidden="true">
            {parts.map((part, at) => (
              <span key={at} class={`part-${part.kind}`} style={{ flexGrow: part.ms }} />
            ))}
          </div>
          <ol class="parts" aria-label={`Where ${exactly(ms)} went`}>
            {parts.map((part, at) => (
              <li key={at}>
                <i class={`part-${part.kind}`} />
                <span>
                  {partNames[part.kind] ?? part.kind} <b>{exactly(part.ms)}</b>
                  <small class="muted">{plain(part.text)}</small>
                </span>
              </li>
            ))}
          </ol>
        </>
      )}
    </li>
  );
}
