/** An administrator who repairs the cluster only with the commands that Holdfast prints. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { Protection, Risk } from '../../src/contract/protection.ts';
import { onAll } from '../support/lab/support.ts';
import type { DebianServer } from './servers.ts';
import { moduleOn, modules, patienceMs, type, type YearWorld } from './year-world.ts';

/** The time between the administrator's inspections, in which a risk may end by itself. */
const graceMs = 10_000;

/** Commands that print further advice. */
const explains = /^holdfast (why|alert list)\b/;
/** Commands that only show something, or that would hide a risk or give up data instead of repairing. */
const isNoRepair =
  /^holdfast (status|doctor|events|log|files|risk|primforce)\b|--(force|ignore|reports|dry-run)\b/;

const commandsIn = (text: string): string[] =>
  [...text.matchAll(/`(holdfast [^`]+)`/g)].map(([, command = '']) => command);

/** Returns the commands that a remedy names, or leads to. */
async function repairsOf(server: DebianServer, { remedy }: Risk): Promise<string[]> {
  const offered: string[] = [];
  for (const command of commandsIn(remedy)) {
    if (!explains.test(command)) offered.push(command);
    else offered.push(...commandsIn(await type(server, command).catch(String)));
  }
  return offered.filter((one) => !explains.test(one) && !isNoRepair.test(one));
}

/** What a server says about a module. */
interface Verdict {
  readonly server: DebianServer;
  readonly name: string;
  readonly verdict: Protection['verdict'] | 'unknown';
  readonly risks: readonly Risk[];
}

const unknown = { verdict: 'unknown', risks: [] } as const;

async function look(server: DebianServer, name: string): Promise<Verdict> {
  const status = server.isOn ? await moduleOn(server, name).catch(() => null) : null;
  return { server, name, ...(status?.protection ?? unknown) };
}

/** Returns the verdict after a new inspection of both servers. */
async function inspect(server: DebianServer, name: string): Promise<Verdict> {
  const { said } = await server.attempt(`holdfast risk list ${name} --json`);
  return {
    server,
    name,
    ...(said.includes('"verdict"') ? (JSON.parse(said) as Protection) : unknown),
  };
}

const problemsOf = ({ server, name, verdict, risks }: Verdict): string[] =>
  verdict === 'protected'
    ? []
    : [
        `${server.name} says that ${name} is ${verdict}`,
        ...risks.map(({ id, text, remedy }) => `  ${id}: ${text}. ${remedy}`),
      ];

export class Remedies {
  /** The commands that were typed, each with the risk that has asked for it. */
  readonly typed: string[] = [];
  readonly #world: YearWorld;
  /** How many inspections in a row have shown each risk. The first one leads to no command. */
  #sightings = new Map<string, number>();
  #dueMs = performance.now() + graceMs;
  #lastOutput = '';

  constructor(world: YearWorld) {
    this.#world = world;
  }

  /** Waits until a fresh inspection calls every module protected, and both servers say so. */
  async untilProtected(): Promise<void> {
    const endMs = performance.now() + patienceMs;
    for (let problems = await this.treat(); problems.length > 0; problems = await this.treat()) {
      const told = [...problems, ...this.typed, this.#lastOutput].join('\n');
      assert.ok(performance.now() < endMs, `not all modules become protected:\n${told}`);
      await delay(2000);
    }
  }

  /** Looks at the modules once, and follows the remedy of a lasting risk. Returns what is not protected. */
  async treat(): Promise<string[]> {
    const { servers } = this.#world;
    const shown = await onAll(modules, (name) => onAll(servers, (server) => look(server, name)));
    const isQuiet = shown.flat().every(({ verdict }) => verdict === 'protected');
    const isDue = performance.now() > this.#dueMs;
    const asked = shown.flat().find(({ verdict }) => verdict !== 'unknown')?.server;
    if (asked === undefined || !(isQuiet || isDue)) return shown.flat().flatMap(problemsOf);
    // What the servers show may rest on an inspection before the event, or before the last repair.
    const inspected = await onAll(modules, (name) => inspect(asked, name));
    if (isDue) {
      await this.#follow(inspected);
      this.#dueMs = performance.now() + graceMs;
    }
    return [...shown.flat(), ...inspected].flatMap(problemsOf);
  }

  /** Types one command for each module. If several are offered for a risk, they are tried in turn. */
  async #follow(verdicts: readonly Verdict[]): Promise<void> {
    const former = this.#sightings;
    this.#sightings = new Map();
    for (const { server, name, risks } of verdicts) {
      let hasTyped = false;
      for (const risk of risks) {
        const key = `${name} ${risk.id} ${risk.node}`;
        const sightings = former.get(key) ?? 0;
        this.#sightings.set(key, sightings + 1);
        if (sightings === 0 || hasTyped) continue;
        const repairs = await repairsOf(server, risk);
        const command = repairs[(sightings - 1) % repairs.length];
        if (command === undefined) continue;
        hasTyped = true;
        this.typed.push(`${command} (${risk.id}: ${risk.text})`);
        const confirmed = command.replace('drill --live', 'drill --live --yes');
        this.#lastOutput = await type(server, confirmed).catch(String);
      }
    }
  }
}
