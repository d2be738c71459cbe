/** Finds the units that listen on a socket in a directory. Its mount would hide that socket from clients. */
import { readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ofServer } from '../../contract/protect.ts';
import { parseCgroup } from '../../core/checks/services.ts';
import { socketInodes } from '../../system/sockets.ts';
import { activeUnits } from '../jobs/find.ts';
import { isWithin, orNull, textOf } from '../places.ts';

export interface SocketOwner {
  readonly unit: string;
  readonly path: string;
}

export async function socketOwners(
  dirs: readonly string[],
  ignored: readonly string[],
): Promise<SocketOwner[]> {
  const rows = textOf('/proc/net/unix').matchAll(/^(?:\S+ +){6}(\d+) (\/.*)$/gm);
  const sockets = Array.from(rows, ([, inode, given = '']) => {
    const dir = orNull(() => realpathSync.native(dirname(given))) ?? dirname(given);
    return { inode: Number(inode), given, path: join(dir, basename(given)) };
  })
    .filter(({ path }) => isWithin(path, dirs) && !isWithin(path, ignored))
    // Each server needs its own syslog daemon, which listens there for a service in a chroot.
    .filter(({ path }) => !path.endsWith('/dev/log'));
  if (sockets.length === 0) return [];
  const owners = new Map<string, string>();
  for (const { id, words } of await activeUnits('socket', ['Listen'])) {
    const socket = sockets.find(({ given }) => words('Listen').includes(given));
    if (socket !== undefined) owners.set(id, socket.path);
  }
  // The services that a socket unit has started come and go with it.
  const own = sockets.filter(({ path }) => ![...owners.values()].includes(path));
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    const group = parseCgroup(textOf(`/proc/${pid}/cgroup`));
    const unit = group === 'session' ? undefined : group?.unit;
    if (!unit?.endsWith('.service') || owners.has(unit)) continue;
    const inodes = socketInodes(pid);
    const socket = own.find(({ inode }) => inodes.includes(inode));
    if (socket !== undefined) owners.set(unit, socket.path);
  }
  return [...owners].flatMap(([unit, path]) => (ofServer.test(unit) ? [] : { unit, path }));
}
