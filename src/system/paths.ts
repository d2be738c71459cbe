import { join } from 'node:path';

/** Defines where a node keeps its files. Every path that the product uses comes from here. */
export interface Paths {
  /** Configuration, keys and installed modules. Permanent. */
  readonly etc: string;
  readonly clusterXml: string;
  readonly pki: string;
  readonly modules: string;
  /**
   * What the node must remember after a crash: the journal, the states of modules, and the active
   * configurations.
   */
  readonly state: string;
  /** The cluster.xml that was in force last. */
  readonly formerClusterXml: string;
  /** Sockets and shared memory. Lost at a reboot. */
  readonly run: string;
  readonly agentSocket: string;
  /** The socket on which the agent serves the console's process. Only that process can enter its folder. */
  readonly consoleSocket: string;
  /** The operator's own certificate for the console: cert.pem and key.pem. */
  readonly consoleCertificate: string;
  readonly log: string;
  /** On a witness: the keys and records of the clusters that it serves. */
  readonly witness: string;
  /** The bpffs folder in which the packet filter is pinned. */
  readonly bpf: string;
}

/**
 * Returns the paths below a root folder. The root is `/` on a server. Tests that do not run in a
 * mount namespace of their own set it to a temporary folder, with the environment variable
 * HOLDFAST_ROOT.
 */
export function pathsBelow(root: string): Paths {
  const etc = join(root, 'etc/holdfast');
  const run = join(root, 'run/holdfast');
  const state = join(root, 'var/lib/holdfast');
  return {
    etc,
    clusterXml: join(etc, 'cluster.xml'),
    pki: join(etc, 'pki'),
    modules: join(etc, 'modules'),
    state,
    formerClusterXml: join(state, 'cluster.xml'),
    run,
    agentSocket: join(run, 'agent.sock'),
    consoleSocket: join(root, 'run/holdfast-console/agent.sock'),
    consoleCertificate: join(etc, 'console'),
    log: join(root, 'var/log/holdfast'),
    witness: join(root, 'var/lib/holdfast-witness'),
    bpf: '/sys/fs/bpf/holdfast',
  };
}

/** Returns the paths for this process. */
export function paths(): Paths {
  return pathsBelow(process.env['HOLDFAST_ROOT'] ?? '/');
}
