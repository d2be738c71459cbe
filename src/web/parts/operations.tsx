/** Orders that are being carried out, and those that failed, at the bottom of every page. */
import { dismiss, given } from '../lib/operations.ts';
import { RecordText } from './notice.tsx';
import { Refusal, sentenceOf } from '../lib/api.ts';
import { Mark } from './state.tsx';
import { Since } from './time.tsx';

const tones = { running: 'moving', done: 'good', failed: 'bad', unclear: 'warn' } as const;
const ends = { done: 'done', failed: 'failed', unclear: 'it is not known how this ended' } as const;

export function Operations() {
  return (
    <section class="operations" aria-label="Orders" aria-live="polite">
      {given.value.map(({ key, title, beganMs, state, error }) => (
        <div key={key} class={`operation ${state}`}>
          <Mark tone={tones[state]} />
          <div>
            <p>
              <b>{title}</b>{' '}
              <span class="muted">
                {state === 'running' ? <Since from={beganMs} /> : ends[state]}
              </span>
            </p>
            {state === 'failed' && (
              <RecordText
                record={{
                  message: sentenceOf(error),
                  ...(error instanceof Refusal ? { hint: error.hint, code: error.code } : {}),
                }}
              />
            )}
            {state === 'unclear' && (
              <p>
                The connection was lost, or Holdfast was restarted on this server, before the end
                was reported. Look at the present state before you repeat the order.
              </p>
            )}
          </div>
          {(state === 'failed' || state === 'unclear') && (
            <button type="button" class="quiet" aria-label="Close" onClick={() => dismiss(key)}>
              ×
            </button>
          )}
        </div>
      ))}
    </section>
  );
}
