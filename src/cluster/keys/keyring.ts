/** The keys with which a running agent works. A change is durable before it applies, and then reaches all ports. */
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { ClusterConfig } from '../../config/model.ts';
import type { KeyState, PreparedKey } from '../../contract/answers/keys.ts';
import {
  admits,
  anyKey,
  certifiedKey,
  memberListFile,
  renderMemberList,
} from '../../system/member-list.ts';
import type { Paths } from '../../system/paths.ts';
import {
  clusterKeys,
  keyFiles,
  type LiveKeys,
  loadKeys,
  type NodeKeys,
  type Standing,
} from '../certificates/pki.ts';
import {
  installKey,
  prepareKey,
  readKeyState,
  type StoredKeys,
  storeText,
  writeKeyState,
} from './files.ts';
import { entryOf, linesOf, serialOf, server, withSecret } from './state.ts';

const derived = (secret: string) => clusterKeys(Buffer.from(secret, 'hex'));

export const withNewSecret = (state: KeyState): KeyState =>
  withSecret(state, randomBytes(32).toString('hex'), Date.now());

export class Keyring implements LiveKeys {
  /** Always has the present certificate and key. */
  readonly keys: NodeKeys;
  readonly #paths: Paths;
  readonly #listeners = new Set<() => unknown>();
  #stored: StoredKeys;
  #nodes: ClusterConfig['nodes'];
  #turn: Promise<unknown> = Promise.resolve();

  /** Throws HF-CLUSTER-014 or HF-KEYS-007. */
  constructor(paths: Paths, { nodes }: ClusterConfig) {
    this.#paths = paths;
    this.#nodes = nodes;
    this.keys = { ...loadKeys(paths), live: this };
    this.#stored = readKeyState(paths);
  }

  get state(): KeyState {
    return this.#stored.state;
  }

  get ownKey(): string {
    return certifiedKey(this.keys.cert);
  }

  get sessionKey(): Uint8Array {
    return derived(this.state.secret.value).sessionKey;
  }

  /** The key that signs heartbeats, and another one that is accepted. */
  get beatKeys(): [Uint8Array, Uint8Array | null] {
    const { signing, accepted } = this.state.heartbeats;
    return [derived(signing).beatKey, accepted === null ? null : derived(accepted).beatKey];
  }

  /**
   * Returns the keys for the running holdfastd. An older one has only ever used the first secret, whatever this server
   * had stored before it went back to that version, and would forget its peers if the key changed.
   */
  beatKeysFor(takesTwoKeys: boolean): [Uint8Array, Uint8Array | null] {
    return takesTwoKeys ? this.beatKeys : [clusterKeys(this.keys.secret).beatKey, null];
  }

  /** The member list for the engines and the witness. */
  get list(): string {
    const { state } = this;
    const witnesses = state.members.filter(({ kind }) => kind === 'witness');
    const members = [...this.#nodes.map(({ name }) => server(name)), ...witnesses];
    const lines = members.flatMap((member) => linesOf(state, member));
    return renderMemberList(serialOf(state), lines);
  }

  standing(name: string, key: string): Standing {
    const entry = entryOf(this.state, server(name));
    if (admits(linesOf(this.state, entry), { kind: 'server', name, key })) return 'listed';
    if (entry.former.includes(key)) return 'former';
    return entry.replaced.includes(key) || entry.replaced.includes(anyKey) ? 'replaced' : 'unknown';
  }

  /** A change is confirmed only when the promises of its listeners have resolved. */
  onChange(listener: () => unknown): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Rejects with HF-CLUSTER-015, or with the error of `next`. */
  change(next: (state: KeyState) => KeyState): Promise<void> {
    return this.#inTurn(() => this.#store({ ...this.#stored, state: next(this.state) }));
  }

  /**
   * Follows the cluster.xml in force. Each server makes a new secret when it learns of a removal, because until then it
   * would have told any secret to the removed server.
   */
  follow({ nodes }: ClusterConfig, setMs: number): Promise<void> {
    return this.#inTurn(async () => {
      const isNews = !isDeepStrictEqual(nodes, this.#nodes);
      this.#nodes = nodes;
      if (isNews) await this.#tell();
      const ids = nodes.map(({ id }) => id);
      if (this.#stored.ids.some((id) => !ids.includes(id))) {
        await this.#store({ ...this.#stored, state: withNewSecret(this.state) });
      }
      const clusterMs = Math.max(this.state.clusterMs, Math.floor(setMs));
      await this.#store({ state: { ...this.state, clusterMs }, ids });
    });
  }

  prepare(): Promise<PreparedKey> {
    return this.#inTurn(async () => {
      const next = await prepareKey(this.#paths);
      await this.#reload();
      return { key: this.ownKey, next };
    });
  }

  install(cert: string): Promise<void> {
    return this.#inTurn(async () => {
      await installKey(this.#paths, this.keys, cert);
      await this.#reload();
    });
  }

  #reload(): Promise<void> {
    const { cert, key } = loadKeys(this.#paths);
    Object.assign(this.keys, { cert, key });
    return this.#tell();
  }

  async #store(next: StoredKeys): Promise<void> {
    if (!isDeepStrictEqual(next, this.#stored)) {
      await writeKeyState(this.#paths, next);
      this.#stored = next;
      await this.#tell();
    }
    await storeText(memberListFile(keyFiles(this.#paths).caCert), this.list);
  }

  async #tell(): Promise<void> {
    await Promise.all([...this.#listeners].map((listener) => listener()));
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(work);
    this.#turn = result.catch(() => undefined);
    return result;
  }
}
