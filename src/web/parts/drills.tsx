/** The drills of a module: the buttons that start one, and the reports. */
import { useEffect, useState } from 'preact/hooks';
import type { Preview } from '../../contract/answers/operation.ts';
import { activityNames, type ExplainedDrill } from '../../contract/planned-work.ts';
import { call, on } from '../lib/api.ts';
import { allServers } from '../lib/live.ts';
import { post } from '../lib/operations.ts';
import { may } from '../lib/session.ts';
import { copiesOf, drillWords } from '../words.ts';
import { RecordText, upper } from './notice.tsx';
import { Confirm, refusedBy } from './order.tsx';
import { Mark } from './state.tsx';
import { Time } from './time.tsx';

const tones = { passed: 'good', failed: 'bad', interrupted: 'idle' } as const;
const shownMax = 10;

export function Drills({ name }: { readonly name: string }) {
  const [reports, setReports] = useState<readonly ExplainedDrill[] | null>(null);
  const [preview, setPreview] = useState<Preview | null>(null);
  const copies = copiesOf(name, allServers());
  const own = copies.find(
    ({ mode, mirror, protection }) => protection && (mode === 'farm' || mirror?.arbiter),
  );
  const busy = copies.find(({ activity }) => activity !== undefined);
  const base = `/modules/${encodeURIComponent(name)}`;
  useEffect(() => {
    if (own === undefined) return undefined;
    const stop = new AbortController();
    call<ExplainedDrill[]>(on(own.node, `${base}/drills`), { signal: stop.signal }).then(
      setReports,
      () => null,
    );
    return () => stop.abort();
  }, [own?.node, own?.protection?.lastDrill?.endedWallMs, busy?.activity]);
  if (own === undefined) return null;
  const start = (live: boolean): void =>
    void post(`${name}: ${live ? 'live drill' : 'rehearsal'}`, own.node, `${base}/drill`, { live });
  const ask = (): void =>
    void call<Preview>(on(own.node, `${base}/drill/preview`))
      .catch(refusedBy)
      .then(setPreview);
  return (
    <section aria-labelledby="drills" class="evidence">
      <div class="section-head">
        <h2 id="drills">Drills</h2>
        {busy?.activity !== undefined ? (
          <p role="status">
            {upper(`${activityNames[busy.activity]} is under way on ${busy.node}`)}
          </p>
        ) : (
          may('control') && (
            <div class="orders">
              {own.mode === 'mirror' && (
                <button type="button" onClick={() => start(false)}>
                  Rehearse
                </button>
              )}
              <button type="button" onClick={ask}>
                Live drill
              </button>
            </div>
          )
        )}
      </div>
      {reports?.length === 0 && (
        <p class="muted">
          There has been no drill yet.{' '}
          {own.mode === 'mirror'
            ? 'A rehearsal starts the application on the secondary without clients noticing, whereas a live drill really moves it there and back.'
            : own.float
              ? 'A live drill moves the addresses to a standby and back.'
              : 'A live drill drains one server after the other.'}
        </p>
      )}
      <ul class="list" hidden={!reports?.length}>
        {reports?.slice(0, shownMax).map((report) => (
          <li key={report.beganWallMs}>
            <Mark tone={tones[report.outcome]} />
            <div class="grow">
              <details>
                <summary>
                  <b>{drillWords(report)}</b>{' '}
                  <span class="muted">
                    {report.node}, <Time at={report.beganWallMs} />
                  </span>
                </summary>
                <pre>{report.log.join('\n')}</pre>
              </details>
              {report.reason !== null && (
                <RecordText record={{ message: report.text, hint: report.remedy }} />
              )}
            </div>
          </li>
        ))}
      </ul>
      {preview !== null && (
        <Confirm
          label="Run a live drill"
          subject={name}
          name={name}
          preview={preview}
          onConfirm={() => start(true)}
          onClose={() => setPreview(null)}
        />
      )}
    </section>
  );
}
