/** Gives an installed module the orders that the console's wizard would offer, until it runs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { hasNotStarted } from '../agent/hosted-module.ts';
import type { AgentClient } from '../client/client.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import type { NextOrder, NextStep } from '../contract/answers/configuration.ts';
import type { Prepared } from '../contract/configuration.ts';
import { HoldfastError } from '../errors.ts';

interface Side {
  readonly node: string;
  readonly status: ModuleStatus;
}

const lookMs = 250;
/** How long the module may wait while no server is starting or copying anything. */
const idleMs = 30_000;
const installed = { template: null, xml: null };

/** `pair` names the two servers of a mirror. Throws HF-SETUP-008, -009. */
export async function bringIntoService(
  client: AgentClient,
  module: string,
  nodes: readonly string[],
  pair: readonly string[],
): Promise<{ readonly hasOrdered: boolean; readonly sides: readonly Side[] }> {
  const given = new Set<string>();
  let activeMs = performance.now();
  for (;;) {
    const sides = await Promise.all(
      nodes.map(async (node) => ({ node, status: await client.onNode(node).module(module) })),
    );
    const late = sides.find(({ status }) => status.readiness !== 'Ready');
    if (late === undefined) return { hasOrdered: given.size > 0, sides };
    const orders = (await nextOrders(client, module, pair)).filter(
      ({ node, path }) => nodes.includes(node) && !given.has(path),
    );
    for (const order of orders) {
      given.add(order.path);
      await give(client, module, order);
    }
    if (orders.length > 0 || sides.some(({ status }) => status.readiness === 'Transient')) {
      activeMs = performance.now();
    } else if (performance.now() - activeMs > idleMs) {
      throw notReady(sides.find(({ status }) => hasNotStarted(status)) ?? late);
    }
    await sleep(lookMs);
  }
}

function notReady({ node, status: { name, state, why } }: Side): HoldfastError {
  const reason = why[0] ?? `its state is ${state}`;
  return new HoldfastError('HF-SETUP-009', { module: name, node, reason });
}

async function give(client: AgentClient, module: string, { node, verb }: NextOrder): Promise<void> {
  const server = client.onNode(node);
  // This creates the directories that are missing.
  await server.prerequisites(module, installed, true);
  const status = await {
    start: () => server.command(module, 'start'),
    prim: () => server.prim(module, false),
    second: () => server.second(module),
  }[verb]();
  if (hasNotStarted(status)) throw notReady({ node, status });
}

async function nextOrders(
  client: AgentClient,
  module: string,
  pair: readonly string[],
): Promise<readonly NextOrder[]> {
  const path = `/cluster/modules/${encodeURIComponent(module)}/next`;
  const { step, choices } = await client.ask<NextStep>({ method: 'GET', path });
  if (step !== 'choose') return choices[0]?.orders ?? [];
  const candidates = choices.filter(({ node }) => pair.includes(node));
  if (candidates.length < 2) return [];
  const copies = await Promise.all(
    candidates.map(async ({ node }) => ({
      node,
      ...(await client.onNode(node).prerequisites(module, installed, false)),
    })),
  );
  const first = firstPrimary(module, copies) ?? (await client.clusterStatus()).node;
  return (candidates.find(({ node }) => node === first) ?? candidates[0])?.orders ?? [];
}

/**
 * Returns the server that must begin, or null if either may. Its files replace those of the other one, so this throws
 * unless that one is known to have none.
 */
export function firstPrimary(
  module: string,
  copies: readonly (Prepared & { readonly node: string })[],
): string | null {
  for (const { node, prerequisites } of copies) {
    // A directory that cannot be read, or whose disk is not mounted, only seems empty.
    const reason = prerequisites.find(({ state }) => state === 'missing')?.text;
    if (reason !== undefined) throw new HoldfastError('HF-SETUP-009', { module, node, reason });
  }
  const full = copies.filter(({ hasFiles }) => hasFiles).map(({ node }) => node);
  if (full.length > 1)
    throw new HoldfastError('HF-SETUP-008', { module, nodes: full.join(' and ') });
  return full[0] ?? null;
}
