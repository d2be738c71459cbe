/** Two servers with Debian's libvirt, and emulated guests with PostgreSQL. They run Holdfast from this checkout. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Host, HostProcess } from '../../src/lab/host.ts';
import { packageRoot } from '../../src/system/version.ts';
import { ProtectWorld, unitFile } from '../support/lab/protect.ts';
import { sh } from '../support/lab/spoiled/world.ts';
import { type Root, SystemdHost } from '../support/lab/systemd-host.ts';
import { roots } from './roots.ts';

export const images = '/var/lib/libvirt/images';
/** An emulated guest boots slowly on a busy machine. */
export const bootMs = 400_000;

class Server extends SystemdHost {
  static override boot(host: Host): Promise<SystemdHost> {
    return new Server(host).firstBoot();
  }

  protected override root(): Root {
    const lower = join(roots, 'bookworm-libvirt');
    assert.ok(existsSync(join(roots, 'guest')), 'run this with `npm run test:package`');
    // The root directory is an overlay, which cannot hold a mirror.
    const state = join(this.lab.dir, `${this.name}.lib`);
    if (!existsSync(state)) execFileSync('cp', ['-a', join(lower, 'var/lib'), state]);
    const backups = join(this.lab.dir, 'backups');
    mkdirSync(backups, { recursive: true });
    const mounts: Root['mounts'] = [
      [state, '/var/lib', 'rw'],
      [backups, '/mnt/backups', 'rw'],
      [join(roots, 'guest'), '/mnt/guest', 'ro'],
    ];
    return { lower, mounts: [...mounts, ...super.root().mounts] };
  }
}

/** Puts the clients' network on a bridge, and lets libvirt run within the namespaces of the lab. */
const asHosts = `
  cat >/usr/local/bin/bridge-up <<'END'
#!/bin/sh -e
address=$(ip -o -4 address show dev eth0 | awk '{ print $4; exit }')
ip link add br0 address $(cat /sys/class/net/eth0/address) up type bridge
ip address flush dev eth0; ip link set eth0 master br0; ip address add $address dev br0
END
  chmod +x /usr/local/bin/bridge-up; journalctl --flush
  ${unitFile('bridge.service', '[Unit]', 'Before=libvirtd.service', '[Service]', 'Type=oneshot', 'RemainAfterExit=yes', 'ExecStart=/usr/local/bin/bridge-up')}
  printf '%s\\n' 'security_driver="none"' 'namespaces=[]' 'cgroup_controllers=[]' >>/etc/libvirt/qemu.conf
  systemctl enable --now bridge virtlogd.socket virtlockd.socket libvirtd libvirt-guests`;

export interface GuestOptions {
  /** Its address is 10.50.1.N. */
  readonly number?: number;
  /** A quick guest has neither systemd nor an agent, but a web server, and a shell at port 23. */
  readonly isQuick?: boolean;
  readonly memoryMiB?: number;
  readonly os?: string;
  readonly devices?: string;
  readonly cache?: string;
}

export class Guest {
  readonly name: string;
  readonly address: string;
  readonly mac: string;
  readonly folder: string;
  readonly confirmed: number[] = [];
  /** When each row was confirmed. */
  readonly timesMs: number[] = [];
  /** How many connections the writer has made that a row went through. */
  connections = 0;
  readonly #world: GuestWorld;
  readonly #options: GuestOptions;
  #psql: HostProcess | null = null;
  #sent = 0;
  #writing: Promise<void> | null = null;
  #isWriting = false;

  constructor(world: GuestWorld, name: string, options: GuestOptions = {}) {
    const { number = 1 } = options;
    [this.#world, this.name, this.#options] = [world, name, options];
    this.address = `10.50.1.${number}`;
    this.mac = `02:00:00:00:77:0${number}`;
    this.folder = `${images}/holdfast-${name}`;
  }

  xml(options: GuestOptions = {}): string {
    const {
      isQuick,
      memoryMiB = 256,
      os = '',
      devices = '',
      cache = 'none',
    } = { ...this.#options, ...options };
    const line = `root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off ${isQuick ? 'init=/quick' : ''} address=${this.address}/16`;
    return `<domain type='qemu'><name>${this.name}</name><memory unit='MiB'>${memoryMiB}</memory>
      <uuid>00000000-0000-4000-8000-00000000000${this.#options.number ?? 1}</uuid>
      <os><type machine='q35'>hvm</type>${os}
        <kernel>${images}/kernel</kernel><initrd>${images}/initrd</initrd><cmdline>${line}</cmdline></os>
      <features><acpi/></features>
      <devices>
        <disk type='file'><driver name='qemu' type='qcow2' cache='${cache}'/>
          <source file='${images}/${this.name}.qcow2'/><target dev='vda' bus='virtio'/></disk>
        <interface type='bridge'><source bridge='br0'/><mac address='${this.mac}'/><model type='virtio'/><rom enabled='no'/></interface>
        <serial type='file'><source path='/var/log/libvirt/qemu/${this.name}.console'/></serial>
        <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
        <rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>
        <controller type='usb' model='none'/><controller type='pci' model='pcie-root'/>
        ${"<controller type='pci' model='pcie-root-port'/>".repeat(8)}${devices}
      </devices></domain>`;
  }

  /** Installs it on a host as an administrator would have: as a thin clone of a template. */
  async install(host: Host = this.#world.primary): Promise<void> {
    host.writeFile('/run/guest.xml', this.xml());
    await sh(
      host,
      `cd ${images}; cp -n /mnt/guest/* .; qemu-img create -q -f qcow2 -F qcow2 -b debian.qcow2 ${this.name}.qcow2
      virsh define /run/guest.xml; virsh autostart ${this.name}; virsh start ${this.name}`,
    );
    await this.#world.until(
      () => this.query('CREATE TABLE IF NOT EXISTS numbers (n integer)'),
      bootMs,
    );
  }

  query(sql: string): Promise<string> {
    return sh(
      this.#world.witness,
      `PGCONNECT_TIMEOUT=10 psql -h ${this.address} -U postgres -XAtqc "${sql}"`,
    );
  }

  /** Runs a command in a quick guest. */
  async run(command: string): Promise<string> {
    const argv = ['busybox', 'nc', '-w', '20', this.address, '23'];
    return (
      await this.#world.witness.exec(argv, { input: `exec 2>&1; ${command}\nexit\n` })
    ).stdout.trim();
  }

  /** Changes when the guest boots, but not when its memory moves. */
  bootId(): Promise<string> {
    return this.query("SELECT pg_read_file('/proc/sys/kernel/random/boot_id')");
  }

  /** Commits one row after another through one connection, and makes another only if that ends. */
  startWriter(): void {
    this.#isWriting = true;
    this.#writing = (async () => {
      while (this.#isWriting) await this.#connect();
    })();
  }

  async #connect(): Promise<void> {
    const place = `host=${this.address} user=postgres connect_timeout=3`;
    const argv = ['psql', place, '-XAtq', '-v', 'ON_ERROR_STOP=1'];
    const psql = await this.#world.witness.spawn(argv, { stdio: 'pipe' });
    this.#psql = psql;
    const { stdin, stdout, stderr } = psql.child;
    assert.ok(stdin && stdout);
    stdin.on('error', () => undefined);
    stderr?.resume();
    const send = () => stdin.write(`INSERT INTO numbers VALUES (${++this.#sent}) RETURNING n;\n`);
    send();
    let isFirst = true;
    for await (const line of createInterface(stdout)) {
      this.confirmed.push(Number(line));
      this.timesMs.push(performance.now());
      if (isFirst) this.connections++;
      isFirst = false;
      if (this.#isWriting) setTimeout(send, 30);
      else stdin.end();
    }
    await new Promise((resolve) => setTimeout(resolve, 500));
  }

  /** Returns the longest time between two confirmations, from the one with this index on. */
  longestWaitMs(from: number): number {
    const times = this.timesMs.slice(from);
    return Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? atMs)));
  }

  /** A connection to a guest that has lost its power would linger for minutes. */
  reconnect(): void {
    this.#psql?.kill('SIGKILL');
  }

  async stopWriter(): Promise<void> {
    this.#isWriting = false;
    this.reconnect();
    await this.#writing;
  }

  /** Waits for further rows, and asserts that the guest has every row that it has ever confirmed. */
  async isServed(): Promise<void> {
    const count = this.confirmed.length;
    await this.#world.until(
      async () => assert.ok(this.confirmed.length > count + 10, 'not served'),
      bootMs,
    );
    const expected = [...this.confirmed];
    const found = new Set((await this.query('SELECT n FROM numbers')).split('\n').map(Number));
    assert.deepEqual(
      expected.filter((one) => !found.has(one)),
      [],
      'confirmed, but lost',
    );
  }
}

export class GuestWorld extends ProtectWorld {
  override async up(): Promise<void> {
    await super.up({ system: Server });
    await this.onBoth(asHosts);
    for (const host of [this.primary, this.standby]) {
      await this.cluster.client(host).shutdown();
      await this.until(() => sh(host, '! pgrep -x -r R,S,D holdfastd'));
      host.installUnit();
      await sh(host, 'systemctl daemon-reload; systemctl enable --now holdfast');
    }
    await this.cluster.connected();
  }

  override async rejoin(host: Host): Promise<void> {
    await sh(host, 'journalctl --flush; systemctl start holdfast');
    await this.cluster.connected();
  }

  /** Returns what a command of Holdfast says, which may take as long as a guest's boot. */
  async holdfast(command: string, host: Host = this.primary): Promise<string> {
    const argv = ['sh', '-c', `${packageRoot}/bin/holdfast ${command} 2>&1`];
    return (await host.exec(argv, { check: false, timeoutMs: 2 * bootMs })).stdout;
  }

  /** Gives an order that must succeed. */
  async order(command: string, host: Host = this.primary): Promise<string> {
    const said = await this.holdfast(command, host);
    assert.doesNotMatch(said, /^error/m);
    return said;
  }

  /** Waits until a module is ready on both servers, and notes which of them is its primary. */
  async settled(module: string): Promise<void> {
    await this.until(async () => {
      const all = await Promise.all(
        [this.primary, this.standby].map((host) => this.cluster.client(host).module(module)),
      );
      const states = all.map(({ state, readiness }) => `${state} ${readiness}`);
      assert.deepEqual(states.toSorted(), ['PRIM Ready', 'SECOND Ready']);
      if (all[1]?.state === 'PRIM') [this.primary, this.standby] = [this.standby, this.primary];
    }, bootMs);
  }

  async swap(module: string): Promise<void> {
    const { standby } = this;
    await this.until(() => this.order(`swap ${module}`));
    await this.settled(module);
    assert.equal(this.primary.name, standby.name);
  }

  /** Returns the servers on which a process of the guest exists. */
  async hostsOf({ name }: Guest): Promise<string[]> {
    const hosts = [this.primary, this.standby].filter(({ isOn }) => isOn);
    const found = await Promise.all(
      hosts.map((host) => sh(host, `pgrep -f '[g]uest=${name},'`, false)),
    );
    return hosts.flatMap((host, at) => (found[at] === '' ? [] : host.name));
  }

  async bringBack(host: SystemdHost): Promise<void> {
    await host.boot();
    await this.rejoin(host);
  }
}
