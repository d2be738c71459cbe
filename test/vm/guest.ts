/**
 * A virtual server with Debian's kernel. qemu runs on a host of the lab and takes over its cables and addresses, so the
 * lab's clients and faults work as usual, and nothing outlives the lab.
 *
 * The cards eth0 (virtio) and eth3 (e1000, switched off) lead to the first network, and eth1 to the second. eth2 leads
 * only to the host, and carries the commands of the tests.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type AgentClient, connectAgent } from '../../src/client/client.ts';
import type { Host, HostProcess } from '../../src/lab/host.ts';
import { clientRange } from '../../src/lab/plan.ts';
import { eventually } from '../support/lab/support.ts';
import { amd64, machine } from './qemu.ts';
import { Pace } from '../../src/system/pace.ts';

/** The limit of every wait. Times mean nothing under emulation, so it only ends a test that hangs. */
export const limitMs = 1_200_000;

/** A folder for `journaldir`, on a disk that nothing else uses. */
export const journalFolder = '/mnt/journal/holdfast';

/** They hold /, /var/lib/holdfast, /srv and /mnt/journal. With separate disks, a flush of one cannot hide a missing flush of another. */
export const disks = ['system', 'state', 'data', 'journal'] as const;

const control = { host: '10.52.0.1', guest: '10.52.0.2' };

const cabling = `
sysctl -qw net.ipv6.conf.all.disable_ipv6=1
for n in 0 1 2 3; do ip tuntap add tap$n mode tap; ip link set tap$n mtu 9000 up; done
for n in 0 1; do
  ip address flush dev eth$n
  ip link add lan$n up type bridge mcast_snooping 0
  ip link set eth$n address 02:00:00:00:00:0$n mtu 9000 master lan$n
  ip link set tap$n master lan$n
done
ip link set tap3 master lan0
ip address add ${control.host}/24 dev tap2`;

/** Like `eventually`, but slowly, because each look costs a guest processor time. A look that fails counts as false. */
export async function until(what: string, isDone: () => Promise<boolean>): Promise<void> {
  let failure = '';
  // The agent answers at a higher priority than its scripts, which frequent questions would starve.
  const pace = new Pace(1000);
  const look = async (): Promise<true | null> => {
    try {
      if (await pace.timed(isDone)) return true;
    } catch (error) {
      failure = String(error);
    }
    return sleep(pace.pauseMs, null);
  };
  await eventually(what, look, limitMs).catch((cause: unknown) => {
    throw new Error(`${String(cause)}${failure}`, { cause });
  });
}

export class Guest {
  readonly host: Host;
  readonly name: string;
  readonly fileSystem: 'ext4' | 'xfs';
  readonly agent: AgentClient;
  /** A socket of this machine that leads to one in the guest, by default the agent's. */
  readonly socket: string;
  /** What the next boot runs on. */
  platform = amd64;
  readonly #target: string;
  readonly #folder: string;
  /** The servers of the disks, and qemu. */
  readonly #processes: HostProcess[] = [];
  #login: HostProcess | null = null;

  constructor(host: Host, fileSystem: Guest['fileSystem'], target = '/run/holdfast/agent.sock') {
    this.host = host;
    this.name = host.name;
    this.fileSystem = fileSystem;
    this.#folder = join(host.lab.dir, `${host.name}.guest`);
    this.socket = this.#path('agent');
    this.#target = target;
    this.agent = connectAgent({ socketPath: this.socket });
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }

  /** Boots for the first time: with the disks that `save` has left in a folder, or else with a fresh Debian. */
  async create(saved?: string): Promise<void> {
    mkdirSync(this.#folder);
    await this.host.exec(['sh', '-ec', cabling]);
    if (saved === undefined) {
      execFileSync('cp', [join(this.platform.image, 'disk'), this.#path('system')]);
      for (const disk of disks.slice(1)) {
        execFileSync('truncate', ['-s', '2G', this.#path(disk)]);
        execFileSync(`mkfs.${this.fileSystem}`, ['-q', this.#path(disk)]);
      }
    } else {
      execFileSync('cp', [...disks.map((disk) => join(saved, this.name, disk)), this.#folder]);
    }
    await this.boot();
    if (saved === undefined) await this.#configureNetworks();
  }

  /** Copies the disks into a folder. The guest must be paused. */
  save(folder: string): void {
    mkdirSync(join(folder, this.name), { recursive: true });
    execFileSync('cp', [...disks.map((disk) => this.#path(disk)), join(folder, this.name)]);
  }

  /** Returns the commands that connect a device to the first network. */
  connecting(device: string): string {
    const clients = this.host.lab.host('clients');
    return `
      ip link set ${device} up
      ip address add ${this.host.address(0, 4)}/16 dev ${device}
      ip address add ${this.host.address(0, 6)}/64 dev ${device} nodad
      ip route add ${clientRange(0, 4)} via ${clients.address(0, 4)}
      ip route add ${clientRange(0, 6)} via ${clients.address(0, 6)}`;
  }

  async #configureNetworks(): Promise<void> {
    const script = `${this.connecting('eth0')}
      ip link set eth1 up
      ip address add ${this.host.address(1)}/16 dev eth1\n`;
    await this.sh('tee -a /etc/guest-setup | sh -e', script);
  }

  /** Provides `journalFolder`, now and after each boot. */
  async mountJournalDisk(): Promise<void> {
    await this.sh(
      `tee -a /etc/guest-setup | sh -e; mkdir ${journalFolder}; sync`,
      'mount --mkdir /dev/vdd /mnt/journal\n',
    );
  }

  async boot(): Promise<void> {
    const image = (name: string): string => join(this.platform.boot, name);
    // With the ID of their common image, all guests would give a bridge or a bond the same MAC address.
    const id = this.host.mac(0).replaceAll(':', '').padStart(32, '0');
    // Under emulation, the agent can take longer to start than the 90 s that systemd allows.
    const systemd = `systemd.hostname=${this.name} systemd.machine_id=${id} systemd.default_timeout_start_sec=${limitMs}ms`;
    const options = machine(
      image('kernel'),
      image('initrd'),
      `root=/dev/vda rootfstype=ext4 rw net.ifnames=0 ${systemd}`,
      this.platform,
    );
    for (const disk of disks) {
      options.push('-drive', `if=virtio,format=raw,file=nbd:unix:${await this.#serveDisk(disk)}`);
    }
    for (const [n, model] of ['virtio-net', 'virtio-net', 'virtio-net', 'e1000'].entries()) {
      options.push('-netdev', `tap,id=tap${n},ifname=tap${n},script=no,downscript=no`);
      options.push('-device', `${model},netdev=tap${n},mac=${this.host.mac(n)},romfile=`);
    }
    options.push(
      '-device',
      'virtio-rng',
      '-monitor',
      `unix:${this.#path('monitor')},server,nowait`,
    );
    this.#processes.push(await this.#start(options));
    await this.logIn();
  }

  /**
   * Serves a disk whose write cache is volatile: nbdkit keeps all writes to itself until the guest asks for a flush.
   * The second filter only spares this machine's own disk those flushes. Returns the socket.
   */
  async #serveDisk(disk: string): Promise<string> {
    const [socket, ready] = [this.#path(`${disk}.nbd`), this.#path(`${disk}.pid`)];
    for (const file of [socket, ready]) rmSync(file, { force: true });
    const server = ['nbdkit', '--foreground', '--threads=1', '--unix', socket, '--pidfile', ready];
    const layers = ['--filter=cache', '--filter=fua', 'file', this.#path(disk)];
    this.#processes.push(
      await this.#start([...server, ...layers, 'cache=writeback', 'fuamode=discard']),
    );
    await eventually(`the disk ${disk}`, async () => this.host.exists(ready) || null);
    return socket;
  }

  #start(argv: readonly string[]): Promise<HostProcess> {
    return this.host.spawn(argv, { out: this.#path('console'), stdio: 'ignore' });
  }

  #ssh(...options: readonly string[]): string[] {
    const settings = [
      'BatchMode=yes',
      'StrictHostKeyChecking=no',
      'UserKnownHostsFile=/dev/null',
      'LogLevel=quiet',
      'ConnectTimeout=30',
      'KexAlgorithms=curve25519-sha256',
    ];
    return [
      ...['ssh', '-F', 'none', '-i', join(this.platform.image, 'key'), '-S', this.#path('ssh')],
      ...[...settings.map((setting) => `-o${setting}`), ...options, `root@${control.guest}`],
    ];
  }

  /** Opens the connection that all commands share, and that leads to the agent's socket. */
  async logIn(): Promise<void> {
    this.#login?.kill('SIGKILL');
    this.#login = null;
    for (const socket of ['ssh', 'agent']) rmSync(this.#path(socket), { force: true });
    const forward = `${this.socket}:${this.#target}`;
    await until(`${this.name} to boot`, async () => {
      if (this.#login?.child.exitCode !== null) {
        this.#login = await this.#start(this.#ssh('-M', '-N', '-L', forward));
      }
      return this.host.exists(this.#path('ssh'));
    }).catch((cause: unknown) => {
      throw new Error(`${this.name} did not boot:\n${this.console().slice(-3000)}`, { cause });
    });
  }

  /** Cuts the power before it returns: the memory and all unflushed writes are lost. */
  async cutPower(): Promise<void> {
    // All are frozen first, so that neither the guest nor a disk can react to the end of the other.
    const running = this.#processes.splice(0);
    for (const one of running) one.kill('SIGSTOP');
    for (const one of [...running, this.#login]) one?.kill('SIGKILL');
    await Promise.all(running.map(({ ended }) => ended));
  }

  /** Pauses the guest and its clock, or lets them continue. */
  async monitor(command: 'stop' | 'cont'): Promise<void> {
    await once(connect(this.#path('monitor')).end(`${command}\n`).resume(), 'close');
  }

  /** Runs a script as root, and returns its output. Rejects if it fails. */
  async sh(script: string, input = '', timeoutMs = limitMs): Promise<string> {
    const argv = [...this.#ssh(), `set -e; exec 2>&1; ${script}`];
    return (await this.host.exec(argv, { input, timeoutMs })).stdout.trim();
  }

  /** Starts a command as root, with pipes for its input and output. */
  spawn(command: string): Promise<HostProcess> {
    return this.host.spawn([...this.#ssh(), command], { stdio: 'pipe' });
  }

  /** Copies a file of this machine to the guest, and makes it executable. */
  async copy(file: string, to: string): Promise<void> {
    const argv = ['sh', '-c', '"$@" <"$0"', file, ...this.#ssh(), `cat >${to} && chmod 755 ${to}`];
    await this.host.exec(argv, { timeoutMs: limitMs });
  }

  /** Returns everything that the guest has written to its console, over all boots. */
  console(): string {
    return readFileSync(this.#path('console'), 'utf8');
  }
}
