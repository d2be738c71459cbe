/** Takes a running guest from libvirt into its replicated folder, and gives it back. */
import { chmodSync, existsSync, statSync } from 'node:fs';
import { link, readFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { PlannedGuest } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { define, isActive, processorOf, snapshotsOf } from '../guest/definition.ts';
import { type Domain, readDomain, relocated } from '../guest/domain.ts';
import { libvirtFilesOf } from '../guest/names.ts';
import { disksOf, evict, save, shutDown, startPaused } from '../guest/power.ts';
import { GuestStore } from '../guest/store.ts';
import { failureOf, runningXml, virsh, virshWith } from '../guest/virsh.ts';
import { syncDirectory } from '../system/durable.ts';
import { makeFolders, throughFd, withRegular } from '../system/safe-path.ts';
import { execute } from '../system/spawn.ts';
import { unique } from './commands.ts';

type GuestFile = PlannedGuest['files'][number];

/** Unlike `run`, this has no time limit, because a backing file may be large. */
async function runToEnd(program: string, args: readonly string[], account = {}): Promise<void> {
  const { error, stderr } = await execute(program, args, { cwd: '/', ...account });
  if (error === null) return;
  const reason = stderr.trim() || error.message;
  throw new HoldfastError('HF-PROTECT-022', { command: [program, ...args].join(' '), reason });
}

/** QEMU's account owns the folder of the firmware's variables, so no link is followed. */
async function copy({ from, to }: GuestFile): Promise<void> {
  const part = `${to}.part`;
  const options = ['--preserve=mode,ownership', '--reflink=auto'];
  try {
    await withRegular(from, (fd) => runToEnd('cp', [...options, throughFd(fd), part]));
    await runToEnd('sync', [part]);
    await rename(part, to);
  } finally {
    await rm(part, { force: true });
  }
}

/** Creates the folders of the guest's files, which QEMU's account may enter, and returns them. */
export function makeGuestFolders({ files }: PlannedGuest): string[] {
  const folders = unique(files.map(({ to }) => dirname(to)));
  for (const one of folders) if (makeFolders(one)) chmodSync(one, 0o711);
  return folders;
}

/** Makes each image name the copy of its backing file. The image's owner does that, and not root. */
async function rebase({ disks }: Domain, files: readonly GuestFile[]): Promise<void> {
  const placeOf = (name: string) => files.find((one) => one.name === name);
  for (const { chain } of disks) {
    for (const [at, { path, format }] of chain.entries()) {
      const backing = chain[at + 1];
      const [image, base] = [placeOf(path), placeOf(backing?.path ?? '')];
      if (backing === undefined || image === undefined || base === undefined) continue;
      if (image.from === image.to && base.from === base.to) continue;
      const { uid, gid, mode } = statSync(image.to);
      chmodSync(image.to, mode | 0o200);
      const words = ['rebase', '-u', '-f', format, '-F', backing.format, '-b', base.to, image.to];
      await runToEnd('qemu-img', words, { uid, gid });
      chmodSync(image.to, mode);
    }
  }
}

/**
 * Ends the guest, with its memory saved if that is wanted, and leaves all its files in its folders.
 * At every moment, libvirt's definition names files that exist.
 */
export async function adoptGuest(guest: PlannedGuest): Promise<void> {
  const { name, folder, files, keepsMemory } = guest;
  const own = libvirtFilesOf(name);
  const running = await runningXml(name);
  const live = readDomain(running);
  const changed = [...new Map(files.map((one) => [one.to, one])).values()].filter(
    ({ from, to }) => from !== to,
  );
  const [moved, copied] = [
    changed.filter((one) => one.isMoved),
    changed.filter((one) => !one.isMoved),
  ];
  const folders = makeGuestFolders(guest);
  const store = new GuestStore(folder);
  await store.create();
  for (const file of copied.filter((one) => one.name !== live.nvram)) await copy(file);

  const paths = new Map(files.map((one) => [one.name, one.to]));
  const details = {
    running: relocated(running, paths),
    cpu: await processorOf(live),
    snapshots: (await snapshotsOf(name)).map((one) => ({ ...one, xml: relocated(one.xml, paths) })),
    autostart: existsSync(own.autostart),
  };
  const definition = relocated(await readFile(own.definition, 'utf8'), paths);
  const isSaved = keepsMemory && (await save(name, store)) === null;
  if (!isSaved) await shutDown(name);

  for (const file of copied.filter((one) => one.name === live.nvram)) await copy(file);
  for (const { from, to } of moved) await link(from, to);
  for (const one of folders) await syncDirectory(one);
  await rebase(live, files);
  await store.keepDetails(details);
  await store.keepDefinition(definition);
  await virsh('define', store.definitionFile);
  for (const { from } of moved) await rm(from);
  if (!isSaved) return;
  const saved = await virsh('save-image-dumpxml', '--security-info', store.memoryFile);
  await virshWith(relocated(saved, paths), 'save-image-define', store.memoryFile);
  await store.sealMemory(disksOf(readDomain(details.running)));
}

/** Gives the guest back to libvirt on the server with its newest data. Its files stay where they are. */
export async function resumeGuest({ name, folder }: PlannedGuest): Promise<string[]> {
  const store = new GuestStore(folder);
  const notes: string[] = [];
  if (!isActive(name)) {
    if (store.hasDefinition) {
      notes.push(...(await define(name, store)), `The files of ${name} stay in ${folder}.`);
      if ((await store.details()).autostart) await virsh('autostart', '--domain', name);
    }
    await startPaused(name, store);
    await failureOf(virsh('resume', '--domain', name));
  }
  await store.remove();
  return notes;
}

export const forgetGuest = ({ name, folder }: PlannedGuest): Promise<void> =>
  new GuestStore(folder).hasDefinition ? evict(name, folder) : Promise.resolve();

/** libvirt looks for hooks only when it starts or reloads. */
export async function reloadLibvirt(): Promise<void> {
  for (const unit of ['libvirtd', 'virtqemud']) {
    const { error } = await execute('systemctl', ['is-active', '--quiet', unit]);
    if (error === null) await runToEnd('systemctl', ['reload', unit]);
  }
}
