/**
 * The mirror part of the demo: PostgreSQL on two servers, with a witness as arbiter. A client
 * commits without pause while the primary loses its power, comes back, and becomes primary again.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { EventRecord } from '../contract/agent.ts';
import { newsMs } from '../core/mirror/claim.ts';
import { mirrorProfiles, mirrorTiming } from '../core/mirror/timing.ts';
import type { LoadGenerator } from '../lab/clients.ts';
import { LabCluster } from '../lab/cluster.ts';
import { postgresBin } from '../lab/databases.ts';
import type { Host } from '../lab/host.ts';
import type { Lab } from '../lab/lab.ts';
import { addWitness } from '../lab/witness.ts';
import { Committer, type Database } from './client.ts';
import { conclude, mark, say, type Verdict, verdict } from './report.ts';

export const mirrorHosts = ['s1', 's2', 'w1'] as const;

const module = 'db';
const dir = '/run/db';
/**
 * The aim of the default profile for Holdfast's part of a takeover, and a limit for the whole
 * silence of the virtual IP that even a busy machine does not excuse.
 */
const gapAimMs = 1000;
const gapLimitMs = 10_000;
/** How long each phase is observed, and how long a change may take on a busy machine. */
const watchMs = 4000;
const changeMs = 90_000;
const askEveryMs = 100;
/** The number of commits after a change that show that the client is being served again. */
const servedRows = 20;

/** Runs this part on the servers of the lab. Returns whether all promises were kept. */
export async function showMirror(lab: Lab): Promise<boolean> {
  say('');
  say('two servers that decide by a witness, each with its own disk; PostgreSQL on a mirror');
  const demo = await MirrorDemo.make(lab);
  try {
    return conclude(await demo.run());
  } finally {
    await demo.end();
  }
}

/** Returns commands to try while the lab is up. */
export function mirrorLines(lab: Lab): readonly string[] {
  const { name } = lab.summary();
  return [
    `  bin/holdfast lab exec --lab ${name} s1 -- holdfast status ${module} -H '*'`,
    `  bin/holdfast lab exec --lab ${name} s1 -- holdfast events -m ${module} -H '*'`,
    `  bin/holdfast lab exec --lab ${name} s1 -- holdfast swap ${module}`,
    `  bin/holdfast lab power --lab ${name} s2`,
  ];
}

class MirrorDemo {
  readonly #lab: Lab;
  readonly #cluster: LabCluster;
  readonly #s1: Host;
  readonly #s2: Host;
  readonly #vip: string;
  readonly #watch: Watch;
  readonly #client: Committer;
  /** Checks continuously whether a server answers on the virtual IP. */
  readonly #probe: LoadGenerator;

  private constructor(
    cluster: LabCluster,
    [s1, s2]: readonly [Host, Host],
    client: Committer,
    probe: LoadGenerator,
  ) {
    this.#lab = cluster.lab;
    this.#cluster = cluster;
    this.#s1 = s1;
    this.#s2 = s2;
    this.#vip = cluster.lab.vip();
    this.#watch = new Watch(cluster, s1, s2);
    this.#client = client;
    this.#probe = probe;
  }

  /** Prepares the demo: both servers are in sync, s1 is primary, and the client is running. */
  static async make(lab: Lab): Promise<MirrorDemo> {
    const vip = lab.vip();
    const cluster = await LabCluster.start(lab, {}, ['s1', 's2']);
    const [s1, s2] = cluster.hosts as [Host, Host];
    await addWitness(cluster, lab.host('w1'));
    for (const host of cluster.hosts) await host.keep(dir);
    await cluster.install(module, 'modules/postgresql', { VIP: vip, DIR: dir, LAN: 'net2' });
    await cluster.startModule(module);
    const startMs = performance.now();
    // Needed only once in the life of a mirror, because no server has been primary yet.
    await cluster.client(s1).prim(module, false);
    await becomes(cluster, s1, 'PRIM Ready');
    await becomes(cluster, s2, 'SECOND Ready');
    say(`PostgreSQL on ${vip}: s1 is primary, s2 follows, ${secondsSince(startMs)} after prim`);
    const database = await makeTable(s1, vip);
    const [space] = lab.clients as [Host];
    const client = new Committer(space, database);
    const probe = await lab.load({
      kind: 'icmp',
      server: vip,
      count: 1,
      intervalMs: 20,
      timeoutMs: 50,
    });
    return new MirrorDemo(cluster, [s1, s2], client, probe);
  }

  async end(): Promise<void> {
    this.#watch.stop();
    await this.#probe.stop().catch(() => undefined);
    await this.#client.stop();
  }

  async run(): Promise<readonly Verdict[]> {
    const sniffer = await this.#lab.sniff();
    await this.#phase('a client commits', () => this.#served());
    const { atUs } = await this.#probe.stats();
    const gapMs = await this.#phase('power of s1 pulled', async () => {
      await this.#s1.power();
      await this.#served();
    });
    const events = await this.#cluster.client(this.#s2).events({ module, limit: 100 });
    say(`  ${takeoverText(events, atUs / 1000)}`);
    const early = await this.#lost();
    say(`  s2 lacks ${early.lost} of the ${early.rows} rows acknowledged so far`);
    const isBack = await this.#tried('s1 returns', async () => {
      await this.#s1.boot();
      await this.#s1.keep(dir);
      await this.#cluster.startAgent(this.#s1);
      await becomes(this.#cluster, this.#s1, 'SECOND Ready');
      await becomes(this.#cluster, this.#s2, 'PRIM Ready');
    });
    const isSwapped =
      isBack &&
      (await this.#tried('swap back to s1', async () => {
        await this.#cluster.client(this.#s2).swap(module, true);
        await becomes(this.#cluster, this.#s1, 'PRIM Ready');
        await becomes(this.#cluster, this.#s2, 'SECOND Ready');
      }));
    await this.#client.stop();
    const late = await this.#lost();
    const seen = await sniffer.stop();
    return [
      gapVerdict(gapMs, applicationPart(events, atUs / 1000)),
      verdict(
        `acknowledged rows of ${late.rows} that were lost (${late.open} in doubt, ${late.strange} that nobody sent)`,
        early.lost + late.lost + late.strange,
        0,
        '',
      ),
      oneVerdict(this.#watch.most),
      verdict('connections that two servers answered', seen.doubles, 0, ''),
      { isGood: isBack, text: `${mark(isBack)} s1 came back and is in sync` },
      { isGood: isSwapped, text: `${mark(isSwapped)} swap done: s1 is primary, s2 follows` },
    ];
  }

  /**
   * Runs `work` and observes what follows. Returns how long the virtual IP did not answer, in ms.
   */
  async #phase(name: string, work: () => Promise<void>): Promise<number> {
    this.#client.mark();
    await this.#probe.mark(name);
    const startMs = performance.now();
    await work();
    const took = secondsSince(startMs);
    await delay(watchMs);
    const { rows, connections, longestMs } = this.#client.waits;
    const { longestGapUs, oldestWaitUs } = await this.#probe.stats();
    const gapMs = Math.round(Math.max(longestGapUs, oldestWaitUs) / 1000);
    say(
      `${name.padEnd(20)} ${took}; ${rows} rows acknowledged, ${connections} new connections; ` +
        `the client waited ${Math.round(longestMs)} ms at most, ${this.#vip} was silent for ${gapMs} ms`,
    );
    return gapMs;
  }

  /** Runs a phase that may fail. Returns whether it was completed. */
  async #tried(name: string, work: () => Promise<void>): Promise<boolean> {
    let isDone = false;
    await this.#phase(name, async () => {
      try {
        await work();
        await this.#served();
        isDone = true;
      } catch (error) {
        say(`${name}: ${error instanceof Error ? error.message : String(error)}`);
      }
    });
    return isDone;
  }

  /** Waits until the client's commits are acknowledged. */
  async #served(): Promise<void> {
    if (await this.#client.more(servedRows, changeMs)) return;
    throw new Error(`the client's commits were not acknowledged within ${changeMs / 1000} s`);
  }

  /**
   * Compares the commits that were acknowledged to the client with the rows that it finds through
   * the virtual IP.
   */
  async #lost(): Promise<Account> {
    const told = [...this.#client.acknowledged];
    const found = await this.#client.found();
    return account(told, found, this.#client.sent);
  }
}

export interface Account {
  /** The number of rows whose COMMIT was acknowledged, and how many of them are missing. */
  readonly rows: number;
  readonly lost: number;
  /** Stored rows without an acknowledgement: they were sent, but the answer never arrived. */
  readonly open: number;
  /** Stored rows that were never sent, or that exist twice. */
  readonly strange: number;
}

/** Compares the acknowledged rows with the ones found. Rows 1 to `sent` were sent. */
export function account(told: readonly number[], found: readonly number[], sent: number): Account {
  const there = new Set(found);
  const acknowledged = new Set(told);
  const isSent = (row: number): boolean => Number.isInteger(row) && row >= 1 && row <= sent;
  return {
    rows: told.length,
    lost: told.filter((row) => !there.has(row)).length,
    open: found.filter((row) => isSent(row) && !acknowledged.has(row)).length,
    strange: found.filter((row) => !isSent(row)).length + found.length - there.size,
  };
}

/** Creates a user with a password and a table, and allows the clients' networks in pg_hba.conf. */
export async function makeTable(primary: Host, vip: string, folder = dir): Promise<Database> {
  const database = { addr: vip, user: 'demo', password: randomBytes(12).toString('hex') };
  const hba = `${folder}/data/pg_hba.conf`;
  await primary.exec(['sh', '-c', `echo 'host demo demo 10.0.0.0/8 scram-sha-256' >>${hba}`]);
  const user = ['setpriv', '--reuid=postgres', '--regid=postgres', '--init-groups'];
  const psql = [...user, `${postgresBin()}/psql`, '-XAtq', '-v', 'ON_ERROR_STOP=1'];
  const input = [
    `CREATE USER demo PASSWORD '${database.password}';`,
    'CREATE DATABASE demo OWNER demo;',
    '\\connect demo',
    'SET ROLE demo;',
    'CREATE TABLE t (n bigint PRIMARY KEY);',
    'RESET ROLE;',
    'SELECT pg_reload_conf();',
    // Writes the new table to disk, as in a database that has run for a while, so that creating it is
    // not part of the recovery.
    'CHECKPOINT;',
  ].join('\n');
  await primary.exec([...psql, '-h', '/run/postgresql', 'postgres'], { input });
  return database;
}

/**
 * Waits until a host reports this state of the module, such as "PRIM Ready". Throws with the last
 * state otherwise.
 */
async function becomes(cluster: LabCluster, host: Host, wanted: string): Promise<void> {
  const end = performance.now() + changeMs;
  for (;;) {
    const found = await cluster
      .client(host)
      .module(module)
      .catch(() => null);
    const shown = found === null ? 'no answer' : `${found.state} ${found.readiness}`;
    if (shown === wanted) return;
    if (performance.now() > end) {
      throw new Error(
        `${module} on ${host.name} is ${shown}, not ${wanted}: ${found?.why.join('; ')}`,
      );
    }
    await delay(askEveryMs);
  }
}

/** Asks both servers continuously whether they are primary. */
class Watch {
  /** The largest number of servers that were primary at the same time. */
  most = 0;
  #isStopped = false;

  constructor(cluster: LabCluster, s1: Host, s2: Host) {
    const isPrimary = async (host: Host): Promise<boolean> => {
      if (!host.isOn) return false;
      const found = await cluster
        .client(host)
        .module(module)
        .catch(() => null);
      return found?.pair?.role === 'primary';
    };
    const look = async (): Promise<void> => {
      while (!this.#isStopped) {
        const before = await isPrimary(s1);
        const other = await isPrimary(s2);
        // Both count only if the first server is still primary after the second answer: they may
        // have swapped in between.
        const both = before && other && (await isPrimary(s1));
        this.most = Math.max(this.most, both ? 2 : before || other ? 1 : 0);
        await delay(askEveryMs);
      }
    };
    void look();
  }

  stop(): void {
    this.#isStopped = true;
  }
}

/**
 * Formats the steps of a takeover from the journal of the new primary, in ms after `fromMs`
 * (CLOCK_BOOTTIME).
 */
export function takeoverText(events: readonly EventRecord[], fromMs: number): string {
  const after = (phase: string): string => {
    const ms = msUntil(phase, events, fromMs);
    return ms === null ? 'never' : `${ms} ms`;
  };
  return (
    `after the pull: s2 primary by the witness's word ${after('secondStopping')}, PostgreSQL started ` +
    `${after('primGate')}, s1's lease surely over and PostgreSQL open to clients ${after('prim')}`
  );
}

/** Returns how long after `fromMs` the server entered a phase, or null if it did not. */
function msUntil(phase: string, events: readonly EventRecord[], fromMs: number): number | null {
  const step = events.find(({ bootMs, data }) => bootMs >= fromMs && data['to'] === phase);
  return step === undefined ? null : Math.round(step.bootMs - fromMs);
}

/**
 * Returns how long clients waited for nothing but the application: from its start until it answered. While the lease
 * of the former primary may still last, they would have waited anyway, so that time counts against Holdfast. So does
 * everything if the journal lacks a step.
 */
export function applicationPart(events: readonly EventRecord[], fromMs: number): number {
  const granted = msUntil('secondStopping', events, fromMs);
  const started = msUntil('primStarting', events, fromMs);
  const answered = msUntil('prim', events, fromMs);
  if (granted === null || started === null || answered === null) return 0;
  const leaseOver = Math.max(mirrorTiming(mirrorProfiles.default).graceMs, granted + newsMs);
  return Math.max(0, answered - Math.max(started, leaseOver));
}

/** The result must be exactly 1: 0 would mean that the check never saw a primary. */
function oneVerdict(most: number): Verdict {
  return { isGood: most === 1, text: `${mark(most === 1)} primaries at once: ${most}` };
}

/**
 * Compares Holdfast's part of the silence with the aim. It fails only if the whole silence was far too long, because
 * the machine that runs the demo may be busy.
 */
export function gapVerdict(gapMs: number, applicationMs = 0): Verdict {
  const ownMs = gapMs - applicationMs;
  const isGood = gapMs <= gapLimitMs;
  const isMet = ownMs < gapAimMs;
  return {
    isGood,
    text:
      `${isGood ? (isMet ? 'ok  ' : 'late') : 'FAIL'} takeover by s2: Holdfast ${ownMs} ms + PostgreSQL's start ${applicationMs} ms = ${gapMs} ms ` +
      `(aim for Holdfast's part: ${gapAimMs} ms, ${isMet ? 'met' : 'missed'})`,
  };
}

function secondsSince(startMs: number): string {
  return `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
}
