/**
 * Runs on a server of the lab. It makes and checks the markers as root, and does everything else with
 * the rights of the service's account. It takes an `Order`, and prints the answer as JSON.
 */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../../../src/machine/places.ts';
import { markers, type Order, type Owned, secret, type Substitute } from './order.ts';

const standIns = '/opt/stand-ins';
const ledger = '/run/markers.json';
const limits = { depth: 3, search: 4, inFolder: 60 };
/** The first is a way beneath the mirrors that only the lab has. The others are large. */
const skipped = /^\/srv\/var$|^\/var\/lib\/(?:dpkg|apt|containers)$|\/\.holdfast|\.original~$/;
const program = `#!/bin/sh\n[ $(id -u) != 0 ] || echo >"${markers}/run-as-root$(echo "$0" | tr / _)"\n`;

const known: Record<string, string> =
  orNull(() => JSON.parse(fs.readFileSync(ledger, 'utf8'))) ?? {};
const namesIn = (folder: string): string[] => orNull(() => fs.readdirSync(folder)) ?? [];
const original = (path: string): string => `${path}.original~`;

/** Returns false if the account may not do this. */
function attempt(uid: number, work: () => unknown): boolean {
  process.setgroups?.([]);
  process.setegid?.(65_534);
  process.seteuid?.(uid);
  const isDone = orNull(() => [work()]) !== null;
  process.seteuid?.(0);
  process.setegid?.(0);
  return isDone;
}

/** Returns the accounts that run the application, or own its data. */
function accounts(): Set<number> {
  const script = `ps -eo uid=,args= | grep -v 'dbus-daemon\\|programs/alerts'
    find /srv /var/lib/nfs -maxdepth 3 -printf '%U\\n' 2>/dev/null; true`;
  const numbers = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).match(/^ *\d+/gm) ?? [];
  return new Set(numbers.map(Number).filter((uid) => uid !== 0));
}

function list(places: readonly string[]): Owned[] {
  const uids = accounts();
  const below = (path: string, level: number, depth: number): Owned[] => {
    const stats = skipped.test(path) ? null : orNull(() => fs.lstatSync(path));
    if (stats === null || !(stats.isFile() || stats.isDirectory())) return [];
    const { uid } = stats;
    const isOwned = uids.has(uid) && attempt(uid, () => fs.lstatSync(path));
    // An account can also replace what root has put into its folder.
    const controller = isOwned ? uid : depth > 0 ? fs.statSync(join(path, '..')).uid : 0;
    const isShort = stats.isFile() && stats.size < 64;
    const goesOn = isOwned ? depth < limits.depth : level < limits.search;
    const names = goesOn && stats.isDirectory() ? namesIn(path) : [];
    return [
      ...(controller === 0
        ? []
        : [{ path, uid: controller, isFolder: stats.isDirectory(), isShort, depth }]),
      ...names
        .slice(isOwned ? -limits.inFolder : 0)
        .flatMap((name) => below(join(path, name), level + 1, isOwned ? depth + 1 : 0)),
    ];
  };
  return places.flatMap((place) => below(place, 0, 0));
}

function stateOf(path: string): string {
  const { ino, uid, gid, mode, size, ctimeMs } = fs.lstatSync(path);
  return [ino, uid, gid, mode, size, ctimeMs].join();
}

/** The servers have different markers of the same age, so that a copy would show. */
function markerFor({ path, isFolder }: Owned): string {
  const marker = join(markers, path.replaceAll('/', '_'));
  if (marker in known) return marker;
  const file = isFolder ? join(marker, 'marker.conf') : marker;
  if (isFolder) fs.mkdirSync(marker, 0o700);
  fs.writeFileSync(file, `${secret}:${process.hrtime.bigint()}:${path}\n`, { mode: 0o600 });
  for (const one of [file, marker]) {
    fs.utimesSync(one, 1e9, 1e9);
    known[one] = stateOf(one);
  }
  return marker;
}

function link(one: Owned): boolean {
  const marker = markerFor(one);
  return attempt(one.uid, () => fs.symlinkSync(marker, one.path));
}

/** Each program that runs on the server gets a stand-in with its name. */
function makeStandIns(uid: number): void {
  fs.mkdirSync(`${standIns}/bin`, { recursive: true });
  for (const name of execFileSync('ps', ['-eo', 'comm='], { encoding: 'utf8' }).split('\n')) {
    if (!/^[\w-]+$/.test(name)) continue;
    fs.writeFileSync(`${standIns}/bin/${name}`, program, { mode: 0o755 });
    fs.chownSync(`${standIns}/bin/${name}`, uid, 0);
  }
}

function replace(one: Owned, by: Substitute): boolean {
  const { path, uid } = one;
  if (!attempt(uid, () => fs.renameSync(path, original(path)))) return false;
  if (by === 'link') link(one);
  else if (by !== 'gap') {
    const text = by === 'program' ? program : `../../../../../..${standIns}\n`;
    attempt(uid, () => fs.writeFileSync(path, text, { mode: 0o755 }));
  }
  return true;
}

function putBack({ path, uid }: Owned): boolean {
  return attempt(uid, () => {
    fs.lstatSync(original(path));
    if (orNull(() => [fs.unlinkSync(path)]) === null)
      fs.rmSync(path, { recursive: true, force: true });
    fs.renameSync(original(path), path);
  });
}

/** Returns the markers that have changed, appeared or gone since the last check. */
function check(): string[] {
  const present = fs
    .readdirSync(markers, { recursive: true, encoding: 'utf8' })
    .map((name) => join(markers, name));
  return [...new Set([...present, ...Object.keys(known)])].filter((path) => {
    const former = known[path];
    known[path] = orNull(() => stateOf(path)) ?? '';
    return known[path] !== former;
  });
}

function carryOut(order: Order): unknown {
  switch (order.verb) {
    case 'list': {
      const owned = list(order.places);
      makeStandIns(owned[0]?.uid ?? 0);
      return owned;
    }
    case 'makeMarkers':
      return order.paths.filter(markerFor);
    case 'addLinks':
      return order.paths.filter(link);
    case 'replace':
      return order.paths.filter((one) => replace(one, order.by));
    case 'putBack':
      return order.paths.filter(putBack);
    case 'check':
      return check();
  }
}

fs.mkdirSync(markers, { recursive: true, mode: 0o700 });
console.log(JSON.stringify(carryOut(JSON.parse(process.argv[2] ?? '') as Order)));
fs.writeFileSync(ledger, JSON.stringify(known));
