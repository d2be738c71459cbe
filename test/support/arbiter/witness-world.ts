import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { makeCa, makeRequest, signRequest } from '../../../src/cluster/certificates/pki.ts';
import type { Register } from '../../../src/arbiter/register.ts';
import { type WitnessOptions, WitnessRegister } from '../../../src/arbiter/witness.ts';
import { builtFile } from '../../../src/native/load.ts';
import { freeze } from '../freeze.ts';
import type { World } from './contract.ts';

export interface KeyFiles {
  readonly cert: string;
  readonly key: string;
  readonly caCert: string;
}

/** A cluster as seen by a witness: an id and a certificate authority. */
export interface Authority {
  readonly clusterId: string;
  readonly ca: { readonly cert: string; readonly key: string };
}

/** Creates the certificate authority of a new cluster. */
export async function makeAuthority(clusterId: string): Promise<Authority> {
  return { clusterId, ca: await makeCa(clusterId) };
}

/** Writes a certificate of this authority, with its key, to a new folder. */
export async function writeKeyFiles(
  folder: string,
  { ca }: Authority,
  name: string,
  role: 'node' | 'witness',
): Promise<KeyFiles> {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const { key, request } = await makeRequest(name, role);
  const files = {
    cert: join(folder, `${role}.crt`),
    key: join(folder, `${role}.key`),
    caCert: join(folder, 'ca.crt'),
  };
  writeFileSync(files.key, key, { mode: 0o600 });
  writeFileSync(files.caCert, ca.cert);
  writeFileSync(files.cert, await signRequest(ca, request, name, ['127.0.0.1'], role));
  return files;
}

export const clusterId = '00112233aabbccdd';
let shared: Promise<Authority> | null = null;

export function sharedAuthority(): Promise<Authority> {
  shared ??= makeAuthority(clusterId);
  return shared;
}

/** A holdfast-witness process with its own folder, which serves one cluster. */
export class WitnessWorld implements World {
  readonly folder = mkdtempSync(join(tmpdir(), 'holdfast-witness-'));
  readonly state = join(this.folder, 'state');
  port = 0;
  readonly #registers: Register[] = [];
  #files: readonly KeyFiles[] = [];
  #child: ChildProcess | null = null;

  static async make(t: TestContext): Promise<WitnessWorld> {
    const world = new WitnessWorld();
    t.after(() => world.#end());
    const authority = await sharedAuthority();
    mkdirSync(world.state, { mode: 0o700 });
    await writeKeyFiles(join(world.state, clusterId), authority, 'w1', 'witness');
    world.#files = await Promise.all(
      ['a', 'b'].map((name) => writeKeyFiles(join(world.folder, name), authority, name, 'node')),
    );
    await world.up();
    return world;
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  filesOf(node: number): KeyFiles {
    const files = this.#files[node];
    if (files === undefined) throw new Error(`no node ${node}`);
    return files;
  }

  open(node: number, timeLimitMs = 20_000): Register {
    return this.client({ keyFiles: this.filesOf(node), timeLimitMs });
  }

  optionsOf(keyFiles: KeyFiles): WitnessOptions {
    return {
      name: 'w1',
      addr: '127.0.0.1',
      port: this.port,
      clusterId,
      keyFiles,
      timeLimitMs: 20_000,
    };
  }

  client(
    options: Partial<ConstructorParameters<typeof WitnessRegister>[0]> & {
      readonly keyFiles: KeyFiles;
    },
  ): Register {
    const register = new WitnessRegister({ ...this.optionsOf(options.keyFiles), ...options });
    this.#registers.push(register);
    return register;
  }

  async crash(): Promise<void> {
    await this.down();
    await this.up();
  }

  readonly hang = (): Promise<void> => freeze(this.#child?.pid);

  resume(): Promise<void> {
    this.#child?.kill('SIGCONT');
    return Promise.resolve();
  }

  async down(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child === null) return;
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await ended;
  }

  async up(): Promise<void> {
    const { child, port } = await startWitness(this.state, this.port);
    this.#child = child;
    this.port = port;
  }

  async #end(): Promise<void> {
    await Promise.all(this.#registers.map((register) => register.close()));
    await this.down();
    rmSync(this.folder, { recursive: true });
  }
}

/**
 * Runs a program as if the kernel had no IPv6, as with ipv6.disable=1: a seccomp filter returns
 * EAFNOSUPPORT for socket(AF_INET6, …).
 */
const withoutSix = `
import ctypes, os, platform, struct, sys
number = {'x86_64': 41, 'aarch64': 198}[platform.machine()]
code = [(0x20, 0, 0, 0), (0x15, 0, 3, number), (0x20, 0, 0, 16), (0x15, 0, 1, 10),
        (0x06, 0, 0, 0x00050000 | 97), (0x06, 0, 0, 0x7fff0000)]
filter = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *one) for one in code))
program = struct.pack('HxxxxxxP', len(code), ctypes.addressof(filter))
libc = ctypes.CDLL(None, use_errno=True)
if libc.prctl(38, 1, 0, 0, 0) or libc.prctl(22, 2, program, 0, 0): sys.exit(os.strerror(ctypes.get_errno()))
os.execv(sys.argv[1], sys.argv[1:])`;

/**
 * Starts the witness. Resolves when it listens, or rejects with its output. Port 0 selects any free
 * port.
 */
export async function startWitness(
  state: string,
  port = 0,
  host = '127.0.0.1',
  hasSix = true,
): Promise<{ readonly child: ChildProcess; readonly port: number; readonly said: () => string }> {
  const argv = [builtFile('holdfast-witness'), '--state', state, '--listen', `${host}:${port}`];
  const [program = '', ...rest] = hasSix ? argv : ['python3', '-c', withoutSix, ...argv];
  const child = spawn(program, rest, { stdio: ['ignore', 'pipe', 'pipe'] });
  let said = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    said += text;
  });
  const found = await new Promise<string>((resolve, reject) => {
    child.stdout.setEncoding('utf8').once('data', resolve);
    child.once('close', (code) => reject(new Error(`it ended with ${code}: ${said}`)));
    child.once('error', reject);
  });
  const listens = Number(/port (\d+)/.exec(found)?.[1]);
  return { child, port: listens, said: () => said };
}
