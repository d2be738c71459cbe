/** What clients of a new module connect to, and what they still need. */
import type { FormField } from '../../../contract/answers/configuration.ts';
import { Copy } from '../../parts/copy.tsx';
import { Notice } from '../../parts/notice.tsx';

export interface ClientsProps {
  /** The ready-made module; empty if it is unknown. */
  readonly template: string;
  readonly fields: readonly FormField[];
  /** A server on which the application runs. */
  readonly primary: string;
  /** True for a mirror without an arbiter, whose virtual IP has no effect. */
  readonly isManual: boolean;
}

/** A command that shows that the application answers. */
function trial(template: string, vip: string, port: string): string | null {
  const host = vip.includes(':') ? `[${vip}]` : vip;
  switch (template) {
    case 'postgresql':
      return `psql -h ${vip} -p ${port} -U app app`;
    case 'mariadb':
      return `mariadb -h ${vip} -P ${port} -u USER -p DATABASE`;
    case 'redis':
      return `redis-cli -h ${vip} -p ${port} --askpass PING`;
    case 'nginx_farm':
      return `curl -i http://${host}:${port}/`;
    case 'nginx_sqlite':
      return `curl http://${host}/notes`;
    default:
      return null;
  }
}

export function Clients({ template, fields, primary, isManual }: ClientsProps) {
  const value = (name: string): string => fields.find((field) => field.name === name)?.value ?? '';
  const vip = value('VIP');
  const port = value('PORT');
  if (isManual) {
    return (
      <Notice tone="good">
        <p>
          Clients connect to the address of <b>{primary}</b>
          {port !== '' && `, port ${port}`}.
        </p>
      </Notice>
    );
  }
  if (vip === '') {
    return (
      <Notice tone="good">
        <p>Everything is green.</p>
      </Notice>
    );
  }
  const command = trial(template, vip, port);
  return (
    <>
      <Notice tone="good">
        <p>
          Clients connect to <b>{vip}</b>
          {port !== '' && (
            <>
              , port <b>{port}</b>
            </>
          )}
          . This address stays the same, whichever server answers.
        </p>
      </Notice>
      {template === 'postgresql' && (
        <Access folder={`${value('DIR')}/data`} port={port} primary={primary} />
      )}
      {command !== null && (
        <section class="clients">
          <h2>Try it from another machine</h2>
          <Copy text={command} label="the command for a first try" />
        </section>
      )}
    </>
  );
}

/** A new PostgreSQL accepts only local connections. */
function Access({
  folder,
  port,
  primary,
}: {
  readonly folder: string;
  readonly port: string;
  readonly primary: string;
}) {
  return (
    <section class="clients">
      <h2>Let your clients in</h2>
      <p>
        A new database accepts only local connections. As root on {primary}, make a user with a
        database, and add the network of your clients to <code>{folder}/pg_hba.conf</code>. Replace{' '}
        <code>app</code> and the network with yours:
      </p>
      <Copy
        text={`runuser -u postgres -- createuser -p ${port} --pwprompt app && runuser -u postgres -- createdb -p ${port} --owner app app`}
        label="the command that makes a user with a database"
      />
      <Copy
        text={`echo 'host all all 192.168.1.0/24 scram-sha-256' >> ${folder}/pg_hba.conf && runuser -u postgres -- psql -p ${port} -c 'SELECT pg_reload_conf()'`}
        label="the command that lets a network in"
      />
    </section>
  );
}
