/** Boots, saves, restores and ends a guest. */
import { readdirSync, readFileSync, statfsSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../errors.ts';
import { isActive, lostMedia, undefine } from './definition.ts';
import { type Domain, readDomain, withoutMedia } from './domain.ts';
import { GuestStore } from './store.ts';
import { failureOf, runningXml, virsh, virshWith, virshWithin } from './virsh.ts';

/** This leaves room within the five minutes that a stop script has by default. */
const shutdownMs = 240_000;
/** A guest that is still booting misses its power button. */
const buttonMs = 10_000;
const destroyMs = 20_000;

/** Returns the files that must not change while the guest's memory is saved. */
export const disksOf = ({ disks, nvram }: Domain): string[] =>
  [
    ...disks.flatMap(({ isReadOnly, chain }) => (isReadOnly ? [] : chain.map(({ path }) => path))),
    ...(nvram === '' ? [] : [nvram]),
  ].filter((path) => path.startsWith('/'));

/** Changes the description of the guest that its saved memory contains. */
export async function editMemory(file: string, edit: (xml: string) => string): Promise<void> {
  const xml = await virsh('save-image-dumpxml', '--security-info', file);
  await virshWith(edit(xml), 'save-image-define', file);
}

async function restorePaused(store: GuestStore): Promise<void> {
  const lost = store.hasDefinition ? lostMedia(readDomain((await store.details()).running)) : [];
  if (lost.length > 0) await editMemory(store.claimedFile, (xml) => withoutMedia(xml, lost));
  await virshWithin(0, 'restore', store.claimedFile, '--paused');
}

/** Leaves the guest paused, with its saved memory if that may be used. Returns what was done. */
export async function startPaused(guest: string, store: GuestStore): Promise<string> {
  const memory = await store.claimMemory();
  if (memory === 'none') await store.dropMemory();
  let why = memory === 'outdated' ? 'a disk has changed since it was saved' : null;
  if (memory === 'usable') {
    why = await failureOf(restorePaused(store));
    if (why === null) return `${guest} continues with its saved memory.`;
  }
  await virshWithin(0, 'start', '--domain', guest, '--paused', '--force-boot');
  return why === null ? `${guest} boots.` : `${guest} boots without its saved memory: ${why}`;
}

/** Ends the guest by saving its memory. Returns why that is impossible, in which case it still runs. */
export async function save(guest: string, store: GuestStore): Promise<string | null> {
  const domain = readDomain(await runningXml(guest));
  await store.dropMemory();
  const { bavail, bsize } = statfsSync(dirname(store.memoryFile));
  if (bavail * bsize < domain.memoryBytes) return 'its folder has no room for its memory';
  const why = await failureOf(virshWithin(0, 'save', '--domain', guest, store.memoryFile));
  if (why === null) await store.sealMemory(disksOf(domain));
  else await store.dropMemory();
  return why;
}

/** Asks the guest to shut down, and waits for that. Throws HF-GUEST-005. */
export async function shutDown(guest: string): Promise<void> {
  await failureOf(virsh('resume', '--domain', guest));
  const endMs = performance.now() + shutdownMs;
  for (let askMs = 0; isActive(guest); await delay(100)) {
    if (performance.now() > endMs)
      throw new HoldfastError('HF-GUEST-005', { guest, limit: `${shutdownMs / 1000} s` });
    if (performance.now() < askMs) continue;
    askMs = performance.now() + buttonMs;
    await failureOf(virshWithin(buttonMs, 'shutdown', '--domain', guest));
  }
}

/** QEMU could write any number into its pid file, so its processes are found by their arguments. */
function killQemu(guest: string): void {
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name))) {
    try {
      if (readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(`\0-name\0guest=${guest},`))
        process.kill(Number(pid), 'SIGKILL');
    } catch {
      // The process has ended.
    }
  }
}

/** Pulls the guest's plug, even if libvirt does not answer. */
export async function destroy(guest: string): Promise<void> {
  if (!isActive(guest)) return;
  // libvirt would first wait for QEMU to flush its disks, which nobody may confirm any more.
  killQemu(guest);
  await failureOf(virshWithin(destroyMs, 'destroy', '--domain', guest));
}

/** Leaves nothing of the guest with this server's libvirt, so that nothing there can start it. */
export async function evict(guest: string, folder: string): Promise<void> {
  const store = new GuestStore(folder);
  await destroy(guest);
  await undefine(guest, store);
}
