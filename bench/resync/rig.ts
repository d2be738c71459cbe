/** Runs two hosts with a replicated directory. One of them can stop and come back. */
import { execFile } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Backing } from '../../src/lab/backing.ts';
import type { Host } from '../../src/lab/host.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { ReplicaPair } from '../../src/lab/replica.ts';
import { collect, spawnIn } from '../../src/lab/tool.ts';
import { packageRoot } from '../../src/system/version.ts';
import { type ReplicaAnswer, ReplicaClient } from '../../src/native/replica.ts';
import { type Operation, type Pass, wireBytes } from './figures.ts';
import { nowMs, script } from './script.ts';
import { carryOut } from './task.ts';
import type { Changed, Task, Tree } from './writer.ts';

/**
 * A small ring, which has already dropped the changes made during the absence of the peer when the
 * peer comes back.
 */
const ringBytes = 16 << 20;
const journalBytes = 256 << 20;
const applicationBytes = 16 << 20;
const taskMs = 600_000;
const backMs = 600_000;

interface Seen {
  readonly atMs: number;
  readonly values: ReplicaAnswer;
}

/** A return of the peer, with its stages in ms on the shared clock. */
export interface Return extends Pass {
  readonly writtenBytes: number;
  /**
   * When the processes of the peer were started, when the resync began, and when the peer was in
   * sync.
   */
  readonly peerMs: number;
  readonly fromMs: number;
  readonly toMs: number;
}

export class Rig {
  readonly lab: Lab;
  readonly pair: ReplicaPair;
  readonly tree: Tree;
  readonly #seen: Seen[] = [];
  readonly #watch: ReplicaClient[] = [];
  #refused: ReplicaAnswer | null = null;

  private constructor(lab: Lab, pair: ReplicaPair, tree: Tree) {
    this.lab = lab;
    this.pair = pair;
    this.tree = tree;
  }

  /** Creates the tree. Resolves when it is on both hosts. */
  static async make(lab: Lab, backing: Backing, files: number): Promise<Rig> {
    const pair = await ReplicaPair.start(lab, {
      name: 'resync',
      dir: `${backing.base}/data`,
      stateDir: `${backing.base}/state`,
      ringBytes,
      journalBytes,
    });
    const tree = { dir: `${pair.dir}/tree`, files, fileBytes: 1 << 20 };
    const rig = new Rig(lab, pair, tree);
    await carryOut(rig.host, { task: 'fill', ...tree });
    await pair.settled();
    await rig.watch();
    return rig;
  }

  get host(): Host {
    return this.lab.host('s1');
  }

  private async watch(): Promise<void> {
    const client = await ReplicaClient.connect(this.host.path('/run/replica-resync.sock'), {
      onEvent: (name, values) => {
        if (name === 'resync') this.#seen.push({ atMs: nowMs(), values });
        if (name === 'peer' && values['state'] === 'refused') this.#refused = values;
      },
    });
    this.#watch.push(client);
  }

  /** Stops the other server cleanly and lets this one continue without it. */
  async part(): Promise<void> {
    await this.pair.stopSecond();
    await this.pair.alone();
  }

  /** Changes a fraction of the tree, and continues until the ring has dropped the first changes. */
  change(part: number, seed: number): Promise<Changed> {
    const atLeast = 2 * ringBytes;
    return carryOut(this.host, { task: 'change', ...this.tree, part, seed, atLeast });
  }

  async #wire(): Promise<number> {
    const { stdout } = await this.host.exec(['cat', '/proc/net/dev']);
    return wireBytes(stdout, this.host.device());
  }

  /** Syncs the other server's file system, and returns the bytes that its device has written. */
  async #written(): Promise<number> {
    const read = 'sync -f "$0"; cat "/sys/dev/block/$(mountpoint -d "$0")/stat"';
    const { stdout } = await this.lab
      .host('s2')
      .exec(['sh', '-ec', read, dirname(this.pair.dir)], { timeoutMs: taskMs });
    return 512 * Number(stdout.trim().split(/\s+/)[6]);
  }

  /** Starts the other server again. Resolves when it is in sync. */
  async back(changedBytes: number): Promise<Return> {
    this.#seen.length = 0;
    this.#refused = null;
    const writtenBefore = await this.#written();
    const before = await this.#wire();
    const startMs = nowMs();
    await this.pair.startSecond();
    const opened = nowMs();
    const of = (state: string) => this.#seen.findLast(({ values }) => values['state'] === state);
    for (;;) {
      const { all } = await this.pair.prim.status();
      // The primary counts its peer as in sync slightly before the peer reports that its copy is
      // complete, so both are checked.
      const isDone = of('started') === undefined || of('done') !== undefined;
      if (all['insync'] === '1' && isDone) break;
      if (this.#refused !== null) throw new Error(`refused: ${JSON.stringify(this.#refused)}`);
      if (nowMs() > startMs + backMs) throw new Error(`not in sync: ${JSON.stringify(all)}`);
      await delay(5);
    }
    const begun = of('started');
    const done = of('done');
    const fromMs = begun?.atMs ?? opened;
    const toMs = done?.atMs ?? nowMs();
    return {
      changedBytes,
      kind: begun?.values['kind'] ?? 'catch_up',
      wireBytes: (await this.#wire()) - before,
      readBytes: Number(done?.values['read'] ?? 0),
      writtenBytes: (await this.#written()) - writtenBefore,
      backMs: toMs - startMs,
      resyncMs: toMs - fromMs,
      peerMs: startMs,
      fromMs,
      toMs,
    };
  }

  /** Empties the other server's disk. Resolves when it has a first copy of the tree. */
  async firstCopy(): Promise<Return> {
    const { files, fileBytes } = this.tree;
    await this.host.exec(['rm', '-f', `${this.pair.dir}/application`]);
    await this.part();
    const erase = `rm -rf ${this.pair.dir}/* ${this.pair.dir}/.holdfast* ${dirname(this.pair.dir)}/state/*; sync`;
    await this.lab.host('s2').exec(['sh', '-ec', erase], { timeoutMs: taskMs });
    const copy = await this.back(files * fileBytes);
    // A new secondary fills its journal with zeros before the copy begins, whatever its size.
    return { ...copy, writtenBytes: copy.writtenBytes - journalBytes };
  }

  /** Returns how many bytes a second the other server's disk takes in one long, synced write. */
  async diskBytesPerS(): Promise<number> {
    const { files, fileBytes } = this.tree;
    const [host, file] = [this.lab.host('s2'), `${dirname(this.pair.dir)}/disk`];
    const dd = [
      'dd',
      'if=/dev/zero',
      `of=${file}`,
      `bs=${fileBytes}`,
      `count=${files}`,
      'conv=fsync',
    ];
    const beganMs = nowMs();
    await host.exec(dd, { timeoutMs: taskMs });
    const tookMs = nowMs() - beganMs;
    await host.exec(['rm', file]);
    return (1000 * files * fileBytes) / tookMs;
  }

  /** Runs the application during `during`, and for `aroundMs` before and after it. */
  async underLoad<T>(
    aroundMs: number,
    during: () => Promise<T>,
  ): Promise<{ readonly result: T; readonly operations: readonly Operation[] }> {
    const file = `${this.pair.dir}/application`;
    const stop = '/run/resync-stop';
    rmSync(this.host.path(stop), { force: true });
    const { child } = spawnIn(this.host.process, script('writer'));
    const task: Task = { task: 'application', file, bytes: applicationBytes, stop };
    const output = collect(child, JSON.stringify(task), taskMs);
    try {
      await delay(aroundMs);
      const result = await during();
      await delay(aroundMs);
      writeFileSync(this.host.path(stop), '');
      const { code, stdout, stderr } = await output;
      if (code !== 0) throw new Error(`the application failed: ${stderr}`);
      return { result, operations: JSON.parse(stdout) as Operation[] };
    } finally {
      writeFileSync(this.host.path(stop), '');
      await output;
    }
  }

  /** Rejects unless the files on both hosts have the same contents and attributes. */
  async compare(): Promise<void> {
    await this.pair.settled();
    const [first = '', second = ''] = this.lab.hosts.map((host) => host.path(this.pair.dir));
    const tool = `${packageRoot}/build/Release/replica_tool`;
    await promisify(execFile)(tool, ['compare', first, second]);
  }

  async stop(): Promise<void> {
    for (const client of this.#watch) client.close();
    await this.pair.stop();
  }
}
