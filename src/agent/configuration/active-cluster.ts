/** The cluster.xml that is in force on this server. */
import { alertId } from '../../messages/alert-ids.ts';
import { parseClusterConfig } from '../../config/cluster.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import type { NodeParts } from '../node-parts.ts';
import { type LoadedCluster, storeCluster } from '../state/cluster-file.ts';

const refusedAlert = alertId('clusterRefused');

export class ActiveCluster {
  readonly #parts: NodeParts;
  #current: Omit<LoadedCluster, 'refusal'>;

  constructor(parts: NodeParts) {
    const { xml, config, refusal } = parts.cluster;
    this.#parts = parts;
    this.#current = { xml, config };
    const text = `the previous cluster.xml stays in force, because the file on this server has errors: ${refusal?.line()}`;
    parts.alerts.set(refusedAlert, refusal !== null, 'critical', text);
  }

  get current(): Omit<LoadedCluster, 'refusal'> {
    return this.#current;
  }

  /**
   * Throws HF-CONFIG-…, HF-AGENT-012 or -013. A server that was removed and added again has a new id, which it can
   * adopt only while no module is running.
   */
  parse(xml: string, isIdle: boolean): ClusterConfig {
    const { paths, name, me } = this.#parts;
    const file = paths.clusterXml;
    const { config, errors } = parseClusterConfig(xml, { file });
    if (config === null) throw errors[0] ?? new HoldfastError('HF-AGENT-002', { file });
    const next = idOf(config, name);
    if (next !== me && !isIdle) throw new HoldfastError('HF-AGENT-013', { name, id: me, next });
    return config;
  }

  /** Stores a file, puts it in force, and calls `follow` in the same turn. Returns false if that needs a new agent. */
  async replace(
    xml: string,
    config: ClusterConfig,
    follow: (former: ClusterConfig) => Promise<void>,
  ): Promise<boolean> {
    const { paths, alerts, name, me } = this.#parts;
    const former = this.#current.config;
    await storeCluster(paths, xml);
    alerts.clear(refusedAlert);
    if (idOf(config, name) !== me) return false;
    this.#current = { xml, config };
    await follow(former);
    return true;
  }
}

/** Returns the number of this server. Throws HF-AGENT-012 if cluster.xml does not contain it. */
export function idOf(cluster: ClusterConfig, name: string): number {
  const me = cluster.nodes.find((node) => node.name === name)?.id;
  if (me === undefined) throw new HoldfastError('HF-AGENT-012', { name });
  return me;
}
