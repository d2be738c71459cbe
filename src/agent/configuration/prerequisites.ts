/**
 * Finds out what a module needs on this server before its first start, so that people are told in advance rather than
 * by a script that fails. What is special about an application is known to its module, in bin/prerequisites.
 */
import { replicatedPathsOf } from '../../config/conflicts.ts';
import { join } from 'node:path';
import { arrivalOf } from '../../config/arrival.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { isVipOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { nearest } from '../../config/reach.ts';
import { isLinkLocal } from '../../config/values.ts';
import { scriptEnvironment } from '../../module/environment.ts';
import { moduleDirs } from '../../module/name.ts';
import { readUserconfig } from '../../module/package.ts';
import { type Finding, runPrerequisites } from '../../module/prerequisites.ts';
import { templateFolder } from '../../module/templates.ts';
import { checkProviderSecret } from '../../provider/credentials.ts';
import type { Configured, Entry } from '../installed/active-config.ts';
import type { Draft, Prepared, Prerequisite } from '../../contract/configuration.ts';
import type { lookAtDirectories, Place } from '../../machine/directories.ts';
import { tryFloat } from '../float/trial.ts';
import type { NodeParts } from '../node-parts.ts';
import { messageOf } from '../../errors.ts';

export interface PrerequisitePorts
  extends Pick<NodeParts, 'paths' | 'name' | 'fabric' | 'secretOf'> {
  readonly modules: ReadonlyMap<string, Entry>;
  readonly configured: Pick<Configured, 'parse'>;
}

/** How long another machine may take to answer for an address. */
const probeMs = 1000;
/** How long the disk of a replicated directory may take to answer. */
const diskMs = 20_000;

/**
 * Checks the prerequisites of a module, which need not be installed. With `doIt`, creates missing directories.
 * Finds nothing if the configuration has errors.
 */
export async function findPrerequisites(
  ports: PrerequisitePorts,
  module: string,
  draft: Draft,
  doIt: boolean,
): Promise<Prepared> {
  const { paths } = ports;
  const xml = draft.xml ?? (await readUserconfig(paths, module));
  const { config, errors } = ports.configured.parse(module, xml);
  if (draft.trial !== undefined) {
    if (config === null) throw errors[0];
    const devices = ports.fabric.link.devices();
    const prerequisites = await tryFloat(config, { paths, node: ports.name }, draft.trial, devices);
    return { prerequisites, shared: [], hasFiles: false };
  }
  if (config === null) return { prerequisites: [], shared: [], hasFiles: false };
  const dirs = replicatedPathsOf(config);
  const places = await lookAt(dirs, doIt);
  const [addresses, own] = await Promise.all([
    takenAddresses(ports, module, config),
    ownFindings(ports, module, config, draft),
  ]);
  return {
    prerequisites: [
      ...places.map(({ prerequisite }) => prerequisite),
      ...addresses,
      ...missingSecret(ports, config),
      ...own.found,
    ],
    shared: own.shared,
    hasFiles: places.some(({ hasFiles }) => hasFiles),
  };
}

const met = (text: string): Prerequisite => ({ state: 'met', text, command: '' });

/** Looks at the directories that will be replicated. Their disk may not respond. */
async function lookAt(dirs: readonly string[], doIt: boolean): Promise<readonly Place[]> {
  if (dirs.length === 0) return [];
  try {
    return await inSubprocess<typeof lookAtDirectories>('directories', { dirs, doIt }, diskMs);
  } catch (error) {
    const reason = messageOf(error);
    const text = `${dirs.join(', ')} cannot be examined: ${reason}.`;
    return [{ prerequisite: { state: 'missing', text, command: '' }, hasFiles: false }];
  }
}

/** Asks the network who has the virtual IPs, except those that this module already uses. */
async function takenAddresses(
  { fabric, modules }: PrerequisitePorts,
  module: string,
  config: ModuleConfig,
): Promise<readonly Prerequisite[]> {
  const present = modules.get(module)?.hosted?.config;
  const wanted = (config.vip?.interfaces ?? []).flatMap((named) =>
    (named.virtualInterface?.addrs ?? []).map(({ addr }) => ({ addr, named })),
  );
  const answers = wanted.map(async ({ addr, named }): Promise<readonly Prerequisite[]> => {
    if (present !== undefined && isVipOf(present, { addr, device: named.name ?? '' })) return [];
    // A balancer or a provider's gateway answers for it by right.
    if (arrivalOf(named) !== 'arp') return [];
    const own = fabric.link.addresses();
    const near = nearest(
      isLinkLocal(addr) ? own.filter((one) => one.device === named.name) : own,
      addr,
    );
    const device = near?.device ?? (config.float && named.cards[0]);
    // The review reports an address that is in no network of this server, or belongs to it.
    if (device === undefined || near?.addr === addr) return [];
    const mac = await fabric.link.probe(device, addr, probeMs).catch(() => null);
    if (mac === null) return [met(`No machine answers for ${addr}.`)];
    const text = `${addr} belongs to another machine, with the MAC address ${mac}. Choose a free address.`;
    return [{ state: 'missing', text, command: '' }];
  });
  return (await Promise.all(answers)).flat();
}

function missingSecret(
  { secretOf }: PrerequisitePorts,
  { provider }: ModuleConfig,
): Prerequisite[] {
  if (!provider?.secret) return [];
  const { type, secret } = provider;
  try {
    checkProviderSecret(type, secret, secretOf?.(secret) ?? null);
    return [];
  } catch (error) {
    const text = `The virtual IP could not be moved, because ${messageOf(error)}.`;
    return [{ state: 'missing', text, command: `holdfast secret ${secret}` }];
  }
}

/** Runs bin/prerequisites of the ready-made or the installed module, if there is one. */
async function ownFindings(
  { paths, name: node, modules }: PrerequisitePorts,
  module: string,
  config: ModuleConfig,
  { template }: Draft,
): Promise<Finding> {
  const installed = moduleDirs(paths, module);
  if (template === null && !modules.has(module)) return { found: [], shared: [] };
  const root = template === null ? installed.root : templateFolder(template);
  const vars = config.user?.vars ?? {};
  return runPrerequisites(join(root, 'bin'), {
    ...scriptEnvironment(paths, { name: module, node, vars }, 'STOP'),
    SAFEUSERBIN: join(root, 'bin'),
    SAFEUSERCONF: join(root, 'conf'),
  });
}
