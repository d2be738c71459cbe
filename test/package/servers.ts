/**
 * Bare Debian servers with systemd, on which the packages are installed as a user would do it. They have no
 * compiler, no Node.js, and nothing else of this machine. `npm run test:package` makes what they need.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setMacros } from '../../src/lab/cluster.ts';
import type { ExecOptions, Host, HostProcess } from '../../src/lab/host.ts';
import { Lab, type LabOptions } from '../../src/lab/lab.ts';
import { isAlive, type Output, type SpawnOptions, until } from '../../src/lab/tool.ts';
import { packageRoot, version } from '../../src/system/version.ts';
import { type Root, SystemdHost } from '../support/lab/systemd-host.ts';
import { roots } from './roots.ts';

export { skip } from '../support/lab/support.ts';

/** The versions of which there are packages. The next one has the same programs under a higher number. */
export const thisVersion = version;
export const nextVersion = version.replace(/\d+$/, (patch) => String(Number(patch) + 1));

/** The version of Node.js in the packages. */
export const pinnedNode =
  /"nodejs=(.*)=/.exec(readFileSync(join(packageRoot, 'tools/runtime.json'), 'utf8'))?.[1] ?? '';

export type PackageName = 'holdfast' | 'holdfast-witness';

/** The folder of this machine that the servers see as /packages. */
export const packagesFolder = join(packageRoot, 'build/test-packages');

/** Returns the path of a package on the servers. */
export const deb = (of = thisVersion, name: PackageName = 'holdfast'): string =>
  `/packages/${name}_${of}_amd64.deb`;

export interface ServerOptions {
  /** Whether nginx, PostgreSQL and needrestart are installed. None of them is enabled. */
  readonly applications?: boolean;
  /** Whether it runs Debian 13 with nginx, instead of Debian 12. */
  readonly trixie?: boolean;
  /** Whether Docker, PostgreSQL and restic are installed instead. Docker needs a disk for /var. */
  readonly docker?: boolean;
  /** Images of file systems, by their mount point on the server. */
  readonly disks?: Readonly<Record<string, string>>;
  /** Files and folders of this machine to mount read-only, by their path on the server. */
  readonly mounts?: Readonly<Record<string, string>>;
  /** The same for folders in which the server may write. */
  readonly shares?: Readonly<Record<string, string>>;
}

/** Returns the mounts that put a built checkout into /opt/holdfast, with the Node.js that it needs. */
export const fromSource = (checkout: string): Record<string, string> => ({
  '/opt/holdfast': checkout,
  '/usr/bin/node': process.execPath,
});

const environment = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  HOME: '/root',
  LANG: 'C.UTF-8',
};

/** Returns a command that inherits nothing from the environment of this machine. */
function clean(argv: readonly string[], own: ExecOptions['env']): string[] {
  const variables = Object.entries({ ...environment, ...own }).map((pair) => pair.join('='));
  return ['/usr/bin/env', '-i', ...variables, ...argv];
}

const commandMs = 180_000;

/** Unlike a login, a command of the lab begins outside its server's cgroup namespace. This prefix enters it. */
export const login = ['nsenter', '--target', '1', '--cgroup'];

/** /srv is a file system that can be replicated. Like the rest of the disk, it survives a power cut. */
export class DebianServer extends SystemdHost {
  readonly #options: ServerOptions;

  private constructor(host: Host, options: ServerOptions) {
    super(host);
    this.#options = options;
  }

  /** Boots a fresh Debian on a server of a lab. */
  static override boot(host: Host, options: ServerOptions = {}): Promise<DebianServer> {
    assert.ok(existsSync(join(roots, 'made')), 'run these tests with `npm run test:package`');
    return new DebianServer(host, options).firstBoot();
  }

  protected override root(): Root {
    const { applications = false, trixie = false, docker = false } = this.#options;
    const { disks = {}, mounts = {}, shares = {} } = this.#options;
    const bookworm = docker ? 'bookworm-docker' : applications ? 'applications' : 'bare';
    const readOnly = Object.entries({ '/packages': packagesFolder, ...mounts });
    return {
      lower: join(roots, trixie ? 'trixie' : bookworm),
      mounts: [
        ['/srv', '/srv', 'rw'],
        ...Object.entries(disks).map(([inside, image]) => [image, inside, 'loop'] as const),
        ...readOnly.map(([inside, outside]) => [outside, inside, 'ro'] as const),
        ...Object.entries(shares).map(([inside, outside]) => [outside, inside, 'rw'] as const),
      ],
    };
  }

  override exec(argv: readonly string[], options: ExecOptions = {}): Promise<Output> {
    return super.exec(clean(argv, options.env), { timeoutMs: commandMs, ...options });
  }

  override spawn(argv: readonly string[], options: SpawnOptions = {}): Promise<HostProcess> {
    return super.spawn(clean(argv, options.env), options);
  }

  /** Runs a line of the shell, and returns its output. Rejects if it fails. */
  async sh(line: string): Promise<string> {
    return (await this.exec(['sh', '-ec', line])).stdout.trim();
  }

  /** Runs a line of the shell that may fail. `said` is what it wrote to both streams. */
  async attempt(line: string): Promise<{ code: number; said: string }> {
    const { code, stdout } = await this.exec(['sh', '-c', `exec 2>&1; ${line}`], { check: false });
    return { code, said: stdout };
  }

  /** Runs the `holdfast` command, and returns its output. Rejects if it fails. */
  async holdfast(...words: readonly string[]): Promise<string> {
    return (await this.exec(['holdfast', ...words])).stdout;
  }

  /**
   * Runs `reboot`, and returns what it said. In a pid namespace, that only ends process 1, so the server is off
   * afterwards, and the caller has to boot it.
   */
  async shutDown(): Promise<string> {
    const init = this.process;
    const { said } = await this.attempt('reboot');
    await until(() => !isAlive(init), 120_000);
    assert.ok(!isAlive(init), `${this.name} has not shut down: ${said}`);
    await this.power();
    return said;
  }

  /** Installs a package with apt, which has nobody to ask. Returns what apt said, and rejects if it fails. */
  install(of = thisVersion, name: PackageName = 'holdfast'): Promise<string> {
    return this.sh(
      `apt-get install -y -o Dpkg::Use-Pty=0 --allow-downgrades ${deb(of, name)} 2>&1`,
    );
  }
}

/** A lab whose servers have booted a fresh Debian. */
export class DebianLab {
  readonly lab: Lab;
  readonly servers: readonly DebianServer[];

  private constructor(lab: Lab, servers: readonly DebianServer[]) {
    this.lab = lab;
    this.servers = servers;
  }

  /** Boots one server for each entry. */
  static async up(each: readonly ServerOptions[], options: LabOptions = {}): Promise<DebianLab> {
    const lab = await Lab.up({ ...options, hosts: each.length });
    const boots = await Promise.allSettled(
      lab.hosts.map((host, at) => DebianServer.boot(host, each[at])),
    );
    const servers = boots.flatMap((boot) => (boot.status === 'fulfilled' ? [boot.value] : []));
    const world = new DebianLab(lab, servers);
    const failed = boots.find((boot) => boot.status === 'rejected');
    if (failed === undefined) return world;
    await world.down();
    throw failed.reason;
  }

  /** Returns a server by its place, from 0. */
  server(at: number): DebianServer {
    const server = this.servers[at];
    assert.ok(server !== undefined);
    return server;
  }

  async down(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.stop()));
    await this.lab.down();
  }
}

/** Runs `cluster init` on the first server and `cluster join` on the others. The networks are net1, net2 and so on. */
export async function formCluster(
  first: DebianServer,
  ...others: readonly DebianServer[]
): Promise<void> {
  const place = (server: DebianServer): string[] => [
    ...['--node', server.name],
    ...Array.from({ length: server.lab.summary().lans }, (_, lan) => [
      '--lan',
      `net${lan + 1}=${server.address(lan)}`,
    ]).flat(),
  ];
  await first.holdfast('cluster', 'init', ...place(first));
  for (const server of others) {
    await server.holdfast(
      'cluster',
      'join',
      first.address(),
      '--token',
      await token(first),
      ...place(server),
    );
  }
}

/** Returns a token with which a server or a witness can join. */
export async function token(first: DebianServer, ...options: readonly string[]): Promise<string> {
  const found = /hf1\.\S+/.exec(await first.holdfast('cluster', 'token', ...options));
  assert.ok(found !== null);
  return found[0];
}

/** Installs a ready-made module on all servers, and configures it with these values of its macros. */
export async function installModule(
  server: DebianServer,
  template: string,
  name: string,
  macros: Readonly<Record<string, string>>,
): Promise<void> {
  await server.holdfast('module', 'install', template, '-m', name, '-H', '*');
  const file = `/etc/holdfast/modules/${name}/conf/userconfig.xml`;
  server.writeFile(file, setMacros(server.readFile(file), macros));
  await server.holdfast('config', name, '-f', file, '-H', '*');
}
