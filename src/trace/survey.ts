/** Lets all servers capture at the same time. This runs in the command. */
import type { AgentClient } from '../client/client.ts';
import {
  overheadMs,
  type ServerTrace,
  type TraceEvidence,
  type TraceRequest,
} from '../contract/trace.ts';
import { HoldfastError } from '../errors.ts';

/** Rejects with HF-TRACE-001 if no server knows the address. */
export async function survey(local: AgentClient, request: TraceRequest): Promise<TraceEvidence> {
  const { addr, client } = request;
  const { nodes } = await local.clusterStatus();
  const timeoutMs = request.seconds * 1000 + overheadMs + 5000;
  const call = { method: 'POST', path: '/trace', json: request, timeoutMs } as const;
  const results = await Promise.all(
    nodes.map(async ({ node }) => {
      try {
        return { node, trace: await local.onNode(node).ask<ServerTrace>(call) };
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        const isOlder = error.code === 'HF-API-003';
        return { node, error: isOlder ? new HoldfastError('HF-TRACE-005', { addr }) : error };
      }
    }),
  );
  const traces = results.flatMap(({ trace }) => trace ?? []);
  // A server without the module has no part in the trace, unless no other has one either.
  const failures = results.flatMap(({ node, error }) => (error ? [{ node, error }] : []));
  const real = failures.filter(({ error }) => error.code !== 'HF-TRACE-001');
  if (traces.length + real.length === 0 && failures[0]) throw failures[0].error;
  const untraced = (traces.length > 0 ? real : failures).map(({ node, error }) => ({
    node,
    error: error.toRecord(),
  }));
  const addrs = new Set([
    ...nodes.flatMap((node) => node.addrs.map((one) => one.addr)),
    ...traces.flatMap((trace) => trace.addrs),
  ]);
  const servers = traces.map((trace) => withNames(trace, traces));
  return { addr, client, clusterAddrs: [...addrs], servers, untraced };
}

/** An agent knows the MAC addresses of the others only on the networks of cluster.xml. */
function withNames(trace: ServerTrace, all: readonly ServerTrace[]): ServerTrace {
  if (trace.capture === null) return trace;
  const answers = trace.capture.answers.map((answer) => ({
    ...answer,
    node: all.find(({ mac }) => mac === answer.fromMac)?.node ?? answer.node,
  }));
  return { ...trace, capture: { ...trace.capture, answers } };
}
