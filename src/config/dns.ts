/** Reads `<dns>` in userconfig.xml: the names that follow the primary of a mirror. */
import { posix } from 'node:path';
import { paths, pathsBelow } from '../system/paths.ts';
import type { DnsConfig, DnsName } from './dns-model.ts';
import { childOf, childrenOf, type Fields } from './fields.ts';
import type { ClusterConfig } from './model.ts';
import { hostName, parseAddress, whyNotAddress, whyNotHost } from './values.ts';
import type { Element } from './xml.ts';

/** DNS allows 253 characters, and the record with the epoch has "_holdfast." before the name. */
const nameMax = 243;

/** Returns null if there is no `<dns>`. `servers` are the ids of all servers that can become primary. */
export function readDns(
  service: Element,
  servers: readonly number[],
  fields: Fields,
  cluster: ClusterConfig,
): DnsConfig | null {
  const element = childOf(service, 'dns');
  if (element === undefined) return null;
  const zone = readName(element, 'zone', fields);
  const nodes = cluster.nodes.filter(({ id }) => servers.includes(id)).map(({ name }) => name);
  const lines = new Map<string, number>();
  const names = childrenOf(element, 'record').flatMap((record): DnsName[] => {
    const name = zone === null ? null : fullName(record, zone, fields);
    if (name === null) return [];
    const first = lines.get(name);
    if (first === undefined) lines.set(name, record.line);
    else fields.problems.error('HF-CONFIG-068', record.line, { element: 'record', name, first });
    return [{ name, addresses: readAddresses(record, name, nodes, fields) }];
  });
  return {
    zone: zone ?? '',
    servers: readServers(element, fields),
    port: fields.int(element, 'port'),
    keyFile: readKeyFile(element, fields),
    ttlS: fields.msWithin(element, 'ttl', [0, '0'], [86_400_000, '1d']) / 1000,
    timeoutMs: fields.msWithin(element, 'timeout', [100, '100ms'], [60_000, '1m']),
    names,
  };
}

/** Returns a name in lower case and without a final dot. Reports an error and returns null if it is none. */
function readName(element: Element, attribute: string, fields: Fields): string | null {
  const value = fields.text(element, attribute);
  const name = hostName(value)?.replace(/\.$/, '') ?? null;
  if (name === null && !fields.bad(element)) notAName(element, attribute, fields);
  return name;
}

function notAName(element: Element, attribute: string, fields: Fields): void {
  const values = { attribute, element: element.name, value: fields.text(element, attribute) };
  fields.problems.error('HF-CONFIG-240', fields.line(element, attribute), values);
}

/** A name without any dot is relative to the zone, and "@" is the zone itself, as in zone files. */
function fullName(record: Element, zone: string, fields: Fields): string | null {
  const written = fields.text(record, 'name');
  const given = written === '@' ? zone : readName(record, 'name', fields);
  if (given === null) return null;
  const name = written === '@' || written.includes('.') ? given : `${given}.${zone}`;
  if (name.length > nameMax) notAName(record, 'name', fields);
  else if (name === zone || name.endsWith(`.${zone}`)) return name;
  else fields.problems.error('HF-CONFIG-241', fields.line(record, 'name'), { name, zone });
  return null;
}

function readAddresses(
  record: Element,
  name: string,
  nodes: readonly string[],
  fields: Fields,
): DnsName['addresses'] {
  // The mirror's network is wrong, which has been reported.
  if (nodes.length === 0) return [];
  const without = new Set(nodes);
  let isUnderstood = true;
  const addresses = childrenOf(record, 'address').flatMap((element) => {
    const node = fields.text(element, 'node');
    without.delete(node);
    if (!nodes.includes(node)) {
      isUnderstood = false;
      const values = { node, allowed: nodes.join(', ') };
      if (!fields.bad(element)) {
        fields.problems.error('HF-CONFIG-242', fields.line(element, 'node'), values);
      }
    }
    const addr = fields.address(element, 'addr')?.text;
    return addr === undefined ? [] : [{ node, addr }];
  });
  for (const node of isUnderstood ? without : []) {
    fields.problems.error('HF-CONFIG-243', record.line, { name, node });
  }
  return addresses;
}

function readServers(element: Element, fields: Fields): readonly string[] {
  if (fields.bad(element)) return [];
  const [first = '', ...more] = fields.text(element, 'server').split(/[ ,;]+/);
  const servers = [first, ...more.filter((word) => word !== '')].flatMap((value) => {
    const address = parseAddress(value);
    const reason = address === null ? null : whyNotHost(address);
    if (address !== null && reason === null) return [address.text];
    const cause = reason === null ? whyNotAddress(value) : `: ${reason}`;
    fields.problems.error('HF-CONFIG-245', fields.line(element, 'server'), { value, cause });
    return [];
  });
  return [...new Set(servers)];
}

function readKeyFile(element: Element, fields: Fields): string {
  const file = posix.normalize(fields.text(element, 'key'));
  if ([paths(), pathsBelow('/')].some(({ modules }) => file.startsWith(`${modules}/`))) {
    fields.problems.error('HF-CONFIG-244', fields.line(element, 'key'), { file });
  }
  return file;
}
