/**
 * Lets a server that is alone in its cluster follow its host name, if `cluster init` named it after that. The agent
 * calls this before it reads its keys and cluster.xml. Whenever it is interrupted, the next start completes it.
 */
import { hostname } from 'node:os';
import { join } from 'node:path';
import * as z from 'zod';
import { parseClusterConfig, readConfigText } from '../../config/cluster.ts';
import { withName } from '../../config/moved.ts';
import { storeCluster } from '../../agent/state/cluster-file.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { listModules, readUserconfig } from '../../module/package.ts';
import type { Paths } from '../../system/paths.ts';
import { writeDurable } from '../../system/durable.ts';
import {
  isNodeName,
  keyFiles,
  loadCa,
  loadKeys,
  renewRequest,
  signRequest,
} from '../certificates/pki.ts';

/** The host name at the last start. */
interface Known {
  readonly host: string;
}

const kind: StoreKind<Known> = {
  kind: 'host',
  version: 1,
  parse: (content) => z.object({ host: z.string() }).parse(content),
};

/** Returns the former name if the server has another one from now on, otherwise null. */
export async function followHostName(
  paths: Paths,
  host: string = hostname().replace(/\..*/, ''),
): Promise<string | null> {
  const { file, stored } = await DurableFile.open(join(paths.state, 'host.json'), kind);
  const former = stored.value?.host ?? host;
  if (stored.value !== null && former === host) return null;
  const isRenamed = former !== host && (await rename(paths, former, host));
  await file.write({ host });
  return isRenamed ? former : null;
}

async function rename(paths: Paths, former: string, host: string): Promise<boolean> {
  const xml = readConfigText(paths.clusterXml);
  const { config } = parseClusterConfig(xml);
  const [node, ...others] = config?.nodes ?? [];
  const names = [former, host];
  if (!isNodeName(host) || node === undefined || !names.includes(node.name)) return false;
  // An arbiter may be the server itself, by its name.
  if (others.length > 0 || config?.arbiter !== null) return false;
  const ca = loadCa(paths);
  const keys = loadKeys(paths);
  if (ca === null || !names.includes(keys.node) || (await isMentioned(paths, former))) return false;
  if (keys.node !== host) {
    const addrs = config.lans.flatMap(({ nodes }) => nodes.map(({ addr }) => addr));
    const request = await renewRequest(host, keys.key);
    writeDurable(keyFiles(paths).cert, await signRequest(ca, request, host, [...new Set(addrs)]));
  }
  await storeCluster(paths, withName(xml, former, host));
  return true;
}

/** Returns whether the configuration of a module may refer to the server by its name. */
async function isMentioned(paths: Paths, name: string): Promise<boolean> {
  const modules = await listModules(paths);
  const texts = await Promise.all(modules.map((module) => readUserconfig(paths, module)));
  return texts.some((text) => text.split(/[^\w.-]+/).includes(name));
}
