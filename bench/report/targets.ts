/**
 * Generates bench/results.md: the design targets of Holdfast with the results of the
 * last full run.
 */
import { type Result, type Target, type Verdict, verdictOf } from '../suite/form.ts';
import { line, resultLines } from './markdown.ts';

interface Goal {
  readonly what: string;
  readonly toReach: string;
  /** The beginnings of the ids of its targets. */
  readonly ids: readonly string[];
  /** How a part of the target that no benchmark measures is ensured. */
  readonly also?: string;
}

const testLink = (path: string) => `[${path}](../test/${path})`;

const goals: readonly Goal[] = [
  {
    what: 'filter, a packet of another server, XDP native, end to end',
    toReach: '<= 1.35 x a bare XDP_DROP; >= 5 x faster than xt_cluster, >= 2.5 x than nft jhash',
    ids: ['filter-bare', 'filter-xt-cluster', 'filter-nft'],
  },
  {
    what: 'filter, the same packet at tc, as shipped',
    toReach: '<= 1.35 x a bare drop at tc',
    ids: ['filter-tc'],
  },
  {
    what: 'farm: processor time and p99 of a request to nginx',
    toReach: '<= 1.1 x nginx alone; <= 0.5 x behind HAProxy; less than behind nftables DNAT',
    ids: ['requests-'],
  },
  {
    what: 'table flip at 4096 buckets',
    toReach: '< 1 ms, no packet misjudged',
    ids: ['filter-flip'],
    also: `misjudged packets: ${testLink('system/native/filter-live.test.ts')}`,
  },
  {
    what: 'rebalance under load',
    toReach: '0 connections reset, 0 requests answered twice',
    ids: [],
    also: `test: ${testLink('long/lab/farm-moves.test.ts')}`,
  },
  {
    what: 'farm: power of a server pulled',
    toReach: 'all clients answered by the others in < 300 ms',
    ids: ['farm-power'],
  },
  {
    what: 'mirror: power of the primary pulled',
    toReach:
      'p50 <= 850 ms and at most 1 s (`default`), 220 and 300 ms (`fast`); never two that answer; no acknowledged write lost',
    ids: ['mirror-power', 'mirror-two-answer'],
    also: 'acknowledged writes: [faults.md](../docs/reference/faults.md)',
  },
  {
    what: 'farm of many servers',
    toReach:
      '<= 4 messages for each pair at a joint start of 8 or more; 16 busy servers replace their leader: clients served < 1 s, one view < 5 s',
    ids: ['farm-messages', 'farm-scale'],
  },
  {
    what: 'mirror: takeover during `verify` of 200,000 files',
    toReach: '<= 1.1 x that without it',
    ids: ['verify-takeover'],
  },
  {
    what: 'mirror: takeover of PostgreSQL during a rehearsal or a backup',
    toReach: '<= 1 s longer than without one',
    ids: ['drill-takeover', 'backup-takeover'],
  },
  {
    what: 'mirror: a view for a backup',
    toReach: 'the writer keeps >= 0.8 of its rate; a takeover takes <= 1 s longer',
    ids: ['view-'],
  },
  {
    what: 'mirror: the verdict under load',
    toReach: 'protected for 30 minutes without an alert; inspections < 0.5 % of a core',
    ids: ['steady-verdict'],
  },
  {
    what: 'path probes of a mirror, a floating address and a farm',
    toReach: '< 0.5 % of a core on each server',
    ids: ['probe-cost'],
  },
  {
    what: 'a whole idle server with a protected PostgreSQL and an nginx farm',
    toReach: '<= 2 % of a core, one new process a second and 180 MiB',
    ids: ['rest-processor', 'rest-tasks', 'rest-memory'],
  },
  {
    what: 'ten idle mirrors',
    toReach: '<= 4 x the processor time of one',
    ids: ['rest-mirrors'],
  },
  {
    what: 'observing the files of PostgreSQL and of a static nginx',
    toReach: '<= 2 % of their throughput',
    ids: ['observe-cost'],
  },
  {
    what: 'PostgreSQL: from a power failure to the first commit',
    toReach: '<= 0.2 x Patroni at its shortest timeouts',
    ids: ['first-commit'],
  },
  {
    what: 'mirror: ten times the files',
    toReach: 'a takeover does not grow; the rest grows at most linearly',
    ids: ['tree-'],
  },
  {
    what: 'mirror: a client that waits for an answer',
    toReach: 'has its error <= 1 s after the address opens again',
    ids: ['waiting-clients'],
  },
  {
    what: 'farm behind a router',
    toReach: 'running servers keep their connections; clients wait <= 1 s, or 3 s after a freeze',
    ids: ['routed-'],
  },
  { what: 'a dead switch port', toReach: 'clients wait <= 3 s', ids: ['dead-port'] },
  {
    what: 'beside keepalived',
    toReach: 'farm <= 1.0 x, mirror <= 1.05 x at the same stalls borne',
    ids: ['farm-keepalived', 'mirror-keepalived'],
  },
  {
    what: 'floating address',
    toReach: '<= 1.0 x keepalived at the same stalls borne; one holder after `kill -9`',
    ids: ['float-'],
  },
  {
    what: 'false failovers, 60 s of stress on all cores',
    toReach: '0 in every profile',
    ids: ['detection-false'],
    also: `test: ${testLink('long/lab/pair-calm.test.ts')}`,
  },
  {
    what: '4 KiB write, synced, on two servers',
    toReach:
      '<= 1.5 x (tmpfs; p99 2.5 x) and 1.3 x (ext4) the floor program; >= 5 x faster than GlusterFS replica 2 on tmpfs',
    ids: ['write-synced', 'write-gluster'],
  },
  { what: '4 KiB write, not synced', toReach: 'added p50 <= 25 us', ids: ['write-buffered'] },
  {
    what: 'large sequential writes',
    toReach: '>= GlusterFS replica 2, on ext4',
    ids: ['write-sequential'],
  },
  {
    what: 'PostgreSQL, pgbench TPC-B',
    toReach: '>= its own synchronous replication, with 1 and 8 clients',
    ids: ['write-pgbench'],
  },
  {
    what: 'return after an outage',
    toReach: 'bytes sent <= 1.1 x bytes changed; nothing unchanged is read',
    ids: ['resync-sent', 'resync-read'],
  },
  {
    what: 'resync under a busy writer',
    toReach: '>= 0.5 x its idle speed; the writer keeps >= 0.5 x its rate in sync',
    ids: ['resync-loaded', 'resync-writer'],
  },
  {
    what: 'idle resync and first copy of large files',
    toReach: '>= 0.7 x the slower of link and disk',
    ids: ['resync-speed', 'resync-first'],
  },
  {
    what: "the secondary's writes in a resync of large files",
    toReach: '<= 2.1 x bytes changed; <= 1.1 x for a first copy',
    ids: ['resync-written'],
  },
  {
    what: 'small files',
    toReach: 'cached reads <= 2 x bare; unpacking <= 4 x; removing <= 5 x',
    ids: ['daily-cached', 'daily-unpack', 'daily-remove'],
  },
  { what: 'page cache for a file that was read', toReach: '<= 1.2 copies', ids: ['daily-copies'] },
  { what: 'unpacking with `ack="strict"`', toReach: '<= 13 x bare', ids: ['daily-strict'] },
  {
    what: 'what the agent takes',
    toReach: '< 120 MiB of memory; heartbeats < 1 % of a core',
    ids: ['agent-memory', 'agent-heartbeats'],
  },
];

const head = `# Targets and results

The first table lists everything that Holdfast was designed to reach, and whether the last full run of each benchmark reached it. The sections below it
contain the figures. A figure with a target is followed by *met* or **MISSED**, and by the target. Brackets contain the 95 % confidence interval.

[Benchmarks](../docs/reference/benchmarks.md) describes what each benchmark does, and what its figures include. \`npm run bench -- all --peers --docs\` measures everything
again and writes this page.
`;

function verdictsOf(targets: readonly Target[]): string {
  const named = (verdict: Verdict, label: string) => {
    const found = targets.filter((target) => verdictOf(target) === verdict);
    const share = found.length === targets.length ? '' : `${found.length} of ${targets.length} `;
    const names = found.map(({ what }) => what).join('; ');
    return found.length === 0 ? [] : [`${share}${label}: ${names}`];
  };
  const open = [...named('MISSED', '**MISSED**'), ...named('not measured', 'not measured')];
  return open.length === 0 ? 'met' : open.join('. ');
}

function goalLine({ what, toReach, ids, also }: Goal, results: readonly Result[]): string {
  const isOwn = ({ id }: Target) => ids.some((prefix) => id.startsWith(prefix));
  const targets = results.flatMap((result) => result.targets.filter(isOwn));
  const sections = results
    .filter((result) => result.targets.some(isOwn))
    .map(({ bench }) => `[${bench}](#${bench})`);
  const without = ids.length === 0 ? 'tested' : 'not measured yet';
  return line([
    what,
    toReach,
    targets.length === 0 ? without : verdictsOf(targets),
    [...sections, ...(also === undefined ? [] : [also])].join('; '),
  ]);
}

export function resultsText(results: readonly Result[], note: string): string {
  return [
    note,
    head,
    '| what | to reach | result | figures and tests |',
    '|---|---|---|---|',
    ...goals.map((goal) => goalLine(goal, results)),
    '',
    ...results.flatMap(resultLines),
  ].join('\n');
}
