/** Shows how two texts differ, line by line. */
import { useMemo } from 'preact/hooks';
import { diffLines, withContext } from '../lib/diff.ts';

const signs = { same: ' ', removed: '−', added: '+' } as const;
const words = { same: '', removed: 'Removed: ', added: 'Added: ' } as const;

export function Difference({
  before,
  after,
  label,
}: {
  readonly before: string;
  readonly after: string;
  readonly label: string;
}) {
  const lines = useMemo(() => withContext(diffLines(before, after)), [before, after]);
  if (!lines.some((line) => line !== null && line.kind !== 'same')) {
    return <p class="muted">There is no difference.</p>;
  }
  return (
    <div class="diff" role="region" aria-label={label} tabIndex={0}>
      <table>
        <tbody>
          {lines.map((line, at) =>
            line === null ? (
              <tr class="gap" key={`${at}`}>
                <td />
                <td>…</td>
              </tr>
            ) : (
              <tr class={line.kind} key={`${at}`}>
                <td>{line.after ?? line.before}</td>
                <td>
                  <span class="hidden">{words[line.kind]}</span>
                  <span aria-hidden="true">{signs[line.kind]} </span>
                  {line.text}
                </td>
              </tr>
            ),
          )}
        </tbody>
      </table>
    </div>
  );
}
