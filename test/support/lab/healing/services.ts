/** The services of the table of healing times, as Debian ships them. */
import { basename, dirname } from 'node:path';
import { postgresBin } from '../../../../src/lab/databases.ts';

export interface Service {
  /** The name of the service, which is also that of its module. */
  readonly name: string;
  /** The systemd unit whose processes serve the clients. */
  readonly unit: string;
  readonly port: number;
  /** A shell command that succeeds if a client gets an answer. */
  readonly ask: string;
  /** The directory that is on a disk of its own. */
  readonly directory: string;
  /** A shell script that prepares the service after its package has been installed. */
  readonly prepare: string;
}

const cluster = (version: string): Service => ({
  name: 'postgresql',
  unit: `postgresql@${version}-main.service`,
  port: 5432,
  ask: `PGCONNECT_TIMEOUT=2 timeout 5 psql -h 127.0.0.1 -U postgres -Atc 'select 1' template1`,
  directory: '/var/lib/postgresql',
  // The machine's own server may be running, and its files change.
  prepare: `
    rm -rf /var/lib/postgresql/* /etc/postgresql/*
    pg_createcluster ${version} main --start-conf=auto -- --auth=trust`,
});

/** Returns the services with the versions that are installed here. */
export const servicesHere = (): readonly Service[] => [
  {
    name: 'nginx',
    unit: 'nginx.service',
    port: 80,
    ask: 'curl -fsS --max-time 2 -o /dev/null http://127.0.0.1/',
    directory: '/var/www',
    prepare: 'true',
  },
  cluster(basename(dirname(postgresBin()))),
  {
    name: 'postfix',
    unit: 'postfix@-.service',
    port: 25,
    ask: `timeout 2 bash -c 'read -r line </dev/tcp/127.0.0.1/25; [[ $line == 220* ]]'`,
    directory: '/var/spool/postfix',
    prepare: 'true',
  },
];
