/** The operations that are under way on any server, whoever has begun them. */
import { operationText, progressText } from '../../contract/running-operations.ts';
import { allServers } from '../lib/live.ts';
import { Mark } from './state.tsx';
import { Time } from './time.tsx';

/** Without `module`, it shows those of all modules and servers. */
export function Running({ module }: { readonly module?: string }) {
  const running = allServers()
    // What a silent server was doing may have ended long ago.
    .filter(({ error }) => error === null)
    .flatMap(({ node, summary }) => (summary?.running ?? []).map((one) => ({ node, ...one })))
    .filter(({ modules }) => module === undefined || (modules?.includes(module) ?? true))
    // The page shows its own orders in a corner, and most others end before they could be read.
    .filter(({ kind }) => kind !== 'order');
  if (running.length === 0) return null;
  return (
    <section aria-labelledby="running">
      <h2 id="running">Under way</h2>
      <ul class="list">
        {running.map(({ node, by, startedWallMs, progress, ...what }) => {
          const title = `${operationText(what)} on ${node}`.replace(/^./, (one) =>
            one.toUpperCase(),
          );
          return (
            <li key={`${title} ${startedWallMs}`}>
              <Mark tone="moving" />
              <div class="grow">
                <b>{title}</b>{' '}
                <span class="muted">
                  since <Time at={startedWallMs} />
                  {by !== '' && `, by ${by}`}
                </span>
                {progress !== null && <div>{progressText(progress)}</div>}
                {progress?.totalBytes ? (
                  <progress
                    aria-label={title}
                    max={progress.totalBytes}
                    value={progress.doneBytes}
                  />
                ) : null}
              </div>
            </li>
          );
        })}
      </ul>
    </section>
  );
}
