/** cluster readdress: changes the address of a server in cluster.xml, after making sure that it answers there. */
import { isIP } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { AgentClient, ClusterNodeStatus } from '../../client/client.ts';
import { isNear } from '../../config/reach.ts';
import { withAddress } from '../../config/renamed.ts';
import { HoldfastError } from '../../errors.ts';
import { addressesInUse } from '../../agent/mirror/engine/readdress.ts';
import type { Paths } from '../../system/paths.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { authorityOf, nodeNamed } from '../servers.ts';

interface ReaddressOptions extends CommonOptions {
  readonly lan?: string;
}

/** How long the mirrors get to move their connections. They usually need 2 s. */
const followMs = 15_000;
const lookEveryMs = 200;

export function readdressCommand(cluster: Command, run: Run): void {
  const command = withJson(
    cluster
      .command('readdress')
      .description('let the cluster use another address that a server already has'),
  )
    .argument('<node>', 'the server')
    .argument('<address>', 'its new address')
    .option('--lan <name>', 'the network; by default the one in whose subnet the address is');
  act(run, command, async (options: ReaddressOptions, typed = '', given = '') => {
    const client = run.io.connect();
    const status = await client.clusterStatus();
    const node = nodeNamed(status, typed);
    const addr = given.trim().replace(/\/\d+$/, '');
    const refusal = (reason: string) => new HoldfastError('HF-CLUSTER-065', { node, addr, reason });
    const { id = 0, addrs = [] } = status.nodes.find((one) => one.node === node) ?? {};
    if (isIP(addr) === 0) throw refusal('this is not an IP address');
    const { ownAddresses } = await import('../../cluster/membership/join.ts');
    const subnets = ownAddresses().filter((own) => isNear(own, addr));
    const near = addrs.filter((one) => subnets.some((own) => isNear(own, one.addr)));
    const { lan, addr: former } = chosenLan(addrs, near, options.lan?.trim(), refusal);
    const trouble = await whyNotAt(run.io.paths, { id, name: node, addrs: [addr] });
    if (trouble !== null) throw refusal(trouble);
    const writer = await authorityOf(client);
    const xml = withAddress(await writer.clusterXml(), node, lan, addr);
    const { unchecked: pending = [] } = await writer.applyClusterXml(xml);
    const others = status.nodes.map((one) => one.node).filter((name) => !pending.includes(name));
    const mirrors = former === addr ? [] : await mirrorsLeftOn(former, node, others, client);
    if (options.json === true)
      return printJson(run.io, { node, lan, addr, former, mirrors, pending });
    const lines = [
      `${node} ${former === addr ? 'already has' : 'has'} the address ${addr} on ${lan}`,
      ...pending.map((name) => `${name} did not answer, and will be informed later`),
      ...(mirrors.length === 0 ? [] : mirrorSteps(node, addr, former, mirrors)),
      ...(former === addr || mirrors.length > 0
        ? []
        : [`${former} is no longer used, and can be removed`]),
    ];
    run.io.out(`${lines.join('\n')}\n`);
  });
}

function mirrorSteps(
  node: string,
  addr: string,
  former: string,
  mirrors: readonly string[],
): string[] {
  return [
    `keep ${former} for now, because replication may still use it: ${mirrors.join(', ')}`,
    `a firewall must let the replication port through at ${addr}; \`holdfast log\` shows when a mirror has moved`,
    `an engine from before an update cannot move, and needs these steps:`,
    `  ip route replace SUBNET dev DEVICE src ${addr}   # on ${node}`,
    ...mirrors.map((mirror) => `  holdfast swap ${mirror}`),
  ];
}

type Places = ClusterNodeStatus['addrs'];

/** `near` are those addresses of the server that are known to be in the subnet of its new one. */
export function chosenLan(
  addrs: Places,
  near: Places,
  wanted: string | undefined,
  refusal: (reason: string) => HoldfastError,
): Places[number] {
  const names = (places: Places): string => places.map(({ lan }) => lan).join(', ');
  const likely = near.length > 0 ? near : addrs;
  if (wanted === undefined) {
    const [only, second] = likely;
    if (only !== undefined && second === undefined) return only;
    throw refusal(`it is on several networks (${names(likely)})`);
  }
  const named =
    addrs.find(({ lan }) => lan === wanted) ??
    addrs.find(({ lan }) => lan.toLowerCase() === wanted.toLowerCase());
  if (named === undefined) throw refusal(`its networks are ${names(addrs)}, not ${wanted}`);
  if (!likely.includes(named))
    throw refusal(`this address is in the subnet of ${names(near)}, not of ${named.lan}`);
  return named;
}

/** Returns why the agent of a server does not answer at an address, or null if it does. */
async function whyNotAt(
  paths: Paths,
  node: { readonly id: number; readonly name: string; readonly addrs: readonly string[] },
): Promise<string | null> {
  const [{ connectNode }, { loadKeys }] = await Promise.all([
    import('../../cluster/transport/dial.ts'),
    import('../../cluster/certificates/pki.ts'),
  ]);
  const asked = connectNode(node, loadKeys(paths)).clusterStatus();
  return asked.then(
    () => null,
    (error: Error) => `its agent does not answer there (${error.message})`,
  );
}

/** Waits for the engines on these servers to give up an address of `node`. Returns the mirrors that have not. */
async function mirrorsLeftOn(
  former: string,
  node: string,
  servers: readonly string[],
  client: AgentClient,
): Promise<string[]> {
  const untilMs = performance.now() + followMs;
  for (;;) {
    const all = await Promise.all(servers.map((name) => client.onNode(name).modules()));
    const left = all.flatMap((modules, index) =>
      modules.flatMap(({ name, replica }) => {
        // An engine that has not started yet will take its addresses from the new cluster.xml.
        if (replica === null || Object.keys(replica.engine).length === 0) return [];
        const used = addressesInUse(replica.engine);
        const isConcerned = servers[index] === node || replica.peer === node;
        return (used?.includes(former) ?? isConcerned) ? [{ name, mayMove: used !== null }] : [];
      }),
    );
    if (!left.some(({ mayMove }) => mayMove) || performance.now() > untilMs)
      return [...new Set(left.map(({ name }) => name))];
    await delay(lookEveryMs);
  }
}
