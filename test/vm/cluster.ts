/** Two virtual servers with the package, s1 on ext4 and s2 on XFS. The witness and the clients are outside. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { AgentClient } from '../../src/client/client.ts';
import type { ModuleStatus } from '../../src/contract/agent.ts';
import { setMacros } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import { startWitness, witnessState } from '../../src/lab/witness.ts';
import { packageFolder } from '../../src/module/package.ts';
import { builtFile } from '../../src/native/load.ts';
import { packageRoot } from '../../src/system/version.ts';
import { deb, packagesFolder } from '../package/servers.ts';
import { disks, Guest, limitMs, until } from './guest.ts';
import { vmFolder } from './qemu.ts';

export const pulseMs = 200;

/** These two functions make all changes of timeouts that emulation requires. */
export const slowCluster = (xml: string): string =>
  xml.replace(/<lans[^>]*>/, `<lans pulse="${pulseMs}ms" slost_count="10" agent_deadline="2m">`);
export const slowModule = (xml: string): string =>
  xml
    .replace('timing="default"', 'timing="vm"')
    .replace(/ interval="\w+" timeout="\w+"/, ' interval="5s" timeout="60s"');

const packageFile = join(packagesFolder, basename(deb()));

/** The disks of a cluster without modules, which are kept as long as the image, the package and the set of disks stay the same. */
const saved = join(vmFolder, 'cluster');
const stamp = join(saved, 'made');
const origin = (): string =>
  [statSync(packageFile).mtimeMs, statSync(join(vmFolder, 'image/disk')).mtimeMs, ...disks].join();

/** Makes a host the arbiter of the cluster whose agent answers at this address. */
export async function addWitness(
  witness: Host,
  agent: AgentClient,
  address: string,
): Promise<void> {
  const { token } = await agent.issueToken();
  const words = ['join', address, '--token', token, '--name', 'w1', '--state', witnessState];
  await witness.exec([builtFile('holdfast-witness'), ...words], { timeoutMs: limitMs });
  await startWitness(witness);
  const arbiter = `<arbiter type="witness" name="w1" addr="${witness.address()}"/>`;
  await agent.applyClusterXml((await agent.clusterXml()).replace('</lans>', `</lans>${arbiter}`));
}

export interface Roles {
  readonly primary: Guest;
  readonly secondary: Guest;
}

export class GuestCluster {
  readonly lab: Lab;
  readonly guests: readonly [Guest, Guest];
  readonly client: Host;
  readonly #witness: Host;

  private constructor(lab: Lab) {
    this.lab = lab;
    this.guests = [new Guest(lab.host('s1'), 'ext4'), new Guest(lab.host('s2'), 'xfs')];
    this.client = lab.host('clients');
    this.#witness = lab.host('w1');
  }

  /** Boots a cluster. It is installed as the README says, unless the result of that has been saved. */
  static async up(): Promise<GuestCluster> {
    const hosts = ['s1', 's2', 'w1', 'c1'];
    const cluster = new GuestCluster(
      await Lab.up({ hosts, lans: 2, clientAddresses: 40, xdpPass: false }),
    );
    const isSaved = existsSync(stamp) && readFileSync(stamp, 'utf8') === origin();
    try {
      await (isSaved ? cluster.#restore() : cluster.#install());
      await until('the agents to be connected', async () => {
        await cluster.guests[0].agent.onNode('s2').status();
        return true;
      });
    } catch (error) {
      await cluster.lab.down();
      throw error;
    }
    return cluster;
  }

  /** Boots a third guest, outside the cluster, for clients that need a kernel of their own. */
  async bootClient(): Promise<Guest> {
    const guest = new Guest(this.lab.host('c1'), 'ext4');
    await guest.create();
    return guest;
  }

  onBoth<T>(work: (guest: Guest) => Promise<T>): Promise<T[]> {
    return Promise.all(this.guests.map(work));
  }

  async #install(): Promise<void> {
    const [first, second] = this.guests;
    await this.onBoth(async (guest) => {
      await guest.create();
      await guest.copy(packageFile, basename(packageFile));
      await guest.sh('apt install -y ./holdfast_*.deb');
    });
    const lans = `--lan front=${first.host.address(0)} --lan back=${first.host.address(1)}`;
    const said = await first.sh(`holdfast cluster init --node s1 ${lans}`);
    await first.agent.applyClusterXml(slowCluster(await first.agent.clusterXml()));
    const line = /holdfast cluster join \S+ --token \S+/.exec(said);
    assert.ok(line !== null, said);
    await second.sh(`${line[0]} --node s2`);
    await addWitness(this.#witness, first.agent, first.host.address());
    await this.#save();
  }

  async #save(): Promise<void> {
    rmSync(saved, { recursive: true, force: true });
    await this.onBoth((guest) => guest.sh('sync'));
    await this.onBoth((guest) => guest.monitor('stop'));
    for (const guest of this.guests) guest.save(saved);
    await this.onBoth((guest) => guest.monitor('cont'));
    execFileSync('cp', ['-a', this.#witness.path(witnessState), join(saved, 'w1')]);
    writeFileSync(stamp, origin());
  }

  async #restore(): Promise<void> {
    execFileSync('cp', ['-a', join(saved, 'w1'), this.#witness.path(witnessState)]);
    await startWitness(this.#witness);
    await this.onBoth((guest) => guest.create(saved));
  }

  /** Installs a module from a folder of the repository through the API, which is much faster than by commands. */
  async addModule(
    name: string,
    folder: string,
    macros: Record<string, string>,
    edit = (xml: string) => xml,
  ): Promise<void> {
    const path = join(packageRoot, folder);
    const archive = await packageFolder(name, path);
    const shipped = readFileSync(join(path, 'conf/userconfig.xml'), 'utf8');
    await this.onBoth(async ({ agent }) => {
      await agent.installModule(name, archive, true);
      await agent.applyConfig(name, edit(slowModule(setMacros(shipped, macros))));
    });
  }

  /** Waits for a condition. If it does not come true, the error says what has happened on the servers. */
  async until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    await until(what, isDone).catch(async (cause: unknown) => {
      const stories = await this.onBoth((guest) =>
        guest.sh('holdfast events | tail -n 40; holdfast why || true').catch(String),
      );
      throw new Error([String(cause), ...stories].join('\n'), { cause });
    });
  }

  #statuses(module: string): Promise<ModuleStatus[]> {
    return this.onBoth(({ agent }) => agent.module(module));
  }

  /** Waits until both servers of a mirror are in sync. */
  async inSync(module: string): Promise<Roles> {
    let states: string[] = [];
    await this.until(`${module} to be in sync`, async () => {
      states = (await this.#statuses(module)).map(
        ({ state, readiness }) => `${state} ${readiness}`,
      );
      return states.includes('PRIM Ready') && states.includes('SECOND Ready');
    });
    const [one, other] = this.guests;
    return states[0] === 'PRIM Ready'
      ? { primary: one, secondary: other }
      : { primary: other, secondary: one };
  }

  /** Waits until each server of a farm has half of the clients. */
  balanced(module: string): Promise<void> {
    return this.until(`${module} to be balanced`, async () =>
      (await this.#statuses(module)).every(({ farm }) => farm?.groups[0]?.buckets === 2048),
    );
  }

  /** Runs a script on the client, and returns its output. Rejects if it fails. */
  async ask(script: string): Promise<string> {
    return (await this.client.exec(['sh', '-ec', script], { timeoutMs: limitMs })).stdout.trim();
  }
}
