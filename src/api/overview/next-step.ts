/**
 * Tells which order a module needs next, so that somebody who has never seen a mirror can bring it into service. The
 * decision follows from states and from the codes of refusals, never from their texts.
 */
import { hasArbiter } from '../../config/index.ts';
import { HoldfastError } from '../../errors.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { NextOrder, NextStep } from '../../contract/answers/configuration.ts';
import { onEach, serverOf, type Servers } from '../../cluster/modules/cluster-modules.ts';
import { lacksPrimary } from '../../cluster/modules/deployment.ts';

interface At {
  readonly node: string;
  readonly status: ModuleStatus;
}

/** A server that could be the first primary. */
interface Candidate extends At {
  readonly hasFiles: boolean;
}

/** Throws HF-AGENT-003 if no server that answers has the module. */
export async function nextStep(servers: Servers, module: string): Promise<NextStep> {
  const answers = await onEach(servers, null, async (server, node): Promise<At | null> => {
    const status = (await server.modules()).find(({ name }) => name === module);
    return status === undefined ? null : { node, status };
  });
  const all = answers.flatMap(({ result }) => (result ? [result] : []));
  const [first] = all;
  if (first === undefined) {
    throw new HoldfastError('HF-AGENT-003', { module, node: servers.agent.node });
  }
  const open = all.filter(({ status }) => status.signature === '');
  if (open.length > 0) {
    const text = `The module has no valid configuration on ${namesOf(open)}.`;
    return { step: 'configure', text, choices: [] };
  }
  const isManual = first.status.mode === 'mirror' && !hasArbiter(servers.agent.cluster().config);
  const candidates = isManual
    ? all.every(isStopped)
      ? all
      : []
    : all.some(isStopped)
      ? []
      : all.filter(({ status }) => lacksPrimary(status));
  if (candidates.length === 0) return startOf(all, module, isManual ? 'second' : 'start');
  return choiceOf(await withFiles(servers, candidates, module), module, isManual);
}

/** Only the choice of the first primary depends on the files. */
async function withFiles(
  servers: Servers,
  candidates: readonly At[],
  module: string,
): Promise<readonly Candidate[]> {
  const draft = { template: null, xml: null };
  return Promise.all(
    candidates.map(async (at) => {
      const server = serverOf(servers, at.node);
      const needs = await server.prerequisites(module, draft, false).catch(() => null);
      return { ...at, hasFiles: needs?.hasFiles ?? false };
    }),
  );
}

/** Without an arbiter, somebody must tell each server its role. */
function choiceOf(servers: readonly Candidate[], module: string, isManual: boolean): NextStep {
  const choices = servers.map((at) => {
    const others = isManual ? servers.filter(({ node }) => node !== at.node) : [];
    const follow = others.map(({ node }) => order(node, module, 'second'));
    return beginAt(at, [...follow, order(at.node, module, 'prim')]);
  });
  return { step: 'choose', text: questionFor(servers), choices };
}

function startOf(all: readonly At[], module: string, verb: NextOrder['verb']): NextStep {
  const stopped = all.filter(isStopped);
  if (stopped.length > 0) {
    const text = `Start the module on ${namesOf(stopped)}.`;
    const orders = stopped.map(({ node }) => order(node, module, verb));
    return { step: 'start', text, choices: [{ node: '', text, orders }] };
  }
  const busy = all.find(({ status }) => status.readiness !== 'Ready');
  if (busy === undefined) return { step: 'none', text: 'The module is running.', choices: [] };
  return {
    step: 'wait',
    text: `${busy.node}: ${busy.status.why[0] ?? 'it is starting'}`,
    choices: [],
  };
}

const isStopped = ({ status }: At): boolean =>
  status.state === 'STOP' && status.readiness === 'NotReady';

const order = (node: string, module: string, verb: NextOrder['verb']): NextOrder => ({
  node,
  verb,
  path: `nodes/${encodeURIComponent(node)}/modules/${encodeURIComponent(module)}/${verb}`,
});

const beginAt = ({ node, hasFiles }: Candidate, orders: readonly NextOrder[]) => ({
  node,
  text: hasFiles
    ? `${node} begins, and its files are copied to the other server.`
    : `${node} begins, with an empty directory.`,
  orders,
});

function questionFor(servers: readonly Candidate[]): string {
  const full = servers.filter(({ hasFiles }) => hasFiles);
  if (full.length === 0) return 'Both copies are empty: choose the server that begins.';
  if (full.length < servers.length) {
    return `Only ${namesOf(full)} has files: choose it, unless you want to begin without them.`;
  }
  return 'Both servers have files: choose the one with the right ones. They replace those of the other server.';
}

const namesOf = (servers: readonly At[]): string => servers.map(({ node }) => node).join(' and ');
