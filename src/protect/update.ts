/**
 * Gives real requests to a module that `protect` made without them. They must be tried on the
 * running application, and all servers need the same ones, so each asks the first that serves.
 */
import { listedUnits } from '../checkers/listed-units.ts';
import { serves } from '../agent/policy/condition.ts';
import { lacksRequests, protectComments } from '../agent/templates/history.ts';
import { presetsOfModule } from '../agent/templates/preset-update.ts';
import { scriptOf } from '../agent/templates/service-module.ts';
import type { Servers } from '../cluster/modules/cluster-modules.ts';
import { mergeConfig } from '../config/merge.ts';
import type { ModuleConfig } from '../config/model.ts';
import { parseModuleConfig } from '../config/module.ts';
import { element, type Lines, unlessEmpty, userconfigFile } from '../config/xml-writer.ts';
import type { Agent } from '../contract/agent.ts';
import type { Amendment } from '../contract/module-update.ts';
import { HoldfastError } from '../errors.ts';
import { moduleDirs } from '../module/name.ts';
import type { Paths } from '../system/paths.ts';
import { gateXml, monitorsXml, plainGateXml } from './checks-xml.ts';
import { type Checks, chooseChecks } from './checks.ts';
import { readUnits } from './commands.ts';
import { portsOf } from './ports.ts';
import { workersOf } from './units.ts';

async function inForce(agent: Agent, name: string) {
  const xml = (await agent.storedConfig(name)).inForce ?? '';
  return { xml, config: parseModuleConfig(xml, { name, cluster: agent.cluster().config }).config };
}

/** Returns null unless the module serves on this server. Throws HF-PROTECT-041. */
export async function checksHere(agent: Agent, paths: Paths, name: string): Promise<Checks | null> {
  const status = agent.status().modules.find((one) => one.name === name);
  const config =
    status !== undefined && serves(status) ? (await inForce(agent, name)).config : null;
  if (config === null) return null;
  const services = await agent.processes();
  const listed = await readUnits(listedUnits(config));
  const ports = await portsOf([...listed, ...(await workersOf(listed))], services, []);
  const mainPort = Number(config.user?.vars['PORT']) || undefined;
  // The port of a container belongs to no unit.
  if (mainPort !== undefined && ports.every(({ port }) => port !== mainPort))
    ports.push({ protocol: 'tcp', port: mainPort, addrs: ['0.0.0.0'] });
  const app = {
    ...{ ports, mainPort, units: listed.map(({ id }) => id) },
    presets: await presetsOfModule(moduleDirs(paths, name).root),
    // Any port but the lowest was the user's choice.
    port: ports[0]?.port === mainPort ? undefined : mainPort,
  };
  const { gate, monitors, refusals } = await chooseChecks(app, services);
  if (refusals[0] !== undefined) throw refusals[0];
  return { gate, monitors };
}

/** Returns a userconfig.xml with these checks. A gate that does more than connect stays. */
export function withChecks(xml: string, { ready, service }: ModuleConfig, checks: Checks): string {
  const { gate, monitors } = checks;
  const isFarm = service.mode === 'farm';
  const file = (comment: string, gateLines: Lines, monitorLines: Lines): string =>
    userconfigFile(
      comment,
      element(
        'service',
        {},
        unlessEmpty(element(isFarm ? 'farm' : 'heart', {}, gateLines)),
        unlessEmpty(element('check', {}, monitorLines)),
      ),
    );
  const [former, present] =
    ready?.kind === 'tcp' && gate !== null
      ? [plainGateXml({ addr: ready.addr, port: ready.port }), gateXml(gate, isFarm)]
      : [[], []];
  const isBeside =
    present.length === 0 && gate?.kind === 'script' && scriptOf(gate) !== ready?.path;
  const added = monitorsXml(isBeside ? [gate, ...monitors] : monitors);
  const { withoutRequests, withRequests } = protectComments;
  const merged = mergeConfig(file('', former, []), xml, file('', present, added));
  return merged?.xml.replace(withoutRequests, withRequests) ?? xml;
}

/**
 * Returns what an update does to a module's userconfig.xml besides following its template. Nothing
 * changes while the module serves nowhere.
 */
export async function amendmentFor(
  { agent, cluster }: Servers,
  paths: Paths,
  name: string,
): Promise<Amendment | undefined> {
  const { xml, config } = await inForce(agent, name);
  if (config === null || !lacksRequests(xml)) return undefined;
  const askFor = async (node: string): Promise<Checks | null> => {
    if (node === agent.node) return checksHere(agent, paths, name);
    const call = { method: 'POST', path: '/protect/checks', json: { module: name } } as const;
    return (await cluster.client(node).ask<{ checks: Checks | null }>(call)).checks;
  };
  for (const { node } of agent.status().peers.filter(({ connected }) => connected)) {
    const checks = await askFor(node).catch((error: unknown) => {
      // A server of an earlier version does not know the question.
      if (error instanceof HoldfastError && error.code === 'HF-API-003') return null;
      throw error;
    });
    if (checks !== null) return (text) => withChecks(text, config, checks);
  }
  return undefined;
}
