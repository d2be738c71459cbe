/** `holdfast/replica`: the engine that replicates directories to another server. */
export { ReplicaClient, startReplica } from '../native/replica.ts';
export type { ReplicaRole, ReplicaStatus } from '../native/replica.ts';
