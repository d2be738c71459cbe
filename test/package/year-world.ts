/** Two servers and a witness, which an administrator has set up by the manual with a database, a farm, Docker and backups. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAgent } from '../../src/client/client.ts';
import type { ModuleStatus } from '../../src/contract/agent.ts';
import type { Database } from '../../src/demo/client.ts';
import type { Host } from '../../src/lab/host.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { eventually, onAll, patientTiming } from '../support/lab/support.ts';
import { shop } from './docker-world.ts';
import { preparation } from './first-pages-world.ts';
import { roots } from './roots.ts';
import {
  DebianLab,
  type DebianServer,
  formCluster,
  login,
  type ServerOptions,
  thisVersion,
  token,
} from './servers.ts';
import { changeCluster } from './update-world.ts';

export const patienceMs = 300_000;
export const modules = ['db', 'web', 'docker'] as const;
export const mirrors = ['db', 'docker'] as const;
export type Mirror = (typeof mirrors)[number];

/** The minutes between the scheduled backups of each mirror. */
const backupMinutes = { db: 2, docker: 10 } as const;

export const vips = { db: '10.50.1.1', web: '10.50.1.2', docker: '10.50.1.3' } as const;

/** The container leaves the usual port to the server's own PostgreSQL. */
export const databases = {
  db: { addr: vips.db, port: 5432, user: 'shop', password: 'correct-horse' },
  docker: { addr: vips.docker, port: 5433, user: 'postgres', password: '' },
} as const satisfies Record<Mirror, Database>;

const table = 'CREATE TABLE t (n bigint PRIMARY KEY)';

/** The steps of docs/operate/postgresql.md that come before `protect`. */
const database = `pg_conftool set listen_addresses '*'; pg_conftool set checkpoint_timeout 30s
  echo 'host shop shop 10.50.0.0/16 scram-sha-256' >>/etc/postgresql/15/main/pg_hba.conf
  systemctl restart postgresql
  runuser -u postgres -- psql -v ON_ERROR_STOP=1 -c "CREATE USER shop PASSWORD '${databases.db.password}'" \\
    -c 'CREATE DATABASE shop OWNER shop' -c '\\connect shop' -c 'SET ROLE shop' -c '${table}'`;

const containers = `${shop.given.replace('5432:5432', `${databases.docker.port}:5432`)}
  until psql -h 127.0.0.1 -p ${databases.docker.port} -U postgres -c '${table}'; do sleep 1; done`;

/** Runs lines of the shell as root's login would, and returns what they print. Rejects if one fails. */
export async function type(server: DebianServer, lines: string): Promise<string> {
  const argv = [...login, 'setsid', '-w', 'sh', '-ec', `exec 2>&1; cd /tmp; ${lines}`];
  return (await server.exec(argv, { timeoutMs: 2 * patienceMs })).stdout.trim();
}

export const moduleOn = (server: DebianServer, name: string): Promise<ModuleStatus> =>
  connectAgent({ socketPath: server.agentSocket }).module(name);

/** Makes the disk for a server's /var, which holds the data of all its applications and of Holdfast. */
function formatDisk(image: string): void {
  rmSync(image, { force: true });
  const files = join(roots, 'bookworm-docker/var');
  execFileSync('mkfs.ext4', ['-q', '-m', '0', '-d', files, image, '4G']);
}

export class YearWorld {
  readonly servers: readonly [DebianServer, DebianServer];
  readonly witness: DebianServer;
  /** The version of Holdfast that the administrator installs. */
  version = thisVersion;
  /** The releases that the farm and the containers must serve. */
  readonly releases = { web: 1, docker: 1 };
  /** When the table of each mirror last got its name back after a restore. */
  readonly reopenedWallMs = { db: 0, docker: 0 };
  readonly #world: DebianLab;
  readonly #folder: string;

  private constructor(world: DebianLab, folder: string) {
    this.#world = world;
    this.#folder = folder;
    this.servers = [world.server(0), world.server(1)];
    this.witness = world.server(2);
  }

  static async boot(): Promise<YearWorld> {
    const folder = mkdtempSync(join(tmpdir(), 'year-'));
    mkdirSync(join(folder, 'backups'));
    const server = (name: string): ServerOptions => {
      formatDisk(join(folder, name));
      return {
        docker: true,
        disks: { '/var': join(folder, name) },
        mounts: { '/archive': join(roots, 'archive') },
        shares: { '/mnt/backups': join(folder, 'backups') },
      };
    };
    const options = { lans: 2, clientAddresses: 20 };
    return new YearWorld(await DebianLab.up([server('s1'), server('s2'), {}], options), folder);
  }

  get lab(): Lab {
    return this.#world.lab;
  }

  get client(): Host {
    return this.lab.host('clients');
  }

  other(server: DebianServer): DebianServer {
    return this.servers[server === this.servers[0] ? 1 : 0];
  }

  /** Installs the applications and Holdfast on a fresh server. */
  async install(server: DebianServer): Promise<void> {
    await type(server, `${preparation}\napt-get install nginx; hostname >/var/www/html/index.html`);
    await type(server, 'systemctl enable --now postgresql docker.socket docker');
    await server.install(this.version);
  }

  async setUp(): Promise<void> {
    const [s1, s2] = this.servers;
    const { witness } = this;
    await onAll(this.servers, (server) => this.install(server));
    await witness.install(this.version, 'holdfast-witness');
    await formCluster(s1, s2);
    await witness.sh(`holdfast-witness join ${s1.address()} --token ${await token(s1)} --name s3`);
    await s1.holdfast('cluster', 'arbiter', 'witness', 'name=s3', `addr=${witness.address()}`);
    const { lostCount, leaseMs } = patientTiming;
    const timing = `slost_count="${lostCount}" lease="${leaseMs}ms" agent_deadline="30s"`;
    await changeCluster(s1, /<lans[^>]*>/, `<lans ${timing}>`);

    await type(s1, `${database}\necho 1 >/var/www/html/release\n${containers}`);
    await type(s1, `holdfast protect postgresql -m db --vip ${vips.db} --timing vm`);
    await type(s1, `holdfast protect nginx -m web --vip ${vips.web}`);
    await type(s1, `holdfast protect docker --vip ${vips.docker} --timing vm --volume-size 1G`);
    for (const name of mirrors) {
      const schedule = `--every ${backupMinutes[name]}m --keep last=5`;
      await type(s1, `holdfast backup set ${name} /mnt/backups/${name} ${schedule}`);
    }
  }

  /** Waits until a server is the primary of a mirror, and returns it. */
  primary(name: Mirror): Promise<DebianServer> {
    const look = async (): Promise<DebianServer | null> => {
      for (const server of this.servers.filter(({ isOn }) => isOn)) {
        const status = await moduleOn(server, name).catch(() => null);
        if (status?.pair?.role === 'primary' && status.readiness === 'Ready') return server;
      }
      return null;
    };
    return eventually(`a primary of ${name}`, look, patienceMs);
  }

  /** Gives a server that is off empty disks, as a new machine has them. */
  wipe(server: DebianServer): void {
    assert.ok(!server.isOn);
    rmSync(join(this.lab.dir, 'disks', server.name), { recursive: true });
    formatDisk(join(this.#folder, server.name));
  }

  /** Returns what both servers know, to explain a failure. */
  async story(): Promise<string> {
    const look = `holdfast status; holdfast events -n 60; df -h /var; journalctl -p warning -n 15 --no-pager`;
    const told = await onAll(this.servers, (server) =>
      server.attempt(look).then(({ said }) => said, String),
    );
    return told.join('\n');
  }

  async down(): Promise<void> {
    await this.#world.down();
    rmSync(this.#folder, { recursive: true });
  }
}
