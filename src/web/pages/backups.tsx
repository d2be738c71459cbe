/** The backups of a mirror: whether they work, what is under way, and which ones there are. */
import { useEffect, useState } from 'preact/hooks';
import { type Backup, type BackupStatus, type BackupWork, shortId } from '../../contract/backup.ts';
import { backupFacts, backupWorkText } from '../../contract/backup-facts.ts';
import { call, ofModule } from '../lib/api.ts';
import { allServers } from '../lib/live.ts';
import { post } from '../lib/operations.ts';
import { may } from '../lib/session.ts';
import { bytes, duration, exact } from '../lib/text.ts';
import { Copy } from '../parts/copy.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { ErrorNotice, RecordText, upper } from '../parts/notice.tsx';
import { Mark } from '../parts/state.tsx';
import { Table } from '../parts/table.tsx';
import { Time, useNow } from '../parts/time.tsx';
import { backupsOf, copiesOf } from '../words.ts';

const rowsAtOnce = 50;

interface Props {
  readonly name: string;
  /** The server to ask. */
  readonly node: string;
  readonly status: BackupStatus;
}

export function Backups({ parts: [, name = ''] }: { readonly parts: readonly string[] }) {
  const copies = copiesOf(name, allServers());
  const known = backupsOf(copies);
  if (known !== null) {
    return (
      <>
        <State name={name} {...known} />
        <List key={known.status.repository} name={name} {...known} />
      </>
    );
  }
  if (copies.length === 0) return <p>No server of {name} answers.</p>;
  return (
    <>
      <p class="lead">
        Holdfast makes no backups of {name}. A mirror copies every deletion to the other server at
        once, so only a backup can undo a mistake. To set them up, run this as root, with a restic
        repository that both servers can reach:
      </p>
      <Copy label="set up backups" text={`holdfast backup set ${name} REPOSITORY --every 1h`} />
    </>
  );
}

function State({ name, node, status }: Props) {
  const { repository, everyMs, keep, latest, work } = status;
  const facts = backupFacts(status, useNow(), duration);
  const button = (label: string, kind: BackupWork['kind'], path: string) => (
    <button
      type="button"
      disabled={work.some((one) => one.kind === kind || one.kind === 'restore')}
      onClick={() =>
        void post(`${name}: ${kind}`, node, `/modules/${encodeURIComponent(name)}${path}`, {})
      }
    >
      {label}
    </button>
  );
  return (
    <section aria-labelledby="backup-state" class="evidence">
      <div class="section-head">
        <h2 id="backup-state">Backups</h2>
        {may('control') && (
          <div class="orders">
            {button('Back up now', 'backup', '/backup')}
            {latest !== null && button('Rehearse the latest', 'rehearsal', '/backups/rehearse')}
          </div>
        )}
      </div>
      <ul class="list">
        {facts.map(({ tone, text, error }, at) => (
          <li key={at}>
            <Mark tone={tone} />
            <div class="grow">
              <b>{upper(text)}</b>
              {error && <RecordText record={error} />}
            </div>
          </li>
        ))}
        {work.map((one) => (
          <Progress key={one.node + one.kind} work={one} />
        ))}
        <li>
          <p class="grow muted">
            Backups go to <code>{repository}</code>{' '}
            {everyMs === null ? 'on request' : `every ${duration(everyMs)}`}. The rule for keeping
            them is <code>{keep}</code>.
          </p>
        </li>
      </ul>
    </section>
  );
}

function Progress({ work }: { readonly work: BackupWork }) {
  const { kind, doneBytes, totalBytes, beganWallMs } = work;
  return (
    <li>
      <Mark tone="moving" />
      <div class="grow">
        {backupWorkText(work, bytes)}.{' '}
        <span class="muted">
          It began at <Time at={beganWallMs} />.
        </span>
        {totalBytes ? <progress aria-label={kind} max={totalBytes} value={doneBytes} /> : null}
      </div>
    </li>
  );
}

function List({ name, node, status }: Props) {
  const [{ backups, error }, setRead] = useState<{ backups?: Backup[]; error?: unknown }>({});
  const [attempt, setAttempt] = useState(0);
  const [rows, setRows] = useState(rowsAtOnce);
  const [chosen, setChosen] = useState<Backup | null>(null);
  // Reading a repository takes time and may cost money, so only work on it causes another look.
  const working = status.work.map(({ kind }) => kind).join();
  useEffect(() => {
    const stop = new AbortController();
    call<Backup[]>(ofModule(node, name, '/backups'), { signal: stop.signal }).then(
      (all) => setRead({ backups: all }),
      (refusal: unknown) => stop.signal.aborted || setRead({ error: refusal }),
    );
    return () => stop.abort();
  }, [name, node, status.latest?.id, working, attempt]);
  if (error !== undefined) {
    const retry = (): void => {
      setRead({});
      setAttempt(attempt + 1);
    };
    return (
      <>
        <ErrorNotice error={error} />
        <button type="button" onClick={retry}>
          Try again
        </button>
      </>
    );
  }
  if (backups === undefined) return <p class="muted loading">Reading the repository …</p>;
  if (backups.length === 0) return <p>The repository has no backup of {name}.</p>;
  return (
    <div class="backups">
      <Table label={`The backups of ${name}`}>
        <thead>
          <tr>
            {['Moment', 'Id', 'Server', 'Size', 'Note', 'Action'].map((head) => (
              <th key={head} scope="col">
                {head}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {backups.slice(0, rows).map((one) => (
            <Row key={one.id} backup={one} status={status} onChoose={() => setChosen(one)} />
          ))}
        </tbody>
      </Table>
      {backups.length > rows && (
        <div class="orders">
          <button type="button" onClick={() => setRows(2 * rows)}>
            Show older ones ({backups.length - rows})
          </button>
        </div>
      )}
      {chosen !== null && <Commands name={name} backup={chosen} onClose={() => setChosen(null)} />}
    </div>
  );
}

function noteOn({ id, kind }: Backup, { lastProof, lastPassedProof }: BackupStatus): string {
  if (kind === 'beforeRestore') return 'Saved before a restore';
  if (lastProof?.backupId === id && lastProof.outcome === 'failed') return 'Rehearsal failed';
  return lastPassedProof?.backupId === id ? 'Rehearsal passed' : '';
}

function Row({
  backup,
  status,
  onChoose,
}: {
  readonly backup: Backup;
  readonly status: BackupStatus;
  readonly onChoose: () => void;
}) {
  const id = shortId(backup);
  return (
    <tr>
      <td>
        <Time at={backup.wallMs} />
      </td>
      <td>
        <code>{id}</code>
      </td>
      <td>{backup.node}</td>
      <td>{backup.bytes === null ? '–' : bytes(backup.bytes)}</td>
      <td>{noteOn(backup, status)}</td>
      <td>
        <button type="button" aria-label={`Get data back from ${id}`} onClick={onChoose}>
          Get data back
        </button>
      </td>
    </tr>
  );
}

/** The commands name the id, because the browser may be in another time zone than the server. */
function Commands({
  name,
  backup,
  onClose,
}: {
  readonly name: string;
  readonly backup: Backup;
  readonly onClose: () => void;
}) {
  const command = (verb: string, rest = '') => (
    <Copy label={verb} text={`holdfast backup ${verb} ${name} --at ${shortId(backup)}${rest}`} />
  );
  return (
    <Dialog title="Get data back" onClose={onClose} wide>
      <p>
        This backup was made at {exact(backup.wallMs)}. Run one of these commands as root on a
        server of {name}.
      </p>
      <div>
        Extract its files into a directory:
        {command('extract', ' --into DIRECTORY')}
      </div>
      <div>
        Start the application on it and run a command there, while production goes on:
        {command('start', ' -- COMMAND')}
      </div>
      <div>
        Stop the application, save its present data, and replace all of it:
        {command('restore')}
      </div>
      <div class="buttons">
        <button type="button" onClick={onClose}>
          Close
        </button>
      </div>
    </Dialog>
  );
}
