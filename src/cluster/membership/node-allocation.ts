/** Determines the id, the networks and the addresses of a joining server in cluster.xml. */
import { isIP } from 'node:net';
import * as z from 'zod';
import { nodesMax } from '../../config/cluster.ts';
import { newId } from '../../config/ids.ts';
import type { ClusterConfig, Lan } from '../../config/model.ts';
import { isNear } from '../../config/reach.ts';
import type { KeyState } from '../../contract/answers/keys.ts';
import { HoldfastError } from '../../errors.ts';
import { StateForm } from '../keys/state.ts';

const addrText = z.string().min(1).max(255);

/**
 * What a joining server sends, after it has verified that the other server belongs to the token's
 * cluster.
 */
export const JoinRequest = z.strictObject({
  token: z.string().max(200),
  node: z.string().max(80),
  /** Certificate request in PEM format. */
  request: z.string().max(4096),
  /** The joining server's addresses on networks of the cluster, as given by the operator. */
  lans: z.array(z.strictObject({ name: z.string().max(64), addr: addrText })).max(16),
  /**
   * All addresses of the joining server. On networks that `lans` does not name, the one in this
   * server's subnet is used.
   */
  addrs: z.array(z.strictObject({ addr: addrText, prefix: z.int().min(1).max(128) })).max(64),
  /**
   * The networks that the server should be on. By default all, or those of the server that it
   * replaces.
   */
  on: z.array(z.string().max(64)).min(1).max(16).optional(),
});
export type JoinRequest = z.infer<typeof JoinRequest>;

/** What a joining server receives. */
export interface JoinAnswer {
  /** Its certificate in PEM format. */
  readonly cert: string;
  /** The first secret of the cluster, as hex. */
  readonly secret: string;
  readonly clusterXml: string;
  /** Nodes that could not be informed yet. They learn of the new server when they return. */
  readonly pending: readonly string[];
  /** The members' keys and the present secret. A server before 0.4.0 omits them. */
  readonly keys?: KeyState | undefined;
}
export const JoinAnswer: z.ZodType<JoinAnswer> = z.object({
  cert: z.string().max(8192),
  secret: z.string().regex(/^[0-9a-f]{64}$/),
  clusterXml: z.string().max(512 * 1024),
  pending: z.array(z.string()),
  keys: StateForm.optional(),
});

/**
 * Returns the configuration with the joining server added at the end, or in the place of the server
 * that it replaces. `formerIds` is as in newId.
 */
export function withNode(
  config: ClusterConfig,
  me: string,
  request: JoinRequest,
  replaces: string | null,
  formerIds: readonly number[],
): { readonly config: ClusterConfig; readonly addrs: readonly string[] } {
  const { node: name } = request;
  if (replaces !== null && replaces !== name) {
    throw new HoldfastError('HF-CLUSTER-018', { node: replaces, name });
  }
  const known = config.nodes.find((node) => node.name.toLowerCase() === name.toLowerCase());
  if (known !== undefined && known.name !== replaces) {
    throw new HoldfastError('HF-CLUSTER-009', { name: known.name });
  }
  if (known === undefined && config.nodes.length >= nodesMax) {
    throw new HoldfastError('HF-CLUSTER-011', { count: nodesMax });
  }
  const mine = config.nodes.find((node) => node.name === me)?.id;
  const id = known?.id ?? newId(new Set(config.nodes.map((node) => node.id)), formerIds);
  const addrs = new Map(
    lansFor(config, known?.id, request).map((lan) => [lan.name, addressOn(lan, mine, request)]),
  );
  const lans = config.lans.map((lan) => {
    const addr = addrs.get(lan.name);
    const isThere = lan.nodes.some((at) => at.node === id);
    if (addr === undefined) return { ...lan, nodes: lan.nodes.filter((at) => at.node !== id) };
    const entry = { node: id, addr, laddr: addr };
    return {
      ...lan,
      nodes: isThere ? lan.nodes.map((at) => (at.node === id ? entry : at)) : [...lan.nodes, entry],
    };
  });
  const nodes = known === undefined ? [...config.nodes, { id, name }] : config.nodes;
  return { config: { ...config, nodes, lans }, addrs: [...new Set(addrs.values())] };
}

/**
 * Returns the networks that a joining server should be on. `replaced` is the id of the server whose
 * place it takes.
 */
function lansFor(
  config: ClusterConfig,
  replaced: number | undefined,
  request: JoinRequest,
): readonly Lan[] {
  const named = [...(request.on ?? []), ...request.lans.map((lan) => lan.name)];
  const unknown = named.find((name) => !config.lans.some((lan) => lan.name === name));
  if (unknown !== undefined) throw networks(`there is no network ${unknown}`);
  const isWanted = (lan: Lan): boolean =>
    request.on === undefined
      ? replaced === undefined || lan.nodes.some((at) => at.node === replaced)
      : named.includes(lan.name);
  const lans = config.lans.filter(isWanted);
  const command = config.lans.find((lan) => lan.command);
  if (command !== undefined && !lans.includes(command)) {
    throw networks(`${command.name} is the network for commands and must contain every server`);
  }
  return lans;
}

/**
 * Returns the joining server's address on a network: the given one, or the only one in this
 * server's subnet.
 */
function addressOn(lan: Lan, mine: number | undefined, request: JoinRequest): string {
  const given = request.lans.filter((at) => at.name === lan.name);
  if (given.length > 1) throw networks(`${lan.name} is given twice`);
  if (given[0] !== undefined) {
    if (isIP(given[0].addr) === 0) throw networks(`"${given[0].addr}" is not an IP address`);
    return given[0].addr;
  }
  const own = lan.nodes.find((at) => at.node === mine)?.addr ?? '';
  const near = request.addrs.filter((at) => at.addr !== own && isNear(at, own));
  const [first, second] = near;
  if (first === undefined) {
    throw networks(`none of its addresses is in the subnet of ${own} (network ${lan.name})`);
  }
  if (second !== undefined) {
    const both = `${first.addr} and ${second.addr}`;
    throw networks(`${both} are both in the subnet of ${own} (network ${lan.name})`);
  }
  return first.addr;
}

function networks(reason: string): HoldfastError {
  return new HoldfastError('HF-CLUSTER-012', { reason });
}
