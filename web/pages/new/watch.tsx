/** Lists what runs on a server, and makes a module that restarts a service when it fails. */
import { useEffect, useState } from 'preact/hooks';
import type { WatchedService } from '../../../src/contract/answers/watched.ts';
import type { RunningService } from '../../../src/contract/agent.ts';
import { call, on, Refusal } from '../../lib/api.ts';
import { answeredBy, names } from '../../lib/live.ts';
import { link } from '../../lib/route.ts';
import { bytes, list } from '../../lib/text.ts';
import { ErrorNotice, Notice } from '../../parts/notice.tsx';

export function Watch() {
  const [chosen, setChosen] = useState<string | null>(null);
  const node = chosen ?? answeredBy.value;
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
      {names.value.length > 1 && node !== null && (
        <label class="field narrow">
          <span>Server</span>
          <select value={node} onChange={(event) => setChosen(event.currentTarget.value)}>
            {names.value.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
      {node !== null && <Services key={node} node={node} />}
    </>
  );
}

type Result = WatchedService | { readonly unit: string; readonly error: unknown };

function Services({ node }: { readonly node: string }) {
  const [services, setServices] = useState<readonly RunningService[] | null>(null);
  const [error, setError] = useState<unknown>(null);
  const [busy, setBusy] = useState<string | null>(null);
  const [result, setResult] = useState<Result | null>(null);
  const load = async (): Promise<void> => {
    try {
      setServices(await call<readonly RunningService[]>(on(node, '/processes')));
      setError(null);
    } catch (failure) {
      setError(failure);
    }
  };
  useEffect(() => void load(), [node]);
  const watch = async (unit: string): Promise<void> => {
    if (busy !== null) return;
    setBusy(unit);
    setResult(null);
    try {
      setResult(await call(on(node, '/watch'), { method: 'POST', json: { unit } }));
      await load();
    } catch (failure) {
      setResult({ unit, error: failure });
    } finally {
      setBusy(null);
    }
  };
  if (error !== null) {
    return (
      <>
        <ErrorNotice error={error} />
        <button type="button" onClick={() => void load()}>
          Try again
        </button>
      </>
    );
  }
  if (services === null) return <p class="muted loading">Looking at what runs on {node} …</p>;
  if (services.length === 0) return <p>No service runs on {node}.</p>;
  return (
    <>
      <div aria-live="polite">{result !== null && <Outcome result={result} node={node} />}</div>
      <ul class="services" aria-label={`Services on ${node}`}>
        {services.map((service) => (
          <Row
            key={service.unit ?? service.main.name}
            service={service}
            busy={busy}
            onWatch={(unit) => void watch(unit)}
          />
        ))}
      </ul>
    </>
  );
}

function Row({
  service: { unit, main, description, ports, memoryBytes, module },
  busy,
  onWatch,
}: {
  readonly service: RunningService;
  readonly busy: string | null;
  readonly onWatch: (unit: string) => void;
}) {
  const name = unit?.replace(/\.service$/, '') ?? main.name;
  const numbers = [...new Set(ports.map(({ port }) => String(port)))];
  const facts = [
    numbers.length === 0 ? '' : `${numbers.length === 1 ? 'port' : 'ports'} ${list(numbers)}`,
    memoryBytes > 0 ? bytes(memoryBytes) : '',
  ].filter((fact) => fact !== '');
  return (
    <li>
      <div>
        <b>{name}</b> {description !== '' && description !== name && <span>{description}</span>}
        <p class="muted">{facts.join(', ')}</p>
      </div>
      {module !== null ? (
        <span>
          Watched by <a href={link('modules', module)}>{module}</a>
        </span>
      ) : unit === null ? (
        <span class="muted">Not a systemd service</span>
      ) : (
        <button
          type="button"
          aria-label={`Watch ${name}`}
          disabled={busy !== null}
          onClick={() => onWatch(unit)}
        >
          {busy === unit ? 'Trying its ports …' : 'Watch'}
        </button>
      )}
    </li>
  );
}

function Outcome({ result, node }: { readonly result: Result; readonly node: string }) {
  const name = result.unit.replace(/\.service$/, '');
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
