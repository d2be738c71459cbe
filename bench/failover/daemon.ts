/**
 * Two servers with a virtual IP that a daemon on each of them manages: the products with which
 * Holdfast is compared.
 */
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { Host, HostProcess } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import { until } from '../../src/lab/tool.ts';
import { type Rig, serve } from './rig.ts';

export interface Place {
  readonly host: Host;
  readonly vip: string;
  readonly prefix: number;
  /** Whether this is the first of the two servers, which some daemons need to know. */
  readonly isFirst: boolean;
}

/** How a product is set up. */
export interface Daemon {
  /** The name of the product and its detection time. */
  readonly title: string;
  /**
   * The processes whose end moves the address: after a clean stop (SIGTERM) and after a crash
   * (SIGKILL).
   */
  readonly processes: Readonly<Record<'SIGTERM' | 'SIGKILL', RegExp>>;
  /**
   * Writes the configuration files and returns the command line. The daemon must stay in the
   * foreground and print its state.
   */
  readonly prepare: (place: Place) => readonly string[];
  /** The text that precedes MASTER or BACKUP in a line of its output. */
  readonly says: string;
}

/**
 * A daemon reports BACKUP or MASTER well within this time, even on a busy machine. Pacemaker first
 * looks for other servers for 20 s.
 */
const waitMs = 60_000;

export class DaemonRig implements Rig {
  readonly lab: Lab;
  readonly vip: string;
  readonly daemon: Daemon;
  /** The last state that each daemon reported. */
  readonly #states = new Map<string, string>();

  private constructor(lab: Lab, daemon: Daemon) {
    this.lab = lab;
    this.vip = lab.vip();
    this.daemon = daemon;
  }

  static async up(daemon: Daemon): Promise<DaemonRig> {
    const lab = await Lab.up({ hosts: 2, clientAddresses: 100 });
    try {
      const rig = new DaemonRig(lab, daemon);
      for (const host of lab.hosts) await rig.#start(host);
      await rig.#wait('one server to be MASTER', () =>
        [...rig.#states.values()].includes('MASTER'),
      );
      return rig;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  /** Always returns the master, because clients would not notice a failure of the other server. */
  victim(): Host {
    const master = this.lab.hosts.find((host) => this.#states.get(host.name) === 'MASTER');
    if (master === undefined) throw new Error(`${this.daemon.title}: no server is MASTER`);
    return master;
  }

  /** Daemons keep no journal. */
  async stages(): Promise<null> {
    return null;
  }

  async restore(host: Host): Promise<void> {
    await host.boot();
    await this.#start(host);
  }

  /** Starts the test server and the daemon. Resolves when the daemon has reported its state. */
  async #start(host: Host): Promise<void> {
    await serve(host);
    this.#states.delete(host.name);
    const isFirst = host.name === this.lab.hosts[0]?.name;
    const place = { host, vip: this.vip, prefix: this.lab.vipPrefix[4], isFirst };
    const process = await host.spawn(this.daemon.prepare(place));
    for (const stream of [process.child.stdout, process.child.stderr]) this.#listen(host, stream);
    await this.#wait(`${host.name} to have a state`, () => this.#states.has(host.name), process);
  }

  #listen(host: Host, stream: Readable | null): void {
    if (stream === null) return;
    createInterface({ input: stream }).on('line', (line) => {
      const [, said = ''] = line.split(this.daemon.says);
      const state = /^(MASTER|BACKUP)/.exec(said)?.[1];
      if (state !== undefined) this.#states.set(host.name, state);
    });
  }

  async #wait(what: string, isDone: () => boolean, process?: HostProcess): Promise<void> {
    let ended = false;
    void process?.ended.then(() => (ended = true));
    await until(() => isDone() || ended, waitMs);
    if (!isDone()) throw new Error(`${this.daemon.title}: waited in vain for ${what}`);
  }
}
