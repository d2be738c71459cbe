/** One server: its modules, its networks, its alerts, and what else runs on it. */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { RunningService } from '../../contract/agent.ts';
import { call, on } from '../lib/api.ts';
import { server } from '../lib/live.ts';
import { link } from '../lib/route.ts';
import { bytes } from '../lib/text.ts';
import { AlertList, alertsOf } from '../parts/alerts.tsx';
import { Evacuate } from '../parts/evacuate.tsx';
import { ErrorNotice, Notice, RecordText } from '../parts/notice.tsx';
import { Mark } from '../parts/state.tsx';
import { Since, Time } from '../parts/time.tsx';
import { standingOf, toneOfServer } from '../tones.ts';
import { readinessWords, stateWord } from '../words.ts';
import { Table } from '../parts/table.tsx';
import '../styles/lists.css';

export function ServerPage({
  parts,
  children = null,
}: {
  readonly parts: readonly string[];
  readonly children?: ComponentChildren;
}) {
  const [, node = ''] = parts;
  const state = server(node);
  if (state === null) {
    return (
      <>
        <h1 tabIndex={-1}>{node}</h1>
        <p>The cluster has no server with this name.</p>
      </>
    );
  }
  const { error, summary, trueAtMs } = state;
  const alerts = alertsOf([state]);
  return (
    <>
      <header class="headline">
        <Mark tone={toneOfServer(state)} />
        <div>
          <h1 tabIndex={-1}>{node}</h1>
          <p class="muted">
            {summary !== null && (
              <>
                Holdfast {summary.version}, {error === null ? 'running since' : 'was started at'}{' '}
                <Time at={summary.startedWallMs} />.{' '}
                {error === null && <a href={link('servers', node, 'log')}>Log of the agent</a>}
              </>
            )}
          </p>
        </div>
      </header>
      {error !== null && (
        <Notice>
          <RecordText record={error} />
          {trueAtMs !== null && (
            <p>
              What you see here is <Since from={trueAtMs} /> old.
            </p>
          )}
        </Notice>
      )}
      {children}
      {alerts.length > 0 && (
        <section aria-labelledby="alerts">
          <h2 id="alerts">Alerts</h2>
          <AlertList alerts={alerts} />
        </section>
      )}
      <section aria-labelledby="modules">
        <div class="section-head">
          <h2 id="modules">Modules</h2>
          {error === null && <Evacuate key={node} node={node} />}
        </div>
        {(summary?.modules ?? []).length === 0 && (
          <p class="muted">No module is installed on it.</p>
        )}
        <ul class="list" hidden={(summary?.modules ?? []).length === 0}>
          {summary?.modules.map((module) => (
            <li key={module.name}>
              <Mark
                tone={error === null ? standingOf(module, state).tone : 'idle'}
                label={error === null ? readinessWords[module.readiness] : 'unknown'}
              />
              <div class="grow">
                <a href={link('modules', module.name)} data-row>
                  {module.name}
                </a>
                <p class="muted">
                  {error === null ? standingOf(module, state).text : `Last known: ${module.state}`}
                </p>
              </div>
              {error === null && <b>{stateWord(module)}</b>}
            </li>
          ))}
        </ul>
      </section>
      {error === null && (
        <>
          <Networks node={node} />
          <Services node={node} />
        </>
      )}
    </>
  );
}

function Networks({ node }: { readonly node: string }) {
  const peers = (server(node)?.summary?.peers ?? []).filter(({ reach }) => reach !== 'self');
  if (peers.length === 0) return null;
  return (
    <section aria-labelledby="networks">
      <h2 id="networks">What it hears from the others</h2>
      <Table label="Other servers on each network">
        <thead>
          <tr>
            <th scope="col">Server</th>
            {peers[0]?.lans.map(({ name }) => (
              <th scope="col" key={name}>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {peers.map(({ node: name, lans }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              {lans.map((lan) => (
                <td key={lan.name}>
                  {lan.up ? `heard, answers in ${(lan.rttUs / 1000).toFixed(2)} ms` : 'silent'}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </Table>
    </section>
  );
}

function Services({ node }: { readonly node: string }) {
  const [services, setServices] = useState<readonly RunningService[] | null>(null);
  const [error, setError] = useState<unknown>(null);
  useEffect(() => {
    setServices(null);
    setError(null);
    call<readonly RunningService[]>(on(node, '/processes')).then(setServices, setError);
  }, [node]);
  return (
    <section aria-labelledby="services">
      <div class="section-head">
        <h2 id="services">What runs on it</h2>
        <a class="button" href={`${link('new')}?server=${encodeURIComponent(node)}`}>
          Watch a service
        </a>
      </div>
      {error !== null && <ErrorNotice error={error} />}
      {services?.length === 0 && (
        <p class="muted">Nothing but Holdfast and the parts of the operating system.</p>
      )}
      {services !== null && services.length > 0 && (
        <Table label="Services">
          <thead>
            <tr>
              <th scope="col">Service</th>
              <th scope="col">Ports</th>
              <th scope="col" class="number">
                Memory
              </th>
              <th scope="col">Watched by</th>
            </tr>
          </thead>
          <tbody>
            {services.map((service) => (
              <tr key={service.main.pid}>
                <th scope="row">{service.unit ?? service.main.name}</th>
                <td>{service.ports.map(({ port }) => port).join(', ')}</td>
                <td class="number">{bytes(service.memoryBytes)}</td>
                <td>
                  {service.module === null ? (
                    <span class="muted">nobody</span>
                  ) : (
                    <a href={link('modules', service.module)}>{service.module}</a>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </Table>
      )}
    </section>
  );
}
