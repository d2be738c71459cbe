/** Says of which servers something is missing, and since when. */
import { Refusal, sentenceOf } from '../lib/api.ts';
import { server } from '../lib/live.ts';
import { list } from '../lib/text.ts';
import { Notice, upper, Code } from './notice.tsx';
import { Time } from './time.tsx';

/** `what` is in the plural, such as "entries". */
export function Missing({
  nodes,
  errors,
  what,
}: {
  readonly nodes: readonly string[];
  readonly errors: ReadonlyMap<string, unknown>;
  readonly what: string;
}) {
  const silent = nodes.filter((node) => server(node)?.error !== null);
  const refusing = nodes.filter(
    (node) => !silent.includes(node) && (errors.get(node) ?? null) !== null,
  );
  if (silent.length + refusing.length === 0) return null;
  const sinceMs = silent.map((node) => server(node)?.trueAtMs ?? null);
  const [first = null] = sinceMs;
  return (
    <Notice tone="warn">
      {silent.length > 0 && (
        <p>
          {list(silent)} {silent.length === 1 ? 'does' : 'do'} not answer. {what}{' '}
          {silent.length === 1 && first !== null ? (
            <>
              of this server are missing here, or end at{' '}
              <Time at={Date.now() - (performance.now() - first)} />.
            </>
          ) : (
            'of these servers are missing here, or incomplete.'
          )}
        </p>
      )}
      {refusing.map((node) => {
        const error = errors.get(node);
        if (error instanceof Refusal && error.code === 'HF-API-003') {
          return (
            <p key={node}>
              {what} of {node} are missing, because it runs an older version.
            </p>
          );
        }
        return (
          <p key={node}>
            {what} of {node} are missing. {upper(sentenceOf(error))}
            {error instanceof Refusal && error.code !== '' && (
              <>
                {' '}
                <Code code={error.code} />
              </>
            )}
          </p>
        );
      })}
    </Notice>
  );
}
