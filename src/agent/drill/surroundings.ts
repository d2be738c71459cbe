/** Finds out what the units of a module need of this server, so that a sandbox can provide it. */
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { answerOf } from '../../system/answer.ts';
import { readMounts } from '../../system/mounts.ts';
import { readUnits, type Unit } from '../../system/units.ts';
import { type Listener, readListeners } from '../../machine/listeners.ts';
import { type Network, readNetwork } from './network.ts';

export interface Surroundings {
  readonly hostname: string;
  readonly network: Network;
  /** The units that must be active beforehand. */
  readonly started: readonly string[];
  /** The units whose start succeeds without running anything. */
  readonly skipped: readonly string[];
  readonly unitFiles: readonly string[];
  readonly listeners: readonly Listener[];
  /** Why no sandbox can run the units, or null. */
  readonly obstacle: string | null;
  /** Why they might fail in a sandbox although they would run on the server, or null. */
  readonly doubt: string | null;
}

/** The targets that would pull in the rest of the server. */
export const bootTarget =
  /^(?:sysinit|basic|default|multi-user|graphical|sockets|timers|paths|getty|swap|machines|\w+setup|(?:local|remote)-fs.*|network.*|nss-.*|time-.*)\.target$/;
const schedulers = ['cron', 'crond', 'anacron', 'atd'].map((name) => `${name}.service`);
/** These look after the machine, its network, its clock or its cluster. */
const ofMachine =
  /^(?:holdfast(?:-witness)?|systemd-(?!journald).*|modprobe@.*|networking|ifup.*|NetworkManager.*|cloud-.*|watchdog|chrony.*|ntp.*|user@.*)\.(?:service|socket)$/;
export const networkDevice = /sys-(?:subsystem-net-devices|devices-\S*-net)-\S+\.device/g;

const obstacles = [
  [
    /^ExecStart=(?:.*[\s/])?(?:podman|dockerd?|\w+-compose|containerd|systemd-nspawn|lxc-start)(?:\s|$)/m,
    'runs containers',
  ],
  [/^ExecStart=.*\brpc\.nfsd\b/m, 'runs in the kernel'],
  [
    /^(?:RootImage|MountImages|NetworkNamespacePath)=./m,
    'needs an image or a namespace of the server',
  ],
] as const;
const doubts = [
  [/^Exec\w+=.*(?:\b(?:modprobe|sysctl|mount|losetup)\s|\/sys\/)/m, "changes the server's kernel"],
  [/^DeviceAllow=\/dev\/(?!null|zero|u?random|std)/m, 'needs a device'],
  [
    /^(?:Condition|Assert)(?:Virtualization|Capability)=|^PrivatePIDs=/m,
    'does not run in a container',
  ],
] as const;

const binding = ['Requires', 'Requisite', 'BindsTo'];
const needing = [...binding, 'Wants', 'Upholds'];
const timeoutMs = 60_000;

const textAt = (file: string): Promise<string> => readFile(file, 'utf8').catch(() => '');
const filesOf = ({ words }: Unit): string[] => words('FragmentPath', 'DropInPaths');
const isBanned = (unit: string): boolean => ofMachine.test(unit) || schedulers.includes(unit);

/** Returns the units that a start of these would run, and those that it can do without. */
async function closureOf(names: readonly string[]) {
  const properties = [
    ...needing,
    'ActiveState',
    'Type',
    'ConsistsOf',
    'FragmentPath',
    'DropInPaths',
  ];
  const needed = await readUnits(names, { properties, timeoutMs });
  const skipped: string[] = [];
  const seen = new Set(needed.map(({ id }) => id));
  for (let done = 0; done < needed.length;) {
    const next = [...new Set(needed.slice(done).flatMap(({ words }) => words(...needing)))].filter(
      (name) =>
        !seen.has(name) && /\.(?:service|socket|target)$/.test(name) && !bootTarget.test(name),
    );
    done = needed.length;
    for (const name of next) seen.add(name);
    const bound = needed.flatMap(({ words }) => words('Requisite', 'BindsTo'));
    for (const unit of await readUnits(next, { properties, timeoutMs })) {
      const { id, isActive, field } = unit;
      // A takeover would not run it again either, and what it has done is in the view.
      const isDone = isActive && field('Type') === 'oneshot' && field('ConsistsOf') === '';
      if (isBanned(id) || (isDone && !bound.includes(id))) skipped.push(id);
      else needed.push(unit);
    }
  }
  return { needed, skipped };
}

async function activeSockets(): Promise<string[]> {
  const args = [
    'list-units',
    '--type=socket',
    '--state=active',
    '--plain',
    '--no-legend',
    '--full',
  ];
  const names = (await answerOf('systemctl', args, { timeout: timeoutMs })).match(/^\S+/gm) ?? [];
  const sockets = await readUnits(names, { properties: ['DefaultDependencies'], timeoutMs });
  // The others belong to the early boot.
  return sockets.flatMap(({ id, field }) =>
    id === 'dbus.socket' || (field('DefaultDependencies') === 'yes' && !isBanned(id)) ? id : [],
  );
}

const ofOtherMachines =
  /^(?:nfs4?|cifs|smb3|ceph|gfs2|ocfs2|fuse\.(?:sshfs|glusterfs|s3fs|rclone))$/;

export async function surroundingsOf(
  units: readonly string[],
  vips: readonly string[],
): Promise<Surroundings> {
  const { needed, skipped } = await closureOf(units);
  const texts = await Promise.all(
    needed.map(async (unit) => (await Promise.all(filesOf(unit).map(textAt))).join('\n')),
  );
  const matching = (signs: typeof obstacles | typeof doubts): string[] =>
    needed.flatMap(({ id }, at) =>
      signs.flatMap(([sign, what]) => (sign.test(texts[at] ?? '') ? `${id} ${what}` : [])),
    );
  const devices = needed.flatMap(({ id, words }) =>
    words(...binding)
      .filter((name) => name.replace(networkDevice, '').endsWith('.device'))
      .map((name) => `${id} needs ${name}`),
  );
  const banned = needed.flatMap(({ id }) => (isBanned(id) ? `${id} acts on the whole server` : []));
  const remote = readMounts().find(({ type }) => ofOtherMachines.test(type));
  const isHelper = ({ unit }: Listener): boolean =>
    !isBanned(unit) && needed.every(({ id }) => id !== unit);
  return {
    hostname: hostname(),
    network: await readNetwork(vips),
    started: [...(await activeSockets()), ...needed.flatMap(({ words }) => words('Requisite'))],
    skipped: [...skipped, ...schedulers, 'holdfast.service', 'user@.service'],
    unitFiles: needed.flatMap(filesOf),
    listeners: (await readListeners()).filter(isHelper),
    obstacle: [...matching(obstacles), ...devices, ...banned][0] ?? null,
    doubt:
      matching(doubts)[0] ?? (remote ? `it may need ${remote.point}, which a sandbox lacks` : null),
  };
}
