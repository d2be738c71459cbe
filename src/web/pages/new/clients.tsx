/** What clients of a new module connect to, and what they still need. */
import mariadb from '../../../../presets/mariadb/preset.json';
import nginx from '../../../../presets/nginx/preset.json';
import postgresql from '../../../../presets/postgresql/preset.json';
import redis from '../../../../presets/redis/preset.json';
import { clientCommand } from '../../../contract/protect.ts';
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

/** For each ready-made module, a command that shows that the application answers. */
const trials: Readonly<Record<string, string>> = {
  postgresql: postgresql.client,
  mariadb: mariadb.client,
  redis: redis.client,
  nginx_farm: nginx.client,
  nginx_sqlite: 'curl http://%VIP%/notes',
};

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
  const trial = trials[template];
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
      {trial !== undefined && <Trial command={clientCommand(trial, vip, port)} />}
    </>
  );
}

export function Trial({ command }: { readonly command: string }) {
  return (
    <section class="clients">
      <h2>Try it from another machine</h2>
      <Copy text={command} label="the command for a first try" />
    </section>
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
