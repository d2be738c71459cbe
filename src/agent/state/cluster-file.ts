/**
 * cluster.xml on this server. Administrators sometimes edit the file by hand, although `holdfast cluster config`
 * is the intended way. An error in it must not prevent a server from starting, and a different order of its
 * nodes must not change their identities. Therefore, the last valid file is kept with the state of this server.
 */
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { parseClusterConfig, readConfigText } from '../../config/cluster.ts';
import { withIdsOf } from '../../config/ids.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { replaceFile } from '../../system/durable.ts';
import type { Paths } from '../../system/paths.ts';

export interface LoadedCluster {
  readonly config: ClusterConfig;
  readonly xml: string;
  /** What is wrong with the file, if the previous one is used instead. */
  readonly refusal: HoldfastError | null;
}

/**
 * Throws HF-AGENT-002 if there is no file, even if one was in force before. Throws HF-CONFIG-… if
 * the file cannot be read or has errors, and there is no previous one. `formerIds` is as in newId.
 * `checkEdit` may refuse a valid file by rejecting with a HoldfastError.
 */
export async function loadCluster(
  paths: Paths,
  formerIds: readonly number[] = [],
  checkEdit?: (former: ClusterConfig, edited: ClusterConfig) => Promise<void>,
): Promise<LoadedCluster> {
  if (!existsSync(paths.clusterXml)) {
    throw new HoldfastError('HF-AGENT-002', { file: paths.clusterXml });
  }
  const former = formerCluster(paths);
  const read = readCluster(paths.clusterXml);
  if (read instanceof HoldfastError) {
    if (former === null) throw read;
    return { ...former, refusal: read };
  }
  const { text, config } = read;
  if (former !== null && former.xml !== text) {
    try {
      await checkEdit?.(former.config, config);
    } catch (refusal) {
      if (refusal instanceof HoldfastError) return { ...former, refusal };
      throw refusal;
    }
  }
  // Nodes that were removed are ignored, because an older version may have given their ids to other
  // nodes since.
  const nodes = former?.config.nodes.filter(({ name }) =>
    config.nodes.some((at) => at.name === name),
  );
  const xml = former === null ? text : withIdsOf(text, config, { nodes: nodes ?? [] }, formerIds);
  if (xml === text && former?.xml === text) return { config, xml, refusal: null };
  // A disk that cannot be written does not keep the server from starting. The next change is stored
  // again.
  await storeCluster(paths, xml).catch(() => undefined);
  return { config: parseClusterConfig(xml).config ?? config, xml, refusal: null };
}

/** Returns what `loadCluster` would put in force, without storing anything. Throws HF-CONFIG-…. */
export function clusterInForce(paths: Paths): ClusterConfig {
  const read = readCluster(paths.clusterXml);
  if (!(read instanceof HoldfastError)) return read.config;
  const former = formerCluster(paths);
  if (former === null) throw read;
  return former.config;
}

/** Returns the text and content of the file, or an error if it cannot be read or has errors. */
function readCluster(file: string): { text: string; config: ClusterConfig } | HoldfastError {
  try {
    const text = readConfigText(file);
    const { config, errors } = parseClusterConfig(text, { file });
    if (config !== null) return { text, config };
    return errors[0] ?? new HoldfastError('HF-AGENT-002', { file });
  } catch (error) {
    if (error instanceof HoldfastError) return error;
    throw error;
  }
}

/**
 * Makes the file durable. The copy is written first: after a crash in between, the older file is in
 * force and has the same ids.
 */
export async function storeCluster(paths: Paths, xml: string): Promise<void> {
  await mkdir(paths.state, { recursive: true });
  await replaceFile(paths.formerClusterXml, xml, 0o644);
  await replaceFile(paths.clusterXml, xml, 0o644);
}

function formerCluster({ formerClusterXml }: Paths): Omit<LoadedCluster, 'refusal'> | null {
  try {
    const xml = readConfigText(formerClusterXml);
    const { config } = parseClusterConfig(xml);
    return config === null ? null : { config, xml };
  } catch {
    return null; // The first start, or the first after an update.
  }
}
