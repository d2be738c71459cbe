/**
 * The register of an arbiter. It holds one small record for each mirror. A record changes only by a
 * compare-and-swap of the whole record, which is durable before it is answered. Several kinds of registers share
 * this interface, and one test suite checks that all of them keep its promises (test/support/arbiter/contract.ts).
 */
import type { ArbiterConfig } from '../config/index.ts';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import { BucketRegister } from './bucket.ts';
import { DirectoryRegister } from './directory.ts';
import { EtcdRegister } from './etcd.ts';
import { FenceRegister } from './fence.ts';
import { staticRegister } from './static.ts';
import { WitnessRegister } from './witness.ts';

export type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
export type { RegisterQuestion } from './record.ts';

export interface Register {
  /**
   * Never rejects. The answer arrives within the time limit with which the register was opened. It is `record`, or
   * `unreachable` if nothing was learned.
   */
  read(module: string): Promise<ArbiterAnswer>;
  /**
   * Never rejects. The answer arrives within the time limit. `won`: the register holds `to`, durably (even if it
   * already did, because the question was received twice). `lost`: it does not hold `from`, but something else.
   * `unknown`: the swap may have taken effect, or may still do so. `unreachable`: it has not taken effect and never
   * will. `to` must be later than `from` (incarnation, epoch).
   */
  swap(module: string, from: ArbiterRecord | null, to: ArbiterRecord): Promise<ArbiterAnswer>;
  /** Opens the connection ahead of the first question, which may be a claim for which clients wait. */
  prepare?(): void;
  /** Tests what a read does not show. Resolves with why the register cannot be used, or null. */
  inspect?(): Promise<string | null>;
  /** Why the loss of the other server would not be survived although reads succeed, as far as that is known. */
  readonly fault?: string | null;
  /** Replaces connections from an address that this server no longer has. They would stay open, but get no answers. */
  leaveAddress?(addr: string): void;
  /** One line for the status, e.g. "witness w1 (10.0.0.9:9530)". */
  readonly text: string;
  /** Set if a swap may take longer than the time limit, because the other server must be switched off first. */
  readonly limitMs?: number;
  /** Set if the other server asks this one for more than records. Rejects if the message is not a question. */
  serve?(message: unknown): Promise<unknown>;
  /** Closes the register. Open questions are answered as if their time limit had been reached. */
  close(): Promise<void>;
}

export interface RegisterPorts {
  /** The id of this node. */
  readonly me: number;
  /** ClusterKeys.clusterId: the same on all nodes of a cluster, and different in each cluster. */
  readonly clusterId: string;
  /** PEM files of this node: its certificate and key, and the certificate of the cluster's CA. */
  readonly keyFiles: { readonly cert: string; readonly key: string; readonly caCert: string };
  /** Folder for a register on this node's own disk (`static`, `fence`), and for a bucket's tests. */
  readonly stateFolder: string;
  /** For `fence`: a folder that is cleared when the server starts. */
  readonly runFolder: string;
  /** For `fence`: returns true if a node is silent on all networks. */
  readonly isSilent: (node: number) => boolean;
  /** For `fence`: reports why a fenced node could not be switched on again, or null if that no longer matters. */
  readonly staysOff?: (node: number, why: string | null) => void;
  /** For `bucket`: returns a secret of the cluster, or null. */
  readonly secretOf?: (name: string) => string | null;
  /** Every question is answered within this time. A witness and a bucket have witnessLimitMs. */
  readonly timeLimitMs: number;
  /**
   * For `static` and `fence`: asks the node that holds the register. Rejects with NotAsked if the question was
   * certainly not sent, and with any other error if it may have been. Must not take much longer than the limit,
   * because nothing waits for a later answer.
   */
  readonly ask: (node: number, question: unknown, timeLimitMs: number) => Promise<unknown>;
  /** Returns the name of a node, for messages. */
  readonly nameOf: (node: number) => string;
}

/**
 * A witness may be far away, and there is no other one to ask. If an answer takes 2 s, it takes 6 s with a new
 * connection.
 */
export const witnessLimitMs = 7000;

/** Opens the register of a configuration, without any I/O. Returns null if an operator decides. */
export function openRegister(config: ArbiterConfig, ports: RegisterPorts): Register | null {
  switch (config.type) {
    case 'operator':
      return null;
    case 'directory':
      return new DirectoryRegister({
        path: config.path,
        clusterId: ports.clusterId,
        timeLimitMs: ports.timeLimitMs,
        text: `directory ${config.path}`,
        isOwn: false,
      });
    case 'static':
      return staticRegister(config.node, ports);
    case 'fence':
      return new FenceRegister(config, ports);
    case 'witness': {
      const { name, addr, port } = config;
      const { clusterId, keyFiles } = ports;
      const timeLimitMs = witnessLimitMs;
      return new WitnessRegister({ name, addr, port, clusterId, keyFiles, timeLimitMs });
    }
    case 'bucket': {
      const secret = () => ports.secretOf?.(config.secret) ?? null;
      return new BucketRegister({ ...ports, config, secret, timeLimitMs: witnessLimitMs });
    }
    case 'etcd': {
      const { clusterId, timeLimitMs } = ports;
      return new EtcdRegister({ config, clusterId, timeLimitMs });
    }
  }
}
