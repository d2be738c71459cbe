/** The files of a module's application: what becomes of each at a takeover, and how the servers differ. */
import { useState } from 'preact/hooks';
import { extents, treatmentOf, type UsedFiles } from '../../contract/observation.ts';
import type { Synced, SyncedServer } from '../../contract/sync.ts';
import { useAction } from '../lib/action.ts';
import { call, on } from '../lib/api.ts';
import { allServers } from '../lib/live.ts';
import { post } from '../lib/operations.ts';
import { may } from '../lib/session.ts';
import { copiesOf } from '../words.ts';
import { ErrorNotice, Notice, RecordText, upper } from './notice.tsx';
import { Mark } from './state.tsx';

const tones = { atRisk: 'warn', replicated: 'good', keptEqual: 'good', ignored: 'idle' } as const;

export function Files({ name }: { readonly name: string }) {
  const [shown, setShown] = useState<UsedFiles | Synced | null>(null);
  const action = useAction();
  const serving = copiesOf(name, allServers()).find(
    ({ mode, state, float }) =>
      mode !== 'light' && !float && ['PRIM', 'ALONE', 'UP'].includes(state),
  );
  if (serving === undefined || !may('control')) return null;
  const base = `/modules/${encodeURIComponent(name)}`;
  const show = (path: string, request?: Parameters<typeof call>[1]): void =>
    action.run(async () => {
      setShown(null);
      setShown(await call<UsedFiles | Synced>(on(serving.node, `${base}/${path}`), request));
    });
  const compare = (): void => show('sync', { method: 'POST', json: { dryRun: true } });
  const sync = ({ source }: Synced): void => {
    setShown(null);
    void post(`${name}: sync`, source, `${base}/sync`, { from: source }).then(compare);
  };
  return (
    <section aria-labelledby="files" class="evidence">
      <div class="section-head">
        <h2 id="files">Files</h2>
        <div class="orders">
          <button type="button" disabled={action.isBusy} onClick={() => show('files')}>
            List the files
          </button>
          {may('admin') && serving.mode === 'mirror' && (
            <button type="button" disabled={action.isBusy} onClick={compare}>
              Compare the servers
            </button>
          )}
        </div>
      </div>
      {action.error !== null && <ErrorNotice error={action.error} />}
      {shown === null ? (
        <p class="muted">
          Each file that the application uses is replicated, kept equal or ignored.
        </p>
      ) : 'files' in shown ? (
        <Used {...shown} />
      ) : (
        <>
          {shown.servers.map((server) => (
            <Differences key={server.node} source={shown.source} {...server} />
          ))}
          {(shown.changed || shown.servers.some(({ approved = [] }) => approved.length > 0)) && (
            <button type="button" class="primary" onClick={() => sync(shown)}>
              Make these changes
            </button>
          )}
        </>
      )}
    </section>
  );
}

function Used({ node, observation, files }: UsedFiles) {
  return (
    <>
      <ul class="list" hidden={files.length === 0}>
        {files.map((file) => (
          <li key={`${file.treatment} ${file.path}`}>
            <Mark tone={file.needsApproval ? 'idle' : tones[file.treatment]} />
            <div class="grow">
              <code>{file.path}</code>
              <p class="muted">{upper(`${treatmentOf(file)}: ${file.text}`)}</p>
            </div>
          </li>
        ))}
      </ul>
      <p class="muted">
        {node} {extents[observation]}.
      </p>
    </>
  );
}

function Differences(server: SyncedServer & { readonly source: string }) {
  const { node, source, changes, remaining, notes, approved = [] } = server;
  const lines = [
    ...approved.map((path) => `Keep ${path} equal from now on`),
    ...changes.map(({ text }) => upper(text)),
    ...notes,
  ];
  return (
    <div>
      <h3>
        {node} {changes.length + remaining.length === 0 ? 'is equal to' : 'differs from'} {source}
      </h3>
      <ul class="bullets" hidden={lines.length === 0}>
        {lines.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
      {remaining.map((record) => (
        <Notice key={record.message} tone="warn">
          <RecordText record={record} />
        </Notice>
      ))}
    </div>
  );
}
