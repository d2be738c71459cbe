/** What removing and renaming servers need from the agent. */
import { HoldfastError } from '../../errors.ts';
import type { Agent } from '../../host/face.ts';
import type { Paths } from '../../paths.ts';
import type { ClusterAge } from '../cluster-age.ts';
import type { ClusterService } from '../cluster.ts';
import type { NodeKeys } from '../pki.ts';
import type { Authority } from './authority.ts';

export interface ServerPorts {
  readonly agent: Agent;
  readonly paths: Paths;
  readonly keys: NodeKeys;
  readonly age: ClusterAge;
  readonly authority: Authority;
  readonly cluster: () => ClusterService;
  /** Writes an event to the journal. */
  readonly record: (text: string) => void;
  /** Ends this agent and leaves the modules running for the next one. Never resolves. */
  readonly restart: (why: string) => Promise<void>;
}

/** Returns whether an error means that an agent has not answered. */
export function isSilence(error: unknown): boolean {
  const codes = ['HF-API-010', 'HF-API-011', 'HF-PEER-001'];
  return error instanceof HoldfastError && codes.includes(error.code);
}
