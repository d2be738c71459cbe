/** Carries out the orders that change which servers a cluster has, what they are called, and which one admits others. */
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../../errors.ts';
import type { AuthorityStatus, Removal } from '../../contract/answers/servers.ts';
import { ClusterService, type ClusterOptions } from './service.ts';
import { type NodeAddress, otherNodes } from '../transport/dial.ts';
import { isSilence, type ServerPorts } from './ports.ts';
import { leaveCluster, type RemoveOrder, removeServer } from './remove.ts';
import { Renamer } from './rename.ts';

export type ServerOptions = Omit<ServerPorts, 'cluster'> &
  Pick<ClusterOptions, 'tokens' | 'port' | 'onConflict'>;

/** The API of a server that has just started answers some time after its channel. */
const askAgainMs = 1000;
const askTries = 60;

const authorityCall = { method: 'GET', path: '/cluster/authority' } as const;

export class ServerService {
  readonly cluster: ClusterService;
  readonly renamer: Renamer;
  readonly #ports: ServerPorts;

  constructor(options: ServerOptions) {
    this.#ports = { ...options, cluster: () => this.cluster };
    this.renamer = new Renamer(this.#ports);
    this.cluster = new ClusterService({
      ...options,
      renamer: this.renamer,
      get ca() {
        return options.authority.ca;
      },
    });
  }

  remove(order: RemoveOrder): Promise<Removal> {
    return removeServer(this.#ports, order);
  }

  leave(force: boolean): Promise<void> {
    return leaveCluster(this.#ports, force);
  }

  authority(): AuthorityStatus {
    return this.#ports.authority.status();
  }

  /**
   * Makes this server the one that admits others. Rejects with HF-CLUSTER-072, with -073 if another server has the key,
   * or with -074 if one does not answer and `force` is not set.
   */
  async takeAuthority(key: string, formerMs: number, force: boolean): Promise<void> {
    const { agent, authority, record } = this.#ports;
    const others = otherNodes(agent.cluster().config, agent.node);
    const statuses = await Promise.all(
      others.map(({ name }) =>
        this.cluster
          .client(name)
          .clusterStatus()
          .catch(() => null),
      ),
    );
    const holder = statuses.find((status) => status?.nodes.some(({ admits }) => admits));
    if (holder) throw new HoldfastError('HF-CLUSTER-073', { node: holder.node });
    const silent = others.filter((_node, at) => statuses[at] === null).map(({ name }) => name);
    if (silent.length > 0 && !force) {
      throw new HoldfastError('HF-CLUSTER-074', { nodes: silent.join(', ') });
    }
    authority.take(key, formerMs);
    record('this server has the key of the cluster CA from now on');
    // Another server may have a newer cluster.xml, which this one must accept before it changes anything.
    const differing = others.filter(
      (_node, at) => statuses[at] && statuses[at].signature !== agent.cluster().config.signature,
    );
    await Promise.all(differing.map((node) => this.cluster.onSignature(node, '')));
  }

  /** Hands the key of the cluster CA to another server. Rejects with HF-CLUSTER-010 or -055. */
  async handOver(wanted: string): Promise<void> {
    const { authority, record } = this.#ports;
    const begun = authority.status().heir;
    if (begun === null) this.cluster.authority();
    const heir = begun ?? wanted;
    const client = this.cluster.client(heir);
    await client.ask(authorityCall).catch((error: unknown) => {
      if (isSilence(error)) throw error;
      throw new HoldfastError('HF-CLUSTER-055', { node: heir }, null, error);
    });
    await authority.handOver(heir, client);
    record(`the key of the cluster CA was handed to ${heir}`);
  }

  /** Call this when a peer reports the signature of its cluster.xml, which it does whenever it connects. Never rejects. */
  async onSignature(peer: NodeAddress, signature: string): Promise<void> {
    this.#ports.keyService?.exchange.wake();
    await Promise.all([this.cluster.onSignature(peer, signature), this.#meet(peer.name)]);
  }

  /** Gives up the key of the cluster CA if the peer has received it since. */
  async #meet(peer: string): Promise<void> {
    const { authority, record } = this.#ports;
    for (let tries = 0; tries < askTries && authority.ca !== null; tries++) {
      try {
        const other = await this.cluster.client(peer).ask<AuthorityStatus>(authorityCall);
        if (!authority.yieldTo(other)) return;
        record(`${peer} has received the key of the cluster CA, so this server no longer uses it`);
      } catch (error) {
        if (!isSilence(error)) return;
        await delay(askAgainMs, undefined, { ref: false });
      }
    }
  }
}
