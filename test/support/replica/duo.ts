/**
 * Two servers that can be separated and join again. Each of them can be the primary and have its
 * own disk. Rounds of random operations run on the current primary. The distant copies stay the
 * same, whichever server is primary.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Disk, runIn } from './disk.ts';
import { Distant } from './distant.ts';
import {
  freePort,
  type Ground,
  type Options,
  type Pair,
  type ReplicaEvent,
  run,
  type Side,
  tool,
  until,
} from './pair.ts';

/**
 * A round of random operations. It starts with the existing files, and ends on request or when its
 * directory disappears.
 */
export class Round {
  readonly log: string;
  /** A copy of the directory at the beginning of the round, or null if it was empty. */
  readonly base: string | null;
  readonly #child: ChildProcess;
  readonly #ended: Promise<number | null>;
  out = '';

  constructor(side: Side, log: string, base: string | null, seed: number, isOnXfs: boolean) {
    this.log = log;
    this.base = base;
    const [file = '', ...args] = side.space.enter;
    const history = [tool, 'history', side.dir, '--log', log, '--seed', String(seed)];
    const more = ['--seconds', '3600', '--threads', '3', '--on', base === null ? '0' : '1'];
    if (isOnXfs) more.push('--xfs', '1');
    const child = spawn(file, [...args, ...history, ...more], { cwd: '/' });
    this.#child = child;
    child.stdout.setEncoding('utf8').on('data', (text: string) => (this.out += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.out += text));
    this.#ended = new Promise((done) => child.once('close', done));
  }

  async ready(): Promise<void> {
    const ended = this.#ended.then(() => true);
    while (!this.out.includes('ready\n')) {
      if (await Promise.race([ended, delay(2, false)])) {
        throw new Error(`the history ended at once: ${this.out}`);
      }
    }
  }

  /** Ends the round. Rejects if an operation has failed. */
  async stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    if ((await this.#ended) !== 0) throw new Error(`the application got an error: ${this.out}`);
  }

  /** Ends a round whose server has died, so that errors are expected. */
  async died(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
}

export interface DuoOptions {
  /** The size of each server's disk in MiB, or 0 for none. */
  readonly disksMib?: readonly [number, number];
  /** The command that creates the file systems of the disks. Default ext4. */
  readonly mkfs?: readonly string[];
  /** Whether the state folders are outside those disks, which can then be filled with data. */
  readonly statesApart?: boolean;
  /** Values that are added to every `open`. */
  readonly open?: Options;
  /** The name of a planted bug. */
  readonly fault?: string;
  /** The number of distant copies, and the size of their disks in MiB. */
  readonly distant?: number;
  readonly distantMib?: number;
  /** Whether the primary reaches the distant copies through relays. */
  readonly relayed?: boolean;
}

export class Duo {
  readonly pair: Pair;
  prim: Side;
  second: Side;
  epoch = 1;
  round: Round | null = null;
  readonly #distant: Distant[] = [];
  readonly #disks: Map<Side, Disk>;
  readonly #open: Options;
  readonly #isOnXfs: boolean;
  #rounds = 0;
  #copies = 0;

  private constructor(pair: Pair, disks: Map<Side, Disk>, options: DuoOptions) {
    this.pair = pair;
    this.prim = pair.a;
    this.second = pair.b;
    this.#disks = disks;
    this.#open = options.open ?? {};
    this.#isOnXfs = options.mkfs?.[0] === 'mkfs.xfs';
  }

  /** Creates the servers without starting them. */
  static async make(ground: Ground, options: DuoOptions = {}): Promise<Duo> {
    const folder = await ground.place();
    const made = new Map<number, Disk>();
    const bases: [string, string] = [folder, folder];
    for (const [i, mib] of (options.disksMib ?? []).entries()) {
      const space = ground.spaces[i as 0 | 1];
      if (mib === 0) continue;
      const disk = await Disk.make(join(folder, `disk${i}`), space, mib, options.mkfs);
      made.set(i, disk);
      bases[i as 0 | 1] = disk.path;
    }
    const states: [string, string] = options.statesApart === true ? [folder, folder] : bases;
    const pair = await ground.pairOn(folder, bases, options.fault ?? null, states);
    const disks = new Map([...made].map(([i, disk]) => [i === 0 ? pair.a : pair.b, disk]));
    const duo = new Duo(pair, disks, options);
    for (let i = 0; i < (options.distant ?? 0); i++) {
      duo.#distant.push(await duo.#makeDistant(ground, i, options));
    }
    return duo;
  }

  /** Starts all servers and waits until they are in sync. Server a is the primary. */
  static async start(ground: Ground, options: DuoOptions = {}): Promise<Duo> {
    const duo = await Duo.make(ground, options);
    try {
      await Promise.all([duo.prim.launch(), duo.second.launch()]);
      await duo.openSecond();
      await Promise.all(duo.distant.map((copy) => copy.returns()));
      await duo.openPrim();
      await duo.inSync();
      for (const copy of duo.distant) await copy.inSync();
    } catch (error) {
      await duo.end();
      throw error;
    }
    return duo;
  }

  /** The distant copies, in the order in which the primary knows them. */
  get distant(): readonly Distant[] {
    return this.#distant;
  }

  async #makeDistant(ground: Ground, index: number, options: DuoOptions): Promise<Distant> {
    const { folder } = this.pair;
    const space = await ground.space(index);
    const mib = options.distantMib ?? 0;
    const disk =
      mib === 0 ? null : await Disk.make(join(folder, `distant-disk${index}`), space, mib);
    const side = this.pair.add(`d${index}`, space, disk?.path ?? folder);
    if (disk !== null) this.#disks.set(side, disk);
    return await Distant.make(this, index, side, await freePort(), options.relayed ?? false);
  }

  disk(side: Side): Disk {
    const disk = this.#disks.get(side);
    if (disk === undefined) throw new Error(`${side.name} has no disk of its own`);
    return disk;
  }

  openPrim(values: Options = {}, verb = 'open'): Promise<void> {
    const distant = this.distant.map(({ address }) => address);
    const open = { ...this.#open, distant, ...values, epoch: this.epoch };
    return this.pair.openPrim(open, this.prim, verb);
  }

  openSecond(values: Options = {}): Promise<void> {
    return this.openCopy(this.second, values);
  }

  /**
   * Opens any server as a secondary, at the usual address of a pair's secondary unless `listen` is
   * given.
   */
  openCopy(side: Side, values: Options): Promise<void> {
    return this.pair.openSecond({ ...this.#open, ...values, epoch: this.epoch }, side);
  }

  /**
   * Makes a server the primary by force, without a secondary: nothing listens at its peer's
   * address.
   */
  async openForced(side: Side, values: Options = {}): Promise<void> {
    const peer = `127.0.0.1:${await freePort()}`;
    this.epoch += 2;
    const open = { ...this.#open, peer, ...values, epoch: this.epoch - 1, force: 1 };
    await this.pair.openPrim(open, side);
    await side.request('alone', { epoch: this.epoch });
  }

  /** Starts a stopped secondary again. */
  async secondReturns(values: Options = {}): Promise<void> {
    await this.second.launch();
    await this.openSecond(values);
  }

  /** Starts a stopped primary again, as the primary. */
  async primReturns(values: Options = {}): Promise<void> {
    this.epoch += 1;
    await this.prim.launch();
    await this.openPrim(values);
  }

  async alone(): Promise<void> {
    this.epoch += 1;
    await this.prim.request('alone', { epoch: this.epoch });
  }

  /**
   * Closes the primary cleanly and opens it again, so that its changes so far do not count as new
   * ones.
   */
  async primAgain(): Promise<void> {
    await this.prim.request('close');
    this.epoch += 1;
    await this.openPrim();
    await this.inSync();
  }

  /** Closes the secondary cleanly, and makes it the primary without a peer. */
  async takeOver(values: Options = {}): Promise<void> {
    await this.second.request('close');
    [this.prim, this.second] = [this.second, this.prim];
    this.epoch += 1;
    await this.openPrim(values);
    await this.alone();
  }

  /** Does the same with a single request, as an automatic mirror does. */
  async promote(): Promise<void> {
    [this.prim, this.second] = [this.second, this.prim];
    this.epoch += 1;
    await this.openPrim({}, 'promote');
    await this.alone();
  }

  /** Closes both servers cleanly and opens them with their roles exchanged. */
  async switchOver(): Promise<void> {
    await this.prim.request('close');
    await this.second.request('close');
    [this.prim, this.second] = [this.second, this.prim];
    this.epoch += 1;
    await this.openSecond();
    await this.openPrim();
    await this.inSync();
  }

  /**
   * Kills both processes with SIGKILL. With `pull`, everything that is not on the disk is lost as
   * well.
   */
  async crash(side: Side, how: 'kill' | 'pull' = 'kill'): Promise<void> {
    let pulled = how === 'kill';
    await side.killAll(async () => {
      if (!pulled) await this.disk(side).pull();
      pulled = true;
    });
    if (side === this.prim) await this.roundDied();
    await side.unmount();
    if (how === 'pull') await this.disk(side).again();
  }

  async quitAll(): Promise<void> {
    for (const side of [this.prim, this.second]) await side.quit();
  }

  // ── rounds ────────────────────────────────────────────────────────────────────────────────────

  /** Starts random operations on the primary. */
  async begin(seed: number): Promise<void> {
    this.#rounds += 1;
    const base = this.#rounds === 1 ? null : await this.copy(this.prim);
    const log = this.#path(`history${this.#rounds}.log`);
    this.round = new Round(this.prim, log, base, seed, this.#isOnXfs);
    await this.round.ready();
  }

  async roundDied(): Promise<void> {
    await this.round?.died();
  }

  /**
   * Ends the round. Checks that there were no errors, that all servers are equal, and that they
   * contain what was written.
   */
  async finish(): Promise<void> {
    await this.round?.stop();
    await this.settled();
    await this.assertEqual();
    await this.check(this.prim, 'all');
    for (const copy of this.distant) await copy.isEqual();
  }

  /**
   * Checks that the directory of a server is a prefix of the round's history and contains
   * everything that it must.
   */
  async check(side: Side, least: 'all' | 'fsync' | 'none'): Promise<void> {
    const { round } = this;
    if (round === null) return;
    const base = round.base === null ? [] : ['--base', round.base];
    const { code, out } = await run(tool, [
      ...['check-prefix', round.log, side.seen, '--least', least],
      ...base,
    ]);
    if (code !== 0) throw new Error(`${side.name}: ${out}`);
  }

  /** Copies a server's directory to a new folder beside it, and returns that folder. */
  async copy(side: Side): Promise<string> {
    this.#copies += 1;
    const to = this.#path(`copy${this.#copies}`);
    await run('mkdir', [to]);
    const { code, out } = await run('cp', ['-a', `${side.seen}/.`, to]);
    if (code !== 0) throw new Error(out);
    return to;
  }

  #path(name: string): string {
    return join(this.pair.folder, name);
  }

  // ── checks ────────────────────────────────────────────────────────────────────────────────────

  async inSync(ms = 60_000): Promise<void> {
    let shown = '';
    const met = async (): Promise<boolean> => {
      const [prim, second] = [await this.prim.status(), await this.second.status()];
      shown = JSON.stringify([prim.all, second.all]);
      const there = prim.peer === 'connected' && prim.all['insync'] === '1';
      return there && second.all['state'] === 'in_sync';
    };
    await until('both in sync', () => met().catch(() => false), ms).catch(() => {
      const said = [this.prim, this.second].map(({ events }) => JSON.stringify(events.slice(-12)));
      throw new Error(`not in sync: ${shown}\n${said.join('\n')}`);
    });
  }

  /** Waits until the secondary has applied every change of the primary. */
  async settled(): Promise<void> {
    await until('the second has applied everything', async () => {
      const { last } = await this.prim.status();
      return (await this.second.status()).applied === last;
    });
  }

  /** Checks that the trees are equal, except for the engine's own files. */
  async assertEqual(left = this.prim.seen, right = this.second.seen): Promise<void> {
    const { code, out } = await run(tool, ['compare', left, right]);
    if (code !== 0) throw new Error(`the trees differ: ${out}`);
  }

  /**
   * Waits until a server has reported a matching event after event number `from`. Returns its
   * values.
   */
  async heard(
    side: Side,
    name: string,
    values: Readonly<Record<string, string>> = {},
    from = 0,
  ): Promise<Readonly<Record<string, string>>> {
    const fits = (event: ReplicaEvent): boolean =>
      event.name === name &&
      Object.entries(values).every(([key, value]) => event.values[key] === value);
    const find = () => side.events.slice(from).find(fits);
    await until(`${side.name} says ${name} ${JSON.stringify(values)}`, async () => {
      if (find() !== undefined) return true;
      await side.client().catch(() => null);
      return false;
    }).catch((error: unknown) => {
      throw new Error(`${String(error)}; it said ${JSON.stringify(side.events.slice(from))}`);
    });
    return find()?.values ?? {};
  }

  /** Returns a figure from the status. */
  async figure(side: Side, key: string): Promise<number> {
    return Number((await side.status()).all[key] ?? Number.NaN);
  }

  /** Runs a shell command in the namespace and the directory of a server. */
  sh(side: Side, line: string): Promise<string> {
    return runIn(side.space, 'sh', ['-ec', `cd ${side.dir}; ${line}`]);
  }

  async end(): Promise<void> {
    await this.roundDied();
    for (const copy of this.distant) copy.relay?.end();
    for (const side of this.pair.sides) {
      await side.killAll().catch(() => undefined);
      await side.unmount();
    }
    for (const disk of this.#disks.values()) await disk.unmount();
    await this.pair.end();
    await rm(this.pair.folder, { recursive: true, force: true });
  }
}
