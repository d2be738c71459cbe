/** Adds a module: first what it should do, in plain words. The rest has a page for each step. */
import { useEffect, useState } from 'preact/hooks';
import type { Template } from '../../contract/answers/configuration.ts';
import { call, Refusal } from '../lib/api.ts';
import { link } from '../lib/route.ts';
import { may } from '../lib/session.ts';
import { ErrorNotice, Notice } from '../parts/notice.tsx';
import { Begin } from './new/begin.tsx';
import { Protect } from './new/protect.tsx';
import { Settings } from './new/settings.tsx';
import { Watch } from './new/watch.tsx';
import '../styles/new.css';

interface Purpose {
  readonly title: string;
  readonly text: string;
  /** The ready-made modules that serve it, with the words for the buttons. */
  readonly choices: readonly (readonly [string, string])[];
}

const purposes: readonly Purpose[] = [
  {
    title: 'Protect a running service from the failure of its server',
    text: 'Holdfast finds its ports and its data, and prepares another server to take over. It can also be a whole virtual machine.',
    choices: [['protect', 'Protect a service']],
  },
  {
    title: 'A database on one of two servers, with a copy on the other',
    text: 'If a server fails, the other one continues with every committed transaction.',
    choices: [
      ['postgresql', 'PostgreSQL'],
      ['mariadb', 'MariaDB'],
      ['redis', 'Redis'],
    ],
  },
  {
    title: 'A web server on all servers',
    text: 'Clients use one address, and every server answers a part of them.',
    choices: [['nginx_farm', 'nginx']],
  },
  {
    title: 'An address that moves to a healthy server',
    text: 'For load balancers and routers, which share no data. It needs no third machine, so servers that cannot reach each other at all both hold the address.',
    choices: [['float', 'Floating address']],
  },
  {
    title: 'Watch a service that runs already on this server',
    text: 'It is restarted when it fails or does not answer. Nothing else about it changes.',
    choices: [['watch', 'Choose a service']],
  },
  {
    title: 'Another application',
    text: 'Any application that systemd or a script can start.',
    choices: [
      ['mirror', 'On one of two servers, with a copy of its files'],
      ['farm', 'On all servers'],
      ['nginx_sqlite', 'Example: nginx with SQLite'],
    ],
  },
];

/** Read once for all steps. */
let known: readonly Template[] | null = null;

export function NewModule({ parts }: { readonly parts: readonly string[] }) {
  const [, kind = '', module = ''] = parts;
  const [templates, setTemplates] = useState(known);
  const [error, setError] = useState<unknown>(null);
  const load = (): void => {
    setError(null);
    call<readonly Template[]>('api/v1/templates').then((found) => {
      known = found;
      setTemplates(found);
    }, setError);
  };
  useEffect(() => {
    if (known === null && may('admin')) load();
  }, []);
  if (!may('admin')) {
    return (
      <>
        <h1 tabIndex={-1}>Add a module</h1>
        <Notice tone="idle">
          <p>Only administrators can add modules, because their scripts run as root.</p>
        </Notice>
      </>
    );
  }
  if (kind === 'watch') return <Watch />;
  if (kind === 'protect') return <Protect parts={parts.slice(2)} />;
  const template = templates?.find(({ name }) => name === kind);
  if (module !== '') return <Begin name={module} template={template ?? null} />;
  if (template !== undefined) return <Settings key={kind} template={template} />;
  return (
    <>
      <h1 tabIndex={-1}>Add a module</h1>
      <p class="muted">A module keeps one application running. What should it do?</p>
      {error !== null && <NoTemplates error={error} onRetry={load} />}
      {kind !== '' && templates !== null && (
        <Notice tone="warn">
          <p>There is no ready-made module with the name {kind}. Choose one of these:</p>
        </Notice>
      )}
      <Purposes templates={templates} />
    </>
  );
}

function NoTemplates({
  error,
  onRetry,
}: {
  readonly error: unknown;
  readonly onRetry: () => void;
}) {
  if (error instanceof Refusal && error.status === 404) {
    return (
      <Notice tone="warn">
        <p>
          This server has an older version, which cannot add modules from this page. Update it, or
          use <code>holdfast module install</code>.
        </p>
      </Notice>
    );
  }
  return (
    <>
      <ErrorNotice error={error} />
      <button type="button" onClick={onRetry}>
        Try again
      </button>
    </>
  );
}

function Purposes({ templates }: { readonly templates: readonly Template[] | null }) {
  const exists = (name: string): boolean =>
    ['watch', 'protect'].includes(name) ||
    templates === null ||
    templates.some((one) => one.name === name);
  return (
    <ul class="purposes">
      {purposes.map(({ title, text, choices }) => (
        <li key={title}>
          <h2>{title}</h2>
          <p class="muted">{text}</p>
          <div class="choices">
            {choices
              .filter(([name]) => exists(name))
              .map(([name, label]) => (
                <a
                  class="button"
                  key={name}
                  href={link('new', name)}
                  aria-label={`${label}: ${title}`}
                >
                  {label}
                </a>
              ))}
          </div>
        </li>
      ))}
    </ul>
  );
}
