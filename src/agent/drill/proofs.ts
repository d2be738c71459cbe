/**
 * Keeps this server's proof that it can run the application of a mirror: it has passed a rehearsal,
 * or has itself served with the data of the former primary.
 */
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { DrillReport, Inspection, Trait } from '../../contract/protection.ts';
import type { DataUse } from '../../core/protection/data-use.ts';
import {
  isProven,
  isSameSetup,
  needsRehearsal,
  retryMs,
  type Setup,
} from '../../core/protection/proof.ts';
import type { Standing } from '../../core/protection/types.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { causeOf, type Reason, reason } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';
import { moduleDirs } from '../../module/name.ts';
import { DurableFile } from '../../system/store.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { listedUnits } from '../../checkers/listed-units.ts';
import type { Entry } from '../installed/active-config.ts';
import { untilTransition } from '../inspection/inspect.ts';
import type { NodeContext } from '../node-parts.ts';
import { serves } from '../policy/condition.ts';
import type { examineUse, UseOrder } from '../../machine/data-use.ts';
import { noProof, proofKind, type StoredProof } from './proof-file.ts';
import { runsUnits } from './settings.ts';

type ProofPorts = Pick<NodeContext, 'paths' | 'node' | 'table' | 'journal' | 'nowMs' | 'record'>;

const useMs = 20_000;
/** Mere dates and lists of files are written no more often than this. */
const saveEveryMs = 600_000;
/** A module that cannot be confined is tried again when its setup changes, or after this time. */
const obstacleMs = 7 * 86_400_000;
const packageDatabases = ['/var/lib/dpkg/status', '/var/lib/rpm/rpmdb.sqlite'];

async function setupOf(config: ModuleConfig, traits: readonly Trait[]): Promise<Setup> {
  const signature = config.backup?.signatureWithout ?? config.signature;
  const facts = traits
    .filter(({ key }) => key?.code !== 'firewallTrait')
    .map(({ name, value }) => `${name} ${value}`);
  const all = [signature, hostname(), ...facts.sort()].join('\n');
  const databases = await Promise.all(packageDatabases.map((path) => stat(path).catch(() => null)));
  return {
    configuration: createHash('sha256').update(all).digest('hex').slice(0, 16),
    packages: databases.map((one) => one?.mtimeMs).join(),
  };
}

export class ModuleProof {
  /** When the module last changed its phase here. */
  movedWallMs = 0;
  readonly #ports: ProofPorts;
  readonly #module: string;
  readonly #file: DurableFile<StoredProof>;
  #stored: StoredProof;
  #saved = { gist: '', atMs: 0 };
  #setup: Setup;
  #isCarried = false;
  #configuration: readonly string[] = [];
  #kept: readonly string[] = [];
  /** The rehearsals of the present setup that have not passed. */
  #attempts: { readonly count: number; readonly nextMs: number; readonly why: Reason } | null =
    null;

  constructor(
    ports: ProofPorts,
    module: string,
    file: DurableFile<StoredProof>,
    stored: StoredProof,
  ) {
    this.#ports = ports;
    this.#module = module;
    this.#file = file;
    this.#stored = stored;
    this.#setup = stored.proof?.setup ?? stored.failed ?? { configuration: '', packages: '' };
  }

  get setup(): Setup {
    return this.#setup;
  }

  get #config(): ModuleConfig {
    return this.#ports.table.hosted(this.#module).config;
  }

  get #isRequired(): boolean {
    return this.#config.drill?.proof === true;
  }

  get standing(): Standing {
    const { proof, obstacle } = this.#stored;
    const isCurrent = this.#isCarried || isProven(this.#stored, this.#setup);
    const why = this.#attempts?.why ?? reason(proof === null ? 'notRehearsed' : 'setupChanged');
    const lack =
      obstacle === null
        ? { code: 'HF-RISK-120', values: { reason: why } }
        : { code: 'HF-RISK-121', values: { reason: obstacle } };
    return {
      proof: proof && { kind: proof.kind, wallMs: proof.wallMs, isCurrent },
      lack: isCurrent || !this.#isRequired ? null : lack,
    };
  }

  /** Whether a failed rehearsal still counts. After a repair, the module is merely unproven. */
  get hasFailed(): boolean {
    const { failed } = this.#stored;
    return failed !== null && (!this.#isRequired || isSameSetup(failed, this.#setup));
  }

  /** Why the sandbox is known to be the cause of failed starts, or null. */
  get obstacle(): string | null {
    return this.#stored.obstacle;
  }

  /** Whether the application has really run here as it is now. */
  get hasServed(): boolean {
    const { proof } = this.#stored;
    return proof?.kind === 'service' && isSameSetup(proof.setup, this.#setup);
  }

  get isDue(): boolean {
    if (this.#ports.nowMs() < (this.#attempts?.nextMs ?? 0)) return false;
    return needsRehearsal(
      this.#stored,
      this.#setup,
      this.#config.drill?.everyMs ?? null,
      Date.now(),
    );
  }

  get useOrder(): UseOrder {
    const config = this.#config;
    return {
      node: this.#ports.node,
      units: listedUnits(config),
      dirs: replicatedDirsOf(config),
      ignored: config.inspect?.ignored ?? [],
      configuration: this.#configuration,
      kept: this.#kept,
      reference: this.#stored.reference,
      openedWallMs: null,
    };
  }

  /** Notes what the application uses on the primary. */
  learn(reference: DataUse): void {
    if (reference !== this.#stored.reference) this.#change({ reference });
  }

  /** Notes the result of a rehearsal of `setup`. */
  rehearsed(
    { outcome, reason: why }: Pick<DrillReport, 'outcome' | 'reason'>,
    setup = this.#setup,
  ): void {
    const obstacle = why?.code === 'HF-DRILL-014' ? sentenceOf(causeOf(why)) : null;
    const count = (this.#attempts?.count ?? 0) + 1;
    const nextMs = this.#ports.nowMs() + (obstacle === null ? retryMs(count) : obstacleMs);
    this.#attempts =
      why !== null && isSameSetup(setup, this.#setup) ? { count, nextMs, why } : null;
    if (outcome === 'passed') {
      const proof = { kind: 'rehearsal', wallMs: Date.now(), setup, isUntried: false } as const;
      this.#change({ proof, failed: null, obstacle });
    } else if (outcome === 'failed') this.#change({ proof: null, failed: setup, obstacle });
    else if (obstacle !== null) this.#change({ failed: null, obstacle });
  }

  /** Counts a passed rehearsal for the setup that `inspect` finds, now that its change is made. */
  async carryOver(inspect: () => Promise<unknown>): Promise<void> {
    this.#isCarried = true;
    await inspect().finally(() => (this.#isCarried = false));
    this.rehearsed({ outcome: 'passed', reason: null });
  }

  /** Notes the setup. On a primary, it also judges the data that is in use, and adds that. */
  async complete({ kept, ...found }: Inspection): Promise<Inspection> {
    this.#kept = kept ?? this.#kept;
    if (found.isPartial !== true) {
      const setup = await setupOf(this.#config, found.traits);
      if (!isSameSetup(setup, this.#setup)) this.#attempts = null;
      this.#setup = setup;
      this.#configuration = found.traits
        .map(({ key }) => key?.values['path'])
        .filter((path): path is string => typeof path === 'string' && path.startsWith('/'));
    }
    const status = this.#ports.table.hosted(this.#module).status();
    if (!serves(status) || status.resources['mirror.ready'] === 'down') return found;
    const { use, fault } = await this.#examine();
    if (fault !== undefined)
      return { ...found, findings: [...found.findings, { reason: fault, blocksSwap: false }] };
    if (use !== undefined) this.learn(use);
    if (!Object.values(status.resources).includes('down')) this.#served();
    return { ...found, use };
  }

  /** Throws HF-RISK-057 if the module changes its phase, which this must not delay. */
  async #examine(): Promise<{ readonly use?: DataUse; readonly fault?: Reason }> {
    const { reference, ...rest } = this.useOrder;
    if (rest.dirs.length === 0 || !runsUnits(this.#config)) return {};
    const former = reference?.node === rest.node ? null : reference;
    const order = { ...rest, reference: former, openedWallMs: this.movedWallMs };
    return untilTransition(this.#ports, this.#module, async (signal) => {
      try {
        const { use, substitute } = await inSubprocess<typeof examineUse>(
          'use',
          order,
          useMs,
          signal,
        );
        if (substitute === null) return { use };
        this.#change({ proof: null });
        return {
          fault: { code: 'HF-RISK-122', values: { ...substitute, other: former?.node ?? '' } },
        };
      } catch (error) {
        if (signal.aborted) throw new HoldfastError('HF-RISK-057', { module: this.#module });
        return { fault: reason('HF-RISK-050', { reason: messageOf(error) }) };
      }
    });
  }

  #served(): void {
    const { proof: last, failed } = this.#stored;
    // A real move runs no probe.
    if (failed !== null && typeof this.#config.drill?.probe === 'string') return;
    const setup = this.#setup;
    const isUntried =
      last?.kind === 'service' && (last.isUntried || !isSameSetup(last.setup, setup));
    this.#attempts = null;
    this.#change({
      proof: { kind: 'service', wallMs: Date.now(), setup, isUntried },
      failed: null,
    });
  }

  #change(change: Partial<StoredProof>): void {
    const stored = (this.#stored = { ...this.#stored, ...change });
    const { proof, reference } = stored;
    const undated = proof?.kind === 'service' ? { ...proof, wallMs: 0 } : proof;
    const gist = JSON.stringify({ ...stored, proof: undated, reference: reference?.node });
    const atMs = this.#ports.nowMs();
    if (gist === this.#saved.gist && atMs - this.#saved.atMs < saveEveryMs) return;
    if (!this.#ports.table.has(this.#module)) return;
    this.#saved = { gist, atMs };
    void this.#file.write(stored).then((written) => {
      if (!written.ok) this.#ports.record(this.#module, 'command', written.error.line());
    });
  }
}

export class Proofs {
  readonly #ports: ProofPorts;
  /** A module that is uninstalled loses its entry, and with it its proof. */
  readonly #all = new WeakMap<Entry, ModuleProof>();

  constructor(ports: ProofPorts) {
    this.#ports = ports;
    ports.journal.onEvent(({ kind, module }) => {
      const proof = kind === 'transition' && module !== null ? this.of(module) : undefined;
      if (proof !== undefined) proof.movedWallMs = Date.now();
    });
  }

  /** There is none before the module's first inspection. */
  of(module: string): ModuleProof | undefined {
    const entry = this.#entry(module);
    return entry && this.#all.get(entry);
  }

  async open(module: string): Promise<ModuleProof | undefined> {
    const entry = this.#entry(module);
    if (entry === undefined || this.#all.has(entry)) return this.of(module);
    const path = join(moduleDirs(this.#ports.paths, module).state, 'proof');
    const { file, stored } = await DurableFile.open(path, proofKind);
    if (!this.#all.has(entry))
      this.#all.set(entry, new ModuleProof(this.#ports, module, file, stored.value ?? noProof));
    return this.of(module);
  }

  async complete(module: string, found: Inspection): Promise<Inspection> {
    return (await this.open(module))?.complete(found) ?? found;
  }

  #entry(module: string): Entry | undefined {
    const entry = this.#ports.table.get(module);
    const config = entry?.hosted?.config;
    return config && (runsUnits(config) || config.drill?.proof === true) ? entry : undefined;
  }
}
