/** The configurations that were in force before. Restoring one makes it a draft. */
import { useState } from 'preact/hooks';
import type { FormerConfiguration } from '../../../contract/answers/configuration.ts';
import { call, ofModule } from '../../lib/api.ts';
import { ErrorNotice } from '../../parts/notice.tsx';
import { Time } from '../../parts/time.tsx';

export function Versions({
  module,
  node,
  versions,
  onRestore,
}: {
  readonly module: string;
  readonly node: string;
  readonly versions: readonly FormerConfiguration[];
  readonly onRestore: (xml: string) => void;
}) {
  const [error, setError] = useState<unknown>(null);
  if (versions.length === 0) return null;
  const restore = async (id: string): Promise<void> => {
    try {
      const path = ofModule(node, module, `/config/versions/${encodeURIComponent(id)}`);
      onRestore((await call<{ readonly xml: string }>(path)).xml);
      setError(null);
    } catch (failure) {
      setError(failure);
    }
  };
  return (
    <section>
      <h2>Former versions</h2>
      <p class="muted">
        A former version is opened as a draft. Nothing changes until you apply it.
      </p>
      {error !== null && <ErrorNotice error={error} />}
      <ul class="versions">
        {versions.map(({ id, wallMs, by }) => (
          <li key={id}>
            <span>{wallMs === 0 ? 'At an unknown time' : <Time at={wallMs} />}</span>
            {by !== '' && <span class="muted">applied by {by}</span>}
            <button
              type="button"
              aria-label={`Open as a draft: version ${id}`}
              onClick={() => void restore(id)}
            >
              Open as a draft
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}
