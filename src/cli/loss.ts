/** Describes which data `primforce` would discard, as far as the two servers know. */
import { engineStatus } from '../native/engine-status.ts';
import type { ModuleStatus, AutomaticStatus } from '../contract/agent.ts';
import { plural } from './format.ts';
import { copyWords } from './pair-text.ts';

/** The other server of the mirror; `status` is null if it does not answer. */
export interface Other {
  readonly node: string;
  readonly status: ModuleStatus | null;
}

/** Describes both copies and the newest record, then the data that will be discarded. */
export function lossText(node: string, own: ModuleStatus, other: Other | null): string {
  const record = newest(own.pair?.record ?? null, other?.status?.pair?.record ?? null);
  const peer = other?.node ?? 'the other server';
  const there = other?.status ?? null;
  const lines = [
    `${node} will become the primary of ${own.name} with its own copy.`,
    `  here, ${node}: ${copyText(own)}`,
    `  there, ${peer}: ${there === null ? 'does not answer' : copyText(there)}`,
    `  register: ${record === null ? 'no record is known' : recordText(record)}`,
    ...given(node, peer, own, there, record),
    ...(own.pair?.lacksData === undefined ? [] : [`NOT SERVED HERE: ${own.pair.lacksData}.`]),
    ...(own.pair?.needsJournal === true ? onlyInJournal(node, peer) : []),
    ...ownCopy(own.pair?.copy ?? 'inSync'),
  ];
  return `${lines.join('\n')}\n`;
}

function onlyInJournal(node: string, peer: string): readonly string[] {
  return [
    `MAY BE DISCARDED: acknowledged changes that are only in the journal of ${node}, if its device is missing, replaced or restored.`,
    `  The files may then be inconsistent. Mount that device and try \`holdfast prim\`, or use the copy on ${peer}.`,
  ];
}

/** Says what must happen to this copy before the application can use it. */
function ownCopy(copy: AutomaticStatus['copy']): readonly string[] {
  switch (copy) {
    case 'none':
      return [
        'There is no copy on this server yet: the current contents of its directories become the data.',
      ];
    case 'inconsistent':
      return [
        'This copy first goes back to its last consistent state, from before the resynchronisation.',
      ];
    case 'failed':
      return ['This copy has failed: files may be damaged. Repair the disk first.'];
    default:
      return [];
  }
}

type Known = NonNullable<AutomaticStatus['record']>;

function newest(one: Known | null, two: Known | null): Known | null {
  if (one === null || two === null) return one ?? two;
  const age = (record: Known): number => record.incarnation * 2 ** 40 + record.epoch;
  return age(two) > age(one) ? two : one;
}

function recordText({ epoch, primary, inSync }: Known): string {
  return `epoch ${epoch}, primary ${primary}, up to date: ${inSync.join(' and ')}`;
}

function copyText({ state, readiness, replica, pair }: ModuleStatus): string {
  const epoch = replica?.epoch ?? pair?.promised;
  const last = lastChange(replica);
  return [
    `${state} (${readiness})`,
    ...(epoch === undefined ? [] : [`epoch ${epoch}`]),
    ...(pair === null ? [] : [`copy: ${copyWords[pair.copy]}`]),
    ...(last === null ? [] : [`last change ${last}`]),
    ...(replica?.alone === true ? ['acknowledged alone'] : []),
  ].join(', ');
}

/** Returns the newest change of a primary, or the newest durable change of a secondary. */
function lastChange(replica: ModuleStatus['replica']): number | null {
  const { last, durable } = engineStatus(replica?.engine);
  return (replica?.role === 'prim' ? last : durable) ?? null;
}

/** Returns the latest epoch that a server knows, or 0 if it does not answer. */
function epochOf(status: ModuleStatus | null): number {
  return status?.replica?.epoch ?? status?.pair?.promised ?? 0;
}

/**
 * Compares the epochs of both copies if the record is older than them. This happens after the
 * mirror was operated manually: the record then says nothing about later writes.
 */
function olderThanCopies(node: string, peer: string, here: number, elsewhere: number): string[] {
  const found = 'That record is older than the copies.';
  if (elsewhere === 0) {
    return [`${found} ${peer} does not answer: if it has newer data, that data is discarded.`];
  }
  if (here === elsewhere) {
    return [
      `${found} Both have epoch ${here}: the server that was primary last has the right one.`,
    ];
  }
  if (here > elsewhere) {
    return [`${found} ${node} has the newer one: epoch ${here}, and ${peer} has ${elsewhere}.`];
  }
  return [
    `DISCARDED: everything that was written since epoch ${here}. ${found}`,
    `  ${peer} has the newer one, of epoch ${elsewhere}: run this command there.`,
  ];
}

function given(
  node: string,
  peer: string,
  own: ModuleStatus,
  there: ModuleStatus | null,
  record: Known | null,
): readonly string[] {
  const role = there?.pair?.role ?? null;
  if (role === 'primary') {
    return [
      `${peer} is primary now, so this command will be refused. Stop the module there first.`,
    ];
  }
  if (record === null) {
    return [
      'It is not known which copy is the right one: changes that only the other copy has are discarded.',
    ];
  }
  const [here, elsewhere] = [epochOf(own), epochOf(there)];
  if (Math.max(here, elsewhere) > record.epoch) return olderThanCopies(node, peer, here, elsewhere);
  // The record still names a server that has lost its disk.
  if (own.pair?.copy === 'none' && (record.inSync.includes(node) || there?.pair?.copy === 'none')) {
    return [
      `DISCARDED: every acknowledged change that the directories on ${node} lack.`,
      there?.pair?.copy === 'none'
        ? `  ${peer} has no copy either.`
        : `  If ${peer} still has its copy, start the module there instead.`,
    ];
  }
  if (record.inSync.includes(node)) {
    // The record is only remembered. The other server alone can say that it has not continued since.
    if ((there?.pair?.record ?? null) === null) {
      return [
        `MAY BE DISCARDED: everything that ${peer} has acknowledged alone since epoch ${record.epoch}, the last that ${node} knows.`,
        '  Try `holdfast prim` first: it asks the arbiter, and refuses if a change would be lost.',
      ];
    }
    if (own.pair?.needsJournal === true) return [];
    const isUsual = own.pair?.arbiter.state === 'ok' && own.pair.lacksData === undefined;
    const same = isUsual ? ' `holdfast prim` does the same.' : '';
    return [
      `No acknowledged change is discarded: ${node} is up to date in epoch ${record.epoch}.${same}`,
    ];
  }
  const holders = record.inSync.join(' and ');
  const lines = [
    `DISCARDED: everything that ${holders} acknowledged alone, from epoch ${record.epoch} on or earlier; ${node} lacks it.`,
  ];
  const [mine, theirs] = [lastChange(own.replica), lastChange(there?.replica ?? null)];
  if (mine !== null && theirs !== null && theirs > mine) {
    lines.push(`  That is ${plural(theirs - mine, 'change')}, as far as the two servers report.`);
  } else if (there === null) lines.push('  The amount is not known.');
  const missing = engineStatus(there?.replica?.engine).dirtyBytes ?? 0;
  if (missing > 0) lines.push(`  ${missing} bytes of files differ, according to ${peer}.`);
  lines.push(
    `  When ${peer} is back, it is not brought up to date until \`holdfast second discard\` is run there. This rolls back`,
    '  its changes, and keeps files that only it had in its quarantine.',
    `  To keep these changes, start ${peer} instead, and wait until it is there.`,
  );
  return lines;
}
