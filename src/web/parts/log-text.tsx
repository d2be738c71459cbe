/** Many lines of text from programs: searched, followed at its end, and never moved while somebody reads. */
import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { plain } from '../lib/plain.ts';
import { plural } from '../lib/text.ts';

/** Lines are drawn in blocks, so that the browser only has to lay out those that can be seen. */
const blockLines = 200;
const mostFound = 1000;
const endPx = 30;

export function LogText({
  lines,
  label,
  onRead,
  children,
}: {
  readonly lines: readonly string[];
  readonly label: string;
  /** Called with true when somebody scrolls away from the end, and with false when they return. */
  readonly onRead?: (isReading: boolean) => void;
  /** Further controls beside the search. */
  readonly children?: ComponentChildren;
}) {
  const [wanted, setWanted] = useState('');
  const box = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  const search = wanted.trim().toLowerCase();
  const found = search === '' ? [] : matching(lines, search);
  const onScroll = (): void => {
    const { current } = box;
    if (current === null) return;
    // The style sheet lets it begin at its end, from where the browser counts.
    const isNow = Math.abs(current.scrollTop) < endPx;
    if (isNow === isAtEnd.current) return;
    isAtEnd.current = isNow;
    onRead?.(!isNow);
  };
  return (
    <div class="log-text">
      <div class="filters">
        <input
          type="search"
          placeholder="Search these lines"
          aria-label="Search these lines"
          value={wanted}
          onInput={(event) => setWanted(event.currentTarget.value)}
        />
        {search !== '' && (
          <span role="status">
            {found.length === 0 ? 'No line contains this' : plural(found.length, 'line')}
            {found.length > mostFound && `, of which you see the last ${mostFound}`}
          </span>
        )}
        {children}
      </div>
      <div
        ref={box}
        class="log-lines"
        role="log"
        aria-live="off"
        aria-label={label}
        tabIndex={0}
        onScroll={onScroll}
      >
        <div>
          {' '}
          {search === ''
            ? blocksOf(lines).map((block, at) => <Block key={at} text={block} />)
            : found
                .slice(-mostFound)
                .map((line, at) => <Found key={at} line={line} search={search} />)}
        </div>{' '}
      </div>
    </div>
  );
}

function matching(lines: readonly string[], search: string): readonly string[] {
  return lines.map(plain).filter((line) => line.toLowerCase().includes(search));
}

function blocksOf(lines: readonly string[]): readonly string[] {
  const count = Math.ceil(lines.length / blockLines);
  return Array.from({ length: count }, (_, at) =>
    lines.slice(at * blockLines, (at + 1) * blockLines).join('\n'),
  );
}

function Block({ text }: { readonly text: string }) {
  return <pre>{plain(text)}</pre>;
}

/** Marks each place at which a line contains the text. */
function Found({ line, search }: { readonly line: string; readonly search: string }) {
  const pieces: ComponentChildren[] = [];
  const lower = line.toLowerCase();
  // Some characters have another length in lower case; such a line is shown without marks.
  let from = lower.length === line.length ? 0 : line.length;
  if (from > 0) pieces.push(line);
  while (from < line.length) {
    const at = lower.indexOf(search, from);
    if (at < 0) break;
    pieces.push(line.slice(from, at), <mark key={at}>{line.slice(at, at + search.length)}</mark>);
    from = at + search.length;
  }
  return (
    <pre>
      {pieces}
      {line.slice(from)}
    </pre>
  );
}
