/** Runs Patroni on s1 and s2 with etcd on `wit`: synchronous, and with the shortest timeouts that it supports. */
import { execFileSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../src/lab/host.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { asPostgres, limitMs } from '../takeover/postgresql.ts';
import type { Database } from './database.ts';

const folder = '/run/patroni';

function configOf(host: Host, etcd: string): string {
  const bin = execFileSync('sh', ['-c', 'ls -dv /usr/lib/postgresql/*/bin | tail -n 1']);
  // JSON is valid YAML.
  return JSON.stringify({
    scope: 'bench',
    name: host.name,
    restapi: { listen: `${host.address()}:8008`, connect_address: `${host.address()}:8008` },
    etcd3: { host: etcd },
    bootstrap: {
      dcs: { ttl: 20, loop_wait: 1, retry_timeout: 3, synchronous_mode: true },
      pg_hba: ['host all all all trust', 'host replication all all trust'],
    },
    postgresql: {
      listen: '0.0.0.0:5432',
      connect_address: `${host.address()}:5432`,
      data_dir: `${folder}/data`,
      bin_dir: String(bin).trim(),
      pgpass: `${folder}/pgpass`,
      authentication: { superuser: { username: 'postgres' }, replication: { username: 'standby' } },
      parameters: { unix_socket_directories: folder },
    },
    watchdog: { mode: 'off' },
  });
}

async function until(what: string, look: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + limitMs; !(await look()); await delay(500)) {
    if (performance.now() > endMs) throw new Error(`Patroni: waited in vain for ${what}`);
  }
}

export async function patroni(lab: Lab): Promise<Database> {
  const [first, second, wit] = [lab.host('s1'), lab.host('s2'), lab.host('wit')];
  const etcd = `${wit.address()}:2379`;
  const urls = [`--listen-client-urls=http://${etcd}`, `--advertise-client-urls=http://${etcd}`];
  await wit.spawn(['etcd', '--data-dir=/run/etcd', ...urls], { stdio: 'ignore' });
  const says = async (host: Host, path: string) => {
    const url = `http://${host.address()}:8008/${path}`;
    return (await wit.exec(['curl', '-fs', '--noproxy', '*', url], { check: false })).code === 0;
  };
  for (const [host, role] of [
    [first, 'primary'],
    [second, 'synchronous'],
  ] as const) {
    await host.keep(folder);
    host.writeFile(`${folder}/patroni.yml`, configOf(host, etcd));
    await host.exec(['chown', 'postgres', folder]);
    const argv = [
      ...asPostgres,
      'env',
      '-i',
      'PATH=/usr/bin:/bin',
      'patroni',
      `${folder}/patroni.yml`,
    ];
    await host.spawn(argv, { stdio: 'ignore', cwd: folder });
    await until(`${host.name} to become ${role}`, () => says(host, role));
  }
  const fill = ['pgbench', '-iq', '-s', '4', '-h', first.address(), '-U', 'postgres', 'postgres'];
  await wit.exec(fill, { timeoutMs: limitMs });
  return {
    // A client that tried the dead server first would wait longer.
    addresses: [second.address(), first.address()],
    primary: first,
    assertProtected: async () => {
      if (!(await says(second, 'synchronous')))
        throw new Error('Patroni has no synchronous standby');
    },
  };
}
