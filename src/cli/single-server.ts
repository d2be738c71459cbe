/** Prepares a server that belongs to no cluster for `holdfast watch`: a cluster of its own, and the agent. */
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { HoldfastError } from '../errors.ts';
import { needFittingNode } from '../native/bound.ts';
import { agentRuns, startAgentUnit } from './agent-unit.ts';
import type { Io } from './io.ts';
import { ownInterfaces } from '../system/own-interfaces.ts';

/**
 * Makes this server the only one of a new cluster and starts the agent, unless it belongs to a cluster already.
 * Returns a sentence for each thing that was done. Throws HF-CLI-033 if the agent does not run afterwards.
 */
export async function prepareServer(io: Io): Promise<readonly string[]> {
  const done: string[] = [];
  if (!existsSync(io.paths.clusterXml)) {
    needFittingNode();
    const { clusterInit } = await import('../cluster/membership/join.ts');
    const node = hostname().replace(/\..*/, '');
    const addr = mainAddress();
    await clusterInit({ node, lans: [{ name: 'default', addr }], paths: io.paths });
    done.push(`this server is ${node} (${addr}), the only one of a new cluster`);
    // If it does not start, the error below says so.
    if (await startAgentUnit(io).catch(() => false)) done.push(agentRuns);
  }
  try {
    await io.connect().status();
  } catch (error) {
    if (!(error instanceof HoldfastError) || error.code !== 'HF-API-010') throw error;
    for (const text of done) io.err(`${text}\n`);
    throw new HoldfastError('HF-CLI-033', { reason: error.message }, null, error);
  }
  return done;
}

/** Returns the address at which another server would reach this one: that of the device with the default route. */
function mainAddress(): string {
  const devices = ownInterfaces();
  const usable = Object.entries(devices).flatMap(([name, list = []]) =>
    list
      .filter(({ internal, address }) => !internal && !address.toLowerCase().startsWith('fe80:'))
      .map(({ address, family }) => ({ name, address, family })),
  );
  const device = defaultDevice();
  const ranked = usable.toSorted(
    (a, b) =>
      Number(b.name === device) - Number(a.name === device) || a.family.localeCompare(b.family),
  );
  return ranked[0]?.address ?? '127.0.0.1';
}

/** Reads /proc/net/route. */
function defaultDevice(): string | null {
  const routes = readFileSync('/proc/net/route', 'utf8')
    .split('\n')
    .slice(1)
    .map((line) => line.split('\t'))
    .filter(([, destination, , , , , , mask]) => destination === '00000000' && mask === '00000000')
    .toSorted((a, b) => Number(a[6]) - Number(b[6]));
  return routes[0]?.[0] ?? null;
}
