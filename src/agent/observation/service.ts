/** Keeps track of the files that applications use, and shares what it learns with other servers. */
import { join } from 'node:path';
import * as z from 'zod';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { KeptEqual, ObservationCommands, UsedFiles } from '../../contract/observation.ts';
import { moduleDirs } from '../../module/name.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { packageRoot } from '../../system/version.ts';
import type { Hosted } from '../hosted-module.ts';
import type { NodeContext } from '../node-parts.ts';
import { doubtAbout, listOf } from './findings.ts';
import {
  keptEqualBy,
  merged,
  nothingLearned,
  type Settings,
  sizeOf,
} from '../../machine/observation/learned.ts';
import { isObserved, Recorder, type RecorderPorts } from './recorder.ts';
import type { Usage, UsageOrder } from '../../machine/observation/usage.ts';

export interface ObservationPorts
  extends RecorderPorts,
    Pick<NodeContext, 'hosted' | 'module' | 'channel' | 'journal' | 'cluster' | 'me' | 'node'> {
  /** Called when the last inspection has compared too little. */
  readonly onLearned: (module: string) => void;
}

const paths = z.array(z.string().startsWith('/'));
const Learned = z.object({ paths, ignored: paths, packages: z.array(z.string()) });
const Message = z.object({ module: z.string(), learned: Learned });
export const learnedKind: StoreKind<KeptEqual> = {
  kind: 'learned',
  version: 1,
  parse: (content) => Learned.parse(content),
};
const usageMs = 20_000;

export const settingsOf = (config: ModuleConfig): Settings => ({
  dirs: replicatedDirsOf(config),
  compared: config.inspect?.compared ?? [],
  ignored: config.inspect?.ignored ?? [],
});

export class Observation implements ObservationCommands {
  readonly #ports: ObservationPorts;
  readonly #recorder: Recorder;
  readonly #stores = new WeakMap<
    Hosted,
    Promise<{ file: DurableFile<KeptEqual>; value: KeptEqual }>
  >();

  constructor(ports: ObservationPorts) {
    this.#ports = ports;
    this.#recorder = new Recorder(ports);
    ports.channel.onMessage((from, message) => {
      if ((message as { kind?: unknown } | null)?.kind === 'learned')
        void this.#hear(from, message);
    });
  }

  /** Call this when the modules of a previous agent have been taken over. */
  start(): void {
    this.#recorder.follow();
    this.#ports.journal.onEvent(({ kind }) => {
      if (kind === 'transition' || kind === 'config') queueMicrotask(() => this.#recorder.follow());
    });
  }

  /** The observer is made ready when a module starts, so that a takeover never waits for it. */
  async beforeScript(config: ModuleConfig, script: string): Promise<void> {
    if (!isObserved(config)) return;
    if (script === 'prestart') await this.#recorder.update(config);
    if (script === 'start_prim' || script === 'start_both') this.#recorder.noteStart(config.name);
  }

  /** Returns what a subprocess needs to judge all that has been seen until now. */
  async prepare(hosted: Hosted) {
    const { paths: own, modules, cluster } = this.#ports;
    const isOn = isObserved(hosted.config);
    const state = isOn ? await this.#recorder.update(hosted.config) : { hook: null, failure: null };
    const order: UsageOrder = {
      ...settingsOf(hosted.config),
      log: isOn ? this.#recorder.logOf(hosted.name) : '/dev/null',
      foreign: [...modules()].flatMap(([, one]) =>
        one === hosted ? [] : replicatedDirsOf(one.config),
      ),
      servers: cluster().lans.flatMap(({ nodes }) => nodes.map(({ laddr }) => laddr)),
      own: [own.etc, own.state, own.log, join(packageRoot, '.')],
      learned: isOn ? (await this.#storeOf(hosted)).value : nothingLearned,
    };
    return { ...state, order };
  }

  /** Stores what this server has learned, and tells the others. Returns true if there is news. */
  async learn(hosted: Hosted, found: KeptEqual): Promise<boolean> {
    const { cluster, me } = this.#ports;
    const { learned, isNews } = await this.#merge(hosted, found);
    for (const { id } of cluster().nodes) if (id !== me) this.#tell(id, hosted.name, learned);
    return isNews;
  }

  async keptEqual(module: string): Promise<KeptEqual> {
    const hosted = this.#ports.hosted(module);
    const look = isObserved(hosted.config) ? await this.#look(hosted) : null;
    return keptEqualBy(settingsOf(hosted.config), look?.usage.learned ?? nothingLearned);
  }

  async files(module: string): Promise<UsedFiles> {
    const hosted = this.#ports.hosted(module);
    const { usage, hook, failure } = await this.#look(hosted);
    const isWhole = hook !== null && doubtAbout(hosted.config, usage, failure) === null;
    const extent = hook === 'syscalls' ? 'opensOnly' : 'complete';
    return {
      node: this.#ports.node,
      observation: isWhole ? extent : isObserved(hosted.config) ? 'incomplete' : 'off',
      files: listOf(usage.entries),
      packages: usage.learned.packages,
    };
  }

  async #look(hosted: Hosted) {
    const { order, ...state } = await this.prepare(hosted);
    const usage = await inSubprocess<(order: UsageOrder) => Promise<Usage>>(
      'observation',
      order,
      usageMs,
    );
    if (isObserved(hosted.config) && (await this.learn(hosted, usage.learned))) {
      this.#ports.onLearned(hosted.name);
    }
    return { ...state, usage };
  }

  #tell(node: number, module: string, learned: KeptEqual): void {
    this.#ports.channel.send(node, { kind: 'learned', module, learned });
  }

  async #hear(from: number, message: unknown): Promise<void> {
    const heard = Message.safeParse(message).data;
    const hosted = heard && this.#ports.module(heard.module);
    if (!heard || !hosted || !isObserved(hosted.config)) return;
    const { learned, isNews } = await this.#merge(hosted, heard.learned);
    if (isNews) this.#ports.onLearned(hosted.name);
    if (sizeOf(learned) > sizeOf(heard.learned)) this.#tell(from, hosted.name, learned);
  }

  async #merge(hosted: Hosted, more: KeptEqual) {
    const store = await this.#storeOf(hosted);
    const before = sizeOf(store.value);
    const learned = (store.value = merged(store.value, more));
    const isNews = sizeOf(learned) > before;
    // If the file is lost, the observer's log and the other servers still know its content.
    if (isNews) void store.file.write(learned);
    return { learned, isNews };
  }

  #storeOf(hosted: Hosted) {
    const path = join(moduleDirs(this.#ports.paths, hosted.name).state, 'learned.json');
    const store =
      this.#stores.get(hosted) ??
      DurableFile.open(path, learnedKind).then(({ file, stored }) => ({
        file,
        value: stored.value ?? nothingLearned,
      }));
    this.#stores.set(hosted, store);
    return store;
  }
}
