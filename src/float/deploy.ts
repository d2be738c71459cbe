/** Brings a module with floating addresses onto its servers, and removes it from them. */
import type { AgentClient } from '../client/client.ts';
import { ManyErrors } from '../cluster/modules/all-or-none.ts';
import { requestDeployment, throwErrors } from '../cluster/modules/deploy-request.ts';
import { poll } from '../cluster/modules/start-modes.ts';
import { servingLast } from '../cluster/modules/undo.ts';
import { expandMacros } from '../config/macros.ts';
import { Problems } from '../config/problems.ts';
import { changeValue, editXml, elementsIn, removeElements, spell } from '../config/spelling.ts';
import { parseAddress } from '../config/values.ts';
import { type Element, withXml } from '../config/xml.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import type { ModuleConfiguration } from '../contract/answers/configuration.ts';
import type { FloatStatus } from '../contract/float.ts';
import { type ErrorRecord, HoldfastError } from '../errors.ts';
import { readPackage } from '../module/package.ts';
import { writeZip, type ZipEntry } from '../module/zip.ts';
import { type ModuleFiles, userconfig } from './module.ts';

/** The command replaces only modules with this in a comment at the top of the file. */
export const ownMark = 'Written by `holdfast float`';

export interface Server {
  readonly node: string;
  readonly client: AgentClient;
  readonly modules: readonly ModuleStatus[];
}

/** What is to be done on one server. `restart` is an update that needs a stop. */
export interface Step extends Server {
  readonly action: 'none' | 'install' | 'update' | 'restart' | 'start' | 'remove';
  /** The archives of the module before and afterwards; null where it is not installed. */
  readonly former: Uint8Array | null;
  readonly next: Uint8Array | null;
  readonly warnings: readonly ErrorRecord[];
}

/** Returns the servers that answer. Rejects if one of the `needed` ones does not. */
export async function survey(
  agent: AgentClient,
  nodes: readonly string[],
  needed: readonly string[],
): Promise<readonly Server[]> {
  const answers = nodes.map(async (node) => {
    const client = agent.onNode(node);
    try {
      return [{ node, client, modules: await client.modules() }];
    } catch (error) {
      if (needed.includes(node)) throw error;
      return [];
    }
  });
  return (await Promise.all(answers)).flat();
}

const statusOn = ({ modules }: Server, module: string) =>
  modules.find(({ name }) => name === module);
const ranOn = (server: Server, module: string): boolean =>
  (statusOn(server, module)?.state ?? 'STOP') !== 'STOP';
const configuration = ({ client }: Server, module: string) =>
  client.ask<ModuleConfiguration>({ method: 'GET', path: `/modules/${module}/config` });

/** Returns the virtual IPs of a userconfig.xml in their standard form, even if it has errors. */
function addressesIn(xml: string): readonly string[] {
  const problems = new Problems('userconfig.xml');
  const below = ({ name, attributes, children }: Element): readonly string[] => {
    if (name !== 'virtual_addr') return children.flatMap(below);
    const address = parseAddress(attributes.get('addr')?.value.trim() ?? '');
    return address === null ? [] : [address.text];
  };
  const found = withXml(xml, 'safe', problems, (file) => {
    expandMacros(file, process.env, problems);
    return below(file.root);
  });
  return found ?? [];
}

const isOwn = (xml: string): boolean => spell(xml).children[0]?.lead.includes(ownMark) ?? false;

const withoutAddresses = (xml: string): string =>
  editXml(xml, (file) => {
    removeElements(file, ({ name }) => ['float', 'vip', 'provider'].includes(name));
    for (const service of elementsIn(file, 'service')) changeValue(service, 'mode', () => 'light');
  });

/** Returns the module in which one of these addresses floats, or null. */
export async function moduleWith(
  servers: readonly Server[],
  addrs: readonly string[],
): Promise<string | null> {
  for (const server of servers) {
    for (const { name } of server.modules.filter(({ float }) => float !== undefined)) {
      const { xml } = await configuration(server, name);
      if (addressesIn(xml).some((addr) => addrs.includes(addr))) return name;
    }
  }
  return null;
}

/** Asks every server what the module would need, and changes nothing. Rejects if one would refuse it. */
export async function plan(
  servers: readonly Server[],
  wanted: readonly string[],
  module: string,
  files: ModuleFiles,
): Promise<readonly Step[]> {
  const xml = files[userconfig];
  const steps = servers.map(async (server): Promise<Step> => {
    const { node, client } = server;
    const present =
      statusOn(server, module) === undefined ? null : await configuration(server, module);
    if (present !== null && !isOwn(present.xml))
      throw new HoldfastError('HF-FLOAT-002', { module, node });
    const former = present === null ? null : await client.packageModule(module);
    const step = { ...server, former, next: null, warnings: [] };
    if (!wanted.includes(node)) return { ...step, action: former === null ? 'none' : 'remove' };
    const entries = former === null ? [] : readPackage(module, former);
    if (present?.isApplied === true && contains(entries, files)) {
      return { ...step, next: former, action: ranOn(server, module) ? 'none' : 'start' };
    }
    const review = await client.reviewConfig(module, xml, true);
    const errors = review.errors.filter(({ code }) => code !== 'HF-AGENT-006');
    const astray = review.warnings
      .filter(({ code }) => code === 'HF-CONFIG-141')
      .map(({ message }) => new HoldfastError('HF-FLOAT-008', { reason: message }).toRecord());
    // The lines of a file that the user has not seen would not help.
    const placed = (records: readonly ErrorRecord[]) =>
      records.map(({ code, message, hint }) => ({ code, message: `on ${node}: ${message}`, hint }));
    if (errors.length + astray.length > 0) throw new ManyErrors(placed([...errors, ...astray]));
    const isJoining = former === null && servers.some((one) => ranOn(one, module));
    const advice = await prerequisites(server, module, xml, isJoining);
    const change = review.errors.length > 0 ? 'restart' : 'update';
    return {
      ...step,
      action: former === null ? 'install' : change,
      next: archiveOf(entries, files),
      warnings: [...placed(review.warnings), ...advice],
    };
  });
  const refusals = (await Promise.allSettled(steps)).flatMap((one) =>
    one.status === 'rejected' && one.reason instanceof ManyErrors ? one.reason.records : [],
  );
  if (refusals.length > 0) throw new ManyErrors(refusals);
  return Promise.all(steps);
}

/** Returns advice, and rejects if something is missing. */
async function prerequisites(
  { node, client }: Server,
  module: string,
  xml: string,
  isJoining: boolean,
): Promise<readonly ErrorRecord[]> {
  // A server that joins would take the holder for a stranger, so it is not asked about the addresses.
  const draft = isJoining ? withoutAddresses(xml) : xml;
  const found = await client.prerequisites(module, { template: 'float', xml: draft }, false);
  const records = (wanted: string) =>
    found.prerequisites
      .filter(({ state }) => state === wanted)
      .map(({ text, command }) => {
        const remedy =
          command === ''
            ? 'Correct this, and repeat the command. If keepalived still holds the address, stop it first.'
            : `Run \`${command}\` there.`;
        return new HoldfastError('HF-FLOAT-003', { node, reason: text, remedy }).toRecord();
      });
  if (records('missing').length > 0) throw new ManyErrors(records('missing'));
  return records('advice');
}

function contains(entries: readonly ZipEntry[], files: ModuleFiles): boolean {
  return Object.entries(files).every(([path, text]) =>
    entries.some(({ name, data }) => name === path && Buffer.from(text).equals(data)),
  );
}

/** Scripts that somebody has added to the module are kept. */
function archiveOf(present: readonly ZipEntry[], files: ModuleFiles): Uint8Array {
  const own = Object.entries(files).map(([name, text]) => ({
    name,
    directory: false,
    mode: 0o644,
    data: Buffer.from(text),
  }));
  const bin = { name: 'bin', directory: true, mode: 0o755, data: Buffer.alloc(0) };
  const kept = present.filter(({ name, directory }) => !directory && !Object.hasOwn(files, name));
  return writeZip([bin, ...kept, ...own]);
}

/** Performs the steps, whose order is that of preference. After a failure, it restores what was there. */
export async function apply(
  module: string,
  steps: readonly Step[],
  agent = steps[0]?.client,
): Promise<void> {
  const due = steps.filter(({ action }) => action !== 'none');
  if (agent === undefined || due.length === 0) return;
  const texts = due.map(({ next }) => next && Buffer.from(next).toString('base64'));
  const archives = [...new Set(texts)].filter((text) => text !== null);
  const { errors } = await requestDeployment(agent, module, {
    archives,
    servers: due.map(({ node }, at) => ({
      node,
      archive: texts[at] ? archives.indexOf(texts[at]) : null,
    })),
    start: 'float',
    replace: true,
    // Servers with different addresses must not run at the same time.
    stopFirst: due.some(({ action }) => action === 'restart'),
  });
  throwErrors(errors.map((error) => ({ ...error, code: ownCodes[error.code] ?? error.code })));
}

/** Scripts know these failures of `float` by other codes. */
const ownCodes: Partial<Record<string, ErrorRecord['code']>> = {
  'HF-SETUP-009': 'HF-CLI-037',
  'HF-SETUP-010': 'HF-FLOAT-007',
};

/** Returns the servers that had the module. Rejects with HF-FLOAT-006. */
export async function removeEverywhere(
  servers: readonly Server[],
  module: string,
): Promise<readonly string[]> {
  const having = servers.filter((server) => statusOn(server, module) !== undefined);
  if (having.some((server) => statusOn(server, module)?.float === undefined)) {
    throw new HoldfastError('HF-FLOAT-006', { module });
  }
  for (const { client } of servingLast(having, (server) => statusOn(server, module))) {
    await client.command(module, 'stop');
    await client.uninstallModule(module);
  }
  return having.map(({ node }) => node);
}

const isChecked = (float: FloatStatus | undefined): boolean =>
  float?.tracks.every(({ state }) => state !== 'init') ?? false;

/** Returns the status of each server, once they agree on a holder or all have a failed check. */
export function settled(
  servers: readonly Server[],
  module: string,
): Promise<readonly (FloatStatus | undefined)[]> {
  const hasFailed = (one: FloatStatus | undefined) =>
    one?.role === 'unfit' && one.tracks.some(({ state }) => state === 'down');
  return poll(
    () => Promise.all(servers.map(async ({ client }) => (await client.module(module)).float)),
    (all) =>
      all.every(
        (one) =>
          isChecked(one) &&
          one?.holder === all[0]?.holder &&
          (one?.role !== 'unfit' || hasFailed(one)),
      ) &&
      (all.some((one) => one?.role === 'holder') || all.every(hasFailed)),
  );
}
