/** Finds the other services of this server that an application uses. */
import { statSync } from 'node:fs';
import { lookUpAccounts } from '../../system/accounts.ts';
import { answerOf } from '../../system/answer.ts';
import { isEngine, isNameService } from '../observation/rules.ts';
import { type Listener, readListeners } from '../listeners.ts';
import { leadsTo, orNull } from '../places.ts';
import { textsOf } from '../samples.ts';
import { findWrites } from './writes.ts';

export interface BackendSearch {
  /** The application's own units, users and processes. */
  readonly units: readonly string[];
  readonly users: readonly string[];
  readonly pids: readonly string[];
  readonly configuration: readonly string[];
  /** Data in these places is replicated, or need not be. */
  readonly settled: readonly string[];
}

/** A web server connects to these only for the moment of a request. */
const upstream =
  /(?:^|[{;])\s*(?:\w+_pass|server|SetHandler|ProxyPass\w*)\s.*?(?:(?:localhost|127\.0\.0\.1|\[::1\]):(\d+)|unix:(\/[\w./@-]+))/gim;
/** Each server has its own mail relay and its own resolver. */
const portsOfServer = ['25', '53'];

const placeOf = ({ at }: Listener): string => ('path' in at ? leadsTo(at.path) : String(at.port));

/** Returns the ports and sockets of this server to which the processes are connected. */
async function connectionsOf(pids: readonly string[]): Promise<string[]> {
  const args = ['-Hnp', '-A', 'tcp,unix_stream', 'state', 'established'];
  const said = await answerOf('ss', args, { timeout: 60_000, maxBuffer: 256 << 20 });
  const lines = said.replace(/\[::ffff:([\d.]+)\]/g, '$1');
  // A Unix socket has a path and an inode where a TCP socket has an address and a port.
  const all = Array.from(lines.matchAll(/(\S+)[ :](\d+) +(\S+)[ :](\d+) +users:.*?,pid=(\d+)/g));
  const ends = new Map(
    all.map(([, place, id]) => [`${place?.startsWith('/') ? '*' : place} ${id}`, place]),
  );
  return all.flatMap(([, , , peer, id = '', pid = '']) => {
    const place = pids.includes(pid) ? ends.get(`${peer} ${id}`) : undefined;
    return place === undefined ? [] : place.startsWith('/') ? leadsTo(place) : id;
  });
}

/**
 * Returns those that run as the application's user, as PHP-FPM does, or that keep data, as a
 * database does. Any other, such as an exporter of metrics, may well belong to each server.
 */
export async function backendsOf({ units, users, pids, configuration, settled }: BackendSearch) {
  const upstreams = [...textsOf(configuration.filter((path) => path.startsWith('/etc/')))]
    .flatMap(([, text]) => [...text.matchAll(upstream)])
    .map(([, port, path = '']) => port ?? leadsTo(path));
  const used = [...upstreams, ...(await connectionsOf(pids))].filter(
    (place) => !portsOfServer.includes(place),
  );
  // Docker's containerd only runs what Docker has stored.
  const isOwn = (unit: string): boolean =>
    units.includes(unit) || (isEngine(unit) && units.some(isEngine));
  const others = (used.length === 0 ? [] : await readListeners()).filter(
    (one) => !isOwn(one.unit) && !isNameService(one.unit) && used.includes(placeOf(one)),
  );
  if (others.length === 0) return [];
  const numbers = (await lookUpAccounts('user', users)).map(({ number }) => number);
  const scope = { dirs: [], skip: [], ignored: settled };
  const matters = (one: Listener): boolean =>
    one.pids.some((pid) => numbers.includes(orNull(() => statSync(`/proc/${pid}`).uid) ?? -1)) ||
    findWrites(scope, { module: '', log: '\0', units: [one.unit] }, []).length > 0;
  return [...new Set(others.filter(matters).map(({ unit }) => unit))];
}
