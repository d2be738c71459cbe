/** `holdfast`: the client of the agent, the configuration parsers and the errors. It loads no native code. */
export { type AgentClient, type ClusterStatus, connectAgent } from '../client/client.ts';
export { type Parsed, parseClusterConfig } from '../config/cluster.ts';
export type { ClusterConfig, ModuleConfig } from '../config/model.ts';
export { parseModuleConfig } from '../config/module.ts';
export type { Alert, EventRecord, NodeStatus, PeerStatus } from '../contract/agent.ts';
export type { ModuleState, ModuleStatus, ModuleVerb, Readiness } from '../contract/agent.ts';
export { type ErrorCode, type ErrorRecord, HoldfastError } from '../errors.ts';
export type { HoldfastEvent } from '../messages/events.ts';
export { eventOf, reasonsOf } from '../messages/legacy.ts';
export type { Reason } from '../messages/reason.ts';
