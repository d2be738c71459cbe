/**
 * A server of the lab on which a real systemd runs as process 1, with the packages of this machine as their
 * distribution ships them. Its root directory is an overlay over the one of the machine: nothing is downloaded, and
 * what the server changes is on its own disk, which survives a power cut.
 */
import { existsSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ExecOptions, Host, type HostProcess } from '../../../src/lab/host.ts';
import { Lab, type LabOptions } from '../../../src/lab/lab.ts';
import { isAlive, type ProcessId, processId, signal, until } from '../../../src/lab/tool.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { systemdInit, systemdPath } from './systemd-root.ts';
import { lacksForLab } from '../privileges.ts';

const bootMs = 60_000;
const endMs = 10_000;
const cgroupPrefix = 'holdfast-lab.';

const nodePrefix = dirname(dirname(process.execPath));
/** What a server mounts to run this Node.js. It must not share a system folder, in which it keeps files of its own. */
const nodeFiles = ['/usr', '/usr/local'].includes(nodePrefix) ? process.execPath : nodePrefix;

/** Programs of the distribution that such a server can run, and the packages that contain them. */
const programs = {
  'ansible-core': '/usr/bin/ansible-playbook',
  systemd: systemdPath,
  nginx: '/usr/sbin/nginx',
  postgresql: '/usr/bin/pg_ctlcluster',
  'redis-server': '/usr/bin/redis-server',
  'mariadb-server': '/usr/sbin/mariadbd',
  postfix: '/usr/sbin/postfix',
  'dovecot-imapd': '/usr/lib/dovecot/imap',
  apache2: '/usr/sbin/apache2',
  haproxy: '/usr/sbin/haproxy',
  samba: '/usr/sbin/smbd',
  smbclient: '/usr/bin/smbclient',
  mosquitto: '/usr/sbin/mosquitto',
  'mosquitto-clients': '/usr/bin/mosquitto_pub',
  podman: '/usr/bin/podman',
  'busybox-static': '/bin/busybox',
  conntrackd: '/usr/sbin/conntrackd',
  cron: '/usr/sbin/cron',
  pebble: '/usr/bin/pebble',
  certbot: '/usr/bin/certbot',
  bindfs: '/usr/bin/bindfs',
  'stress-ng': '/usr/bin/stress-ng',
};

export type Package = keyof typeof programs;

/** The option `skip` of tests that need such a server: false, or the reason why they cannot run here. */
export function lacksForSystemd(...needed: readonly Package[]): string | false {
  const lacking = lacksForLab();
  if (lacking !== false) return lacking;
  const missing = (['systemd', ...needed] as const).filter((name) => !existsSync(programs[name]));
  if (missing.length === 0) return false;
  return `needs packages that are not installed: apt-get install ${missing.join(' ')}`;
}

/** What the root directory of a server is made of. */
export interface Root {
  /** The folder below the overlay. */
  readonly lower: string;
  readonly mounts: readonly (readonly [
    outside: string,
    inside: string,
    mode: 'rw' | 'ro' | 'loop',
  ])[];
}

/** What boots a server: `SystemdHost`, or a class with another root directory. */
export type System = Pick<typeof SystemdHost, 'boot'>;

export class SystemdHost extends Host {
  private readonly group: string;
  private init: ProcessId | null = null;
  private launcher: HostProcess | null = null;

  constructor({ lab, name }: Host) {
    super(lab, name);
    const owner = processId(process.pid) ?? '';
    this.group = join(cgroupRoot(), `${cgroupPrefix}${owner}.${basename(lab.dir)}.${name}`);
  }

  /** Boots systemd on a server of a lab that has power, and waits until all its units have started. */
  static boot(host: Host): Promise<SystemdHost> {
    return new SystemdHost(host).firstBoot();
  }

  /** Boots systemd in a lab of its own, which has one server unless the options say otherwise. */
  static async alone(options: LabOptions = {}): Promise<SystemdHost> {
    const lab = await Lab.up({ hosts: 1, clientAddresses: 10, ...options });
    try {
      return await SystemdHost.boot(lab.hosts[0] as Host);
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  /** systemd itself. Commands, files and signals of this class are those of its namespaces. */
  override get process(): ProcessId {
    return this.init ?? super.process;
  }

  /** The TMPDIR of the tests does not exist below the root directory of this server. */
  override exec(argv: readonly string[], options: ExecOptions = {}): ReturnType<Host['exec']> {
    return super.exec(argv, { ...options, env: { TMPDIR: '/tmp', ...options.env } });
  }

  /** The messages of systemd until its journal runs. */
  get console(): string {
    return join(this.lab.dir, `${this.name}.console.log`);
  }

  protected root(): Root {
    // The directories of Holdfast are those that every server of the lab has.
    const own = ['/etc/holdfast', '/var/lib/holdfast', '/var/log/holdfast', '/srv'];
    // The checkout and Node.js may be on another file system than the root directory.
    const folders = [...own, packageRoot].map((folder) => [folder, folder, 'rw'] as const);
    return { lower: '/', mounts: [[nodeFiles, nodeFiles, 'ro'], ...folders] };
  }

  protected async firstBoot(): Promise<this> {
    removeOldGroups();
    try {
      await this.start();
    } catch (error) {
      await this.stop();
      throw error;
    }
    return this;
  }

  private async start(): Promise<void> {
    const disk = join(this.lab.dir, 'disks', this.name, 'systemd');
    const { lower, mounts } = this.root();
    const args = [disk, this.group, this.name, lower, ...mounts.flat()];
    this.launcher = await this.lab.host(this.name).spawn(['sh', '-c', systemdInit, 'sh', ...args], {
      stdio: 'ignore',
      out: this.console,
    });
    this.launcher.child.unref();
    const { pid } = this.launcher;
    // The shell script has other children before.
    await until(() => systemdBelow(pid) !== null || !this.isLaunched, bootMs);
    this.init = systemdBelow(pid);
    await this.untilUp();
  }

  private get isLaunched(): boolean {
    return this.launcher !== null && isAlive(this.launcher.id);
  }

  private async untilUp(): Promise<void> {
    const end = performance.now() + bootMs;
    for (;;) {
      if (!this.isLaunched) throw this.failed('it ended');
      const argv = ['systemctl', 'is-system-running'];
      const state = (await this.exec(argv, { check: false })).stdout.trim();
      if (state === 'running') return;
      if (state === 'degraded' || performance.now() > end) {
        const units = await this.exec(['systemctl', '--failed', '--plain'], { check: false });
        throw this.failed(`${state}\n${units.stdout}`);
      }
      await sleep(50);
    }
  }

  private failed(why: string): Error {
    const said = existsSync(this.console) ? readFileSync(this.console, 'utf8') : '';
    return new Error(`systemd did not boot on ${this.name}: ${why}\n${said.slice(-3000)}`);
  }

  /** Installs holdfast.service for the programs of this checkout. */
  installUnit(): void {
    const unit = readFileSync(join(packageRoot, 'packaging/holdfast.service'), 'utf8')
      .replaceAll('/opt/holdfast', packageRoot)
      .replaceAll('/usr/bin/node', process.execPath);
    this.writeFile('/etc/systemd/system/holdfast.service', unit);
  }

  /** Returns one property of a unit, as `systemctl show` gives it. */
  async property(unit: string, name: string): Promise<string> {
    const argv = ['systemctl', 'show', '--value', '--property', name, unit];
    return (await this.exec(argv)).stdout.trim();
  }

  /** Waits until a property of a unit has a value. */
  async untilProperty(
    unit: string,
    name: string,
    value: string,
    timeoutMs = 30_000,
  ): Promise<void> {
    const end = performance.now() + timeoutMs;
    for (;;) {
      const found = await this.property(unit, name);
      if (found === value) return;
      if (performance.now() > end) throw new Error(`${name} of ${unit} is still ${found}`);
      await sleep(50);
    }
  }

  override async power(): Promise<void> {
    await super.power();
    await this.stop();
  }

  override async boot(): Promise<void> {
    await super.boot();
    await this.start();
  }

  /** Ends systemd and everything on the server at once. Its lab and its disk stay. */
  async stop(): Promise<void> {
    if (this.init !== null) signal(this.init, 'SIGKILL');
    await until(() => !this.isLaunched, endMs);
    this.init = null;
    await until(() => removeGroup(this.group), endMs);
  }

  /** Ends the server together with its lab. */
  async down(): Promise<void> {
    await this.stop();
    await this.lab.down();
  }
}

/** Returns the systemd that is a child of this process, or null. */
function systemdBelow(pid: number): ProcessId | null {
  try {
    const child = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);
    const isSystemd = readFileSync(`/proc/${child}/comm`, 'utf8') === 'systemd\n';
    return isSystemd ? processId(child) : null;
  } catch {
    return null; // There is no child, or it has ended.
  }
}

/** Where this machine has mounted the control groups that systemd uses. */
function cgroupRoot(): string {
  const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n');
  const found = mounts.map((line) => line.split(' ')).find(([, , type]) => type === 'cgroup2');
  if (found?.[1] === undefined) throw new Error('systemd needs cgroup2, which is not mounted');
  return found[1];
}

/** Removes the control groups of tests that were killed. */
function removeOldGroups(): void {
  for (const name of readdirSync(cgroupRoot())) {
    if (!name.startsWith(cgroupPrefix)) continue;
    const owner = name.slice(cgroupPrefix.length).split('.')[0] ?? '';
    if (!isAlive(owner)) removeGroup(join(cgroupRoot(), name));
  }
}

/** Removes a control group with those below it. Returns false while it contains processes. */
function removeGroup(path: string): boolean {
  if (!existsSync(path)) return true;
  try {
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      if (entry.isDirectory()) removeGroup(join(path, entry.name));
    }
    rmdirSync(path);
    return true;
  } catch {
    return false;
  }
}
