/** Finds the other services of this server at which an application's configuration points. */
import { statSync } from 'node:fs';
import { answerOf } from '../../system/answer.ts';
import { type Listener, readListeners } from './listeners.ts';
import { leadsTo, orNull } from './places.ts';
import { textsOf } from './samples.ts';
import { findWrites } from './writes.ts';

export interface BackendSearch {
  /** The application's own units and users. */
  readonly units: readonly string[];
  readonly users: readonly string[];
  readonly configuration: readonly string[];
  /** Data in these places is replicated, or need not be. */
  readonly settled: readonly string[];
}

const endpoint = /(?:localhost|127\.0\.0\.1|\[::1\]):(\d+)|(?:\/var)?\/run\/[\w./@-]+/g;
/** Each server has its own mail relay and its own resolver. */
const portsOfServer = ['25', '53'];

const placeOf = ({ at }: Listener): string => ('path' in at ? leadsTo(at.path) : String(at.port));

/** Returns the ports and sockets that the files name, each with one such file. */
function endpointsIn(configuration: readonly string[]): Map<string, string> {
  const found = new Map<string, string>();
  for (const [file, text] of textsOf(configuration)) {
    for (const [named, port] of text.matchAll(endpoint)) {
      if (port !== undefined) found.set(port, file);
      else if (orNull(() => statSync(named).isSocket())) found.set(leadsTo(named), file);
    }
  }
  for (const port of portsOfServer) found.delete(port);
  return found;
}

/**
 * Returns those that run as the application's user, as PHP-FPM does, or that keep data, as a
 * database does. Any other, such as an exporter of metrics, may well belong to each server.
 */
export async function backendsOf({ units, users, configuration, settled }: BackendSearch) {
  const named = endpointsIn(configuration);
  const others = (named.size === 0 ? [] : await readListeners()).filter(
    (one) => !units.includes(one.unit) && named.has(placeOf(one)),
  );
  if (others.length === 0) return [];
  const args = ['passwd', '--', ...users];
  const accounts = users.length === 0 ? '' : await answerOf('getent', args, { notFound: 2 });
  const numbers = Array.from(accounts.matchAll(/^[^:]*:[^:]*:(\d+)/gm), ([, uid]) => Number(uid));
  const scope = { dirs: [], skip: [], ignored: settled };
  const matters = ({ unit, pids }: Listener): boolean =>
    pids.some((pid) => numbers.includes(orNull(() => statSync(`/proc/${pid}`).uid) ?? -1)) ||
    findWrites(scope, { module: '', log: '\0', units: [unit] }, []).length > 0;
  const files = new Map(others.filter(matters).map((one) => [one.unit, named.get(placeOf(one))]));
  return [...files].map(([unit, file = '']) => ({ unit, file }));
}
