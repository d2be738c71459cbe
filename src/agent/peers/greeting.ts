/** The greeting between agents. It has the same form in all versions, and only gains fields. */
import * as z from 'zod';
import type { BalancingRule } from '../../core/farm/balancing.ts';
import type { HoldfastError } from '../../errors.ts';
import type { Beat } from '../../native/beat.ts';
import { agree, firstOnly, tooFarApart, type Versions } from '../../system/protocol-versions.ts';
import { version } from '../../system/version.ts';
import type { ModuleNumbers } from '../state/module-numbers.ts';
import { macSchema } from '../state/runtime.ts';

/** The versions of the calls between agents that this agent speaks (docs/internals/formats.md). */
const callVersions: Versions = [1, 4];

/**
 * Introduces an agent to its peer on each new connection. Anything in it may have changed after a
 * restart.
 */
export interface Hello {
  readonly kind: 'hello';
  readonly version: string;
  readonly signature: string;
  /** MAC address of the sender's device on each network, by the network's name. */
  readonly macs: Readonly<Record<string, string>>;
  /** The signature of each module's userconfig.xml, by the module's name. */
  readonly modules: Readonly<Record<string, string>>;
  /** The numbers and ports of the sender's modules. Older agents do not send them. */
  readonly numbers?: ModuleNumbers | undefined;
  /** The load-balancing rules of each farm, by the module's name. Older agents do not send them. */
  readonly rules?: Readonly<Record<string, readonly BalancingRule[]>> | undefined;
  /** The number of missing links of each farm that lacks any. Older agents do not send them. */
  readonly linkless?: Readonly<Record<string, number>> | undefined;
  /** True if the sender answers questions that replace heartbeats (see agent/heartbeats/inquiries.ts). */
  readonly answers?: boolean | undefined;
  /** True if the sender reads reports about switch ports (see agent/switch-port). */
  readonly switchPorts?: boolean | undefined;
  /** The versions of the calls that the sender speaks. Absent means version 1. */
  readonly calls?: Versions | undefined;
  /** The versions of the heartbeats that its running holdfastd speaks. Absent means version 1. */
  readonly heartbeats?: Versions | undefined;
}

const versionsSchema = z.tuple([z.int().min(0), z.int().min(0)]).optional();
const numberSchema = z.object({ number: z.int().min(0), port: z.int().nullable() });
const ruleSchema = z.object({
  group: z.int().min(0),
  virtualAddr: z.string().max(64).nullable(),
  proto: z.string().max(32),
  portLow: z.int().min(0),
  portHigh: z.int().min(0),
  filter: z.string().max(32),
});

export const helloSchema = z.object({
  kind: z.literal('hello'),
  version: z.string().max(64),
  signature: z.string().max(128),
  macs: z.record(z.string().max(64), macSchema),
  modules: z.record(z.string().max(32), z.string().max(64)),
  numbers: z.record(z.string().max(32), numberSchema).optional(),
  rules: z.record(z.string().max(32), z.array(ruleSchema)).optional(),
  linkless: z.record(z.string().max(32), z.int().min(0)).optional(),
  answers: z.boolean().optional(),
  switchPorts: z.boolean().optional(),
  calls: versionsSchema,
  heartbeats: versionsSchema,
});

/**
 * Returns whether the agent may stand in for lost heartbeats. Version 1 of holdfastd lets the lease
 * expire nevertheless, so a peer that believed the agent would leave its clients to a silent server.
 */
export function standsIn(beat: Pick<Beat, 'version'>): boolean {
  return beat.version >= 2;
}

/** Returns the greeting of this agent. */
export function ownHello(
  beat: Pick<Beat, 'version' | 'heartbeats'>,
  about: Pick<Hello, 'signature' | 'macs' | 'modules' | 'numbers' | 'rules' | 'linkless'>,
): Hello & { readonly alerts: true; readonly connections: true; readonly protection: true } {
  const speaks = { calls: callVersions, heartbeats: beat.heartbeats };
  const abilities = {
    answers: standsIn(beat),
    switchPorts: true,
    alerts: true,
    connections: true,
    protection: true,
    probes: true,
  } as const;
  return { kind: 'hello', version, ...about, ...abilities, ...speaks };
}

/** Returns the version of the calls to speak with the sender of a greeting, or null if there is none. */
export function callVersionOf(hello: Hello | null): number | null {
  return agree(callVersions, hello?.calls ?? firstOnly);
}

/** Returns why this server cannot work with the one that sent a greeting, or null if it can. */
export function whyApart(name: string, hello: Hello, heartbeats: Versions): HoldfastError | null {
  if (callVersionOf(hello) === null) {
    return tooFarApart(name, 'calls between agents', callVersions, hello.calls ?? firstOnly);
  }
  const theirs = hello.heartbeats ?? firstOnly;
  if (agree(heartbeats, theirs) !== null) return null;
  return tooFarApart(name, 'heartbeats', heartbeats, theirs);
}
