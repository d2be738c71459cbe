/** The routine events of a year, each as the steps that the manual gives for it. */
import assert from 'node:assert/strict';
import type { Backup } from '../../src/contract/backup.ts';
import { eventually } from '../support/lab/support.ts';
import { composeUp, webImage } from './docker-world.ts';
import {
  type DebianServer,
  deb,
  nextVersion,
  type PackageName,
  thisVersion,
  token,
} from './servers.ts';
import type { Clients } from './year-clients.ts';
import { type Mirror, moduleOn, modules, patienceMs, type, type YearWorld } from './year-world.ts';

export interface Step {
  readonly name: string;
  /**
   * How many seconds the step usually takes. The power may be pulled within that time, and the step is then repeated
   * if it has failed. Steps that only judge, or switch the power themselves, have 0.
   */
  readonly seconds: number;
  run(): Promise<unknown>;
}

export interface Scene {
  readonly world: YearWorld;
  readonly clients: Clients;
  /** The server that the seed has chosen. */
  readonly server: DebianServer;
  /** Whether a server will lose its power during the event. */
  readonly hasPull: boolean;
}

const step = (name: string, seconds: number, run: Step['run']): Step => ({ name, seconds, run });

const command = (server: DebianServer, seconds: number, line: string): Step =>
  step(line, seconds, () => type(server, line));

const onPrimary = async (world: YearWorld, name: Mirror, lines: string): Promise<string> =>
  type(await world.primary(name), lines);

const served = (clients: Clients): Step => step('serve', 0, () => clients.areServed());

/** Repairs what a power cut has left of an installation, as every administrator of Debian must. */
const apt = (words: string): string => `sh -ec 'dpkg --configure -a; apt-get install -y ${words}'`;

/** The migration adds a column, and the release changes a setting that must reach the standby. */
function deployDatabase({ world, clients }: Scene): Step[] {
  const release = clients.writers.db.sent;
  const migration = `ALTER TABLE t ADD IF NOT EXISTS c${release} text`;
  const restart = `pg_conftool set cluster_name release${release}; systemctl restart postgresql@15-main`;
  return [
    step('begin the maintenance', 1, () => onPrimary(world, 'db', 'holdfast maintenance on db')),
    step('migrate', 1, () => clients.sql('db', migration)),
    step('restart', 4, () => onPrimary(world, 'db', restart)),
    step('end the maintenance', 1, () => onPrimary(world, 'db', 'holdfast maintenance off db')),
  ];
}

export function deployFarm({ world, server }: Scene): Step[] {
  const release = ++world.releases.web;
  return [
    command(server, 3, `echo ${release} >/var/www/html/release; holdfast sync web`),
    ...world.servers.map((each) => command(each, 1, 'systemctl reload nginx')),
  ];
}

function deployContainer({ world }: Scene): Step[] {
  const release = ++world.releases.docker;
  // Docker confirms an image before it is on the disk, so the release counts only after `sync`.
  const lines = `(${webImage(release)}); ${composeUp}; docker image prune -f; sync -f /var/lib/docker`;
  return [step('replace the container', 6, () => onPrimary(world, 'docker', lines))];
}

const patch = ({ server }: Scene): Step[] => [
  command(server, 40, `holdfast offline ${apt('--reinstall postgresql-15 nginx')}`),
];

/** Goes to the next version, or back from it. */
function update({ world, server }: Scene): Step[] {
  const version = world.version === thisVersion ? nextVersion : thisVersion;
  world.version = version;
  // After a power cut during the unpacking, apt refuses the file, so the manual has dpkg install it.
  const install = (name: PackageName): string => {
    const file = deb(version, name);
    const mend = `if dpkg -s ${name} | grep -q '^Status:.* reinstreq '; then dpkg -i ${file}; fi`;
    return `${mend}; ${apt(`--allow-downgrades --reinstall ${file}`)}`;
  };
  return [
    ...[server, world.other(server)].map((each) => command(each, 10, install('holdfast'))),
    command(world.witness, 2, install('holdfast-witness')),
    command(server, 60, "holdfast upgrade -H '*'"),
    ...modules.map((name) => command(server, 1, `holdfast module update ${name} -H '*'`)),
    step('compare the versions', 0, async () => {
      const plan = await type(server, "holdfast upgrade -H '*' --dry-run --json");
      const { servers } = JSON.parse(plan) as { servers: { runs: string }[] };
      assert.deepEqual(
        servers.map(({ runs }) => runs),
        [version, version],
      );
    }),
  ];
}

/** If the other server loses its power too, the newest data may be on the one that is away. */
const reboot = ({ clients, server, hasPull }: Scene): Step[] => [
  step('reboot', 12, () => server.shutDown()),
  ...(hasPull ? [] : [served(clients)]),
  step('boot', 0, async () => server.isOn || server.boot()),
];

const powerCut = ({ clients, server }: Scene): Step[] => [
  step('cut the power', 0, () => server.power()),
  served(clients),
  step('boot', 0, () => server.boot()),
  step('catch up', 8, () => clients.areServed()),
];

/** A log takes all the space, while the database needs more of it. */
function fullDisk({ clients, server }: Scene): Step[] {
  const fill = `fallocate -l $(($(df -B1 --output=avail /var | tail -1) - 1048576)) /var/log/runaway || true
    cat /dev/zero >>/var/log/runaway || true`;
  const load =
    'DROP TABLE IF EXISTS report; CREATE TABLE report AS SELECT generate_series(1, 50000)';
  const grow = () => clients.sql('db', load).catch(() => null);
  return [
    step('fill the disk', 0, () => type(server, fill)),
    step('grow the database', 15, () => eventually('room for a table', grow, patienceMs)),
    served(clients),
    command(server, 1, 'rm -f /var/log/runaway'),
  ];
}

/** The server with the key of the CA returns from its backup, and the other one joins anew. */
function replaceServer({ world, clients, server }: Scene): Step[] {
  const survivor = world.other(server);
  const hasKey = server.exists('/etc/holdfast/pki/ca.key');
  const backup = '/mnt/backups/cluster.backup';
  const rejoin = async (): Promise<void> => {
    if (server.isOn) await server.power();
    world.wipe(server);
    await server.boot();
    await world.install(server);
  };
  const enter = async (): Promise<string> => {
    if (hasKey) return type(server, `holdfast cluster restore ${backup}`);
    const ticket = await token(survivor, '--replace', server.name);
    return type(server, `holdfast cluster join ${survivor.address()} --token ${ticket}`);
  };
  let isFresh = true;
  return [
    ...(hasKey ? [command(server, 0, `rm -f ${backup}; holdfast cluster backup ${backup}`)] : []),
    step('lose the server', 0, () => server.power()),
    served(clients),
    step('install a new machine', 0, rejoin),
    step('enter the cluster', 4, async () => {
      // The manual has the server replaced once more if a power failure interrupts this.
      if (!isFresh) await rejoin();
      isFresh = false;
      await enter();
    }),
    ...modules.map((name) => command(survivor, 15, `holdfast sync ${name} --install`)),
  ];
}

async function latestBackup(server: DebianServer, name: Mirror, sinceWallMs = 0): Promise<Backup> {
  const look = async (): Promise<Backup | null> => {
    const latest = (await moduleOn(server, name)).backup?.latest ?? null;
    return latest !== null && latest.wallMs > sinceWallMs ? latest : null;
  };
  return eventually(`a backup of ${name}`, look, patienceMs);
}

/** Starts the database on its latest scheduled backup, which must have the rows of a minute before. */
export function openBackup({ world, clients, server }: Scene): Step[] {
  const latest = () => latestBackup(server, 'db', world.reopenedWallMs.db);
  let confirmed: readonly number[] = [];
  let found = new Set<number>();
  return [
    // A backup from the time of a restore has no table of the usual name.
    step('wait for a backup', 0, latest),
    step('open the backup', 8, async () => {
      const { id, wallMs } = await latest();
      confirmed = clients.confirmedBefore(wallMs - 60_000);
      const query = "psql shop -Atc 'SELECT n FROM t'";
      const rows = await type(server, `holdfast backup open db --at ${id} -u postgres -- ${query}`);
      found = new Set(rows.split('\n').map(Number));
    }),
    step('read it', 0, async () => {
      const missing = confirmed.filter((row) => !found.has(row));
      assert.deepEqual(missing, [], 'the backup lacks confirmed rows');
    }),
  ];
}

/** A restore discards later rows by design, so the table has another name meanwhile, and no row is confirmed. */
function restore(name: Mirror, { world, clients, server }: Scene): Step[] {
  let id = '';
  return [
    step('close the shop', 0, () => clients.sql(name, 'ALTER TABLE t RENAME TO closed')),
    step('back up', 6, async () => {
      await type(server, `holdfast backup now ${name}`);
      ({ id } = await latestBackup(server, name));
    }),
    step('drop the table', 1, () => clients.sql(name, 'DROP TABLE IF EXISTS closed')),
    step('restore', 20, () => type(server, `holdfast backup restore ${name} --at ${id} --yes`)),
    step('open the shop', 1, async () => {
      await clients.sql(name, 'ALTER TABLE IF EXISTS closed RENAME TO t');
      world.reopenedWallMs[name] = Date.now();
    }),
  ];
}

export const events: Readonly<Record<string, (scene: Scene) => Step[]>> = {
  'a release of the database': deployDatabase,
  'a release of the farm': deployFarm,
  'a release of a container': deployContainer,
  'patches of the applications': patch,
  'another version of Holdfast': update,
  'a reboot': reboot,
  'a power cut': powerCut,
  'a full disk': fullDisk,
  'a replaced server': replaceServer,
  'a look into a backup': openBackup,
  'a restore of the database': (scene) => restore('db', scene),
  'a restore of Docker': (scene) => restore('docker', scene),
};
