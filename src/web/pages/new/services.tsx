/** Lists what runs on a server, so that somebody can choose a service. */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { RunningService } from '../../../contract/agent.ts';
import { call, on } from '../../lib/api.ts';
import { answeredBy, names } from '../../lib/live.ts';
import { bytes, list } from '../../lib/text.ts';
import { ErrorNotice } from '../../parts/notice.tsx';

export const shortName = (unit: string): string => unit.replace(/\.service$/, '');

export function OnServer({ children }: { readonly children: (node: string) => ComponentChildren }) {
  const [chosen, setChosen] = useState<string | null>(null);
  const node = chosen ?? answeredBy.value;
  if (node === null) return null;
  return (
    <>
      {names.value.length > 1 && (
        <label class="field narrow">
          <span>Server</span>
          <select value={node} onChange={(event) => setChosen(event.currentTarget.value)}>
            {names.value.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
      {children(node)}
    </>
  );
}

interface ServicesProps {
  readonly node: string;
  /** Returns what can be done with a service, or null if it would need a unit for that. */
  readonly action: (service: RunningService, reload: () => Promise<void>) => ComponentChildren;
}

export function Services({ node, action }: ServicesProps) {
  const [services, setServices] = useState<readonly RunningService[] | null>(null);
  const [error, setError] = useState<unknown>(null);
  const load = async (): Promise<void> => {
    try {
      setServices(await call<readonly RunningService[]>(on(node, '/processes')));
      setError(null);
    } catch (failure) {
      setError(failure);
    }
  };
  useEffect(() => void load(), [node]);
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
    <ul class="services" aria-label={`Services on ${node}`}>
      {services.map((service) => (
        <li key={service.unit ?? service.main.name}>
          <About {...service} />
          {action(service, load) ?? <span class="muted">Not a systemd service</span>}
        </li>
      ))}
    </ul>
  );
}

function About({ unit, main, description, ports, memoryBytes }: RunningService) {
  const name = unit === null ? main.name : shortName(unit);
  const numbers = [...new Set(ports.map(({ port }) => String(port)))];
  const facts = [
    numbers.length === 0 ? '' : `${numbers.length === 1 ? 'port' : 'ports'} ${list(numbers)}`,
    memoryBytes > 0 ? bytes(memoryBytes) : '',
  ].filter((fact) => fact !== '');
  return (
    <div>
      <b>{name}</b> {description !== '' && description !== name && <span>{description}</span>}
      <p class="muted">{facts.join(', ')}</p>
    </div>
  );
}
