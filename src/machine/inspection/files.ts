/** The part of an inspection that touches disks, and therefore runs in a process of its own (system/subprocess.ts). */
import { accessSync, constants, existsSync, realpathSync, statfsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { RiskFinding, Stock, Trait } from '../../contract/protection.ts';
import { isSameReason, type Reason, reason } from '../../messages/reason.ts';
import { inspectAttachments } from './attachments.ts';
import { quoted } from '../../system/shell-word.ts';
import { hostStocks } from '../observation/hosts.ts';
import { keptEqualBy } from '../observation/learned.ts';
import { loginStocks } from '../observation/logins.ts';
import { type Usage, type UsageOrder, usageOf } from '../observation/usage.ts';
import { overridesOf } from '../unit-files.ts';
import { traitsOfPath } from './checksums.ts';
import { findLinks, isLeftOut, reportedMax, type Scope } from './links.ts';
import {
  isWithin,
  type Mount,
  needsNoCopy,
  orNull,
  readMounts,
  replicatedType,
  textOf,
} from '../places.ts';
import { engineOf, stocksInForce } from './in-force.ts';
import type { Watched } from './restart-watch.ts';
import { groupsOf, inspectUnits } from './units.ts';
import { type Application, findWrites } from './writes.ts';

/** `serving`: the application runs here. `standby`: this is the secondary of a mirror. */
export type Role = 'serving' | 'standby' | 'idle';

export interface FilesOrder extends Scope, Application {
  readonly role: Role;
  /** The folder of the installed module. */
  readonly root: string;
  /** The folder of the agent's state, which contains the journal of a secondary. */
  readonly state: string;
  /** The directories that hold the images of its volumes. */
  readonly stores?: readonly string[];
  /** The folders of Holdfast and the directories of other mirrors, where data does not count as escaped. */
  readonly foreign: readonly string[];
  readonly compared: readonly string[];
  /** The virtual IPs of all modules. */
  readonly vips?: readonly string[];
  /** The key of the checksums. */
  readonly key: string;
  /** What earlier inspections have found. */
  readonly known: Known;
  /** Present if the application is observed. */
  readonly observed?: UsageOrder | undefined;
}

export interface Known {
  readonly links: readonly string[];
  readonly writes: readonly string[];
  readonly shortages: readonly Reason[];
}

export interface FilesAnswer {
  readonly findings: readonly RiskFinding[];
  readonly traits: readonly Trait[];
  readonly known: Known;
  /** What to search for links in the background, or null if nothing is left. */
  readonly unsearched: Scope | null;
  readonly usage?: Usage | undefined;
  readonly stocks?: readonly Stock[] | undefined;
  readonly inForce?: readonly Stock[] | undefined;
  readonly watched?: Watched | undefined;
  /** True if the application works where the observer cannot see it. */
  readonly isUnseen?: boolean | undefined;
}

/** So many directory entries are read at each inspection. */
const entriesMax = 5000;
/** So many entries may be in one compared path of an observed module, which includes its code. */
const treeEntriesMax = 50_000;

export async function inspectFiles(order: FilesOrder): Promise<FilesAnswer> {
  const { role, root, key, known } = order;
  const dirs = order.dirs.map((dir) => orNull(() => realpathSync.native(dir)) ?? dir);
  const scope = { dirs, skip: order.skip, ignored: [...order.ignored, ...order.foreign] };
  const mounts = readMounts();
  const units = await inspectUnits(order.units, dirs, key);
  const links = role === 'standby' ? findLinks(scope, known.links, entriesMax) : null;
  const escapes = links?.escapes ?? [];
  const app = { ...order, units: units.names };
  const writes = role === 'serving' && dirs.length > 0 ? findWrites(scope, app, known.writes) : [];
  const { observed } = order;
  const isServing = role === 'serving';
  const groups = isServing ? await groupsOf(units.names) : [];
  const pids = groups.flatMap((file) => textOf(file).match(/\d+/g) ?? []);
  const configuration = observed ? keptEqualBy(order, observed.learned).paths : order.compared;
  const attached = await inspectAttachments({ ...app, dirs, configuration, pids });
  const expected = [...attached.inputs, ...(observed?.expected ?? [])];
  const usage = observed && usageOf({ ...observed, expected }, writes);
  const equal = usage && keptEqualBy(order, usage.learned);
  const shortages = [...dirs, ...(order.stores ?? []), order.state].flatMap((dir) =>
    shortagesAt(dir, mounts, order),
  );
  const findings = [
    ...units.lacks.map((lack) => ({ reason: lack, blocksSwap: role === 'standby' })),
    ...attached.findings,
    ...shortages,
    ...unwritableState(order),
    ...mountsInside(scope, mounts),
    ...escapes.map(({ link, path, isData }) => ({
      reason: reason('HF-RISK-070', { link, path }),
      blocksSwap: isData,
    })),
    ...(usage ? [] : writes).map((file) => ({
      reason: reason('HF-RISK-072', { file, path: dirname(file) }),
      blocksSwap: false,
    })),
  ];
  const traits = [...units.traits];
  // The configuration that is in force is compared by its signature, and replicated files by `verify`.
  const ignored = [...(equal ?? order).ignored, ...dirs, join(root, 'conf/userconfig.xml')];
  for (const label of ['bin', 'conf', ...(equal?.paths ?? order.compared)]) {
    const path = label.startsWith('/') ? label : join(root, label);
    const found = traitsOfPath(path, label, ignored, key, usage && treeEntriesMax);
    if (found !== null) traits.push(...found);
    else {
      const why = usage
        ? reason('HF-RISK-105', { path: quoted(path) })
        : reason('HF-RISK-065', { path });
      findings.push({ reason: why, blocksSwap: false });
    }
  }
  const { names, commands, isDetached } = units;
  const used = usage?.entries ?? [];
  const isGateway = existsSync(join(root, 'bin/presets/gateway'));
  const workload = { pids, isServing, isGateway, commands, dirs, used, key, vips: order.vips };
  const paths = [...(equal ?? { paths: order.compared }).paths, ...names.flatMap(overridesOf)];
  return {
    findings,
    traits,
    usage,
    stocks: usage && [
      ...loginStocks(used, order.dirs),
      ...hostStocks(used, observed?.servers ?? []),
    ],
    inForce: usage || isGateway ? await stocksInForce(workload) : undefined,
    watched: { units: names, groups, paths, ignored },
    isUnseen: engineOf(commands) !== null || (isDetached && pids.length === 0),
    known: {
      links: escapes.map(({ link }) => link),
      writes,
      shortages: shortages.map((one) => one.reason),
    },
    unsearched: links?.isComplete === false ? scope : null,
  };
}

/** Linux makes a file system read-only after errors. A secondary at rest would notice that only when it takes over. */
function unwritableState({ state, role }: FilesOrder): RiskFinding[] {
  try {
    accessSync(state, constants.W_OK);
    return [];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EROFS') return [];
    return [{ reason: reason('HF-RISK-058', { dir: state }), blocksSwap: role === 'standby' }];
  }
}

/** A file system runs short when less than 5 % of it is free, unless that is still plenty. */
function shortagesAt(dir: string, mounts: readonly Mount[], order: FilesOrder): RiskFinding[] {
  // A primary's mount reports the smaller space of both servers. With only the read-only guard below it, the parent is on the same disk.
  const here = mounts.filter(({ point }) => point === dir);
  const hasOwnDisk = here.some(({ type, isWritable }) => isWritable && type !== replicatedType);
  const isServed = here.some(({ type }) => type === replicatedType);
  const space = orNull(() => statfsSync(isServed && !hasOwnDisk ? dirname(dir) : dir));
  if (space === null) return [];
  const { bsize, blocks, bavail, files, ffree } = space;
  const kinds = [
    { code: 'HF-RISK-051', all: blocks * bsize, free: bavail * bsize, plenty: 5 * 2 ** 30 },
    { code: 'HF-RISK-052', all: files, free: ffree, plenty: 100_000 },
  ] as const;
  return kinds.flatMap(({ code, all, free, plenty }) => {
    const why = reason(code, { dir });
    // A shortage ends only well above its limit, so that the verdict does not flap.
    const margin = order.known.shortages.some((one) => isSameReason(one, why)) ? 1.4 : 1;
    if (free >= margin * Math.min(all / 20, plenty)) return [];
    const blocksSwap = order.role === 'standby' && free === 0 && dir !== order.state;
    return [{ reason: why, blocksSwap }];
  });
}

function mountsInside(scope: Scope, mounts: readonly Mount[]): readonly RiskFinding[] {
  const served = mounts.filter(({ type }) => type === replicatedType).map(({ id }) => id);
  const inside = mounts.filter(
    ({ point, type, isWritable }) =>
      isWritable &&
      isWithin(dirname(point), scope.dirs) &&
      // A container's overlay stores its files in another directory, and its shared memory ends with it.
      type !== 'overlay' &&
      !/\/containers\/\w{64}\/mounts\/shm$/.test(point) &&
      !needsNoCopy(type) &&
      !isLeftOut(scope, point),
  );
  return inside.slice(0, reportedMax).map(({ point, type, parent }) => ({
    reason: reason('HF-RISK-071', { path: point }),
    blocksSwap: type !== 'tmpfs' && served.includes(parent),
  }));
}
