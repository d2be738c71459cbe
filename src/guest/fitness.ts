/** Asks libvirt whether this server could take over a guest. It changes nothing. */
import { existsSync, readdirSync } from 'node:fs';
import { totalmem } from 'node:os';
import { orNull, textOf } from '../machine/places.ts';
import { bytesText } from '../config/values.ts';
import { capabilitiesFor, machineOptions } from './definition.ts';
import { type Card, type Domain, readDomain, textAt, withDocument } from './domain.ts';
import { guestOf } from './names.ts';
import { GuestStore } from './store.ts';
import { failureOf, virsh, virshWith } from './virsh.ts';

/** Each entry is a sentence, and perhaps a command that remedies it. */
export type Lack = readonly [sentence: string, command?: string];

const unitFolder = '/etc/systemd/system';
const netFolder = '/sys/class/net';

async function whyNoProcessor(domain: Domain, cpu: string): Promise<string | null> {
  if (cpu === '') return null;
  const options = [...machineOptions(domain, '--emulator'), '--error', '--file'];
  const why = await failureOf(virshWith(cpu, 'hypervisor-cpu-compare', ...options));
  return why?.replace(/^.*(?:incompatible with host CPU|Failed to compare.*?\.xml): /, '') ?? null;
}

async function networkLacks({ kind, network, source }: Card): Promise<Lack[]> {
  if (network === '') {
    const what = kind === 'bridge' ? 'bridge' : 'network device';
    return existsSync(`${netFolder}/${source}`) ? [] : [[`The guest needs the ${what} ${source}.`]];
  }
  if ((await failureOf(virsh('net-info', '--network', network))) === null) return [];
  const remedy = "Give the other server's `virsh net-dumpxml` to `virsh net-define`.";
  return [[`The guest needs libvirt's network ${network}, which is not defined. ${remedy}`]];
}

/** Returns the memory of each guest that runs on this server, or that it may have to take over. */
async function memoryOfGuests(): Promise<Map<string, number>> {
  const memory = new Map<string, number>();
  for (const unit of readdirSync(unitFolder)) {
    const guest = guestOf(unit);
    const folder = /^# Its folder is (.+)/m.exec(guest ? textOf(`${unitFolder}/${unit}`) : '')?.[1];
    const xml = folder === undefined ? '' : textOf(new GuestStore(folder).definitionFile);
    if (guest !== undefined && xml !== '') memory.set(guest, readDomain(xml).memoryBytes);
  }
  const stats = await virsh('domstats', '--list-active', '--balloon', '--nowait');
  for (const [, guest = '', kib] of stats.matchAll(/^Domain: '(.*)'[^']*?maximum=(\d+)/gm))
    memory.set(guest, Number(kib) * 1024);
  return memory;
}

async function memoryLacks(guest: string, { memoryBytes }: Domain): Promise<Lack[]> {
  const others = [...(await memoryOfGuests())].filter(([name]) => name !== guest);
  const leftBytes = totalmem() - others.reduce((sum, [, bytes]) => sum + bytes, 0);
  if (memoryBytes < leftBytes) return [];
  const beside = others.length === 0 ? '' : ` beside ${others.map(([name]) => name).join(', ')}`;
  const left = bytesText(Math.max(0, leftBytes));
  return [[`The guest needs ${bytesText(memoryBytes)} of memory, but there is ${left}${beside}.`]];
}

/** Returns what keeps this server from booting a guest with this definition. */
export async function bootLacks(guest: string, domain: Domain): Promise<Lack[]> {
  const { type, machine, maxVcpus, loader, hasTpm, cards, secrets, filters } = domain;
  const silence = await failureOf(virsh('uri'));
  if (silence !== null)
    return [[`libvirt does not answer: ${silence}.`, 'apt-get install libvirt-daemon-system']];
  const capabilities = capabilitiesFor(domain);
  const noMachine = await failureOf(capabilities);
  if (noMachine !== null)
    return [[`libvirt cannot run a ${type} guest of the machine type ${machine}: ${noMachine}.`]];
  const lacks: Lack[] = await memoryLacks(guest, domain);
  const limit = withDocument(await capabilities, (root) => textAt(root, 'vcpu/@max'));
  if (limit !== '' && maxVcpus > Number(limit))
    lacks.push([
      `The guest has up to ${maxVcpus} virtual processors, but libvirt allows ${limit}.`,
    ]);
  const known = await virsh('list', '--all', '--uuid', '--name');
  for (const [, uuid, name] of known.matchAll(/^ *(\S+) (.*?) *$/gm)) {
    if ((uuid === domain.uuid) !== (name === guest))
      lacks.push([`Its own guest ${name} has the same name or UUID. Rename or remove that one.`]);
  }
  for (const card of cards) lacks.push(...(await networkLacks(card)));
  // QEMU's own default is not checked by libvirt either.
  const isChosen = domain.cpuMode === 'custom' && !domain.cpu.includes('check="none"');
  const noProcessor = isChosen ? await whyNoProcessor(domain, domain.cpu) : null;
  if (noProcessor !== null) lacks.push([`The processor does not suit the guest: ${noProcessor}.`]);
  if (loader !== '' && !existsSync(loader)) lacks.push([`The guest needs the firmware ${loader}.`]);
  if (hasTpm && !existsSync('/usr/bin/swtpm_setup'))
    lacks.push(["The guest's TPM needs swtpm.", 'apt-get install swtpm-tools']);
  for (const uuid of secrets)
    if ((await failureOf(virsh('secret-dumpxml', '--secret', uuid))) !== null)
      lacks.push([`The guest needs libvirt's secret ${uuid}.`]);
  for (const name of filters)
    if ((await failureOf(virsh('nwfilter-dumpxml', '--nwfilter', name))) !== null)
      lacks.push([`The guest needs libvirt's network filter ${name}.`]);
  return lacks;
}

/** Returns why this server could not continue a guest that runs like this, or null. */
export async function whyNoRestore(running: Domain, cpu: string): Promise<string | null> {
  const why = await whyNoProcessor(running, cpu);
  return why && `its processor lacks what the guest uses now (${why})`;
}

/** Returns the devices through which a running guest's frames leave this server, where there is no choice. */
export function uplinksOf({ cards }: Domain): string[] {
  const uplinks = cards.flatMap(({ kind, source }) => {
    if (kind === 'direct') return [source];
    const ports = (orNull(() => readdirSync(`${netFolder}/${source}/brif`)) ?? []).filter(
      (port) => !existsSync(`${netFolder}/${port}/tun_flags`),
    );
    return kind === 'bridge' && ports.length === 1 ? ports : [];
  });
  return [...new Set(uplinks)];
}
