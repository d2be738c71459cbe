/** Puts the difference between two servers into words. */
import type { HeldFile } from '../../sync/compare.ts';
import type { Difference } from '../../sync/difference.ts';
import type { Lack } from '../../sync/software.ts';
import type { SyncChange, SyncedServer, SyncOrder } from '../../contract/sync.ts';
import { HoldfastError } from '../../errors.ts';
import { quoted } from '../../protect/commands.ts';

export interface Subject {
  readonly module: string;
  readonly source: string;
  readonly target: string;
}

const codes = {
  bothEdited: 'HF-RISK-112',
  targetEdited: 'HF-RISK-113',
  namesServer: 'HF-RISK-114',
  otherKind: 'HF-RISK-115',
  madeForServer: 'HF-RISK-117',
  inUse: 'HF-RISK-118',
  otherArchitecture: 'HF-RISK-151',
  unapproved: 'HF-RISK-140',
  hasSecrets: 'HF-RISK-141',
  accessSetting: 'HF-RISK-142',
  userLink: 'HF-RISK-143',
  hardLink: 'HF-RISK-144',
} as const satisfies Record<HeldFile['cause'], string>;

export const whyHeld = (subject: Subject, { path, cause, name = '' }: HeldFile): HoldfastError =>
  new HoldfastError(codes[cause], {
    ...subject,
    path,
    word: quoted(path),
    value: cause === 'userLink' ? quoted(name) : name,
  });

export const installation = ({ kind, name, version }: Lack): SyncChange => ({
  kind,
  subject: name,
  text: `install the ${kind} ${name} ${version}`.trim(),
});

/** Returns one error for all that is missing of each kind. */
function lackErrors(node: string, missing: readonly Lack[]) {
  return [...new Set(missing.map(({ kind }) => kind))].map((kind) => {
    const names = missing.flatMap((one) => (one.kind === kind ? one.name : []));
    const values = { node, kind: names.length > 1 ? `${kind}s` : kind, name: names.join(', ') };
    return { ...new HoldfastError('HF-SYNC-009', values).toRecord(), subject: values.name };
  });
}

export function reportOf(
  subject: Subject,
  {
    changes,
    held,
    equivalent,
    lacks,
    obstacles,
    approved,
  }: Difference & { approved: readonly string[] },
  { install = false }: Pick<SyncOrder, 'install'>,
): SyncedServer {
  const { source, target: node } = subject;
  const installed = lacks.filter(({ isInstallable }) => install && isInstallable);
  const left = lacks.filter((one) => !installed.includes(one));
  const missing = left.filter(({ present }) => present === null);
  const versions = left
    .filter(({ present }) => present !== null)
    .map(({ name, version, present, isInstallable }) => {
      const remedy = isInstallable ? '--install upgrades it.' : `Upgrade it on ${source}.`;
      return `The package ${name} is ${version} on ${source}, but ${present} on ${node}. ${remedy}`;
    });
  return {
    node,
    changes: [...installed.map(installation), ...changes],
    remaining: [
      ...obstacles.map((one) => ({ ...one, subject: node })),
      ...lackErrors(node, missing),
      ...held.map((one) => ({ ...whyHeld(subject, one).toRecord(), subject: one.path })),
    ],
    notes: [
      ...versions,
      ...equivalent.map((path) => `${node} keeps its own ${path}, which was made for that server.`),
    ],
    approved,
    keptIn: null,
  };
}
