/** The inspection of a protected guest. It returns the lines of docs/reference/scripts.md. */
import { existsSync } from 'node:fs';
import { isWithin, readMounts, replicatedType } from '../agent/inspection/places.ts';
import { isActive, snapshotsOf } from './definition.ts';
import { type Domain, filesOf, filesOfSnapshot, readDomain, tpmFolderOf } from './domain.ts';
import { bootLacks, whyNoRestore } from './fitness.ts';
import { isStopped } from './health.ts';
import { GuestStore } from './store.ts';
import { runningXml, stateOf, virsh } from './virsh.ts';

/** Returns the path of a file, or of a volume that is named as `POOL/VOLUME`. */
export function pathOf(file: string): Promise<string> {
  if (file.startsWith('/')) return Promise.resolve(file);
  const [pool = '', ...volume] = file.split('/');
  return virsh('vol-path', '--pool', pool, '--vol', volume.join('/'));
}

const mirroredFolders = (): string[] =>
  readMounts().flatMap(({ type, point }) => (type === replicatedType ? point : []));

async function inspectPrimary(guest: string, folder: string, defined: Domain): Promise<string[]> {
  const domains = [defined, ...(isActive(guest) ? [readDomain(await runningXml(guest))] : [])];
  const snapshots = (await snapshotsOf(guest)).flatMap(({ xml }) => filesOfSnapshot(xml));
  const files = await Promise.all([...domains.flatMap(filesOf), ...snapshots].map(pathOf));
  // Another guest's folder may be on the other server tomorrow.
  const own = mirroredFolders().filter(
    (dir) => !/\/holdfast-[^/]+$/.test(dir) || dir.endsWith(`/holdfast-${guest}`),
  );
  const lines = [
    ...domains
      .flatMap(({ problems }) => problems)
      .map(
        ({ problem, remedy }) => `risk ${guest} cannot move safely, because ${problem}. ${remedy}`,
      ),
    ...files
      .filter((path) => !isWithin(path, [folder, ...own]))
      .map(
        (path) =>
          `risk ${guest} uses ${path}, which is not replicated. Move it to ${folder}, or take it away from the guest.`,
      ),
  ];
  const state = await stateOf(guest);
  if (isStopped(state)) {
    const verb = state.startsWith('paused')
      ? 'resume'
      : state.startsWith('pm')
        ? 'dompmwakeup'
        : 'start';
    lines.push(`risk ${guest} is ${state}, and so serves nobody.`, `run virsh ${verb} ${guest}`);
  }
  const tpm = tpmFolderOf(defined);
  if (defined.hasTpm && !own.includes(tpm))
    lines.push(
      `risk The state of the TPM of ${guest} is not replicated.`,
      `run holdfast protect --vm ${guest} --dir ${tpm}`,
    );
  return [...new Set(lines)];
}

async function inspectStandby(
  guest: string,
  store: GuestStore,
  defined: Domain,
  keepsMemory: boolean,
) {
  const lacks = await bootLacks(guest, defined);
  const absent = filesOf(defined).filter((path) => path.startsWith('/') && !existsSync(path));
  lacks.push(...absent.map((path) => [`The guest needs ${path}.`] as const));
  if (lacks.length > 0)
    return lacks.flatMap(([text, command]) => [
      `missing ${text}`,
      ...(command ? [`run ${command}`] : []),
    ]);
  const { running, cpu } = await store.details();
  const why = keepsMemory ? await whyNoRestore(readDomain(running), cpu) : null;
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
    : inspectStandby(guest, store, defined, keepsMemory));
  return [`ok The mirror has the definition of ${guest}.`, ...lines];
}
