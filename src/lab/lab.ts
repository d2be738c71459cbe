import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { buildSwitch, plug, startHolder, switchOf } from './build.ts';
import { type LoadOptions, LoadGenerator, Sniffer } from './clients.ts';
import { applyRules, type Direction, type Fault, type FaultKind } from './faults.ts';
import { Host } from './host.ts';
import {
  deviceName,
  type Family,
  lansOf,
  portName,
  routedVipAddress,
  routerEnd,
  vipAddress,
} from './plan.ts';
import { checkPercent, defaultName, type LabOptions, newState } from './options.ts';
import { applyRelay } from './relay.ts';
import {
  allStates,
  ensureLabsFolder,
  type EndState,
  found,
  isUp,
  type LabState,
  removeAtExit,
  removeLab,
  saveState,
  sweep,
  whileUnchanged,
} from './state.ts';
import { inNet, isAlive, pidOf, type ProcessId, runTool, signal, until } from './tool.ts';

export { defaultName, type LabOptions } from './options.ts';

/** An entry of `list`: a lab that is up. */
export interface LabSummary {
  readonly name: string;
  readonly id: string;
  readonly dir: string;
  readonly lans: number;
  readonly hosts: readonly { readonly name: string; readonly on: boolean }[];
  readonly clients: readonly string[];
  readonly faults: readonly Fault[];
}

/** A whole cluster on one machine. Hosts are namespaces, and faults can be injected. */
export class Lab {
  private state: LabState;
  /** Runs the changes of this object in the order in which they were requested. */
  private queue: Promise<unknown> = Promise.resolve();

  private constructor(state: LabState) {
    this.state = state;
  }

  /** Builds a lab, or throws and leaves nothing behind. Also removes labs of dead owners. */
  static async up(options: LabOptions = {}): Promise<Lab> {
    if (process.getuid?.() !== 0) throw new HoldfastError('HF-LAB-002');
    ensureLabsFolder();
    await sweep();
    const state = newState(options);
    const release = await found(state);
    const lab = new Lab(state);
    try {
      await lab.build();
    } catch (error) {
      await removeLab(lab.state);
      throw error;
    } finally {
      release();
    }
    if (!state.persist) removeAtExit(state.dir);
    return lab;
  }

  /**
   * Opens a lab that is up, perhaps started by another process. Without a name, it is the only lab,
   * or the one named `lab`.
   * @param up the labs to choose from
   */
  static open(name?: string, up: readonly LabState[] = allStates().filter(isUp)): Lab {
    const wanted = name ?? (up.length === 1 ? up[0]?.name : defaultName);
    const found = up.find((state) => state.name === wanted);
    if (found !== undefined) return new Lab(found);
    if (name !== undefined || up.length === 0) {
      throw new HoldfastError('HF-LAB-004', { name: wanted ?? defaultName });
    }
    throw new HoldfastError('HF-LAB-011', { names: up.map((state) => state.name).join(', ') });
  }

  /** Opens a lab by name, even if it is being built or has lost some of its processes. */
  static named(name: string): Lab {
    const state = allStates().find((candidate) => candidate.name === name);
    if (state === undefined) throw new HoldfastError('HF-LAB-004', { name });
    return new Lab(state);
  }

  static list(): readonly LabSummary[] {
    return allStates()
      .filter(isUp)
      .map((state) => new Lab(state).summary());
  }

  static sweep = sweep;

  private async build(): Promise<void> {
    const { state } = this;
    const lanSwitch = await startHolder(state, `hf${state.id}-switch`, '');
    state.switchProcess = lanSwitch.id;
    const holders = await Promise.all(
      state.ends.map((end) => startHolder(state, end.name, this.disk(end))),
    );
    state.ends.forEach((end, i) => {
      end.process = holders[i]?.id ?? null;
    });
    await buildSwitch(state);
    await plug(state, state.ends);
    saveState(state);
    for (const holder of holders) holder.keep();
    if (state.persist) lanSwitch.keep();
  }

  /** Returns the folder of a host's disk, which survives a power cut. Clients have none. */
  private disk(end: EndState): string {
    return end.kind === 'host' ? join(this.dir, 'disks', end.name) : '';
  }

  get name(): string {
    return this.state.name;
  }

  get dir(): string {
    return this.state.dir;
  }

  get persist(): boolean {
    return this.state.persist;
  }

  get hosts(): readonly Host[] {
    return this.namesOf('host').map((name) => new Host(this, name));
  }

  get clients(): readonly Host[] {
    return this.namesOf('clients').map((name) => new Host(this, name));
  }

  private namesOf(kind: EndState['kind']): readonly string[] {
    return this.state.ends.filter((end) => end.kind === kind).map((end) => end.name);
  }

  /**
   * Gives each server its own processors, as separate machines would have, if there are enough.
   * Every process that is started on the server afterwards stays on them until its power is cut.
   */
  async separateProcessors(): Promise<void> {
    const each = Math.floor(availableParallelism() / this.hosts.length);
    if (each < 1) return;
    for (const [at, { process }] of this.hosts.entries()) {
      const list = `${at * each}-${(at + 1) * each - 1}`;
      await inNet('processors', process, ['taskset', '-pc', list, `${pidOf(process)}`]);
    }
  }

  /** Returns a server or a client namespace by name. */
  host(name: string): Host {
    return new Host(this, this.endState(name).name);
  }

  /** The router of a lab with subnets. It runs commands like a host, but has no disk of its own. */
  get router(): Host {
    return this.host(routerEnd().name);
  }

  endState(name: string): EndState {
    const end = this.state.ends.find((candidate) => candidate.name === name);
    if (end !== undefined) return end;
    if (this.state.subnets !== undefined && name === routerEnd().name)
      return { ...routerEnd(), process: this.state.switchProcess };
    const names = this.state.ends.map((other) => other.name).join(', ');
    throw new HoldfastError('HF-LAB-005', { lab: this.name, kind: 'host', name, names });
  }

  /** Runs a command in the network namespace of the switch and returns its output. */
  switchExec(argv: readonly string[]): Promise<string> {
    return inNet(argv.join(' '), switchOf(this.state), argv);
  }

  /** Returns virtual IP number n, from 1 to 250. Nothing else in the lab uses these addresses. */
  vip(n = 1, family: Family = 4): string {
    return (this.state.subnets === undefined ? vipAddress : routedVipAddress)(n, family);
  }

  get vipPrefix(): { readonly 4: number; readonly 6: number } {
    return this.state.subnets === undefined ? { 4: 16, 6: 64 } : { 4: 32, 6: 128 };
  }

  summary(): LabSummary {
    const { name, id, dir, lans, ends, faults } = this.state;
    const hosts = ends
      .filter((end) => end.kind === 'host')
      .map((end) => ({ name: end.name, on: end.process !== null && isAlive(end.process) }));
    return { name, id, dir, lans, hosts, clients: this.namesOf('clients'), faults };
  }

  /** Ends the lab and everything in it. Does nothing if another process has already done so. */
  down(): Promise<void> {
    return this.alone(async (state) => {
      if (state !== null) await removeLab(state);
    });
  }

  /** Runs a change on the newest state, even if another process wrote it, and saves the result. */
  private change<T>(work: () => Promise<T> | T): Promise<T> {
    return this.alone(async (state) => {
      if (state === null || !isUp(state))
        throw new HoldfastError('HF-LAB-004', { name: this.name });
      this.state = state;
      try {
        return await work();
      } finally {
        saveState(this.state);
      }
    });
  }

  private alone<T>(work: (state: LabState | null) => Promise<T> | T): Promise<T> {
    const run = this.queue.then(() => whileUnchanged(this.state, work));
    this.queue = run.catch(() => undefined);
    return run;
  }

  /** Cuts the power: all links of the host go down and all its processes end, at the same time. */
  power(name: string): Promise<void> {
    return this.change(async () => {
      const end = this.endState(name);
      const { process: holder } = end;
      const { switchProcess } = this.state;
      if (holder === null || switchProcess === null) return;
      const ports = lansOf(end, this.state.lans).map((lan) => portName(end, lan));
      await runTool('power', ['power', switchProcess, holder, ...ports]);
      await until(() => !isAlive(holder), 10_000);
      end.process = null;
      this.state.faults = this.state.faults.filter(
        (fault) => !((fault.kind === 'pause' || fault.kind === 'slow') && fault.host === name),
      );
      await this.applyRelays(end);
    });
  }

  /** Powers a host on again, with the disk that it had before. */
  boot(name: string): Promise<void> {
    return this.change(async () => {
      const end = this.endState(name);
      if (end.process !== null && isAlive(end.process)) return;
      const holder = await startHolder(this.state, end.name, this.disk(end));
      end.process = holder.id;
      try {
        await plug(this.state, [end]);
        await this.applyRelays(end);
        await applyRules(this.state);
      } catch (error) {
        signal(holder.id, 'SIGKILL');
        end.process = null;
        throw error;
      }
      saveState(this.state);
      holder.keep();
    });
  }

  private async applyRelays(end: EndState): Promise<void> {
    for (const lan of lansOf(end, this.state.lans)) await applyRelay(this.state, end, lan);
  }

  get faults(): readonly Fault[] {
    return this.state.faults;
  }

  private nextId(): number {
    return this.state.faults.reduce((top, fault) => Math.max(top, fault.id), 0) + 1;
  }

  private lansFor(name: string, lan: number | undefined): readonly number[] {
    const all = lansOf(this.endState(name), this.state.lans);
    if (lan === undefined) return all;
    if (!all.includes(lan)) {
      throw new HoldfastError('HF-LAB-009', { reason: `${name} is not on network ${lan}` });
    }
    return [lan];
  }

  /** Adds faults, applies them and returns their ids. */
  private async add(kinds: readonly FaultKind[]): Promise<readonly number[]> {
    const added = kinds.map((kind, i): Fault => ({ ...kind, id: this.nextId() + i }));
    this.state.faults = [...this.state.faults, ...added];
    await this.enforce(added);
    return added.map((fault) => fault.id);
  }

  /** Updates relays, ports and rules after the given faults have been added or removed. */
  private async enforce(changed: readonly Fault[]): Promise<void> {
    for (const fault of changed) {
      if (fault.kind === 'relay')
        await applyRelay(this.state, this.endState(fault.host), fault.lan);
      if (fault.kind === 'unplug') await this.applyPlug(fault.host, fault.lan);
    }
    const rules = changed.some((fault) => ['cut', 'loss', 'relay'].includes(fault.kind));
    if (rules) await applyRules(this.state);
  }

  private async applyPlug(name: string, lan: number): Promise<void> {
    const end = this.endState(name);
    const { switchProcess } = this.state;
    if (end.process === null || switchProcess === null) return;
    const down = this.state.faults.some(
      (fault) => fault.kind === 'unplug' && fault.host === name && fault.lan === lan,
    );
    const argv = ['ip', 'link', 'set', portName(end, lan), down ? 'down' : 'up'];
    await inNet('cable', switchProcess, argv);
  }

  /** Sets whether this host also gets frames for unknown MAC addresses on the first network. */
  async flood(name: string, on: boolean): Promise<void> {
    const port = ['dev', portName(this.endState(name), 0), 'flood', on ? 'on' : 'off'];
    await inNet('flood', this.state.switchProcess ?? '', ['bridge', 'link', 'set', ...port]);
  }

  /** Drops frames from a to b ('to'), from b to a ('from') or both; by default on all networks. */
  cut(
    a: string,
    b: string,
    way: 'both' | 'to' | 'from' = 'both',
    lan?: number,
  ): Promise<readonly number[]> {
    return this.change(() => this.add(this.cuts(a, b, way, lan)));
  }

  private cuts(a: string, b: string, way: 'both' | 'to' | 'from', lan?: number): FaultKind[] {
    const shared = this.lansFor(a, lan).filter((l) => this.lansFor(b, lan).includes(l));
    return shared.flatMap((l): FaultKind[] => {
      const to: FaultKind = { kind: 'cut', from: a, to: b, lan: l };
      const from: FaultKind = { kind: 'cut', from: b, to: a, lan: l };
      return way === 'both' ? [to, from] : [way === 'to' ? to : from];
    });
  }

  /** Cuts a host off from all others: 'to' drops what it sends, and 'from' what is sent to it. */
  cutAll(
    name: string,
    way: 'both' | 'to' | 'from' = 'both',
    lan?: number,
  ): Promise<readonly number[]> {
    return this.change(() => {
      const others = this.state.ends.filter((end) => end.name !== this.endState(name).name);
      const reach = (other: EndState) =>
        lan === undefined || lansOf(other, this.state.lans).includes(lan);
      return this.add(
        others.filter(reach).flatMap((other) => this.cuts(name, other.name, way, lan)),
      );
    });
  }

  /** Separates two groups of hosts and clients from each other. */
  partition(
    groupA: readonly string[],
    groupB: readonly string[],
    lan?: number,
  ): Promise<readonly number[]> {
    return this.change(() =>
      this.add(groupA.flatMap((a) => groupB.flatMap((b) => this.cuts(a, b, 'both', lan)))),
    );
  }

  /** Drops `percent` of a host's frames, each one at random. */
  loss(
    host: string,
    percent: number,
    options: { readonly lan?: number; readonly direction?: Direction } = {},
  ): Promise<readonly number[]> {
    checkPercent(percent);
    const direction = options.direction ?? 'both';
    return this.change(() =>
      this.add(
        this.lansFor(host, options.lan).map((lan) => ({
          kind: 'loss',
          host,
          lan,
          direction,
          percent,
        })),
      ),
    );
  }

  /** Delays a host's frames by delayMs ± jitterMs. Jitter can change their order. */
  delay(
    host: string,
    delayMs: number,
    options: {
      readonly jitterMs?: number;
      readonly lan?: number;
      readonly direction?: Direction;
    } = {},
  ): Promise<readonly number[]> {
    return this.relay(host, { ...options, delayMs });
  }

  /** Sends `percent` of a host's frames twice. */
  duplicate(
    host: string,
    percent: number,
    options: { readonly lan?: number; readonly direction?: Direction } = {},
  ): Promise<readonly number[]> {
    checkPercent(percent);
    return this.relay(host, { ...options, duplicatePercent: percent });
  }

  private relay(
    host: string,
    options: {
      readonly delayMs?: number;
      readonly jitterMs?: number;
      readonly duplicatePercent?: number;
      readonly lan?: number;
      readonly direction?: Direction;
    },
  ): Promise<readonly number[]> {
    const { delayMs = 0, jitterMs = 0, duplicatePercent = 0, direction = 'both' } = options;
    if (!(delayMs >= 0 && delayMs <= 60_000 && jitterMs >= 0 && jitterMs <= 60_000)) {
      throw new HoldfastError('HF-LAB-009', { reason: 'a delay is 0 to 60000 ms' });
    }
    return this.change(() =>
      this.add(
        this.lansFor(host, options.lan).map((lan) => ({
          kind: 'relay',
          host,
          lan,
          direction,
          delayMs,
          jitterMs,
          duplicatePercent,
        })),
      ),
    );
  }

  /** Unplugs a host's cable, so that its interface loses the carrier. */
  unplug(host: string, lan?: number): Promise<readonly number[]> {
    return this.change(() =>
      this.add(this.lansFor(host, lan).map((l) => ({ kind: 'unplug', host, lan: l }))),
    );
  }

  /** Unplugs a host's cable for downMs. */
  async flap(host: string, downMs: number, lan?: number): Promise<void> {
    const ids = await this.unplug(host, lan);
    await new Promise((resolve) => setTimeout(resolve, downMs));
    for (const id of ids) await this.heal(id);
  }

  /** Stops the given processes, or every process of the host, with SIGSTOP. */
  pause(host: string, processes?: readonly ProcessId[]): Promise<readonly number[]> {
    return this.change(() => {
      const stopped = processes === undefined ? this.host(host).stopAll() : [...processes];
      for (const id of stopped) signal(id, 'SIGSTOP');
      return this.add([{ kind: 'pause', host, processes: stopped }]);
    });
  }

  /** Starts busy processes on a host, which compete with it for CPU time. */
  slow(host: string, hogs = 4): Promise<readonly number[]> {
    return this.change(async () => {
      const target = this.host(host);
      const loop = ['sh', '-c', 'while :; do :; done'];
      const processes: ProcessId[] = [];
      for (let i = 0; i < hogs; i++) {
        processes.push((await target.spawn(loop, { detach: true, stdio: 'ignore' })).id);
      }
      return this.add([{ kind: 'slow', host, processes }]);
    });
  }

  /** Ends one fault, or all of them. Hosts without power stay off until `boot`. */
  heal(id?: number): Promise<void> {
    return this.change(async () => {
      const healed = this.state.faults.filter((fault) => id === undefined || fault.id === id);
      this.state.faults = this.state.faults.filter((fault) => !healed.includes(fault));
      for (const fault of healed) {
        if (fault.kind === 'pause') for (const p of fault.processes) signal(p, 'SIGCONT');
        if (fault.kind === 'slow') for (const p of fault.processes) signal(p, 'SIGKILL');
      }
      await this.enforce(healed);
    });
  }

  /** Starts clients that send requests to an address; see LoadOptions. */
  load(options: LoadOptions): Promise<LoadGenerator> {
    return LoadGenerator.start(this.clientSpace(options.clients), options);
  }

  /** Starts to count, on the clients' side, which servers answer. */
  sniff(clients?: string): Promise<Sniffer> {
    return Sniffer.start(this.clientSpace(clients), deviceName(0));
  }

  private clientSpace(name: string | undefined): Host {
    const found = name === undefined ? this.clients[0] : this.host(name);
    if (found === undefined) {
      throw new HoldfastError('HF-LAB-009', { reason: 'it was built without clients' });
    }
    return found;
  }
}
