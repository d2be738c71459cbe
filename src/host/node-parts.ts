/** The parts from which src/agent.ts builds a node. */
import type { ClusterConfig } from '../config/model.ts';
import type { Beat } from '../native/beat.ts';
import type { Paths } from '../paths.ts';
import type { Alerts } from './alerts.ts';
import type { LoadedCluster } from './cluster-file.ts';
import type { Fabric } from './fabric.ts';
import type { NodeStatus, PeerChannel, RemoteAgent } from './face.ts';
import type { Journal } from './journal.ts';
import type { OpenAddresses } from './light.ts';
import type { Logger } from './logger.ts';
import type { MetricsPage } from './metrics.ts';
import type { AddressChange } from './moving.ts';
import type { PeerTable } from './peers.ts';
import type { EngineAccess } from './replica.ts';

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
  /** PEM files with this node's certificate and key, and with the CA certificate. */
  readonly keyFiles: { readonly cert: string; readonly key: string; readonly caCert: string };
  /** Adds the metrics of the parts that the node does not know. */
  readonly moreMetrics: (page: MetricsPage, status: NodeStatus) => void;
  /** Starts replication engines and connects to them. */
  readonly engine: EngineAccess;
}
