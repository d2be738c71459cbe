/** Silences keep alerts from being sent during planned work. */
import { useState } from 'preact/hooks';
import type { Silence } from '../../../contract/alert-delivery.ts';
import { useAction } from '../../lib/action.ts';
import type { Lists } from '../../lib/delivery.ts';
import { moduleNames, names } from '../../lib/live.ts';
import { may } from '../../lib/session.ts';
import { ErrorNotice } from '../../parts/notice.tsx';
import { Time } from '../../parts/time.tsx';
import { type Change, FormDialog, Input } from './form.tsx';

interface Props {
  readonly silences: readonly Silence[];
  readonly lists: Lists;
  readonly change: Change;
}

/** Returns words for the usual patterns, which are in lower case as the servers store them. */
function subjectsOf(lists: Lists): ReadonlyMap<string, string> {
  const open = [...lists.values()].flatMap(({ alerts }) => alerts);
  const all = [
    ...names.value.map((node) => [`${node}/*`, `The server ${node}`]),
    ...moduleNames.value.map((name) => [`module.${name}.*`, `The module ${name}`]),
    ...open.map(({ key }) => [key, `The alert ${key}`]),
    ['*', 'All alerts'],
  ];
  return new Map(all.map(([pattern = '', words = '']) => [pattern.toLowerCase(), words]));
}

export function Silences({ silences, lists, change }: Props) {
  const [isAdding, setAdding] = useState(false);
  const { isBusy, error, run } = useAction();
  const subjects = subjectsOf(lists);
  return (
    <section aria-labelledby="silences">
      <div class="section-head">
        <h2 id="silences">Silences</h2>
        {may('control') && (
          <button type="button" onClick={() => setAdding(true)}>
            Add a silence
          </button>
        )}
      </div>
      {error !== null && <ErrorNotice error={error} />}
      {silences.length === 0 ? (
        <p class="muted">
          Nothing is silenced. A silence keeps alerts from being sent during planned work.
        </p>
      ) : (
        <ul class="list">
          {silences.map(({ pattern, untilWallMs, reason, by }) => (
            <li key={pattern}>
              <div class="grow">
                <b>{subjects.get(pattern) ?? pattern}</b>
                <p class="muted">
                  Until <Time at={untilWallMs} />
                  {by !== '' && ` · by ${by}`}
                  {reason !== '' && ` · ${reason}`}
                </p>
              </div>
              {may('control') && (
                <button
                  type="button"
                  disabled={isBusy}
                  onClick={() => run(() => change('PUT', 'silence', { pattern, forMs: 0 }))}
                >
                  End now
                </button>
              )}
            </li>
          ))}
        </ul>
      )}
      {isAdding && (
        <SilenceForm subjects={subjects} change={change} onClose={() => setAdding(false)} />
      )}
    </section>
  );
}

const durations = {
  1: '1 hour',
  2: '2 hours',
  8: '8 hours',
  24: '1 day',
  168: '7 days',
  720: '30 days',
};

function SilenceForm({
  subjects,
  change,
  onClose,
}: {
  readonly subjects: ReadonlyMap<string, string>;
  readonly change: Change;
  readonly onClose: () => void;
}) {
  const [subject, setSubject] = useState('');
  const [typed, setTyped] = useState('');
  const [hours, setHours] = useState('1');
  const [reason, setReason] = useState('');
  const choices = {
    '': 'Choose …',
    ...Object.fromEntries(subjects),
    other: 'Alerts that fit a pattern',
  };
  const pattern = subject === 'other' ? typed.trim() : subject;
  const save = () => change('PUT', 'silence', { pattern, forMs: Number(hours) * 3600_000, reason });
  return (
    <FormDialog title="Add a silence" button="Silence" onSubmit={save} onClose={onClose}>
      <Input
        label="What to silence"
        isRequired
        choices={choices}
        value={subject}
        onValue={setSubject}
      />
      {subject === 'other' && (
        <Input
          label="Pattern"
          help="The key or the code of an alert, in which * stands for any text."
          isRequired
          value={typed}
          onValue={setTyped}
        />
      )}
      <Input
        label="For how long"
        help="Alerts that outlast the silence are sent when it ends."
        choices={durations}
        value={hours}
        onValue={setHours}
      />
      <Input label="Reason" value={reason} onValue={setReason} />
    </FormDialog>
  );
}
