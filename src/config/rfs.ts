/** Reads the part of userconfig.xml that defines which directories a mirror replicates, and how. */
import { posix } from 'node:path';
import { paths } from '../system/paths.ts';
import { whyNotEre } from './ere.ts';
import { childOf, childrenOf, type Fields } from './fields.ts';
import { hasArbiter, ignored, lanName } from './heart.ts';
import type {
  ClusterConfig,
  DistantConfig,
  HeartConfig,
  ReplicatedDir,
  RfsConfig,
  SkipPattern,
} from './model.ts';
import { suggestion } from './suggest.ts';
import { formatSize, parseSize } from './values.ts';
import { defaultStoreOf, directoriesMax, volumeBytes } from './volumes.ts';
import type { Element } from './xml.ts';

export { directoriesMax };
/**
 * Maximum number of patterns and paths for a directory. Each change is compared with all of them.
 */
export const patternsMax = 64;
/** Maximum number of distant copies of a module. The primary keeps a ring for each. */
export const distantMax = 4;

const mib = 1024 * 1024;
const ringBytes = { low: 8 * mib, high: 1024 * mib } as const;
const journalBytes = { low: 64 * mib, high: 64 * 1024 * mib } as const;

/**
 * Attributes that are accepted because SafeKit's files have them, with the reason why they have no
 * effect here.
 */
const withoutEffect: ReadonlyMap<string, string> = new Map([
  ['packetsize', 'a request is as large as the kernel makes it, up to 1 MiB'],
  ['nbremconn', 'one ordered stream carries all changes, and does not wait for each answer'],
  ['checktime', 'a separate process monitors the engine and restarts it'],
  ['checkintv', 'a separate process monitors the engine and restarts it'],
  ['mountoversuffix', 'the directory keeps its name: it is mounted over itself'],
  ['syncat', 'replication is always in real time'],
  ['syncdelta', 'which copy is newer is decided by epochs, never by the time of day'],
  ['scripts', 'no _rfs_* script is called'],
  ['iotimeout', 'it belongs to SafeKit for Windows'],
  ['roflags', 'it belongs to SafeKit for Windows'],
  ['allocthreshold', 'it belongs to SafeKit for Windows'],
  ['nfsbox_options', 'it belongs to SafeKit for Windows'],
  ...[
    'reipacketsize',
    'nbrei',
    'reitimeout',
    'reicommit',
    'reidetail',
    'ruzone_blocksize',
    'namespacepolicy',
  ].map((name) => [name, 'a resynchronisation sends what differs, at its own pace'] as const),
]);

/** Reads `<rfs>`. Returns null if there is none. `network` is the mirror's network. */
export function readRfs(
  service: Element,
  network: MirrorNetwork,
  fields: Fields,
  cluster: ClusterConfig,
): RfsConfig | null {
  const element = childOf(service, 'rfs');
  if (element === undefined) {
    // A manual mirror without replication would have nothing to do.
    if (!hasArbiter(cluster)) {
      fields.problems.error('HF-CONFIG-110', service.line, { element: 'rfs' });
    }
    return null;
  }
  for (const [attribute, reason] of withoutEffect) {
    if (fields.given(element, attribute)) ignored(element, attribute, reason, fields);
  }
  if (fields.given(element, 'acl') && !fields.on(element, 'acl')) {
    ignored(element, 'acl', 'access control lists are always replicated', fields);
  }
  const directories = readDirectories(element, fields);
  return {
    async: fields.oneOf(element, 'async', ['none', 'second']),
    ack: fields.oneOf(element, 'ack', ['fsync', 'strict']),
    ...(fields.on(element, 'export') ? { exported: true } : {}),
    ringBytes: sizeWithin(element, 'ring', ringBytes, fields),
    journalBytes: sizeWithin(element, 'journal', journalBytes, fields),
    sendTimeoutMs: fields.msWithin(element, 'sendtimeout', [1000, '1s'], [3_600_000, '1h']),
    lockTimeoutMs: fields.msWithin(element, 'locktimeout', [1000, '1s'], [3_600_000, '1h']),
    diskTimeoutMs: fields.msWithin(element, 'disktimeout', [0, '0'], [3_600_000, '1h']),
    resyncBytesPerS:
      (fields.given(element, 'reiallowedbw') ? fields.int(element, 'reiallowedbw') : 0) * 1024,
    port: fields.given(element, 'port') ? fields.int(element, 'port') : null,
    lan: network.lan,
    distant: readDistant(element, network.servers, fields, cluster),
    directories,
    ...(fields.given(element, 'journaldir') && {
      journalDir: readJournalDir(element, directories, fields),
    }),
  };
}

function readJournalDir(
  rfs: Element,
  directories: readonly ReplicatedDir[],
  fields: Fields,
): string {
  const value = posix.resolve('/', fields.text(rfs, 'journaldir'));
  const dir = directories.flatMap(pathsOf).find((one) => value === '/' || nested(one, value));
  if (dir !== undefined) {
    fields.problems.error('HF-CONFIG-139', fields.line(rfs, 'journaldir'), { value, dir });
  }
  return value;
}

/** Reads a number of bytes. Reports an error if it is out of bounds. */
export function sizeWithin(
  element: Element,
  attribute: string,
  bounds: { readonly low: number; readonly high: number },
  fields: Fields,
): number {
  const value = fields.text(element, attribute);
  const bytes = parseSize(value) ?? 0;
  if (bytes >= bounds.low && bytes <= bounds.high) return bytes;
  fields.problems.error('HF-CONFIG-072', fields.line(element, attribute), {
    attribute,
    element: element.name,
    value,
    low: formatSize(bounds.low),
    high: formatSize(bounds.high),
  });
  return bytes;
}

export interface MirrorNetwork {
  readonly lan: string;
  readonly servers: readonly number[];
}

/**
 * Returns the replication network, which by default is that of the first heartbeat, and the
 * mirror's two servers in the order of that network. They are the ones named in `<heart>`; if none
 * are named, the network must contain exactly two.
 */
export function readNetwork(
  service: Element,
  heart: HeartConfig,
  fields: Fields,
  cluster: ClusterConfig,
): MirrorNetwork {
  const rfs = childOf(service, 'rfs');
  const [flow, second] = childrenOf(rfs, 'flow');
  if (flow !== undefined && second !== undefined) {
    const reason = `only one is allowed, and line ${flow.line} has one`;
    const values = {
      element: 'flow',
      parent: 'rfs',
      reason,
      allowed: '<replicated>, <volume>, <distant>, one <flow>',
    };
    fields.problems.error('HF-CONFIG-011', second.line, values);
  }
  const marked = heart.heartbeats.find((one) => one.ident === 'flow');
  const chosen = marked ?? heart.heartbeats[0];
  let lan = chosen?.lan ?? null;
  let line = chosen?.line ?? service.line;
  if (flow !== undefined) {
    const named = lanName(flow, fields, cluster);
    fields.problems.warning('HF-CONFIG-116', flow.line);
    if (marked === undefined && named !== null) [lan, line] = [named, flow.line];
  }
  const present = cluster.lans.find((one) => one.name === lan)?.nodes.map((at) => at.node) ?? [];
  const named = readServers(childOf(service, 'heart'), fields, cluster);
  const servers = named === null ? present : present.filter((node) => named.ids.includes(node));
  if (lan === null) return { lan: '', servers };
  const [only, another] = cluster.nodes;
  if (only !== undefined && another === undefined) {
    fields.problems.error('HF-CONFIG-138', fields.line(service, 'mode'), { node: only.name });
    return { lan, servers };
  }
  if (named !== null && servers.length < named.ids.length) {
    const missing = named.ids
      .filter((id) => !present.includes(id))
      .flatMap((id) => cluster.nodes.find((node) => node.id === id)?.name ?? []);
    const values = { name: lan, missing: missing.join(' and ') };
    fields.problems.error('HF-CONFIG-129', named.line, values);
  } else if (named === null && servers.length !== 2) {
    fields.problems.error('HF-CONFIG-117', line, { name: lan, count: servers.length });
  }
  return { lan, servers };
}

/**
 * Returns the two servers named in `<heart>`, or null if none are named or they are not two
 * existing nodes.
 */
function readServers(
  heart: Element | undefined,
  fields: Fields,
  cluster: ClusterConfig,
): { readonly ids: readonly number[]; readonly line: number } | null {
  if (heart === undefined || !fields.given(heart, 'servers')) return null;
  const line = fields.line(heart, 'servers');
  const names = new Set(
    fields
      .text(heart, 'servers')
      .split(/[\s,;]+/)
      .filter((name) => name !== ''),
  );
  const known = cluster.nodes.map((node) => node.name);
  const ids = [...names].flatMap((name) => {
    const node = cluster.nodes.find((one) => one.name === name);
    if (node !== undefined) return [node.id];
    const values = { name, suggestion: suggestion(name, known), allowed: known.join(', ') };
    fields.problems.error('HF-CONFIG-090', line, values);
    return [];
  });
  if (ids.length < names.size) return null;
  if (ids.length === 2) return { ids, line };
  fields.problems.error('HF-CONFIG-128', line, { count: ids.length });
  return null;
}

/** Reads the distant copies. `servers` are the two servers of the mirror. */
function readDistant(
  rfs: Element,
  servers: readonly number[],
  fields: Fields,
  cluster: ClusterConfig,
): DistantConfig[] {
  const { problems } = fields;
  const elements = childrenOf(rfs, 'distant');
  if (elements.length > distantMax) {
    const values = { limit: distantMax, what: 'distant copies' };
    problems.error('HF-CONFIG-089', elements[distantMax]?.line ?? rfs.line, values);
  }
  const lines = new Map<string, number>();
  return elements.flatMap((element) => {
    const { line } = element;
    const name = fields.text(element, 'node');
    const lan = lanName(element, fields, cluster, 'lan');
    const known = cluster.nodes.map((node) => node.name);
    const node = cluster.nodes.find((one) => one.name === name)?.id;
    if (node === undefined) {
      const values = { name, suggestion: suggestion(name, known), allowed: known.join(', ') };
      problems.error('HF-CONFIG-090', fields.line(element, 'node'), values);
      return [];
    }
    const first = lines.get(name);
    if (first !== undefined) {
      problems.error('HF-CONFIG-068', line, { element: 'distant', name, first });
    } else lines.set(name, line);
    // If there are not two servers, the replication network has already been reported.
    if (servers.length === 2 && servers.includes(node)) {
      problems.error('HF-CONFIG-121', fields.line(element, 'node'), { name });
    } else if (servers.length === 2 && lan !== null) {
      const on = cluster.lans.find((one) => one.name === lan)?.nodes.map((at) => at.node) ?? [];
      const missing = [...servers, node]
        .filter((id) => !on.includes(id))
        .flatMap((id) => cluster.nodes.find((one) => one.id === id)?.name ?? []);
      if (missing.length > 0) {
        const values = { name, lan, missing: missing.join(', ') };
        problems.error('HF-CONFIG-122', fields.line(element, 'lan'), values);
      }
    }
    return lan === null ? [] : [{ node, name, lan, line }];
  });
}

function readDirectories(rfs: Element, fields: Fields): ReplicatedDir[] {
  const { problems } = fields;
  // The engine knows the directories by their positions.
  const elements = rfs.children.filter(({ name }) => name === 'replicated' || name === 'volume');
  if (elements.length === 0) {
    problems.error('HF-CONFIG-014', rfs.line, { element: 'rfs', wanted: '<replicated>' });
  }
  if (elements.length > directoriesMax) {
    const values = { limit: directoriesMax, what: 'replicated directories' };
    problems.error('HF-CONFIG-089', elements[directoriesMax]?.line ?? rfs.line, values);
  }
  const seen: ReplicatedDir[] = [];
  const places: { readonly other: string; readonly first: number }[] = [];
  for (const element of elements) {
    const directory = (element.name === 'volume' ? readVolume : readDirectory)(element, fields);
    for (const value of pathsOf(directory)) {
      const clash = places.find(({ other }) => nested(other, value));
      places.push({ other: value, first: directory.line });
      if (clash === undefined) continue;
      problems.error('HF-CONFIG-114', fields.line(element, 'dir'), { value, ...clash });
      break;
    }
    const [first] = seen;
    if (first !== undefined && JSON.stringify(first.skip) !== JSON.stringify(directory.skip)) {
      const values = { value: directory.dir, other: first.dir, first: first.line };
      if (first.volume) problems.error('HF-VOLUME-005', first.line, { other: element.line });
      else if (directory.volume)
        problems.error('HF-VOLUME-005', element.line, { other: first.line });
      else problems.error('HF-CONFIG-120', element.line, values);
    }
    seen.push(directory);
  }
  return seen;
}

/** Returns the paths that a directory occupies. A volume has two. */
export const pathsOf = ({ dir, volume }: ReplicatedDir): string[] =>
  volume === undefined ? [dir] : [volume.dir, dir];

function readPath(element: Element, attribute: string, fields: Fields): string {
  const { problems } = fields;
  const value = fields.raw(element, attribute);
  const dir = value.length > 1 ? value.replace(/\/$/, '') : value;
  const reason = whyNotDirectory(dir);
  const line = fields.line(element, attribute);
  const { etc, state, run, log } = paths();
  const own = [etc, state, run, log].find((folder) => nested(folder, dir));
  if (reason !== null) {
    const code = element.name === 'volume' ? 'HF-VOLUME-006' : 'HF-CONFIG-113';
    problems.error(code, line, { attribute, value, reason });
  } else if (own !== undefined) problems.error('HF-CONFIG-115', line, { value, own });
  return dir;
}

function readVolume(element: Element, fields: Fields): ReplicatedDir {
  const dir = readPath(element, 'dir', fields);
  return {
    dir: fields.given(element, 'store') ? readPath(element, 'store', fields) : defaultStoreOf(dir),
    skip: [],
    toCheck: [],
    volume: { dir, bytes: sizeWithin(element, 'size', volumeBytes, fields) },
    line: element.line,
  };
}

function readDirectory(element: Element, fields: Fields): ReplicatedDir {
  const { problems } = fields;
  const dir = readPath(element, 'dir', fields);
  const skip = childrenOf(element, 'notreplicated').flatMap((child) => readSkip(child, fields));
  const toCheck = childrenOf(element, 'tocheck').flatMap((child) => {
    const path = relative(child, 'path', fields);
    return path === null ? [] : [path];
  });
  for (const [list, what] of [
    [skip, '<notreplicated>'],
    [toCheck, '<tocheck>'],
  ] as const) {
    if (list.length <= patternsMax) continue;
    const values = { limit: patternsMax, what: `${what} of ${dir}` };
    problems.error('HF-CONFIG-089', element.line, values);
  }
  const context = fields.text(element, 'context');
  return { dir, skip, toCheck, ...(context === '' ? {} : { context }), line: element.line };
}

function whyNotDirectory(dir: string): string | null {
  if (/^[A-Za-z]:/.test(dir)) return 'it is a Windows path';
  if (!dir.startsWith('/')) return 'it is not an absolute path';
  if (dir === '/') return 'the root of the file system cannot be replicated';
  if (posix.normalize(dir) !== dir) return 'it contains "//", "." or ".."';
  return null;
}

/** Returns whether two paths are the same or one is inside the other. */
export function nested(a: string, b: string): boolean {
  return a === b || a.startsWith(`${b}/`) || b.startsWith(`${a}/`);
}

function readSkip(element: Element, fields: Fields): SkipPattern[] {
  const byPath = fields.given(element, 'path');
  const byRegex = fields.given(element, 'regexpath');
  if (byPath === byRegex) {
    if (!fields.bad(element)) fields.problems.error('HF-CONFIG-118', element.line);
    return [];
  }
  if (byPath) {
    const path = relative(element, 'path', fields);
    return path === null ? [] : [{ kind: 'path', value: path, only: false }];
  }
  const value = fields.raw(element, 'regexpath');
  const only = value.startsWith('!');
  const regex = only ? value.slice(1) : value;
  const reason = whyNotEre(regex);
  if (reason !== null) {
    fields.problems.error('HF-CONFIG-079', fields.line(element, 'regexpath'), { value, reason });
  }
  return [{ kind: 'regex', value: regex, only }];
}

/** Returns a path below the directory. Returns null and reports an error if it is not one. */
function relative(element: Element, attribute: string, fields: Fields): string | null {
  const value = fields.raw(element, attribute);
  const path = value.replace(/\/$/, '');
  const isBelow =
    path !== '' && path !== '.' && !path.startsWith('/') && posix.normalize(path) === path;
  if (isBelow && path !== '..' && !path.startsWith('../')) return path;
  const values = { attribute, element: element.name, value };
  fields.problems.error('HF-CONFIG-119', fields.line(element, attribute), values);
  return null;
}
