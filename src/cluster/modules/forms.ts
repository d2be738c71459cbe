/** Builds the answers with which a person fills in the configuration of a module. */
import { BlockList, isIPv6 } from 'node:net';
import {
  fillMacros,
  type MacroField,
  macroFields,
  macroFinder,
  modeOf,
  networkChoices,
} from '../../config/form.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { elementsIn, spell, valueIn } from '../../config/spelling.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import type { Agent, ConfigReview } from '../../contract/agent.ts';
import {
  firstSentence,
  readTemplate,
  type TemplateFiles,
  templateNames,
} from '../../module/templates.ts';
import type {
  FilledForm,
  FormerConfiguration,
  FormField,
  ModuleConfiguration,
  Template,
} from '../../contract/answers/configuration.ts';
import { ownInterfaces } from '../../system/own-interfaces.ts';

type Reviewer = Pick<Agent, 'cluster' | 'reviewConfig' | 'storedConfig'>;

/** Returns the configuration of an installed module. */
export async function moduleConfiguration(
  agent: Reviewer,
  module: string,
): Promise<ModuleConfiguration> {
  const { xml, inForce, versions } = await agent.storedConfig(module);
  const review = await agent.reviewConfig(module, xml);
  const former = versions.map(({ id, wallMs, by }): FormerConfiguration => ({ id, wallMs, by }));
  return {
    ...withReview(agent.cluster().config, xml, review),
    versions: former,
    isApplied: xml === inForce,
  };
}

/** Returns a former configuration of a module. Throws HF-MODULE-033. */
export async function formerConfiguration(
  agent: Reviewer,
  module: string,
  id: string,
): Promise<FormerConfiguration & { readonly xml: string }> {
  const { versions } = await agent.storedConfig(module);
  const found = versions.find((version) => version.id === id);
  if (found === undefined) {
    throw new HoldfastError('HF-MODULE-033', { name: module, id: id.slice(0, 64) });
  }
  return found;
}

/** Replaces the values of macros in a text, and reviews the result for a module, which need not exist. */
export async function fillForm(
  agent: Reviewer,
  module: string,
  text: string,
  values: Readonly<Record<string, string>>,
): Promise<FilledForm> {
  const { xml, refused } = fillMacros(text, values);
  const review = await agent.reviewConfig(module, xml, true);
  const filled = withReview(agent.cluster().config, xml, review);
  const form = filled.form.map((field) => {
    if (!refused.includes(field.name)) return field;
    const error = new HoldfastError('HF-CONFIG-169', { name: field.name }).toRecord();
    return { ...field, errors: [error, ...field.errors] };
  });
  return { ...filled, form };
}

/** Returns the ready-made modules, with what fits this cluster already filled in. */
export async function templates(cluster: ClusterConfig): Promise<readonly Template[]> {
  const found: Template[] = [];
  for (const name of await templateNames()) {
    // Each takes some milliseconds. The agent does its other work while it waits for the next file.
    // oxlint-disable-next-line no-await-in-loop
    found.push(templateFor(cluster, await readTemplate(name)));
  }
  return found;
}

export function templateFor(cluster: ClusterConfig, files: TemplateFiles): Template {
  const { name, readme } = files;
  const xml = preparedTemplate(cluster, files.xml);
  const { form } = withReview(cluster, xml, { errors: [], warnings: [] });
  const title = firstSentence(readme);
  return { name, mode: modeOf(xml), title, readme, xml, form };
}

/**
 * Removes the examples of addresses, because one of them could be valid here and belong to somebody, and chooses a
 * network that exists: for a mirror, the best one for its replication.
 */
export function preparedTemplate(cluster: ClusterConfig, xml: string): string {
  const networks = networkChoices(cluster);
  const values = macroFields(xml).flatMap(({ name, kind, value }) => {
    if (kind === 'address') return [[name, '']];
    const isOpen = kind === 'network' && (modeOf(xml) === 'mirror' || !networks.includes(value));
    return isOpen && networks[0] !== undefined ? [[name, networks[0]]] : [];
  });
  return fillMacros(xml, Object.fromEntries(values) as Record<string, string>).xml;
}

/** Gives each field its part of a review. */
function withReview(
  cluster: ClusterConfig,
  xml: string,
  { errors, warnings }: ConfigReview,
): FilledForm {
  const macrosAt = macroFinder(xml);
  const sorted = (records: readonly ErrorRecord[]) =>
    records.map((record) => ({ record, names: macrosAt(record) }));
  const [wrong, doubtful] = [sorted(errors), sorted(warnings)];
  const of = (list: typeof wrong, name: string): readonly ErrorRecord[] =>
    list.filter(({ names }) => names.includes(name)).map(({ record }) => record);
  const rest = (list: typeof wrong): readonly ErrorRecord[] =>
    list.filter(({ names }) => names.length === 0).map(({ record }) => record);
  const fields = macroFields(xml);
  const isNearby = fields.length > 0 && usesArp(xml);
  const form = fields.map(
    ({ allowed, ...field }): FormField => ({
      ...field,
      suggestions:
        field.kind === 'network'
          ? networkChoices(cluster, clientNetworks(cluster, fields))
          : allowed,
      need: isNearby ? needOf(cluster, field) : '',
      errors: of(wrong, field.name),
      warnings: [...of(doubtful, field.name), ...doubtsOf(field)],
    }),
  );
  return { xml, form, errors: rest(wrong), warnings: rest(doubtful) };
}

/** Returns the networks whose subnet, as this server knows it, contains one of the module's addresses. */
function clientNetworks({ lans }: ClusterConfig, fields: readonly MacroField[]): readonly string[] {
  const familyOf = (addr: string) => (isIPv6(addr) ? 'ipv6' : 'ipv4');
  const neighbours = Object.values(ownInterfaces())
    .flatMap((own) => own ?? [])
    .filter(({ address, cidr }) => {
      const subnet = new BlockList();
      if (cidr !== null) subnet.addSubnet(address, Number(cidr.split('/')[1]), familyOf(address));
      return fields.some(
        ({ kind, value }) => kind === 'address' && subnet.check(value, familyOf(value)),
      );
    })
    .map(({ address }) => address);
  return lans
    .filter(({ nodes }) => nodes.some(({ laddr }) => neighbours.includes(laddr)))
    .map(({ name }) => name);
}

/**
 * Only scripts read some ports, so nothing else checks them. This is a warning, because a module may have a macro of
 * its own whose name merely looks like a port.
 */
function doubtsOf({ kind, value }: Pick<MacroField, 'kind' | 'value'>): readonly ErrorRecord[] {
  const isPort = /^\d{1,5}$/.test(value) && Number(value) >= 1 && Number(value) <= 65_535;
  if (kind !== 'port' || isPort || value === '' || value.includes('%')) return [];
  const wanted = 'a port number from 1 to 65535';
  const about = { attribute: 'value', value, element: 'macro', origin: '', wanted };
  return [new HoldfastError('HF-CONFIG-016', about).toRecord()];
}

const usesArp = (xml: string): boolean =>
  elementsIn(spell(xml), 'interface').every((one) => (valueIn(one, 'arrival') ?? 'arp') === 'arp');

/** A free address is never guessed: one that is silent now may belong to a machine that is switched off. */
function needOf({ lans }: ClusterConfig, { kind }: Pick<MacroField, 'kind'>): string {
  if (kind !== 'address') return '';
  const [first, ...others] = lans.map(({ name, nodes }) => {
    return `${name} (the servers have ${nodes.map(({ addr }) => addr).join(', ')})`;
  });
  if (first === undefined) return '';
  const where = [first, ...others].join(', or from ');
  return `Choose it from ${where}. No machine may have it, not even one that is switched off; ask whoever assigns addresses there.`;
}
