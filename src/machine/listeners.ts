/** Lists the TCP and Unix sockets on which the services of this server listen. */
import { readFile } from 'node:fs/promises';
import { parseCgroup } from '../core/checks/services.ts';
import { answerOf } from '../system/answer.ts';

export interface Listener {
  readonly unit: string;
  /** The processes that have the socket open. */
  readonly pids: readonly string[];
  readonly at: { readonly path: string } | { readonly host: string; readonly port: number };
}

export async function readListeners(): Promise<Listener[]> {
  const lines = await answerOf('ss', ['-Hlnp', '-A', 'tcp,unix_stream'], { timeout: 60_000 });
  const found: Listener[] = [];
  for (const [line, place = '', pid] of lines.matchAll(
    /LISTEN +\d+ +\d+ +(\S+) .*?,pid=(\d+),.*/g,
  )) {
    const group = parseCgroup(await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => ''));
    if (group === null || group === 'session' || line.includes(',pid=1,')) continue;
    const owner = { ...group, pids: line.match(/(?<=,pid=)\d+/g) ?? [] };
    const [, host, port] = /^\[?([\da-f.:*]+?)\]?:(\d+)$/.exec(place) ?? [];
    if (host !== undefined) found.push({ ...owner, at: { host, port: Number(port) } });
    else if (/^\/(?!run\/systemd\/)/.test(place)) found.push({ ...owner, at: { path: place } });
  }
  return found;
}
