/**
 * Gives hosts the files that `cluster init` and `cluster join` would leave there. Running these commands takes more
 * processor time than starting the agents. Every cluster still gets keys of its own.
 */
import { clusterInit } from '../cluster/membership/join.ts';
import { withNode } from '../cluster/membership/node-allocation.ts';
import {
  loadCa,
  loadKeys,
  makeRequest,
  signRequest,
  writeKeys,
} from '../cluster/certificates/pki.ts';
import { parseClusterConfig, renderClusterXml } from '../config/cluster.ts';
import type { ClusterConfig } from '../config/model.ts';
import { pathsBelow } from '../system/paths.ts';
import type { Host } from './host.ts';

const pathsOf = (host: Host) => pathsBelow(host.path('/'));

const placeOf = (host: Host) => ({
  node: host.name,
  lans: Array.from({ length: host.lab.summary().lans }, (_, lan) => ({
    name: `net${lan + 1}`,
    addr: host.address(lan),
  })),
});

/** The first host gets the key of the CA. No agent is started. */
export async function prepareCluster(
  hosts: readonly Host[],
  settings: Partial<ClusterConfig>,
): Promise<void> {
  const [first, ...others] = hosts;
  if (first === undefined) return;
  const paths = pathsOf(first);
  const { clusterXml } = await clusterInit({ ...placeOf(first), paths });
  const [keys, ca] = [loadKeys(paths), loadCa(paths)];
  let { config } = parseClusterConfig(clusterXml);
  if (config === null || ca === null) throw new Error('cluster init left no usable cluster');
  for (const host of others) {
    const { key, request } = await makeRequest(host.name);
    const newcomer = { ...placeOf(host), request, token: '', addrs: [] };
    const next = withNode(config, first.name, newcomer, null, []);
    const cert = await signRequest(ca, request, host.name, next.addrs);
    writeKeys(pathsOf(host), { ...keys, node: host.name, key, cert }, null);
    config = next.config;
  }
  const xml = renderClusterXml({ ...config, ...settings });
  for (const host of hosts) host.writeFile(pathsBelow('/').clusterXml, xml);
}
