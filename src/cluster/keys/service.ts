/** Carries out the orders that change which keys a cluster admits. */
import { createPublicKey } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { installWitnessCert, prepareWitnessKey } from '../../arbiter/witness-keys.ts';
import type { KeysStatus, PreparedKey } from '../../contract/answers/keys.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { engineStatus } from '../../native/engine-status.ts';
import { anyKey, certifiedKey, keyFingerprint, unlistedKeyIn } from '../../system/member-list.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { forgetBackup } from '../backup/last-backup.ts';
import type { KeyPair, signKeys } from '../certificates/pki.ts';
import { readPlan } from '../membership/rename-files.ts';
import { connectNode, otherNodes } from '../transport/dial.ts';
import { type ExchangeOptions, KeyExchange } from './exchange.ts';
import { type Keyring, withNewSecret } from './keyring.ts';
import { entryOf, type Member, renewed, replacing, server, withOrder, witness } from './state.ts';

export interface KeyOptions extends ExchangeOptions {
  /** Writes an event to the journal. */
  readonly record: (text: string) => void;
}

/** A member, and the calls by which it renews its key. */
interface Holder extends Member {
  readonly addrs: readonly string[];
  readonly prepare: () => Promise<PreparedKey>;
  readonly install: (cert: string) => Promise<unknown>;
}

/** The first version of the control socket whose engine follows the member list. */
const listControl = 10;
const signMs = 60_000;
/** Calls that have begun with a former key get this long before it is refused. */
const overlapMs = 2000;
/** How long a member may lag behind before a renewal gives up. */
const patienceMs = 20_000;
const pauseMs = 200;

export class KeyService {
  readonly keyring: Keyring;
  readonly exchange: KeyExchange;
  readonly #options: KeyOptions;
  #isRenewing = false;

  constructor(options: KeyOptions) {
    this.#options = options;
    this.keyring = options.keyring;
    this.exchange = new KeyExchange(options);
  }

  /** Asks all members first, so that nothing is called complete without evidence. */
  async status(): Promise<KeysStatus> {
    const lags = await this.exchange.round();
    const { state, ownKey: key } = this.keyring;
    const members = this.#holders().map(({ kind, name }) => ({
      ...{ kind, name },
      keys: entryOf(state, { kind, name }).keys,
    }));
    const pending = lags.map(
      ({ name, reason }) => `${name} has not confirmed this list: ${reason}`,
    );
    if (this.#runsOlderParts()) {
      pending.push('older parts of this server ignore the list until `holdfast upgrade` has run');
    }
    if (members.some(({ keys }) => keys.length > 1)) {
      pending.push('a renewal has not finished; if it was interrupted, repeat it');
    }
    if (!this.#isSecretInUse()) {
      pending.push('heartbeats accept a former secret until all servers answer and are upgraded');
    }
    const secretWallMs = state.secret.version || null;
    return { node: this.#options.agent.node, key, members, secretWallMs, pending };
  }

  /** Lists the only key of a member. A server that it replaces knows the secret, which is therefore renewed. */
  enter(member: Member, key: string, isReplacement: boolean): Promise<void> {
    return this.keyring.change((state) => {
      const entry = entryOf(state, member);
      const keys = isReplacement && entry.keys.length === 0 ? [anyKey] : entry.keys;
      const next = withOrder(state, replacing({ ...entry, keys }, key), Date.now());
      return isReplacement ? withNewSecret(next) : next;
    });
  }

  /** Lets a server use its key under the name that it is about to get. */
  rename(from: string, to: string): Promise<void> {
    return this.keyring.change((state) =>
      withOrder(state, { ...entryOf(state, server(from)), name: to }, Date.now()),
    );
  }

  /** Lists a key on an administrator's word. Rejects with HF-API-007 or HF-KEYS-006. */
  async admit(name: string, key: string): Promise<KeysStatus> {
    const member = this.#holders().find((one) => one.name.toLowerCase() === name.toLowerCase());
    if (member === undefined) throw new HoldfastError('HF-API-007', { node: name });
    if (!entryOf(this.keyring.state, member).keys.includes(key)) {
      // A mistyped key must not shut out a member that works.
      const lag = (await this.exchange.round()).find((one) => one.name === member.name);
      if (unlistedKeyIn(lag?.cause) !== key) throw new HoldfastError('HF-KEYS-006', { name, key });
      await this.enter(member, key, false);
      this.#options.record(`${member.name} is admitted with the key ${key}`);
    }
    return await this.status();
  }

  /** Makes this server's next key. Rejects with HF-KEYS-004 or HF-CLUSTER-015. */
  async prepare(): Promise<PreparedKey> {
    this.#checkRenewable();
    return await this.keyring.prepare();
  }

  /** Puts this server's next key in use. Rejects like `prepare`, or with HF-CLUSTER-007. */
  async install(cert: string): Promise<void> {
    const { paths, record } = this.#options;
    this.#checkRenewable();
    await this.keyring.install(cert);
    await forgetBackup(paths);
    record(`this server uses the key ${certifiedKey(cert)} from now on`);
  }

  /**
   * Renews the keys of all members, and the secret. A key is used only when all members have stored it, and refused only
   * when its holder has stored the next one, so an interruption locks nobody out. Rejects with HF-KEYS-002, -003 or -005.
   */
  async renew(ca: KeyPair): Promise<KeysStatus> {
    if (this.#isRenewing) throw new HoldfastError('HF-KEYS-005');
    this.#isRenewing = true;
    let code: 'HF-KEYS-002' | 'HF-KEYS-003' = 'HF-KEYS-002';
    try {
      await this.#settle();
      const members = await each(this.#holders(), async (one) => {
        const { key, next } = await one.prepare();
        return { ...one, key, next, nextKey: keyFingerprint(createPublicKey(next)) };
      });
      const keys = members.map(({ kind, name, addrs, next }) => ({ kind, name, addrs, key: next }));
      const certs = await inSubprocess<typeof signKeys>('keys', { ca, keys }, signMs);
      code = 'HF-KEYS-003';
      await this.#list(members.map((one) => ({ ...one, keys: [one.key, one.nextKey] })));
      await each(members, (one) => one.install(certs[members.indexOf(one)] ?? ''));
      await delay(overlapMs);
      await this.#list(members.map((one) => ({ ...one, keys: [one.nextKey] })));
      // Only now can nobody fetch the secret with a former key.
      await this.keyring.change(withNewSecret);
      await this.#settle(() => this.#isSecretInUse());
    } catch (cause) {
      throw new HoldfastError(code, { reason: messageOf(cause) }, null, cause);
    } finally {
      this.#isRenewing = false;
    }
    this.#options.record('the keys of all members and the secret of the cluster were renewed');
    return await this.status();
  }

  /** Resolves when all members have stored these keys. The first one of each must be listed already. */
  async #list(members: readonly (Member & { readonly keys: readonly string[] })[]): Promise<void> {
    await this.keyring.change((present) =>
      members.reduce((state, member) => {
        const entry = entryOf(state, member);
        if (!entry.keys.includes(member.keys[0] ?? '')) {
          throw new Error(`${member.name} was replaced in the meantime`);
        }
        return withOrder(state, renewed(entry, member.keys), Date.now());
      }, present),
    );
    await this.#settle();
  }

  /** Resolves when all members know what this server knows. */
  async #settle(isDone: () => boolean = () => true): Promise<void> {
    for (const endMs = performance.now() + patienceMs; ; await delay(pauseMs)) {
      const wasDone = isDone();
      const lags = await this.exchange.round();
      if (lags.length === 0 && wasDone) return;
      if (lags.every(({ kind }) => kind === 'late') && performance.now() < endMs) continue;
      const reasons = lags.map(({ name, reason }) => `${name}: ${reason}`);
      throw new Error(reasons.join('; ') || 'the members did not agree in time');
    }
  }

  #isSecretInUse(): boolean {
    const { heartbeats, secret } = this.keyring.state;
    return heartbeats.signing === secret.value && heartbeats.accepted === null;
  }

  #runsOlderParts(): boolean {
    const { agent, takesTwoKeys } = this.#options;
    const controls = agent
      .status()
      .modules.map(({ replica }) => replica?.engine ?? {})
      .filter((engine) => Object.keys(engine).length > 0)
      .map((engine) => engineStatus(engine).controlHighest ?? 1);
    return !takesTwoKeys || controls.some((highest) => highest < listControl);
  }

  #checkRenewable(): void {
    const refusal = (command: string) => new HoldfastError('HF-KEYS-004', { command });
    if (this.#runsOlderParts()) throw refusal("holdfast upgrade -H '*'");
    // The plan holds certificates for the present key.
    const plan = readPlan(this.#options.paths);
    if (plan !== null) throw refusal(`holdfast cluster rename ${plan.from} ${plan.to}`);
  }

  #holders(): Holder[] {
    const { agent, port } = this.#options;
    const servers = otherNodes(agent.cluster().config, '').map((node): Holder => {
      const member = { ...server(node.name), addrs: [...new Set(node.addrs)] };
      if (node.name === agent.node) {
        return { ...member, prepare: () => this.prepare(), install: (cert) => this.install(cert) };
      }
      const client = connectNode(node, this.keyring.keys, port);
      const path = '/cluster/keys/next';
      return {
        ...member,
        prepare: () => client.ask({ method: 'POST', path, json: {} }),
        install: (cert) => client.ask({ method: 'PUT', path, json: { cert } }),
      };
    });
    const options = this.exchange.witness;
    if (options === null) return servers;
    return servers.concat({
      ...witness(options.name),
      addrs: [options.addr],
      prepare: () => prepareWitnessKey(options),
      install: (cert) => installWitnessCert(options, cert),
    });
  }
}

/** Does something for one member after the other. An error names the member. */
async function each<One extends Member, Result>(
  members: readonly One[],
  work: (member: One) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const member of members) {
    try {
      results.push(await work(member));
    } catch (cause) {
      throw new Error(`${member.name}: ${messageOf(cause)}`, { cause });
    }
  }
  return results;
}
