/**
 * Stores when an operator set the cluster.xml of this server, so that an older file never silently replaces it.
 * Most changes come from the server with the key of the cluster CA. However, an operator can also write the file
 * on another server while its agent is stopped, for example after the loss of the server that holds a `static`
 * register. When two servers with different files meet, the file that was set last wins.
 */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { withFormerIds } from '../../config/ids.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import type { Paths } from '../../system/paths.ts';

type AgePaths = Pick<Paths, 'state' | 'clusterXml' | 'formerClusterXml'>;

type InForce = Pick<ClusterConfig, 'signature' | 'nodes'>;

interface Stored {
  /** Signature of the configuration in force. */
  readonly signature: string;
  /**
   * When the configuration was set, by the wall clock of the server where that happened. 0 means
   * unknown, and counts as older than any other.
   */
  readonly setMs: number;
  /** When the file on this server was written, by its own clock. */
  readonly writtenMs: number;
  /**
   * Signature of the configuration that was replaced by hand. Empty if the one in force came in
   * another way.
   */
  readonly replaced: string;
  /** The ids that servers of this cluster have had (see newId). */
  readonly ids: readonly number[];
}

const schema: z.ZodType<Stored> = z.object({
  signature: z.string(),
  setMs: z.number().min(0),
  writtenMs: z.number().min(0),
  replaced: z.string(),
  // Version 1 did not store the ids.
  ids: z.array(z.int().min(0)).default([]),
});
const kind: StoreKind<Stored> = {
  kind: 'cluster',
  version: 1,
  parse: (content) => schema.parse(content),
};

export class ClusterAge {
  readonly #path: string;
  readonly #file: DurableFile<Stored> | null;
  #value: Stored;

  /** Modification time of the file when the agent started. */
  readonly #foundMs: number;

  constructor(path = '', file: DurableFile<Stored> | null = null, value: Stored | null = null) {
    this.#path = path;
    this.#file = file;
    this.#foundMs = writtenMs(path);
    this.#value = value ?? { signature: '', setMs: 0, writtenMs: 0, replaced: '', ids: [] };
  }

  /** Must be called before the agent reads cluster.xml, because that may rewrite the file. */
  static async open({ state, clusterXml, formerClusterXml }: AgePaths): Promise<ClusterAge> {
    const { file, stored } = await DurableFile.open(join(state, 'cluster.json'), kind);
    // `cluster init` and `join` remove the previous file. The stored values then belong to another
    // cluster.
    const value = existsSync(formerClusterXml) ? stored.value : null;
    return new ClusterAge(clusterXml, file, value);
  }

  get setMs(): number {
    return this.#value.setMs;
  }

  /** The ids that servers of this cluster have had, with the most recent ones last. */
  get ids(): readonly number[] {
    return this.#value.ids;
  }

  /**
   * Returns whether a configuration is older than the one in force. `setMs` is null if the sender's
   * version does not provide it.
   */
  isOlder(signature: string, setMs: number | null): boolean {
    return setMs === null ? signature === this.#value.replaced : setMs < this.#value.setMs;
  }

  /**
   * Returns the time for a change that an operator makes now. It is later than all times seen so
   * far, whatever the clocks show.
   */
  next(seenMs = 0): number {
    return Math.max(Date.now(), this.setMs + 1, seenMs + 1);
  }

  /**
   * Records that another configuration is in force. If this cannot be stored, the change still
   * applies.
   */
  async set(config: InForce, setMs: number, replaced = ''): Promise<void> {
    const { signature } = config;
    const ids = withFormerIds(this.#value.ids, config);
    this.#value = { signature, setMs, writtenMs: writtenMs(this.#path), replaced, ids };
    await this.#file?.write(this.#value);
  }

  /**
   * Records the configuration with which the agent starts. If it is not the last one, somebody has
   * changed the file by hand.
   */
  async begin(config: InForce): Promise<void> {
    const { signature: former, setMs, writtenMs: formerMs } = this.#value;
    const { signature } = config;
    this.#value = { ...this.#value, ids: withFormerIds(this.#value.ids, config) };
    if (former === signature) return;
    if (former === '') return this.set(config, 0);
    // A backup that was restored with its old time does not count as a decision. The other servers'
    // configuration then applies.
    if (this.#foundMs <= formerMs) return this.set(config, 0);
    return this.set(config, Math.max(Math.floor(this.#foundMs), setMs + 1), former);
  }
}

/** Returns when a file was last written, or 0 if it does not exist. */
function writtenMs(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
