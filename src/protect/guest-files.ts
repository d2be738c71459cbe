/** Takes a running guest from libvirt into its replicated folder, and gives it back. */
import { chmodSync, existsSync, statSync } from 'node:fs';
import { link, readFile, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { PlannedGuest } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { define, isActive, processorOf, snapshotsOf } from '../guest/definition.ts';
import { type Domain, readDomain, relocated } from '../guest/domain.ts';
import { libvirtFilesOf } from '../guest/names.ts';
import { disksOf, editMemory, evict, save, shutDown, startPaused } from '../guest/power.ts';
import { type Details, GuestStore } from '../guest/store.ts';
import { failureOf, runningXml, virsh } from '../guest/virsh.ts';
import { syncDirectory } from '../system/durable.ts';
import { makeFolders, putFile, readRegular, throughFd, withRegular } from '../system/safe-path.ts';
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

/** Makes images name the new places of their backing files. An image's owner does that, and not root. */
async function rebase(
  { disks }: Domain,
  files: readonly GuestFile[],
  images = files,
): Promise<void> {
  for (const { chain } of disks) {
    for (const [at, { path, format }] of chain.entries()) {
      const backing = chain[at + 1];
      const image = images.find(({ name }) => name === path);
      const base = files.find(({ name }) => name === backing?.path);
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

const changedOf = (files: readonly GuestFile[]): GuestFile[] =>
  [...new Map(files.map((one) => [one.to, one])).values()].filter(({ from, to }) => from !== to);

/** Gives the disks their second names. The first ones go once libvirt has forgotten them. */
async function linkDisks(files: readonly GuestFile[]): Promise<void> {
  for (const { from, to } of changedOf(files).filter(({ isMoved }) => isMoved)) {
    if (!existsSync(to)) await link(from, to);
    await syncDirectory(dirname(to));
  }
}

interface Descriptions {
  readonly definition: string;
  readonly details: Details;
  readonly hasMemory: boolean;
}

/** Writes the new paths into all that describes a guest which does not run. */
async function repoint(
  store: GuestStore,
  files: readonly GuestFile[],
  { definition, details, hasMemory }: Descriptions,
): Promise<void> {
  const paths = new Map(files.map(({ name, to }) => [name, to]));
  const running = relocated(details.running, paths);
  const snapshots = details.snapshots.map((one) => ({ ...one, xml: relocated(one.xml, paths) }));
  await store.keepDetails({ ...details, running, snapshots });
  await store.keepDefinition(relocated(definition, paths));
  await virsh('define', store.definitionFile);
  if (!hasMemory) return;
  await editMemory(store.memoryFile, (xml) => relocated(xml, paths));
  await store.sealMemory(disksOf(readDomain(running)));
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
  const copied = changedOf(files).filter(({ isMoved }) => !isMoved);
  makeGuestFolders(guest);
  const store = new GuestStore(folder);
  await store.create();
  for (const file of copied.filter((one) => one.name !== live.nvram)) await copy(file);
  const [cpu, snapshots] = [await processorOf(live), await snapshotsOf(name)];
  const details = { running, cpu, snapshots, autostart: existsSync(own.autostart) };
  const definition = await readFile(own.definition, 'utf8');

  const hasMemory = keepsMemory && (await save(name, store)) === null;
  if (!hasMemory) await shutDown(name);
  for (const file of copied.filter((one) => one.name === live.nvram)) await copy(file);
  await linkDisks(files);
  await rebase(live, files);
  await repoint(store, files, { definition, details, hasMemory });
  for (const { from, isMoved } of changedOf(files)) if (isMoved) await rm(from);
}

/** Undoes `adoptGuest`, because the new place may be the very reason for a failure. Can be repeated. */
async function moveBack(store: GuestStore, files: readonly GuestFile[]): Promise<void> {
  const back = files.map(({ from, to, isMoved }) => ({ name: to, from: to, to: from, isMoved }));
  const [definition, details] = [await store.definition(), await store.details()];
  const hasMemory = await store.hasUsableMemory();
  const live = readDomain(details.running);
  const nvram = changedOf(back).find(({ name }) => name === live.nvram);
  if (nvram !== undefined) await putFile(nvram.to, readRegular(nvram.from), statSync(nvram.from));
  await linkDisks(back);
  // The originals of the copies have never changed.
  await rebase(
    live,
    back,
    back.filter(({ isMoved }) => isMoved),
  );
  await repoint(store, back, { definition, details, hasMemory });
  for (const { to } of changedOf(files)) await rm(to, { force: true });
}

/**
 * Gives the guest back to libvirt on the server with its newest data. If it has been protected, its
 * files stay where they are.
 */
export async function resumeGuest(
  { name, folder, files }: PlannedGuest,
  wasProtected: boolean,
): Promise<string[]> {
  const store = new GuestStore(folder);
  const notes: string[] = [];
  if (!isActive(name)) {
    if (store.hasDefinition) {
      if (!wasProtected) await moveBack(store, files);
      notes.push(...(await define(name, store)));
      if ((await store.details()).autostart) await virsh('autostart', '--domain', name);
    }
    // A guest that does not start must not keep its module from being removed.
    const resume = () => virsh('resume', '--domain', name);
    const why = await failureOf(startPaused(name, store).then(resume));
    if (why !== null) notes.push(`${name} does not start: ${why}`);
  }
  await store.remove();
  const folders = unique(files.map(({ to }) => dirname(to)));
  return wasProtected ? [...notes, `The files of ${name} stay in ${folders.join(', ')}.`] : notes;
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
