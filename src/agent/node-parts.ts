/** The parts from which src/agent.ts builds a node, and the context that its classes share. */
import { afterHurry } from '../system/hurry.ts';
import type { ClusterConfig } from '../config/model.ts';
import type { Beat } from '../native/beat.ts';
import type { Paths } from '../system/paths.ts';
import type { Alerts } from './alerts/active-alerts.ts';
import type { LoadedCluster } from './state/cluster-file.ts';
import type { Fabric } from './network/fabric.ts';
import type { NodeStatus, PeerChannel, RemoteAgent, EventRecord } from '../contract/agent.ts';
import type { Journal } from './journal/journal.ts';
import type { OpenAddresses } from './light/addresses.ts';
import type { Logger } from '../system/logger.ts';
import type { MetricsPage } from '../system/prometheus-format.ts';
import type { AddressChange } from './membership/address-change.ts';
import type { PeerTable } from './peers/peers.ts';
import type { EngineAccess } from './mirror/engine/process.ts';
import type { ModuleTable } from './installed/module-table.ts';

export interface NodeParts {
  readonly paths: Paths;
  readonly name: string;
  readonly me: number;
  readonly cluster: LoadedCluster;
  readonly beat: Beat;
  readonly fabric: Fabric;
  /** Creates the virtual IPs of light modules. */
  readonly openAddresses: OpenAddresses;
  readonly peerTable: PeerTable;
  readonly channel: PeerChannel;
  readonly alerts: Alerts;
  /** Resolves when the messages that are due have been delivered, or after this time. */
  readonly sendAlerts: (limitMs: number) => Promise<void>;
  /** Folds the alerts of the cluster into incidents. */
  readonly explainAlerts?: (status: NodeStatus) => NodeStatus;
  readonly journal: Journal;
  readonly logger: Logger;
  /**
   * Adapts the peer channel when the configuration of the cluster has changed, or when this server
   * begins to take part.
   */
  readonly onCluster: (cluster: ClusterConfig, takesPart: boolean) => void;
  readonly addressChange: AddressChange;
  /** Ends the agent. With `again`, holdfastd restarts it at once. */
  readonly onShutdown: (again: boolean) => void;
  /**
   * Returns the agent of another node, for orders that only that node can carry out. Throws
   * HF-AGENT-009.
   */
  readonly remote: (node: string) => RemoteAgent;
  /** 32 bytes that all servers of the cluster share. */
  readonly secret: Uint8Array;
  /** Returns a secret that an operator has stored, or null. */
  readonly secretOf?: (name: string) => string | null;
  /** PEM files with this node's certificate and key, and with the CA certificate. */
  readonly keyFiles: { readonly cert: string; readonly key: string; readonly caCert: string };
  /** Adds the metrics of the parts that the node does not know. */
  readonly moreMetrics: (page: MetricsPage, status: NodeStatus) => void;
  /** Starts replication engines and connects to them. */
  readonly engine: EngineAccess;
}

/** Each class of a node declares the few members of this that it needs as its ports. */
export type NodeContext = ReturnType<typeof nodeContext>;

export function nodeContext(parts: NodeParts, table: ModuleTable, cluster: () => ClusterConfig) {
  const { beat, alerts, journal, logger } = parts;
  return {
    ...parts,
    table,
    cluster,
    node: parts.name,
    secretOf: (name: string) => parts.secretOf?.(name) ?? null,
    nowMs: () => beat.nowMs(),
    modules: () => table.allHosted(),
    module: (name: string) => table.get(name)?.hosted ?? null,
    hosted: (name: string) => table.hosted(name),
    alert: alerts.set.bind(alerts),
    /** Writes an event to the journal and to the log. */
    record: (
      module: string | null,
      kind: EventRecord['kind'],
      text: string,
      data: EventRecord['data'] = {},
    ): void => {
      const { seq } = journal.append({ module, kind, text, data });
      afterHurry(() => logger.info(text, { seq, kind, ...(module === null ? {} : { module }) }));
    },
  };
}
