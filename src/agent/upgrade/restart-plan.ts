/** Decides what the restart of a server takes and what it would cost, and in which order servers restart. It is pure. */
import { isPrimary } from '../../contract/primary.ts';
import { swapBlocker } from '../policy/swap.ts';
import type { ModuleStatus, NodeStatus } from '../../contract/agent.ts';
import { isReason, type Why } from '../../messages/reason.ts';
import { reasonsOf } from '../../messages/legacy.ts';
import { followerObstacle, withFollowers } from '../dependencies/plan.ts';

export type Server = Pick<NodeStatus, 'node' | 'modules'>;

/** What happens to the modules of one server when it restarts. */
export interface Restart {
  readonly node: string;
  /** The farms whose clients move to other servers first. */
  readonly drains: readonly string[];
  /** The mirrors that move first. If `returns` is true, `defaultprim` brings the mirror back afterwards. */
  readonly swaps: readonly {
    readonly module: string;
    readonly to: string;
    readonly returns: boolean;
  }[];
  /** What clients would notice, as sentences. Empty if the restart is safe. */
  readonly risks: readonly string[];
}

/** @deprecated Import from contract/primary.ts. */
export { isPrimary };

const copyOn = (servers: readonly Server[], node: string, name: string): ModuleStatus | undefined =>
  servers.find((one) => one.node === node)?.modules.find((module) => module.name === name);

/** Returns whether a server accepts the clients of a farm, in all of its groups. */
export function serves({ readiness, farm }: ModuleStatus): boolean {
  if (readiness !== 'Ready' || farm === null) return false;
  return farm.serving && !farm.draining && farm.groups.every(({ power }) => power > 0);
}

/** Returns whether a farm member has all of its offers. Floating addresses have no such members. */
export const isOffered = ({ float, offers = [] }: ModuleStatus): boolean =>
  float === undefined && offers.length > 0 && offers.every(({ active }) => active);

/** The reasons for which a secondary refuses a swap although it is up to date. */
const isUnfit = (why: Why): boolean => isReason(why, 'cutOff', 'diskFull', 'held');

/** Returns why an automatic mirror would suffer, or null. */
function automaticRisk(node: string, own: ModuleStatus, other?: ModuleStatus): string | null {
  const { name, pair, state } = own;
  if (pair === null || state === 'WAIT') return null;
  const peer = pair.peer.node;
  const isAsked = state !== 'ALONE' && other?.state !== 'ALONE';
  const arbiters = [pair.arbiter.state, other?.pair?.arbiter.state];
  if (isAsked && arbiters.some((one) => one === 'silent' || one === 'bad')) {
    return `${name} would stop serving, because its arbiter cannot be used`;
  }
  if (isPrimary(own)) {
    const isWhole = state === 'PRIM' && other?.state === 'SECOND' && other.readiness === 'Ready';
    const unfit = other?.why[reasonsOf(other).findIndex(isUnfit)];
    if (unfit !== undefined)
      return `${name} cannot be moved, because ${peer} reports that ${unfit}`;
    const blocker = swapBlocker(own)?.text ?? followerObstacle(own);
    if (blocker !== null) return `${name} cannot be moved safely: ${blocker}`;
    if (isWhole && own.readiness === 'Ready') return null;
    return `${name} would be down until ${node} is back, because ${peer} has no copy that is connected and up to date`;
  }
  if (other !== undefined && isPrimary(other) && other.readiness === 'Ready') return null;
  return `${name} would have no server to take over, and ${peer} is not serving it`;
}

/** Returns why a manual mirror would suffer, or null. Nothing waits for a distant copy. */
function manualRisk(node: string, own: ModuleStatus, servers: readonly Server[]): string | null {
  const { name, replica } = own;
  if (isPrimary(own)) {
    return `${name} would be down until ${node} is back, because a mirror without an arbiter cannot be swapped`;
  }
  const waiting = servers.find((one) => {
    const copy = copyOn(servers, one.node, name);
    return copy?.state === 'PRIM' && copy.replica?.peer === node;
  });
  const isDistant = servers.some(({ node: other }) =>
    copyOn(servers, other, name)?.replica?.distant.some((copy) => copy.node === node),
  );
  // The primary may be among the servers that do not answer.
  const isUnknown = !isDistant && copyOn(servers, replica?.peer ?? '', name) === undefined;
  if (waiting === undefined && !(isUnknown && replica?.behind === null)) return null;
  return `synchronous writes of ${name} would wait until ${node} is back, because the mirror has no arbiter`;
}

/** Plans the restart of a server. `servers` are those that answer. */
export function restartOf({ node, modules }: Server, servers: readonly Server[]): Restart {
  const others = servers.filter((one) => one.node !== node);
  const drains: string[] = [];
  const swaps: Restart['swaps'][number][] = [];
  const risks: (string | null)[] = [];
  for (const own of modules.filter(({ state }) => state !== 'STOP')) {
    const { name, mode, farm, pair } = own;
    if (mode === 'light') {
      risks.push(`${name} would be down until ${node} is back, because it runs only there`);
    } else if (mode === 'farm') {
      if (farm === null) continue;
      const isShared = others.some((other) => {
        const copy = copyOn(others, other.node, name);
        if (copy === undefined) return false;
        // A member that asks for clients in vain cannot replace one that gets them.
        if (isOffered(own) && copy.takesClients === true && !isOffered(copy)) return false;
        return serves(copy) && farm.members.includes(other.node);
      });
      // A drain that is under way is waited for, too.
      if (isShared) drains.push(name);
      else if (!farm.draining && own.float?.role !== 'unfit') {
        risks.push(
          `${name} would be down until ${node} is back, because no other server serves it`,
        );
      }
    } else if (pair === null) risks.push(manualRisk(node, own, others));
    else {
      const to = pair.peer.node;
      const risk = automaticRisk(node, own, copyOn(others, to, name));
      risks.push(risk);
      if (risk === null && isPrimary(own)) {
        swaps.push({ module: name, to, returns: pair.defaultPrim === node });
      }
    }
  }
  // Mirrors that run together are swapped together, or not at all.
  const stuck = modules.filter(
    (one) => isPrimary(one) && !swaps.some(({ module }) => module === one.name),
  );
  const staying = modules
    .map(({ name }) => withFollowers(name, modules))
    .filter((group) => stuck.some(({ name }) => group.includes(name)))
    .flat();
  const moving = swaps.filter(({ module }) => !staying.includes(module));
  return { node, drains, swaps: moving, risks: risks.filter((risk) => risk !== null) };
}

/**
 * Returns why the other servers do not count on one whose modules are ready, as sentences. Until they do, their own
 * restart would be refused.
 */
export function unnoticed({ node, modules }: Server, others: readonly Server[]): readonly string[] {
  return modules.flatMap((own) =>
    others.flatMap((other) => {
      const copy = copyOn(others, other.node, own.name);
      if (copy === undefined || copy.state === 'STOP') return [];
      if (serves(own) && copy.farm?.members.includes(node) === false) {
        return [`${other.node} does not count ${node} among the members of ${own.name} yet`];
      }
      const isInSync = own.state === 'SECOND' && own.readiness === 'Ready';
      const isAlone = copy.state === 'ALONE' && own.pair?.peer.node === other.node;
      return isInSync && isAlone ? [`${own.name} still runs alone on ${other.node}`] : [];
    }),
  );
}

/** Returns the servers as they will be after a restart. */
function after({ node, swaps }: Restart, servers: readonly Server[]): readonly Server[] {
  return servers.map((server) => ({
    node: server.node,
    modules: server.modules.map((module): ModuleStatus => {
      const swap = swaps.find((one) => one.module === module.name && !one.returns);
      if (swap === undefined || ![node, swap.to].includes(server.node)) return module;
      return { ...module, state: server.node === node ? 'SECOND' : 'PRIM' };
    }),
  }));
}

/**
 * Plans the restarts of `nodes`. The next one is always that which moves the fewest mirrors to a server that has yet
 * to restart, from where they would have to move again. Among equals, `last` waits for the others.
 */
export function planRestarts(
  nodes: readonly string[],
  servers: readonly Server[],
  last: string,
): readonly Restart[] {
  const cost = ({ node, swaps }: Restart): number =>
    2 * swaps.filter(({ to }) => nodes.includes(to)).length + (node === last ? 1 : 0);
  const [next] = servers
    .filter(({ node }) => nodes.includes(node))
    .map((server) => restartOf(server, servers))
    .toSorted((one, other) => cost(one) - cost(other));
  if (next === undefined) return [];
  const rest = nodes.filter((node) => node !== next.node);
  return [next, ...planRestarts(rest, after(next, servers), last)];
}
