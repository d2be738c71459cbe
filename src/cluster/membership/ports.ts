/** What removing and renaming servers need from the agent. */
import { HoldfastError } from '../../errors.ts';
import type { Agent } from '../../contract/agent.ts';
import type { Paths } from '../../system/paths.ts';
import type { ClusterAge } from './config-age.ts';
import type { ClusterService } from './service.ts';
import type { NodeKeys } from '../certificates/pki.ts';
import type { KeyService } from '../keys/service.ts';
import type { Authority } from '../certificates/authority.ts';

export interface ServerPorts {
  readonly keyService?: KeyService;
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
