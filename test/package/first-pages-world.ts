/** The machines on which a reader follows the manual's first pages, and all that the pages leave to that reader. */
import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Host } from '../../src/lab/host.ts';
import { blocksOf } from '../support/house/manual.ts';
import { roots } from './roots.ts';
import {
  DebianLab,
  type DebianServer,
  deb,
  login,
  type ServerOptions,
  thisVersion,
} from './servers.ts';

export const powerCut = 'systemctl poweroff --force --force';

const password = 'correct-horse';
const chatPort = 8000;
const commandMs = 600_000;

/** A chat service, which appends each message to a file. */
const chat = `require('node:http').createServer((request, response) => {
  request.on('data', (data) => require('node:fs').appendFileSync(process.argv[1], data));
  request.on('end', () => response.end('ok'));
}).listen(${chatPort})`;

/**
 * apt installs from a folder and asks nothing, and the editor adds the XML that the page shows. Mounts propagate to
 * confined services, which systemd arranges by itself on a real server, but not in a container.
 */
export const preparation = `
echo 'deb [trusted=yes] file:/archive ./' > /etc/apt/sources.list
echo 'APT::Get::Assume-Yes "true"; Dpkg::Use-Pty "0";' > /etc/apt/apt.conf.d/yes
echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/unsafe
apt-get update -qq
cat > /usr/local/bin/editor <<'END'
#!/bin/sh
{ grep -v '</cluster>' "$1"; cat /root/addition.xml; echo '</cluster>'; } > "$1~" && mv "$1~" "$1"
END
chmod +x /usr/local/bin/editor
printf '%s\\n' [Unit] DefaultDependencies=no Before=sysinit.target [Service] Type=oneshot \\
  'ExecStart=mount --make-rshared /' [Install] WantedBy=sysinit.target > /etc/systemd/system/propagation.service
systemctl enable --now propagation`;

export class Reader {
  readonly #world: DebianLab;
  readonly #folder: string;
  /** The token that a command has printed last. */
  #token = '';
  readonly #off = new Set<string>();

  private constructor(world: DebianLab, folder: string) {
    this.#world = world;
    this.#folder = folder;
  }

  /** Boots three bare servers, which share /mnt/backups. */
  static async up(): Promise<Reader> {
    const folder = mkdtempSync(join(tmpdir(), 'first-pages-'));
    const disk = (): string => {
      const path = mkdtempSync(join(folder, 'disk-'));
      chmodSync(path, 0o755);
      return path;
    };
    const backups = disk();
    const options = (): ServerOptions => ({
      mounts: { '/archive': join(roots, 'archive') },
      // The overlay of a server's root cannot hold a mirror, so the data gets disks of its own.
      shares: {
        '/mnt/backups': backups,
        '/var/lib/postgresql': disk(),
        '/var/lib/prometheus': disk(),
      },
    });
    const world = await DebianLab.up(Array.from({ length: 3 }, options), {
      lans: 2,
      clientAddresses: 10,
    });
    return new Reader(world, folder);
  }

  async prepare(): Promise<void> {
    const xml = blocksOf('docs/operate/go-live.md').find(({ language }) => language === 'xml');
    for (const server of this.#world.servers) {
      await server.sh(preparation);
      server.writeFile('/root/addition.xml', xml?.text ?? '');
    }
    await this.copyPackages(thisVersion);
    writeFileSync(this.#chatFile, '');
    await this.#client.spawn([process.execPath, '-e', chat, this.#chatFile], { stdio: 'ignore' });
  }

  async down(): Promise<void> {
    await this.#world.down();
    rmSync(this.#folder, { recursive: true });
  }

  get #client(): Host {
    return this.#world.lab.host('clients');
  }

  get #chatFile(): string {
    return join(this.#folder, 'chat');
  }

  /** All that the chat channel has received. */
  get messages(): string {
    return readFileSync(this.#chatFile, 'utf8');
  }

  server(name: string): DebianServer {
    const found = this.#world.servers.find((server) => server.name === name);
    assert.ok(found !== undefined, `there is no server ${name}`);
    return found;
  }

  /** Puts the packages of a version into root's home on all machines, in place of the former ones. */
  async copyPackages(version: string): Promise<void> {
    for (const server of this.#world.servers) {
      const name = server.name === 's3' ? 'holdfast-witness' : 'holdfast';
      await server.sh(`rm -f /root/*.deb; cp ${deb(version, name)} /root`);
    }
  }

  /** Runs a command on a server or on `client`, and returns its exit code with what it has printed. */
  async type(where: string, command: string): Promise<{ code: number; output: string }> {
    if (command === powerCut) return this.#cutPower(this.server(where));
    if (this.#off.delete(where)) await this.server(where).boot();
    if (command === 'reboot') return this.#reboot(this.server(where));
    const shell = [
      'setsid',
      '-w',
      'bash',
      '-c',
      `exec 2>&1; cd; ${command.replace('hf1.…', this.#token)}`,
    ];
    const options = { input: this.#answersTo(command), check: false, timeoutMs: commandMs };
    const clean = ['env', '-i', 'PATH=/usr/bin', 'HOME=/', `PGPASSWORD=${password}`];
    const { code, stdout } = await (where === 'client'
      ? this.#client.exec([...clean, ...shell], options)
      : this.server(where).exec([...login, ...shell], options));
    this.#token = /hf1\.\S+/.exec(stdout)?.[0] ?? this.#token;
    return { code, output: stdout };
  }

  #answersTo(command: string): string {
    if (command.includes('--pwprompt')) return `${password}\n${password}\n`;
    if (command.startsWith('holdfast secret')) return `http://10.50.0.200:${chatPort}/\n`;
    return '';
  }

  /** The lab cuts the power in place of the command. The server is switched on when it is next needed. */
  async #cutPower(server: DebianServer): Promise<{ code: number; output: string }> {
    await server.power();
    this.#off.add(server.name);
    return { code: 0, output: '' };
  }

  async #reboot(server: DebianServer): Promise<{ code: number; output: string }> {
    const output = await server.shutDown();
    await server.boot();
    return { code: 0, output };
  }
}
