/** The inspection of a protected guest. It returns the lines of docs/reference/scripts.md. */
import { accessSync, constants, existsSync } from 'node:fs';
import { orNull, textOf } from '../machine/places.ts';
import { isActive, snapshotsOf } from './definition.ts';
import { type Domain, filesOf, filesOfSnapshot, readDomain, tpmFolderOf } from './domain.ts';
import { bootLacks, uplinksOf, whyNoRestore } from './fitness.ts';
import { isStopped } from './health.ts';
import { imageProblems, unreplicated } from './images.ts';
import { Permit } from './permit.ts';
import { disksOf } from './power.ts';
import { GuestStore } from './store.ts';
import { runningXml, stateOf } from './virsh.ts';

/** The commands of virsh that end a state, by its first word. */
const wakeUps: Readonly<Record<string, string>> = { paused: 'resume', pmsuspended: 'dompmwakeup' };

/** A drive whose image is missing starts empty, so that image is not needed. */
const neededBy = (domain: Domain): string[] =>
  filesOf(domain).filter((path) => path.startsWith('/') && !domain.media.includes(path));

async function inspectPrimary(guest: string, folder: string, defined: Domain): Promise<string[]> {
  const domains = [defined, ...(isActive(guest) ? [readDomain(await runningXml(guest))] : [])];
  const snapshots = (await snapshotsOf(guest)).flatMap(({ xml }) => filesOfSnapshot(xml));
  const lines = new Set<string>();
  for (const domain of domains) {
    for (const { problem, remedy } of [...domain.problems, ...(await imageProblems(domain))])
      lines.add(`risk ${guest} cannot move safely, because ${problem}. ${remedy}`);
  }
  for (const path of await unreplicated(guest, [...domains.flatMap(filesOf), ...snapshots]))
    lines.add(
      `risk ${guest} uses ${path}, which is not replicated. Move it to ${folder}, or take it away from the guest.`,
    );
  for (const path of neededBy(defined).filter((one) => !existsSync(one)))
    lines.add(
      `risk ${guest} would not boot again, because its definition names ${path}, which does not exist.`,
    );
  const state = await stateOf(guest);
  if (isStopped(state)) {
    lines.add(`risk ${guest} is ${state}, and so serves nobody.`);
    lines.add(`run virsh ${wakeUps[state.split(' ')[0] ?? ''] ?? 'start'} ${guest}`);
  } else if (new Permit(guest).has('silent'))
    lines.add(`risk ${guest} does not answer its check. It may be rebooting.`);
  for (const path of await unreplicated(guest, defined.hasTpm ? [tpmFolderOf(defined)] : [])) {
    lines.add(`risk The state of the TPM of ${guest} is not replicated.`);
    lines.add(`run holdfast protect --vm ${guest} --dir ${path}`);
  }
  return [...lines];
}

const isWritable = (path: string): boolean =>
  orNull(() => accessSync(path, constants.W_OK)) !== null;

/** Returns the files that the guest would lack on this standby, or find with other contents. */
function strayFiles(domains: readonly Domain[], isSecondary: boolean): Set<string> {
  const absent = domains.flatMap(neededBy).filter((path) => !existsSync(path));
  // A secondary's mirror is read-only, so a disk that can be written here only has the same name.
  const namesakes = isSecondary ? domains.flatMap(disksOf).filter(isWritable) : [];
  return new Set([...absent, ...namesakes]);
}

async function inspectStandby(
  guest: string,
  store: GuestStore,
  defined: Domain,
  { keepsMemory, isSecondary }: { keepsMemory: boolean; isSecondary: boolean },
) {
  const lacks = await bootLacks(guest, defined);
  const { running, cpu } = await store.details();
  const live = readDomain(running);
  for (const path of strayFiles([defined, live], isSecondary))
    lacks.push([
      `The guest needs ${path}. On the primary, move that file into the guest's folder.`,
    ]);
  for (const device of uplinksOf(live))
    if (textOf(`/sys/class/net/${device}/carrier`).trim() !== '1')
      lacks.push([`${device}, which leads to the guest's clients, has no link.`]);
  if (lacks.length > 0)
    return lacks.flatMap(([text, command]) => [
      `missing ${text}`,
      ...(command ? [`run ${command}`] : []),
    ]);
  const why = keepsMemory ? await whyNoRestore(live, cpu) : null;
  if (why === null) return [];
  return [
    `missing It could not restore the memory of ${guest}, because ${why}. Set GUEST_MOVE to "boot" in the module, so that a move shuts the guest down.`,
  ];
}

export async function inspectGuest(
  guest: string,
  folder: string,
  state: string,
  keepsMemory: boolean,
) {
  const store = new GuestStore(folder);
  const isPrimary = state === 'PRIM' || state === 'ALONE';
  if (!isPrimary && !store.hasDefinition)
    return ['ok The guest is inspected after the first copy.'];
  const defined = readDomain(await store.definition());
  const lines = await (isPrimary
    ? inspectPrimary(guest, folder, defined)
    : inspectStandby(guest, store, defined, { keepsMemory, isSecondary: state === 'SECOND' }));
  return [`ok The mirror has the definition of ${guest}.`, ...lines];
}
