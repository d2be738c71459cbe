/** The part of a plan that concerns a virtual machine: what it consists of, and what forbids moving it. */
import { existsSync, statfsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import * as z from 'zod';
import { bytesText } from '../config/values.ts';
import type { PlannedGuest, ProtectOrder } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { processorOf } from '../guest/definition.ts';
import { type Domain, type Problem, readDomain, tpmFolderOf } from '../guest/domain.ts';
import { bootLacks, uplinksOf, whyNoRestore } from '../guest/fitness.ts';
import { whySilent } from '../guest/health.ts';
import { imageProblems, pathOf } from '../guest/images.ts';
import { folderNameOf, guestPreset, isGuestName, libvirtFilesOf, unitOf } from '../guest/names.ts';
import { activeGuests, askQemu, runningXml, virsh } from '../guest/virsh.ts';
import type { Finding } from '../module/prerequisites.ts';
import { readPresets } from '../presets/catalogue.ts';
import { isRootOnly, safeRealPath } from '../system/safe-path.ts';
import { unique } from './commands.ts';
import { directoryAt, type FoundDirectory } from './directories.ts';
import { type Application, wrongValue } from './discover.ts';

/** What each server is told about the guest. */
export const SurveyedGuest = z.object({
  name: z.string(),
  definition: z.string(),
  running: z.string(),
  cpu: z.string(),
  /** The size of each replicated directory. Those of the disks do not exist yet. */
  bytes: z.record(z.string(), z.number()),
});
export type SurveyedGuest = z.infer<typeof SurveyedGuest>;

export interface FoundGuest extends Omit<PlannedGuest, 'keepsMemory'> {
  readonly surveyed: SurveyedGuest;
  readonly health: string | undefined;
  readonly command: string | undefined;
  readonly problems: readonly Problem[];
  readonly memoryBytes: number;
  /** The devices whose link is monitored. */
  readonly uplinks: readonly string[];
  /** Why a move cannot keep the guest's memory. */
  readonly whyBoot: string | null;
}

const forServices = {
  '--vip': (order) => order.vips.length > 0,
  '--arrival': (order) => order.arrival !== undefined,
  '--farm': (order) => order.farm === true,
  '--port': (order) => order.port !== undefined,
  '--volume': (order) => (order.volumes ?? []).length > 0 || order.volumeSize !== undefined,
  '--preset': (order) => order.preset !== undefined,
} satisfies Record<string, (order: ProtectOrder) => boolean>;

/** Returns the order with the guest's unit. Throws HF-PROTECT-006. */
export function withGuestUnit(order: ProtectOrder): ProtectOrder {
  const vm = order.vm?.trim() ?? '';
  if (!isGuestName(vm)) {
    const expected =
      'a name of letters, digits, "_", "-" and "."; `virsh domrename` changes that of a guest';
    throw wrongValue(vm, expected);
  }
  const other =
    order.units.find((unit) => unit !== unitOf(vm)) ??
    Object.entries(forServices).find(([, isGiven]) => isGiven(order))?.[0];
  if (other !== undefined)
    throw wrongValue(
      other,
      'possible with --vm, because a guest has its own services and addresses',
    );
  if (order.health !== undefined && !/^https?:\/\//i.test(order.health.trim()))
    throw wrongValue(order.health, "a URL with the guest's address, such as http://10.0.0.50/");
  return { ...order, vm, units: [unitOf(vm)] };
}

const bytesOf = (path: string): number => statSync(path).blocks * 512;

/** Gives each file a place: a disk beside its present one, and the others with the first disk. */
async function placesFor(guest: string, domains: readonly Domain[]) {
  const disks = domains.flatMap((one) => one.disks);
  const written = unique(
    disks.flatMap(({ isReadOnly, chain }) => (isReadOnly ? [] : (chain[0]?.path ?? []))),
  );
  const others = unique([
    ...disks.flatMap(({ chain }) => chain.map(({ path }) => path)),
    ...domains.flatMap(({ bootFiles, nvram }) => [...bootFiles, ...(nvram === '' ? [] : [nvram])]),
  ]).filter((name) => !written.includes(name));
  const files: PlannedGuest['files'][number][] = [];
  for (const name of [...written, ...others]) {
    const from = safeRealPath(await pathOf(name));
    const isMoved = written.includes(name);
    const isPlaced = basename(dirname(from)) === folderNameOf(guest);
    const beside = isPlaced ? dirname(from) : join(dirname(from), folderNameOf(guest));
    const folder = isMoved || files[0] === undefined ? beside : dirname(files[0].to);
    let to = files.find((one) => one.from === from)?.to ?? join(folder, basename(from));
    const isTaken = (path: string): boolean =>
      path !== from &&
      (existsSync(path) || files.some((one) => one.to === path && one.from !== from));
    for (let number = 2; isTaken(to); number++) to = join(folder, `${number}-${basename(from)}`);
    files.push({ name, from, to, isMoved });
  }
  return files;
}

function placeProblems(files: PlannedGuest['files'], folders: readonly string[]): Problem[] {
  const problems: Problem[] = [];
  for (const folder of folders) {
    const remedy = 'Move the disk to a folder such as /var/lib/libvirt/images.';
    // Whoever can replace the guest's definition can become root.
    if (!isRootOnly(existsSync(folder) ? folder : dirname(folder)))
      problems.push({ problem: `not only root can change ${dirname(folder)}`, remedy });
    else if (/[^\w./+@:,= -]/.test(folder))
      problems.push({ problem: `the path ${dirname(folder)} has unusual characters`, remedy });
    const copies = files.filter(
      ({ from, to, isMoved }) => !isMoved && from !== to && dirname(to) === folder,
    );
    const needed = copies.reduce((sum, { from }) => sum + bytesOf(from), 0);
    const { bavail, bsize } = statfsSync(dirname(folder));
    if (needed > bavail * bsize)
      problems.push({
        problem: `the copies of its backing files need ${bytesText(needed)} in ${folder}`,
        remedy: 'Free up space there.',
      });
  }
  return problems;
}

async function healthProblems(guest: string, { health, check }: ProtectOrder): Promise<Problem[]> {
  const why = await whySilent(guest, { health, command: check });
  if (why === null) return [];
  const remedy =
    (health ?? check) === undefined
      ? 'Run qemu-guest-agent in it, with the channel org.qemu.guest_agent.0. Or name a page with --health, or a command such as a ping with --check.'
      : 'The check runs on the host, and must succeed within 5 s while the guest works.';
  return [{ problem: `nothing would show that it works: ${why}`, remedy }];
}

async function runningGuest(given: string): Promise<string> {
  const running = await activeGuests();
  if (running.includes(given)) return given;
  throw new HoldfastError('HF-GUEST-001', { guest: given, running: running.join(', ') || 'none' });
}

/** Describes a running guest as an application whose unit `protect` writes. Throws HF-GUEST-001 to -003. */
export async function discoverGuest(order: ProtectOrder): Promise<Application> {
  const name = await runningGuest(order.vm ?? '');
  const [path] = [...(order.dirs ?? []), ...(order.ignore ?? [])];
  if (path !== undefined)
    throw wrongValue(path, 'needed here, because all files of a guest move with it');
  const refusal = (one: Problem) => new HoldfastError('HF-GUEST-002', { guest: name, ...one });
  if (!existsSync(libvirtFilesOf(name).definition))
    throw refusal({
      problem: 'it is transient',
      remedy: 'Give it a definition with `virsh define`.',
    });
  const definition = await virsh('dumpxml', '--inactive', '--domain', name);
  const running = await runningXml(name);
  const [live, defined] = [readDomain(running), readDomain(definition)];
  const files = await placesFor(name, [live, defined]);
  const problems = [...live.problems, ...defined.problems, ...(await imageProblems(live))];
  if (files[0]?.isMoved !== true)
    throw refusal(
      problems[0] ?? { problem: 'it has no disk', remedy: 'Give it one that is a file.' },
    );
  const folders = unique(files.map(({ to }) => dirname(to)));
  const folder = dirname(files[0].to);
  const directories: FoundDirectory[] = [
    ...folders.map((path) => ({ path, given: path, source: 'its disks' })),
    ...(live.hasTpm ? directoryAt(tpmFolderOf(live), 'its TPM') : []),
  ];
  const bytesIn = (dir: string): number =>
    unique(files.filter(({ to }) => dirname(to) === dir).map(({ from }) => from)).reduce(
      (sum, from) => sum + bytesOf(from),
      0,
    );
  const bytes = Object.fromEntries(directories.map(({ path }) => [path, bytesIn(path)]));
  const migration = await askQemu<{ 'blocked-reasons'?: string[] }>(name, 'query-migrate');
  const [blocker] = migration?.['blocked-reasons'] ?? [];
  const guest: FoundGuest = {
    ...{ name, folder, files, health: order.health, command: order.check },
    surveyed: { name, definition, running, cpu: await processorOf(live), bytes },
    problems: [
      ...problems,
      ...placeProblems(files, folders),
      ...(await healthProblems(name, order)),
    ],
    memoryBytes: live.memoryBytes,
    uplinks: [],
    whyBoot: blocker === undefined ? null : `QEMU cannot save it (${blocker})`,
  };
  const notes = live.cards
    .filter(({ kind }) => kind === 'network')
    .map(
      ({ network }) =>
        `libvirt's network ${network} is private to each host, so clients there do not follow the guest. A bridge to their network lets them.`,
    );
  if (files.some((one) => !one.name.startsWith('/')))
    notes.push('Its volumes leave their storage pools, and become ordinary files.');
  return {
    ...{ guest, directories, notes: unique(notes) },
    ...{ mode: 'mirror', ack: 'fsync', hasUnknown: false },
    ...{ presets: await readPresets([guestPreset]), units: [unitOf(name)], named: [name] },
    ...{ everywhere: [], tenants: [], unshared: [], stopped: [], onDemand: [], users: [] },
    ...{ ports: [], needed: [], compared: [], ignored: [] },
  };
}

/** Runs on each server. `isHost` is true where the guest runs. */
export async function surveyGuest(
  { name, definition, running, cpu }: SurveyedGuest,
  isHost: boolean,
) {
  const [defined, live] = [readDomain(definition), readDomain(running)];
  const lacks = isHost ? [] : await bootLacks(name, defined);
  if (!isHost && lacks.length === 0 && existsSync(libvirtFilesOf(name).definition))
    lacks.push([
      `Its libvirt has a definition of ${name} too.`,
      `virsh undefine --keep-nvram ${name}`,
    ]);
  const finding: Finding = {
    found: lacks.map(([text, command = '']) => ({ state: 'missing', text, command })),
    shared: [],
  };
  const whyBoot = isHost || lacks.length > 0 ? null : await whyNoRestore(live, cpu);
  return { finding, uplinks: uplinksOf(live), whyBoot };
}

interface GuestSurvey {
  readonly node: string;
  readonly guest?: Omit<Awaited<ReturnType<typeof surveyGuest>>, 'finding'>;
}

/** Adds what the servers have answered. */
export function withAnswers(guest: FoundGuest, surveys: readonly GuestSurvey[]): FoundGuest {
  const unable = surveys.find((one) => one.guest?.whyBoot);
  const older = surveys.filter((one) => one.guest === undefined);
  return {
    ...guest,
    problems: [
      ...guest.problems,
      ...older.map(({ node }) => ({
        problem: `${node} has an earlier version of Holdfast`,
        remedy: 'Update it.',
      })),
    ],
    uplinks: (surveys[0]?.guest?.uplinks ?? []).filter((name) =>
      surveys.every((one) => one.guest?.uplinks.includes(name)),
    ),
    whyBoot:
      guest.whyBoot ??
      (unable ? `${unable.node} could not restore it: ${unable.guest?.whyBoot}` : null),
  };
}

/** A script has five minutes by default, which may not suffice to replicate a large memory. */
export function guestLimits({ memoryBytes }: FoundGuest): { nicestoptimeout?: string } {
  const seconds = 30 * Math.ceil(memoryBytes / 2 ** 30);
  return seconds > 300 ? { nicestoptimeout: `${seconds}s` } : {};
}

/** Returns the variables by which the scripts of the preset know the guest. */
export const guestVariables = ({ folder, health, command, whyBoot }: FoundGuest) => ({
  GUEST_FOLDER: folder,
  GUEST_MOVE: whyBoot === null ? 'restore' : 'boot',
  ...(health !== undefined && { GUEST_HEALTH: health }),
  ...(command !== undefined && { GUEST_CHECK: command }),
});

/** Returns what a plan says about the guest. */
export function describeGuest(guest: FoundGuest, [first]: readonly string[]) {
  const { name, folder, files, health, command, problems, uplinks, whyBoot } = guest;
  const changed = files.filter(({ from, to }) => from !== to);
  return {
    planned: { name, folder, files, keepsMemory: whyBoot === null } satisfies PlannedGuest,
    checks: [
      command === undefined ? (health ?? 'the guest agent') : `the command ${command}`,
      ...uplinks.map((device) => `the link of ${device}`),
    ],
    steps: unique([
      ...changed
        .filter(({ isMoved }) => !isMoved)
        .map(
          ({ from, to }) =>
            `Copy ${from} to ${dirname(to)}. The original stays, and ${name} no longer uses it.`,
        ),
      whyBoot === null ? `Pause ${name}, by saving its memory.` : `Shut ${name} down.`,
      ...changed
        .filter(({ isMoved }) => isMoved)
        .map(({ from, to }) => `Move ${from} to ${dirname(to)}.`),
      `${whyBoot === null ? 'Continue' : 'Boot'} ${name} under the module on ${first}, without libvirt's autostart.`,
    ]),
    notes: [
      whyBoot === null
        ? "A planned move keeps the guest's memory and connections."
        : `A planned move shuts the guest down and boots it, because ${whyBoot}.`,
      ...(uplinks.length > 0
        ? []
        : [
            "The link of the guest's network is not monitored, because it has no single device with one name on both servers. An <intf> or a <ping> can do that.",
          ]),
    ],
    obstacles: problems.map((one) => new HoldfastError('HF-GUEST-002', { guest: name, ...one })),
  };
}
