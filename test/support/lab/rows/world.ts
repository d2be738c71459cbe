/**
 * A mirror in a lab into which the faults of the table are injected, one after the other. Clients
 * record what was acknowledged, a probe checks which server answers for the virtual IP, and a sniffer
 * looks for two servers that do.
 *
 * After each fault, the mirror must recover by itself (I4). Every acknowledged record must be there
 * (I1), only one application may run at a time (I2), and only one server may have the address (I3).
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { LoadGenerator, Sniffer } from '../../../../src/lab/clients.ts';
import type { Host, HostProcess } from '../../../../src/lab/host.ts';
import { portName } from '../../../../src/lab/plan.ts';
import { dir, module, Pair } from '../pair-support.ts';
import { type Answer, parseAnswer, twoAnswerers, wrongRecords } from '../set-check.ts';
import { agentCommand, engineCommand, eventually } from '../support.ts';
import { type Measured, measuredOf } from './measure.ts';
import { Inconclusive } from '../../inconclusive.ts';
import type { EventRecord } from '../../../../src/contract/agent.ts';

export const programs = {
  agent: agentCommand,
  holdfastd: /^\S*holdfastd /,
  engine: engineCommand,
  worker: /holdfast-replica --worker/,
  application: /^\S*node \S*set-server\.js/,
  /** All processes of Holdfast, but not the application. */
  holdfast: /^\S*node \S*agent\.js|^\S*holdfastd |holdfast-replica/,
} as const;

/** The time limit for everything that is expected to happen, even on a busy machine. */
const awaitMs = 60_000;
const mostTold = 20;
/**
 * The time after which the effects of a fault are over. An agent that asked the register for
 * permission to continue alone may get the answer only when TCP repeats the packets that a dead
 * link has lost.
 */
const quietMs = 2000;
/** How late a timed fault or a program of the lab may be before that can explain a takeover. */
const lateMs = 150;
/**
 * How long a client waits for an answer before it tries again. A lost request makes the measured
 * outage longer by this time.
 */
const patienceMs = 400;
/** The number of clients that write. Each of them waits for one answer at a time. */
const writers = 3;

export interface WorldOptions {
  /** Called on a server before its data is mounted, each time that the server is powered on. */
  readonly mount?: (pair: Pair, host: Host) => Promise<void>;
  /** Makes further changes to userconfig.xml. */
  readonly edit?: (xml: string) => string;
  /**
   * Creates something that the environment of all agents refers to, and returns a function that
   * removes it.
   */
  readonly preload?: () => {
    readonly env: Readonly<Record<string, string>>;
    readonly remove: () => void;
  };
}

export class World {
  readonly pair: Pair;
  /** The primary and the secondary at the beginning of a fault. */
  primary: Host;
  secondary: Host;
  #answers: Answer[] = [];
  readonly #events: EventRecord[] = [];
  #clients: HostProcess | null = null;
  #probe!: LoadGenerator;
  #sniffer!: Sniffer;
  #undo: (() => Promise<unknown>)[] = [];
  readonly #told = new Set<string>();
  /** The epoch when the fault began. */
  #epoch = 0;
  /** The number of answers before the fault. */
  #earlier = 0;
  /** How much longer than intended a timed fault has lasted. */
  #overrunMs = 0;
  /** Whether the row excludes a takeover, which is then checked again after the recovery. */
  #isKept = false;

  readonly #remove: () => void;

  private constructor(pair: Pair, remove: () => void) {
    this.pair = pair;
    this.#remove = remove;
    this.primary = pair.a;
    this.secondary = pair.b;
  }

  static async up(options: WorldOptions = {}): Promise<World> {
    const made = options.preload?.();
    const pair = await Pair.up({
      lans: 2,
      tool: (lab) => {
        const path = join(lab.dir, 'set-server');
        const program = join(import.meta.dirname, '../set-server.js');
        const text = `#!/bin/sh\nexec ${process.execPath} ${program} "$@"\n`;
        writeFileSync(path, text, { mode: 0o755 });
        return path;
      },
      // There are two networks, of which the second one carries the data. Repeated faults are the
      // purpose of this test, so they must not stop the module.
      edit: (xml) =>
        (options.edit?.(xml) ?? xml)
          .replace('loop_interval="24h"', 'loop_interval="0"')
          .replace(
            '<heartbeat name="net1" ident="flow"/>',
            '<heartbeat name="net1"/><heartbeat name="net2" ident="flow"/>',
          ),
      agent: { waitMs: awaitMs, ...(made === undefined ? {} : { env: made.env }) },
      ...(options.mount === undefined ? {} : { mount: options.mount }),
    });
    try {
      const world = new World(pair, () => made?.remove());
      await pair.ready();
      world.#sniffer = await pair.lab.sniff();
      world.#probe = await pair.lab.load({
        kind: 'icmp',
        server: pair.lab.vip(1),
        count: 4,
        intervalMs: 20,
        timeoutMs: 20,
      });
      await world.clients();
      return world;
    } catch (error) {
      await pair.down();
      throw error;
    }
  }

  async down(): Promise<void> {
    await this.pair.down();
    this.#remove();
  }

  /** Replaces the clients with new ones that wait `answerMs` for an answer. */
  async clients(answerMs: number = patienceMs): Promise<void> {
    const former = this.#clients;
    former?.kill('SIGKILL');
    await former?.ended;
    const [space] = this.pair.lab.clients;
    assert.ok(space !== undefined);
    const program = join(import.meta.dirname, '../set-clients.js');
    const name = String(this.#answers.length);
    const argv = [process.execPath, program, this.pair.lab.vip(1), String(answerMs), name];
    this.#clients = await space.spawn(argv);
    let rest = '';
    this.#clients.child.stdout?.on('data', (data: Buffer) => {
      const lines = (rest + data.toString()).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) {
        const answer = parseAnswer(line);
        if (answer !== null) this.#answers.push(answer);
      }
    });
    await this.served();
  }

  /** Waits until an alert of a server has been raised or has ended. Returns its message, if any. */
  alerted(host: Host, id: string, isOn = true): Promise<string> {
    return eventually(
      `alert ${id} of ${host.name} to be ${isOn ? 'on' : 'over'}`,
      async () => {
        const { alerts } = await this.pair.cluster.client(host).status();
        const found = alerts.find((one) => one.id === id);
        return (found !== undefined) === isOn ? (found?.message ?? '') : null;
      },
      awaitMs,
    );
  }

  /**
   * Returns how often a server has told the clients the location of an address since the last
   * fault.
   */
  async announced(host: Host): Promise<number> {
    return (await this.#sniffer.stats()).arpByMac[host.mac()] ?? 0;
  }

  get begunEpoch(): number {
    return this.#epoch;
  }

  get lab(): Pair['lab'] {
    return this.pair.lab;
  }

  /** Registers work that is done when the fault is over, in reverse order. */
  undo(work: () => Promise<unknown>): void {
    this.#undo.push(work);
  }

  /** Waits until one more record has been acknowledged, by a particular server if one is given. */
  async served(by?: Host): Promise<void> {
    const before = this.#answers.length;
    const isOne = ({ kind, run }: Answer) =>
      kind === 'w' && (by === undefined || run.startsWith(`${by.name}@`));
    await eventually(
      `a record to be acknowledged by ${by?.name ?? 'somebody'}`,
      async () => (this.#answers.slice(before).some(isOne) ? true : null),
      awaitMs,
    );
  }

  /** Checks for `ms` that no record is acknowledged, except for those that were already under way. */
  async unserved(ms: number): Promise<void> {
    const fromNs = Number(process.hrtime.bigint());
    await delay(ms);
    const { length } = this.#answers.filter(({ kind, sentNs }) => kind === 'w' && sentNs > fromNs);
    assert.ok(length <= writers, `${length} records were acknowledged`);
  }

  /** Checks that the other server has taken over, and that clients can write there. */
  async moves(): Promise<void> {
    this.#isKept = false;
    await this.served(this.secondary);
    const shown = await this.pair.shown(this.secondary);
    assert.match(shown, /^(PRIM|ALONE)/, shown);
  }

  /** Waits until the primary continues without the other server, in a new epoch. */
  async alone(): Promise<void> {
    await this.pair.becomes(this.primary, 'ALONE Ready', awaitMs);
    await this.served(this.primary);
  }

  /** Checks that clients are served and that the other server has not taken over. */
  async keeps(): Promise<void> {
    await this.served();
    this.#isKept = true;
    const { name } = this.secondary;
    if (this.#answers.slice(this.#earlier).some(({ run }) => run.startsWith(`${name}@`)))
      await this.#disturbed(`${name} has answered clients`);
    // The agent may still be restarting.
    const shown = await eventually(`${this.primary.name} to tell its state`, () =>
      this.pair.shown(this.primary).catch(() => null),
    );
    if (!/^(PRIM|ALONE)/.test(shown)) await this.#disturbed(`${this.primary.name} is ${shown}`);
  }

  /** Checks, after `ms`, that clients are served and that no new epoch has begun. */
  async stays(ms = 0): Promise<void> {
    await delay(ms);
    await this.keeps();
    const epoch = await this.epoch();
    if (epoch !== this.#epoch) await this.#disturbed(`epoch ${epoch}, not ${this.#epoch}`);
  }

  /** Fails because the roles have changed. If the machine itself stood still, they may have had to. */
  async #disturbed(what: string): Promise<never> {
    const { worstTickUs } = await this.#probe.stats();
    const stallMs = Math.round(Math.max(worstTickUs / 1000, this.#overrunMs));
    const failure = `${what}\n${await this.pair.stories()}`;
    if (stallMs > lateMs) throw new Inconclusive(`the lab was ${stallMs} ms late`, failure);
    assert.fail(failure);
  }

  /** Begins a fault of the lab and ends it after `ms`, or later on a busy machine. */
  async lasts(ms: number, begin: () => Promise<unknown>): Promise<void> {
    const beganMs = performance.now();
    await begin();
    await delay(ms);
    await this.lab.heal();
    this.#overrunMs = Math.max(this.#overrunMs, performance.now() - beganMs - ms);
  }

  /** Waits until a server reports a matching reason for its state. */
  async says(host: Host, text: RegExp): Promise<void> {
    let last = '';
    const look = async (): Promise<true | null> => {
      const status = await this.pair.status(host).catch(() => null);
      last = status?.why.join('\n') ?? '';
      return text.test(last) ? true : null;
    };
    await eventually(`${host.name} to say ${text.source}`, look, awaitMs).catch(
      (error: unknown) => {
        throw new Error(`${String(error)}: ${last}`);
      },
    );
  }

  /** Returns the epoch that a server knows, as soon as its agent answers. */
  epoch(host: Host = this.primary): Promise<number> {
    return eventually(`${host.name} to tell its epoch`, async () => {
      const status = await this.pair.status(host).catch(() => null);
      return status?.pair?.record?.epoch ?? null;
    });
  }

  /** Keeps the newest events of both servers. A fault with hundreds of events must do so early as well. */
  async readJournals(): Promise<void> {
    for (const host of [this.pair.a, this.pair.b])
      this.#events.push(...(await this.pair.cluster.client(host).events({ limit: 200 })));
  }

  /** Suspends processes of a server until the fault is over. */
  async pause(host: Host, match: RegExp): Promise<void> {
    const found = host.processes().filter(({ command }) => match.test(command));
    assert.ok(found.length > 0, `${match.source} of ${host.name}`);
    const ids = found.map(({ id }) => id);
    await this.lab.pause(host.name, ids);
  }

  /** Cuts the power of a server, which is powered on again when the fault is over. */
  async power(host: Host): Promise<void> {
    await host.power();
    this.undo(() => this.boot(host));
  }

  async boot(host: Host): Promise<void> {
    if (!host.isOn) await this.pair.boot(host);
  }

  /** Kills holdfastd. It is restarted when the fault is over, as a service manager would do. */
  killDaemon(host: Host): void {
    assert.equal(host.kill(programs.holdfastd), 1);
    this.undo(() => this.startDaemon(host));
  }

  /**
   * Starts holdfastd as a service manager does: only after all processes of the previous one have
   * ended.
   */
  async startDaemon(host: Host): Promise<void> {
    await eventually('the agent of a holdfastd that ended to end', async () =>
      host.processes().some(({ command }) => programs.agent.test(command)) ? null : true,
    );
    await this.pair.cluster.startAgent(host);
  }

  /**
   * Kills the processes of a program on a server. Resolves when the same number of them is running
   * again.
   */
  async killed(host: Host, match: RegExp): Promise<void> {
    const found = () => host.processes().filter(({ command }) => match.test(command));
    const former = found().map(({ id }) => id);
    assert.ok(former.length > 0, `${match.source} of ${host.name}`);
    // The processes are stopped first, because one may start the other again.
    host.kill(match, 'SIGSTOP');
    host.kill(match);
    await eventually(`${match.source} of ${host.name} to run again`, async () => {
      const fresh = found().filter(({ id }) => !former.includes(id));
      return fresh.length >= former.length ? true : null;
    });
  }

  /**
   * Applies an nft rule to the frames that a host sends to the `others` on both networks, until the
   * fault is over.
   */
  async frames(host: Host, others: readonly Host[], rule: string): Promise<void> {
    const chains = [0, 1].map((lan) => {
      const to = others.map((other) => other.address(lan)).join(', ');
      const device = portName(host.state, lan);
      const head = `type filter hook ingress device ${device} priority 10; policy accept;`;
      return `chain ${device} {\n${head}\nip daddr { ${to} } ${rule}\n}`;
    });
    const table = `rows_${host.name}`;
    await this.lab.switchExec(['nft', `table netdev ${table} {\n${chains.join('\n')}\n}`]);
    this.undo(() => this.lab.switchExec(['nft', 'delete', 'table', 'netdev', table]));
  }

  /**
   * Injects a fault, waits for the expected result, ends the fault, waits until everything has
   * recovered, and checks the data.
   */
  async run(act: (world: World) => Promise<void>): Promise<Measured> {
    await this.#begin();
    const { secondary } = this;
    const { atUs } = await this.#probe.mark('fault');
    const faultNs = Number(process.hrtime.bigint());
    let doubt: Inconclusive | null = null;
    try {
      await act(this);
    } catch (error) {
      // The data is checked first, so that a repetition cannot hide its loss.
      if (!(error instanceof Inconclusive)) throw error;
      doubt = error;
    } finally {
      await this.#heal();
    }
    await this.pair.settled(awaitMs);
    await this.served();
    const endNs = Number(process.hrtime.bigint());
    const stats = await this.#probe.stats();
    await this.readJournals();
    await this.#check();
    if (doubt !== null) throw doubt;
    if (this.#isKept) await this.keeps();
    return measuredOf({
      answers: this.#answers.slice(Math.max(0, this.#earlier - 1000)),
      faultNs,
      endNs,
      faultBootMs: atUs / 1000,
      silentMs: stats.longestGapUs / 1000,
      events: this.#events.splice(0),
      moved: (await this.pair.status(secondary)).state === 'PRIM',
    });
  }

  /**
   * Waits until the effects of a fault are over, which is the case when no epoch has begun for a
   * while.
   */
  async #quiet(): Promise<void> {
    const hosts = [this.pair.a, this.pair.b];
    const epochs = () => Promise.all(hosts.map((host) => this.epoch(host)));
    await eventually(
      'an epoch that lasts',
      async () => {
        await this.pair.settled(awaitMs);
        const before = await epochs();
        await delay(quietMs);
        const after = await epochs();
        return new Set([...before, ...after]).size === 1 ? true : null;
      },
      awaitMs,
    );
    await this.pair.settled(awaitMs);
  }

  async #begin(isServed = true): Promise<void> {
    await this.#quiet();
    const isPrimary = (await this.pair.status(this.pair.a)).state === 'PRIM';
    [this.primary, this.secondary] = isPrimary
      ? [this.pair.a, this.pair.b]
      : [this.pair.b, this.pair.a];
    if (isServed) await this.served(this.primary);
    this.#epoch = await this.epoch();
    this.#earlier = this.#answers.length;
    this.#overrunMs = 0;
    this.#isKept = false;
  }

  async #heal(): Promise<void> {
    // Suspended processes cannot end, and disconnected hosts cannot answer.
    await this.lab.heal();
    const works = this.#undo.toReversed();
    this.#undo = [];
    for (const work of works) await work();
  }

  /** Rejects with all problems, such as lost records or answers from two servers. */
  async #check(): Promise<void> {
    const answers = [...this.#answers];
    const primary =
      (await this.pair.status(this.pair.a)).state === 'PRIM' ? this.pair.a : this.pair.b;
    const { stdout } = await this.pair.sh(primary, `cat ${dir}/set`);
    const { doubles } = await this.#sniffer.mark();
    const problems = [
      ...wrongRecords(answers, stdout.trimEnd().split('\n')),
      ...twoAnswerers(answers),
      ...(doubles > 0 ? [`${doubles} connections were answered by two servers`] : []),
    ].filter((problem) => !this.#told.has(problem));
    // Each problem is reported only for the fault that caused it.
    for (const problem of problems) this.#told.add(problem);
    if (problems.length > 0)
      assert.fail([...problems.slice(0, mostTold), await this.pair.stories()].join('\n'));
  }

  /** Checks, after all faults, that both copies are equal. */
  async equal(): Promise<void> {
    this.#clients?.kill('SIGKILL');
    await this.#clients?.ended;
    await this.#begin(false);
    const { differing, differences } = await this.pair.cluster.client(this.primary).verify(module);
    if (differing === 0) return;
    assert.fail(`${differing}: ${JSON.stringify(differences)}\n${await this.pair.stories()}`);
  }
}
