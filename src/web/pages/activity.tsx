/** Who ordered what on which server, and how it ended. */
import { useState } from 'preact/hooks';
import { useFeed } from '../lib/follow.ts';
import { auditReader, detailsOf, type GivenOrder, wordsFor } from '../lib/given.ts';
import { names } from '../lib/live.ts';
import { plain } from '../lib/plain.ts';
import { link } from '../lib/route.ts';
import { may } from '../lib/session.ts';
import { Days } from '../parts/days.tsx';
import { Fresh, Older } from '../parts/feed.tsx';
import { Missing } from '../parts/missing.tsx';
import { Code, upper } from '../parts/notice.tsx';
import { Mark } from '../parts/state.tsx';
import '../styles/lists.css';
import '../styles/timeline.css';

export function Activity() {
  const nodes = names.value;
  const [read] = useState(auditReader);
  const { feed, box } = useFeed<GivenOrder>(nodes, read);
  const [person, setPerson] = useState('');
  const [module, setModule] = useState('');
  const all = feed.list.value.filter(({ isOrder }) => isOrder);
  const shown = all.filter(
    (one) => (person === '' || one.by === person) && (module === '' || one.module === module),
  );
  return (
    <>
      <h1 tabIndex={-1}>Activity</h1>
      <p class="lead muted">
        What people ordered in the console and on the command line of all servers.
        {!may('admin') && ' Only administrators see how each order ended.'}
      </p>
      <Missing nodes={nodes} errors={feed.errors.value} what="The orders" />
      <div class="filters">
        <Choice
          label="Person"
          any="All people"
          value={person}
          onChange={setPerson}
          options={all.map(({ by }) => by)}
        />
        <Choice
          label="Module"
          any="All modules"
          value={module}
          onChange={setModule}
          options={all.map((one) => one.module ?? '')}
        />
      </div>
      <Fresh count={feed.waiting.value} onShow={() => feed.admit()} />
      <div ref={box}>
        <Days entries={shown} draw={(order) => <Line order={order} />} />
      </div>
      {feed.isEmpty.value ? (
        <p class="muted">Asking the servers …</p>
      ) : (
        shown.length === 0 && (
          <p class="muted">
            {all.length === 0
              ? 'Nobody has ordered anything yet.'
              : 'No order matches these filters.'}
          </p>
        )
      )}
      <Older feed={feed} />
    </>
  );
}

function Choice({
  label,
  any,
  value,
  options,
  onChange,
}: {
  readonly label: string;
  readonly any: string;
  readonly value: string;
  /** Can contain the same several times, and empty ones. */
  readonly options: readonly string[];
  readonly onChange: (value: string) => void;
}) {
  const all = [...new Set([...options, value])].filter((one) => one !== '');
  return (
    <select
      aria-label={label}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value)}
    >
      <option value="">{any}</option>
      {all
        .sort((a, b) => a.localeCompare(b))
        .map((one) => (
          <option key={one} value={one}>
            {plain(one)}
          </option>
        ))}
    </select>
  );
}

function giverOf({ order, by, from }: GivenOrder): string {
  // Somebody who accepts an invitation has no session yet.
  if (order.includes(' /console/') && by === '' && from === '') return 'In the console';
  const where = from === '' ? 'on the command line' : `from ${from}`;
  return by === '' ? where.replace(/^./, (first) => first.toUpperCase()) : `${by}, ${where}`;
}

function Line({ order }: { readonly order: GivenOrder }) {
  const { module, error, hasOutcome } = order;
  const details = detailsOf(order);
  return (
    <>
      <Mark
        tone={error !== null ? 'bad' : hasOutcome ? 'good' : 'idle'}
        {...(hasOutcome ? { label: error === null ? 'carried out' : 'failed' } : {})}
      />
      <div class="told">
        <p>
          <b>{wordsFor(order)}</b>
          {module !== null && (
            <>
              {': '}
              <a href={link('modules', module, 'timeline')}>{module}</a>
            </>
          )}
          {details !== '' && <span class="muted"> ({details})</span>}
        </p>
        <p class="muted">{plain(giverOf(order))}</p>
        {error !== null && (
          <p>
            {upper(plain(error.message))} <Code code={error.code} />
          </p>
        )}
      </div>
    </>
  );
}
