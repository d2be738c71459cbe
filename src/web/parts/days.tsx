/** Entries of several servers by day, each with its time and its server. */
import type { ComponentChildren } from 'preact';
import type { Entry } from '../lib/feed.ts';
import { exact } from '../lib/text.ts';

const day = new Intl.DateTimeFormat(undefined, { dateStyle: 'full' });
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });

interface Day<R> {
  readonly title: string;
  readonly entries: R[];
}

function daysOf<R extends Entry>(entries: readonly R[]): readonly Day<R>[] {
  const days: Day<R>[] = [];
  for (const entry of entries) {
    const title = day.format(entry.wallMs);
    const last = days.at(-1);
    if (last?.title === title) last.entries.push(entry);
    else days.push({ title, entries: [entry] });
  }
  return days;
}

export function Days<R extends Entry>({
  entries,
  draw,
}: {
  /** Newest first. */
  readonly entries: readonly R[];
  readonly draw: (entry: R) => ComponentChildren;
}) {
  const today = day.format(Date.now());
  return (
    <>
      {daysOf(entries).map(({ title, entries: own }) => (
        <section key={title} class="day">
          <h3>{title === today ? 'Today' : title}</h3>
          <ol>
            {own.map((entry) => (
              <li key={`${entry.node} ${entry.seq}`}>
                <time dateTime={new Date(entry.wallMs).toISOString()} title={exact(entry.wallMs)}>
                  {clock.format(entry.wallMs)}
                </time>
                <span class="server">{entry.node}</span>
                {draw(entry)}
              </li>
            ))}
          </ol>
        </section>
      ))}
    </>
  );
}
