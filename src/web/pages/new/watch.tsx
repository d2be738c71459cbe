/** Lists what runs on a server, and makes a module that restarts a service when it fails. */
import { useState } from 'preact/hooks';
import type { WatchedService } from '../../../contract/answers/watched.ts';
import type { RunningService } from '../../../contract/agent.ts';
import { call, on, Refusal } from '../../lib/api.ts';
import { link } from '../../lib/route.ts';
import { list } from '../../lib/text.ts';
import { ErrorNotice, Notice } from '../../parts/notice.tsx';
import { OnServer, Services, shortName } from './services.tsx';

export function Watch() {
  return (
    <>
      <p>
        <a href={link('new')}>Add a module</a>
      </p>
      <h1 tabIndex={-1}>Watch a service</h1>
      <p class="muted">
        Holdfast restarts the service when its processes end, or when its ports do not answer. The
        service keeps running now, and nothing about it changes.
      </p>
      <OnServer>{(node) => <Choice key={node} node={node} />}</OnServer>
    </>
  );
}

type Result = WatchedService | { readonly unit: string; readonly error: unknown };

function Choice({ node }: { readonly node: string }) {
  const [busy, setBusy] = useState<string | null>(null);
  const [result, setResult] = useState<Result | null>(null);
  const watch = async (unit: string, reload: () => Promise<void>): Promise<void> => {
    if (busy !== null) return;
    setBusy(unit);
    setResult(null);
    try {
      setResult(await call(on(node, '/watch'), { method: 'POST', json: { unit } }));
      await reload();
    } catch (failure) {
      setResult({ unit, error: failure });
    } finally {
      setBusy(null);
    }
  };
  const action = ({ unit, module }: RunningService, reload: () => Promise<void>) =>
    module !== null ? (
      <span>
        Watched by <a href={link('modules', module)}>{module}</a>
      </span>
    ) : unit === null ? null : (
      <button
        type="button"
        aria-label={`Watch ${shortName(unit)}`}
        disabled={busy !== null}
        onClick={() => void watch(unit, reload)}
      >
        {busy === unit ? 'Trying its ports …' : 'Watch'}
      </button>
    );
  return (
    <>
      <div aria-live="polite">{result !== null && <Outcome result={result} node={node} />}</div>
      <Services node={node} action={action} />
    </>
  );
}

function Outcome({ result, node }: { readonly result: Result; readonly node: string }) {
  const name = shortName(result.unit);
  if ('error' in result) {
    const { error } = result;
    if (!(error instanceof Refusal) || error.status !== 404 || error.code !== 'HF-API-003') {
      return <ErrorNotice error={error} />;
    }
    return (
      <Notice tone="warn">
        <p>
          {node} has an older version, which cannot do this from this page. Run{' '}
          <code>holdfast watch {name}</code> there.
        </p>
      </Notice>
    );
  }
  const { module, changed, checks } = result;
  return (
    <Notice tone="good">
      <p>
        {changed
          ? `${name} is watched${checks.length === 0 ? '' : `, with ${list(checks)}`}.`
          : `${name} was watched already.`}{' '}
        <a href={link('modules', module)}>Open {module}</a>
      </p>
    </Notice>
  );
}
