import { isIP } from 'node:net';
import type { Fields } from './fields.ts';
import type { ArbiterConfig, ClusterNode } from './model.ts';
import type { Element } from './xml.ts';

/** The default TCP port of a witness. */
export const witnessPort = 9530;
/** An etcd cluster has 3 or 5 members, so a longer list is a mistake. */
const endpointsMax = 9;

type Type = ArbiterConfig['type'];

/** The attributes of each type: first the required ones, then the optional ones. */
const attributes: Readonly<Record<Type, readonly [readonly string[], readonly string[]]>> = {
  operator: [[], []],
  static: [['node'], []],
  witness: [['name', 'addr'], ['port']],
  etcd: [['endpoints'], ['prefix', 'ca', 'cert', 'key']],
  bucket: [['url'], ['region', 'secret', 'ca']],
  directory: [['path'], []],
  fence: [['path'], ['delay', 'timeout']],
};

const types = Object.keys(attributes) as [Type, ...Type[]];

/**
 * Reads `<arbiter>`. Returns null if the element is invalid; every error is reported. `nodeAt`
 * returns the node that has an address.
 */
export function readArbiter(
  element: Element,
  fields: Fields,
  nodes: readonly ClusterNode[],
  nodeAt: (addr: string) => string | undefined,
): ArbiterConfig | null {
  const type = fields.oneOf(element, 'type', types);
  if (!checkAttributes(element, fields, type)) return null;
  switch (type) {
    case 'operator':
      return { type };
    case 'static':
      return readStatic(element, fields, nodes);
    case 'witness':
      return readWitness(element, fields, nodes, nodeAt);
    case 'etcd':
      return readEtcd(element, fields);
    case 'bucket':
      return readBucket(element, fields, nodeAt);
    case 'fence':
      return readFence(element, fields, nodes);
    case 'directory': {
      const path = absolute(element, fields, 'path');
      return path === null ? null : { type, path };
    }
  }
}

function checkAttributes(element: Element, fields: Fields, type: Type): boolean {
  const [needed, allowed] = attributes[type];
  let isGood = true;
  for (const attribute of needed) {
    if (fields.given(element, attribute)) continue;
    isGood = false;
    fields.problems.error('HF-CONFIG-130', element.line, { type, attribute });
  }
  const known = ['type', ...needed, ...allowed];
  for (const [attribute, { given, line }] of element.attributes) {
    if (!given || known.includes(attribute) || attribute.includes(':')) continue;
    isGood = false;
    const values = { type, attribute, allowed: known.slice(1).join(', ') || 'nothing more' };
    fields.problems.error('HF-CONFIG-131', line, values);
  }
  return isGood;
}

function readStatic(
  element: Element,
  fields: Fields,
  nodes: readonly ClusterNode[],
): ArbiterConfig | null {
  const name = fields.text(element, 'node');
  const node = nodes.find((one) => one.name === name);
  if (node !== undefined) return { type: 'static', node: node.id };
  fields.problems.error('HF-CONFIG-134', fields.line(element, 'node'), { name });
  return null;
}

function readFence(
  element: Element,
  fields: Fields,
  nodes: readonly ClusterNode[],
): ArbiterConfig | null {
  const path = absolute(element, fields, 'path');
  const [one, two, more] = nodes;
  if (one === undefined || two === undefined || more !== undefined) {
    fields.problems.error('HF-CONFIG-137', element.line, { count: nodes.length });
    return null;
  }
  const delayMs = fields.msWithin(element, 'delay', [0, '0s'], [300_000, '5m']);
  const timeoutMs = fields.msWithin(element, 'timeout', [1000, '1s'], [600_000, '10m']);
  return path === null
    ? null
    : { type: 'fence', path, delayMs, timeoutMs, nodes: [one.id, two.id] };
}

function readWitness(
  element: Element,
  fields: Fields,
  nodes: readonly ClusterNode[],
  nodeAt: (addr: string) => string | undefined,
): ArbiterConfig | null {
  const name = fields.text(element, 'name');
  const addr = fields.address(element, 'addr');
  // A witness needs a name of its own, because its certificate contains the name.
  if (nodes.some((node) => node.name.toLowerCase() === name.toLowerCase())) {
    fields.problems.error('HF-CONFIG-135', fields.line(element, 'name'), { name });
    return null;
  }
  if (addr === null) return null;
  const node = nodeAt(addr.text);
  if (node !== undefined) {
    const values = { name, addr: addr.text, node };
    fields.problems.warning('HF-CONFIG-136', fields.line(element, 'addr'), values);
  }
  return { type: 'witness', name, addr: addr.text, port: fields.int(element, 'port') };
}

function readEtcd(element: Element, fields: Fields): ArbiterConfig | null {
  const problem = (attribute: string, value: string) => {
    const values = { attribute, value };
    fields.problems.error('HF-CONFIG-132', fields.line(element, attribute), values);
  };
  const texts = fields.text(element, 'endpoints').split(' ');
  const endpoints = texts.map(endpointOf);
  const bad = texts.find((_, index) => endpoints[index] === null);
  const isTooMany = texts.length > endpointsMax || new Set(texts).size < texts.length;
  if (bad !== undefined || isTooMany) {
    problem('endpoints', bad ?? texts.join(' '));
    return null;
  }
  const prefix = fields.text(element, 'prefix');
  if (!/^\/[\x21-\x7e]{0,126}\/$/.test(prefix) && prefix !== '/') {
    problem('prefix', prefix);
    return null;
  }
  const file = (name: string) =>
    fields.given(element, name) ? absolute(element, fields, name) : null;
  const [caFile, certFile, keyFile] = [file('ca'), file('cert'), file('key')];
  if ((certFile === null) !== (keyFile === null)) {
    const attribute = certFile === null ? 'cert' : 'key';
    fields.problems.error('HF-CONFIG-130', element.line, { type: 'etcd', attribute });
    return null;
  }
  return {
    type: 'etcd',
    endpoints: endpoints.filter((one) => one !== null),
    prefix,
    caFile,
    certFile,
    keyFile,
  };
}

/**
 * Normalises an endpoint such as `https://10.0.0.5:2379`. Host names are refused, so that a
 * takeover does not depend on DNS.
 */
function endpointOf(text: string): string | null {
  const parts = /^(https?):\/\/(?:\[([0-9a-fA-F:.]+)\]|([0-9.]+))(?::(\d{1,5}))?\/?$/.exec(text);
  if (parts === null) return null;
  const [, scheme, six, four, port = '2379'] = parts;
  const number = Number(port);
  if (number < 1 || number > 65_535) return null;
  if (six !== undefined) return isIP(six) === 6 ? `${scheme}://[${six}]:${number}` : null;
  return isIP(four ?? '') === 4 ? `${scheme}://${four}:${number}` : null;
}

function readBucket(
  element: Element,
  fields: Fields,
  nodeAt: (addr: string) => string | undefined,
): ArbiterConfig | null {
  const text = fields.text(element, 'url').trim();
  const line = fields.line(element, 'url');
  const reason = whyNoBucketUrl(text);
  if (reason !== null) {
    fields.problems.error('HF-CONFIG-550', line, { reason });
    return null;
  }
  const { origin, hostname, pathname } = new URL(text);
  const node = nodeAt(hostname.replace(/^\[|\]$/g, ''));
  if (node !== undefined) fields.problems.warning('HF-CONFIG-551', line, { node });
  const inName =
    /^(?:.*\.)?s3(?:-fips)?[.-](?:dualstack\.)?((?:[a-z]{2}|eusc)-[a-z\d-]+)\.(?!s3\.)[^.]+\./.exec(
      hostname,
    );
  return {
    type: 'bucket',
    url: origin + pathname.replace(/\/+/g, '/').replace(/\/$/, ''),
    region: fields.given(element, 'region')
      ? fields.text(element, 'region')
      : (inName?.[1] ?? 'us-east-1'),
    secret: fields.text(element, 'secret'),
    caFile: fields.given(element, 'ca') ? absolute(element, fields, 'ca') : null,
  };
}

/** The reason never quotes the URL, because a wrong one may contain credentials. */
function whyNoBucketUrl(text: string): string | null {
  if (!/^https?:\/\//i.test(text)) return 'it does not begin with https:// or http://';
  if (/[@?#]/.test(text)) return 'it contains credentials, a query or a fragment';
  if (!URL.canParse(text)) return 'its host or its port is not valid';
  const { hostname, pathname } = new URL(text);
  if (!/^[\w./-]{1,512}$/.test(pathname)) {
    return 'its path may only have up to 512 letters, digits, "/", ".", "_" and "-"';
  }
  const isAddress = isIP(hostname) !== 0 || hostname.startsWith('[');
  return isAddress && /^\/+$/.test(pathname) ? 'it names no bucket' : null;
}

function absolute(element: Element, fields: Fields, attribute: string): string | null {
  const value = fields.text(element, attribute);
  const parts = value.split('/');
  if (value.startsWith('/') && value.length > 1 && !parts.includes('..') && !parts.includes('.')) {
    return value.replace(/\/+$/, '');
  }
  fields.problems.error('HF-CONFIG-133', fields.line(element, attribute), { attribute, value });
  return null;
}

/** Returns the attributes of `<arbiter>` as `renderClusterXml` writes them. */
export function arbiterAttributes(
  arbiter: ArbiterConfig,
  nodes: readonly ClusterNode[],
): readonly (readonly [string, string | number | undefined])[] {
  const { type } = arbiter;
  switch (type) {
    case 'operator':
      return [['type', type]];
    case 'static':
      return [
        ['type', type],
        ['node', nodes.find((node) => node.id === arbiter.node)?.name],
      ];
    case 'witness':
      return [
        ['type', type],
        ['name', arbiter.name],
        ['addr', arbiter.addr],
        ['port', arbiter.port],
      ];
    case 'etcd':
      return [
        ['type', type],
        ['endpoints', arbiter.endpoints.join(' ')],
        ['prefix', arbiter.prefix],
        ['ca', arbiter.caFile ?? undefined],
        ['cert', arbiter.certFile ?? undefined],
        ['key', arbiter.keyFile ?? undefined],
      ];
    case 'bucket':
      return [
        ['type', type],
        ['url', arbiter.url],
        ['region', arbiter.region],
        ['secret', arbiter.secret],
        ['ca', arbiter.caFile ?? undefined],
      ];
    case 'fence':
      return [
        ['type', type],
        ['path', arbiter.path],
        ['delay', `${arbiter.delayMs}ms`],
        ['timeout', `${arbiter.timeoutMs}ms`],
      ];
    case 'directory':
      return [
        ['type', type],
        ['path', arbiter.path],
      ];
  }
}
