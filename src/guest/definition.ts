/** Carries a guest's definition between libvirt and the mirror. Only the primary's libvirt knows it. */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { ifMissing } from '../system/durable.ts';
import { type Domain, elementsAt, readDomain, withDocument, withoutMedia } from './domain.ts';
import { libvirtFilesOf } from './names.ts';
import type { Details, GuestStore } from './store.ts';
import { failureOf, namesIn, runningXml, virsh, virshWith } from './virsh.ts';

export const isActive = (guest: string): boolean => existsSync(libvirtFilesOf(guest).status);

/** Returns the options with which virsh answers for the kind of machine that a guest is. */
export const machineOptions = (domain: Domain, emulatorOption: string): string[] => [
  ...['--virttype', domain.type, '--arch', domain.arch, '--machine', domain.machine],
  ...[emulatorOption, domain.emulator],
];

export const capabilitiesFor = (domain: Domain): Promise<string> =>
  virsh('domcapabilities', ...machineOptions(domain, '--emulatorbin'));

/** Returns the processor that a running guest sees. One that is passed through is the host's. */
export async function processorOf(domain: Domain): Promise<string> {
  if (!['host-passthrough', 'maximum'].includes(domain.cpuMode)) return domain.cpu;
  return withDocument(await capabilitiesFor(domain), (root) => {
    const parts = elementsAt(root, "cpu/mode[@name='host-model']/*[not(@name='invtsc')]");
    return parts.length === 0 ? '' : `<cpu>${parts.map((one) => one.toString()).join('')}</cpu>`;
  });
}

export async function snapshotsOf(guest: string): Promise<Details['snapshots']> {
  if ((await ifMissing(readdir(libvirtFilesOf(guest).snapshots), [])).length === 0) return [];
  const domain = ['--domain', guest];
  const current = await virsh('snapshot-current', ...domain, '--name').catch(() => null);
  const snapshots: Details['snapshots'] = [];
  for (const name of namesIn(await virsh('snapshot-list', ...domain, '--name', '--topological'))) {
    const xml = await virsh(
      'snapshot-dumpxml',
      ...domain,
      '--security-info',
      '--snapshotname',
      name,
    );
    snapshots.push({ xml, isCurrent: name === current });
  }
  return snapshots;
}

/** Brings the mirror up to date with libvirt. The definition goes first, because it names the disks. */
export async function recordDefinition(guest: string, store: GuestStore): Promise<void> {
  const definition = await ifMissing(readFile(libvirtFilesOf(guest).definition, 'utf8'), '');
  if (definition === '') return;
  await store.keepDefinition(definition);
  const details = { ...(await store.details()), snapshots: await snapshotsOf(guest) };
  const running = isActive(guest) ? await runningXml(guest) : details.running;
  const cpu = running === details.running ? details.cpu : await processorOf(readDomain(running));
  await store.keepDetails({ ...details, running, cpu });
}

/** A CD image that this server lacks must not keep the guest from running. */
export const lostMedia = ({ media }: Domain): string[] => media.filter((path) => !existsSync(path));

/** Tells libvirt about the guest. Returns why a snapshot was refused, which does not stop the guest. */
export async function define(guest: string, store: GuestStore): Promise<string[]> {
  const xml = await store.definition();
  const domain = readDomain(xml);
  await virshWith(withoutMedia(xml, lostMedia(domain)), 'define');
  // This fails if the network is active, and the guest's start says if it matters otherwise.
  for (const { network } of domain.cards)
    if (network !== '') await failureOf(virsh('net-start', '--network', network));
  const refusals: string[] = [];
  for (const { xml, isCurrent } of (await store.details()).snapshots) {
    const options = ['--domain', guest, '--redefine', ...(isCurrent ? ['--current'] : [])];
    const why = await failureOf(virshWith(xml, 'snapshot-create', ...options, '--xmlfile'));
    if (why !== null) refusals.push(why);
  }
  return refusals;
}

/** Makes libvirt forget the guest, and any memory that libvirt itself has saved. Its files stay. */
export async function undefine(guest: string, store: GuestStore): Promise<void> {
  const file = libvirtFilesOf(guest).definition;
  // Otherwise, libvirt has the only definition.
  if (!existsSync(file) || !store.hasDefinition) return;
  const { hasTpm, uuid } = readDomain(await readFile(file, 'utf8'));
  if (uuid !== readDomain(await store.definition()).uuid) return;
  await virsh(
    ...['undefine', '--domain', guest, '--managed-save', '--snapshots-metadata'],
    ...['--checkpoints-metadata', '--keep-nvram', ...(hasTpm ? ['--keep-tpm'] : [])],
  );
}
