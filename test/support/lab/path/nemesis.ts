/** Plays rounds of combined faults on a site, and records the verdicts and the failed requests. */
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { clientCount, type Service, type Site } from '../../../../bench/path/site.ts';
import type { Host, HostProcess } from '../../../../src/lab/host.ts';
import { randomOf } from '../../replica/prefix.ts';
import { eventually } from '../support.ts';
import { blindSpots, type Fault, move, portFaults, type Repair, serviceFaults } from './faults.ts';
import {
  graceMs,
  judge,
  type Judgement,
  nowMs,
  requestLimitMs,
  type Sample,
  type Streak,
} from './judge.ts';

type Random = (limit: number) => number;
type Named = readonly [name: string, fault: Fault];

const sampleMs = 500;
/** The faults outlast the grace by enough for a move, and for a few more requests to fail. */
const holdMs = graceMs + 9000;

export interface Round {
  readonly steps: readonly string[];
  readonly judgements: readonly (Judgement & { readonly module: string })[];
}

/** Deals all faults in a random order before it repeats one. */
function* deck(faults: Readonly<Record<string, Fault>>, random: Random): Generator<Named, never> {
  for (;;) {
    const left = Object.entries(faults);
    while (left.length > 0) yield* left.splice(random(left.length), 1);
  }
}

export class PathNemesis {
  readonly #site: Site;
  readonly #clients: HostProcess;
  readonly #random: Random;
  readonly #portDeck: Generator<Named, never>;
  readonly #decks: ReadonlyMap<Service, Generator<Named, never>>;
  readonly #streaks = new Map<string, Streak>();
  #failedMs = nowMs();
  #rounds = 0;

  private constructor(site: Site, clients: HostProcess, seed: number) {
    this.#site = site;
    this.#clients = clients;
    this.#random = randomOf(seed);
    this.#portDeck = deck(portFaults, this.#random);
    const faults = process.env['HOLDFAST_BLIND_SPOTS'] === '1' ? blindSpots : serviceFaults;
    this.#decks = new Map(site.services.map((one) => [one, deck(faults, this.#random)]));
    assert.ok(clients.child.stdout !== null);
    createInterface(clients.child.stdout).on('line', (line) => {
      const streak = JSON.parse(line) as Streak;
      this.#streaks.set(`${streak.module} ${streak.client} ${streak.fromMs}`, streak);
      this.#failedMs = nowMs();
    });
  }

  static async start(site: Site, seed: number): Promise<PathNemesis> {
    const program = fileURLToPath(new URL('clients.js', import.meta.url));
    const argv = [process.execPath, program, `${clientCount}`, JSON.stringify(site.services)];
    const nemesis = new PathNemesis(site, await site.gateway.spawn(argv), seed);
    await nemesis.#recovered();
    return nemesis;
  }

  /** Begins and ends with protected modules and served clients. The recovery is judged, too. */
  async round(say: (step: string) => void): Promise<Round> {
    const steps: string[] = [];
    const samples: Sample[] = [];
    const over = new AbortController();
    const startMs = nowMs();
    this.#streaks.clear();
    const played = this.#play((text) => {
      const step = `${((nowMs() - startMs) / 1000).toFixed(1)} s: ${text}`;
      steps.push(step);
      say(step);
    });
    await Promise.all([
      played.finally(() => over.abort()),
      ...this.#site.cluster.hosts.map((host) => this.#sample(host, samples, over.signal)),
    ]);
    const judgements = this.#site.services.map(({ name }) => {
      const isOwn = ({ module }: Sample | Streak) => module === name;
      const streaks = [...this.#streaks.values()].filter(isOwn);
      return { module: name, ...judge(samples.filter(isOwn), streaks, clientCount) };
    });
    return { steps, judgements };
  }

  /**
   * Chooses from the seed alone. A fault that Holdfast notices would hide one that it does not, so
   * every other round gives each module only one.
   */
  #plan(): (readonly [Service, Named])[] {
    const isCombined = this.#rounds++ % 2 === 1;
    const plan: (readonly [Service, Named])[] = [];
    const add = (service: Service, fault: Named) =>
      plan.splice(this.#random(plan.length + 1), 0, [service, fault]);
    // For the same reason, one module then suffers only from the port.
    const chosen = isCombined ? this.#site.services[this.#random(this.#decks.size)] : undefined;
    for (const [service, faults] of this.#decks) {
      add(service, (service === chosen ? this.#portDeck : faults).next().value);
      if (!isCombined || service === chosen) continue;
      if (this.#random(3) === 0) add(service, faults.next().value);
      if (this.#random(3) === 0) add(service, ['a move', move]);
    }
    return plan;
  }

  async #play(note: (text: string) => void): Promise<void> {
    const repairs: Repair[] = [];
    for (const [service, [name, fault]] of this.#plan()) {
      await delay(this.#random(1000));
      const host = await this.#serving(service);
      note(`${service.name} on ${host.name}: ${name}`);
      repairs.push(await fault({ site: this.#site, service, host }));
    }
    await delay(holdMs);
    for (const repair of repairs) await repair();
    note('repaired');
    const [last = 'none'] = await this.#recovered();
    note(`protected again; the last risk: ${last}`);
  }

  /** Returns the primary or the holder, or any server if there is none. */
  async #serving(service: Service): Promise<Host> {
    const hosts = this.#site.hostsOf(service);
    const any = hosts[this.#random(hosts.length)] as Host;
    for (const host of hosts) {
      const { state, float } = await this.#site.cluster.client(host).module(service.name);
      if (state === 'PRIM' || state === 'ALONE' || float?.role === 'holder') return host;
    }
    return any;
  }

  async #recovered(): Promise<readonly string[]> {
    const last = await this.#site.untilProtected();
    const isQuiet = async () => nowMs() - this.#failedMs > 2 * requestLimitMs || null;
    await eventually('all clients to be served', isQuiet, 90_000);
    assert.equal(this.#clients.child.exitCode, null, 'the clients have ended');
    return [...(await this.#site.untilProtected()), ...last];
  }

  async #sample(host: Host, samples: Sample[], over: AbortSignal): Promise<void> {
    for (; !over.aborted; await delay(sampleMs)) {
      const askedMs = nowMs();
      const { node, modules } = await this.#site.cluster.client(host).status();
      for (const { name, protection } of modules) {
        const isProtected = protection?.verdict === 'protected';
        samples.push({ module: name, node, askedMs, answeredMs: nowMs(), isProtected });
      }
    }
  }
}
