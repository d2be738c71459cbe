/**
 * Generates docs/reference/performance.md, which shows Holdfast beside its peers to somebody who
 * chooses a product. Every measured figure comes from the stored results.
 */
import { yearlySuspicions } from '../detection/loss-model.ts';
import { profileTimeouts, shipped } from '../detection/timeouts.ts';
import type { Result, Table } from '../suite/form.ts';
import { cellText, textOf } from '../suite/print.ts';
import { doubtsOf } from './answers.ts';
import { line } from './markdown.ts';

const missing = 'not measured';

/** Maps the names of stored rows or columns to what the page calls them. */
type Labels = Readonly<Record<string, string>>;

const tableIn = (result: Result | undefined, title: string) =>
  result?.tables.find((table) => table.title.startsWith(title));

function cellIn(table: Table | undefined, row: string | undefined, column: string): string {
  const at = table?.columns.findIndex(({ name }) => name === column) ?? -1;
  const cell = table?.rows.find(({ name }) => name === row)?.cells[at];
  const format = table?.columns[at];
  return cell === undefined || format === undefined ? missing : cellText(cell, format);
}

function figureIn(result: Result | undefined, id: string): string {
  const target = result?.targets.find((one) => one.id === id);
  return target === undefined ? missing : textOf(target.figure, target.digits, true);
}

const grid = (head: readonly string[], rows: readonly (readonly string[])[]) =>
  [line(head), `|---|${'---:|'.repeat(head.length - 1)}`, ...rows.map(line)].join('\n');

/** Formats some columns of a table. Without `rows`, all rows appear under their own names. */
function excerpt(table: Table | undefined, corner: string, columns: Labels, rows?: Labels): string {
  const shown = rows ?? Object.fromEntries((table?.rows ?? []).map(({ name }) => [name, name]));
  return grid(
    [corner, ...Object.values(columns)],
    Object.entries(shown).map(([row, label]) => [
      label,
      ...Object.keys(columns).map((column) => cellIn(table, row, column)),
    ]),
  );
}

const waits = { p50: 'median, ms', max: 'worst, ms', 'x keepalived': 'median / keepalived' };

const farmFailover = (result: Result) => `## Farm failover

One server loses its power, and the table shows the longest wait of its clients. Holdfast ships with \`50 ms x 4\`; [\`ask\`](../operate/timeouts.md) shortens the wait.
Each of its rows is compared with the keepalived that tolerates [about the same stall](benchmarks.md#farm-failover). All three of its servers serve, so fewer clients are affected.

${excerpt(tableIn(result, 'longest wait'), 'product and heartbeat interval', { ...waits, 'clients hit %': 'clients affected, %' })}

With the priority 198, keepalived tolerates almost the same stall as the shipped farm, whose clients then wait ${figureIn(result, 'farm-keepalived-equal')} times as long.
The heartbeats alone take ${figureIn(result, 'agent-heartbeats')} % of a core, which is a small part of [the cost at rest](#at-rest).`;

const requestCosts = {
  'CPU us': 'processor time, µs',
  'x alone': 'time / nginx alone',
  'p99 ms': '99th percentile, ms',
};

const farmRequests = (result: Result) => `## Farm requests

This is the cost of one request for a tiny page from nginx on two servers, in [both modes of a farm](../concepts/farm.md#how-packets-reach-every-server) and behind a balancer.
It [includes the client and the switch](benchmarks.md#farm-requests). They all saturate two processors, so the percentile is mostly time in their queues.

${result.tables.map((table) => excerpt(table, table.title, requestCosts)).join('\n\n')}`;

function farmScale(result: Result): string {
  const table = tableIn(result, 'the leader');
  const title = table?.title.replace(/, ms$/, '') ?? 'the leader loses its power';
  return `## Large farms

Clients wait this long when ${title}. So many servers saturate the one machine that they share.

${excerpt(table, 'machine', { 'clients wait p50': waits.p50, 'clients wait max': waits.max })}`;
}

const floatFailover = (result: Result) => `## Floating addresses

The holder loses its power, and the table shows the longest wait of any client. All rows tolerate a stall of 100 ms without a takeover, though it may [briefly silence](benchmarks.md#float-failover) Holdfast's address; as shipped, Holdfast tolerates 156 ms and takes longer.

${excerpt(tableIn(result, 'longest wait'), 'product and heartbeat interval', { ...waits, 'holders after kill -9': 'holders after the daemon is killed' })}`;

const mirrorFailover = (result: Result) => `## Mirror failover

The table shows the longest wait of any client when the primary loses its power, its daemon is killed, or an operator swaps the roles. keepalived is set to
tolerate the same stalls as the profile above it. It moves only an address, so its swap is far faster: Holdfast also moves a replicated directory, and stops and starts a
small application. Add the time that your own application needs. A killed keepalived leaves its address behind, so that two servers answer.

${excerpt(tableIn(result, 'longest wait'), 'fault and product', { ...waits, 'two answer': 'rounds in which two servers answered' })}`;

const writeJobs = [
  ['4 KiB, fdatasync after each', 'per s'],
  ['4 KiB, O_DSYNC', 'per s'],
  ['4 KiB, not synced', 'per s'],
  ['1 MiB sequential, one fdatasync', 'MB/s'],
  ['small file: create, write, fsync, rename', 'per s'],
  ['SQLite, WAL mode, insert', 'per s'],
  ['SQLite, DELETE mode, insert', 'per s'],
] as const;

function writes(result: Result): string {
  const sides = ['bare', 'fsync', 'GlusterFS'];
  const head = ['not replicated', 'Holdfast', 'GlusterFS'];
  const figures = (job: string, column: string, rows = sides) =>
    rows.map((side) => cellIn(tableIn(result, `ext4: ${job}`), side, column));
  const [[synced]] = writeJobs;
  const latencies = [
    ['median, µs', ...figures(synced, 'p50 us')],
    ['99th percentile, µs', ...figures(synced, 'p99 us')],
    ['processor time of both servers, µs', ...figures(synced, 'CPU us/op')],
  ];
  const rates = writeJobs.map(([job, unit]) => [`${job} (${unit})`, ...figures(job, unit)]);
  const transactions = ['1 client', '8 clients'].map((clients) => [
    clients,
    ...figures(`PostgreSQL, pgbench TPC-B, ${clients}`, 'per s', [...sides, 'PostgreSQL']),
  ]);
  return `## Writes

Replication slows down every write. These figures are for ext4, with Holdfast and a GlusterFS volume of two replicas as shipped. Add the round trip of your
network to each synced write.

${grid(['a write of 4 KiB with fdatasync', ...head], latencies)}

${grid(['throughput', ...head], rates)}

The secondary [writes all data twice](../decisions/the-secondary-writes-data-twice.md). Where the disk alone sets the speed, expect large writes to compare less well with GlusterFS than here.
A database can also be faster with its own replication:

${grid(['PostgreSQL, pgbench TPC-B (per s)', ...head, 'its own synchronous replication'], transactions)}`;
}

const dailyWork = (result: Result) => `## Small files and many writers

Every change costs a request to a program, with Holdfast as with any FUSE file system. The pass-through shows that cost without replication (${result.title}).
The writers of one file [take turns](replication-limits.md#many-writers-of-one-file); their row shows the time from one write to the next.

${excerpt(result.tables[0], 'job', { bare: 'not replicated', 'pass-through': 'FUSE pass-through', fsync: 'Holdfast', strict: 'with ack="strict"', GlusterFS: 'GlusterFS' })}`;

/** Formats all of a result's first table. */
function whole({ tables: [table] }: Result, corner: string): string {
  const names = (table?.columns ?? []).map(({ name }) => [name, name] as const);
  return excerpt(table, corner, Object.fromEntries(names));
}

const firstCommit = (result: Result) => `## PostgreSQL after a power failure

A client that was connected before the failure waits this long for its next commit (${result.title}). Holdfast's module is as shipped, and Patroni is synchronous, with its shortest supported timeouts.

${whole(result, 'product')}

Take this as an example rather than a limit. PostgreSQL first replays its log since the last checkpoint, and the ready-made module gives a **new** database
\`checkpoint_timeout = 30s\`. An existing database keeps its setting, 5 minutes by default, and can then need much longer.`;

const rest = (result: Result) => `## At rest

These figures are for ${result.title}. They cover everything on each server, including systemd and the applications, but the memory is only that of Holdfast's processes. The servers share the pages of Node.js, so a real one needs about 60 MiB more.

${excerpt(result.tables[0], 'server', { '% of a core': 'processor, % of a core', 'the agent': 'of that, the agent', 'its programs': 'its checks and inspections', 'new tasks a second': 'new processes and threads a second', MiB: 'memory (PSS), MiB' })}

With ten mirrors of small web servers, a server uses ${figureIn(result, 'rest-mirrors')} times as much processor time as with one.`;

const treeScale = (result: Result) => `## Many files

These are the times of the replication engine alone (${result.title}). A start and a return look at every file, and take longer if its attributes are not cached.

${whole(result, 'files')}`;

const resync = (result: Result) => `## Resynchronisation

A secondary returns after a part of the data has changed (${result.title}). No peer was measured. The application is idle at first:

${excerpt(tableIn(result, 'the way back,'), 'changed', { 'sent x': 'bytes sent / bytes changed', 'back s': 'in sync after, s', 'of limit': 'speed / the slower of link and disk' })}

A first copy reaches ${figureIn(result, 'resync-first')} of that limit. If the application keeps making synced writes, [the two share the time](../operate/mirror.md#when-copies-differ):

${excerpt(tableIn(result, 'the way back under'), 'changed', { 'took s': 'duration, s', 'of idle': 'speed / that when idle', 'writer keeps': 'rate of writes / that in sync', 'p99 alone': '99th percentile of writes before, µs', during: 'meanwhile, µs', 'in sync': 'afterwards, µs' })}`;

const filters = {
  'foreign, tc': 'Holdfast at tc (as shipped)',
  'foreign, XDP generic': 'Holdfast with generic XDP',
  'foreign, XDP native': 'Holdfast with native XDP',
  'nft jhash, netdev': 'nftables with jhash',
  'iptables xt_cluster': 'iptables with xt_cluster',
  'XDP_DROP, bare': 'a bare drop with native XDP',
};

const filter = (result: Result) => `## Filter

Every server of a farm receives all packets, and drops those of the others. This is the cost of one such packet on a veth pair.

${excerpt(tableIn(result, 'ns per packet'), 'filter', { p50: 'median, ns', 'x bare': 'median / bare drop with XDP' }, filters)}

At tc, the filter takes ${figureIn(result, 'filter-tc')} times as long as a program that only drops the packet there. Activating a new table of buckets takes ${figureIn(result, 'filter-flip')} µs (99th percentile).`;

/** The calculation needs no more than two digits. */
const roughly = (count: number): string =>
  count < 0.001 ? '< 0.001' : count.toLocaleString('en', { maximumSignificantDigits: 2 });

/** Formats the calculated suspicions, given the chance that a loss is followed by another. */
function calculated(againAt: (rate: number) => number): string {
  const rows = [1, 2].flatMap((networks) =>
    [0.01, 0.1, 1].map((percent) => {
      const losses = { rate: percent / 100, again: againAt(percent / 100), networks };
      return [
        `${percent} % on ${networks === 1 ? 'the only network' : 'each of two networks'}`,
        ...profileTimeouts.map(({ suspectMs }) => roughly(yearlySuspicions(losses, suspectMs))),
      ];
    }),
  );
  const timeouts = profileTimeouts.map(({ profile, suspectMs }) => {
    const isFarm = suspectMs === shipped.heartbeatMs * shipped.lostCount;
    return `${isFarm ? 'farm and ' : ''}\`${profile}\`, ${suspectMs} ms`;
  });
  return grid(['heartbeats lost', ...timeouts], rows);
}

function detection(result: Result): string {
  const { heartbeatMs, lostCount } = shipped;
  const stress = (column: string) =>
    cellIn(tableIn(result, 'stress-ng'), `heartbeats of ${heartbeatMs} ms`, column);
  const yearly = tableIn(result, 'false suspicions a year');
  const farm = { name: 'farm as shipped', suspectMs: heartbeatMs * lostCount };
  // A forecast is looked up by its timeout, because a profile may have changed since the run.
  const forecasts = [farm, ...profileTimeouts].map(({ name, suspectMs }) => {
    const timeout = String(suspectMs);
    const row = yearly?.rows.find(
      (one) => cellIn(yearly, one.name, 'suspect after, ms') === timeout,
    );
    return [
      name,
      timeout,
      ...['two networks', 'one network'].map((by) => cellIn(yearly, row?.name, by)),
      ...[2, 1].map((networks) =>
        roughly(yearlySuspicions({ rate: 0.5, again: 0.5, networks }, suspectMs)),
      ),
    ];
  });
  return `## Detection

A short timeout can take a running server for dead. With all processors overloaded and no loss, the shipped timeout of ${farm.suspectMs} ms caused ${stress(`slost_count ${lostCount}`)} false
suspicions. The longest silence was ${stress('longest silence, ms')} ms, and the heartbeat timer was at most ${stress('timer late, most, ms')} ms late.

### False suspicions a year

**These two tables are a calculation, not a measurement.** They are for two servers that send heartbeats every ${heartbeatMs} ms, as shipped, and count only lost heartbeats. Pauses of a server and outages
that exceed the timeout come on top. [\`holdfast detection\`](../operate/timeouts.md) measures all of these in your own cluster.

If **each loss is independent** of the others, as with bit errors, a suspicion needs a rare run of bad luck:

${calculated((rate) => rate)}

Congested links lose packets **in bursts**. The same losses are far worse if, for example, every lost heartbeat is followed by another half of the time, so that a burst lasts ${2 * heartbeatMs} ms on average:

${calculated(() => 0.5)}

So choose a timeout that outlasts your bursts, and add a second network. Two networks that share a switch or a hypervisor may lose their packets together, and then count as one.

### The calculation beside a measurement

With *n* networks, a loss rate *p*, a chance *r* that a loss is followed by another, and a timeout of *k* heartbeats, each heartbeat begins a suspicion with the probability
*pⁿ* (1 − *rⁿ*) (*rⁿ*)ᵏ⁻¹. For independent losses, *r* equals *p*. The benchmark drops half of all heartbeats independently, and \`holdfast detection\` extrapolates
the suspicions a year from that sample. No benchmark covers bursts.

${grid(['setting', 'suspect after, ms', 'sampled, two networks', 'sampled, one', 'calculated, two', 'calculated, one'], forecasts)}`;
}

const sections = {
  'farm-failover': farmFailover,
  'farm-requests': farmRequests,
  'farm-scale': farmScale,
  'float-failover': floatFailover,
  'mirror-failover': mirrorFailover,
  'first-commit': firstCommit,
  'write-latency': writes,
  'daily-work': dailyWork,
  resync,
  'tree-scale': treeScale,
  rest,
  filter,
  detection,
};

function summary(results: readonly Result[]): string {
  const of = (name: keyof typeof sections) => results.find(({ bench }) => bench === name);
  /** Returns a function that finds the figure of a row in one column. */
  const column = (bench: keyof typeof sections, title: string, name: string) => (row: string) =>
    cellIn(tableIn(of(bench), title), row, name);
  const farm = column('farm-failover', 'longest wait', 'p50');
  const request = column('farm-requests', 'lasting', 'CPU us');
  const float = column('float-failover', 'longest wait', 'p50');
  const mirror = column('mirror-failover', 'longest wait', 'p50');
  const commit = column('first-commit', '', 'first commit after, s');
  const write = column('write-latency', `ext4: ${writeJobs[0][0]}`, 'p50 us');
  const pgbench = column('write-latency', 'ext4: PostgreSQL, pgbench TPC-B, 8 clients', 'per s');
  const unpack = (side: string) => column('daily-work', '', side)('unpack the small files, ms');
  const sent = column('resync', 'the way back,', 'sent x');
  const cost = (id: string) => figureIn(of('rest'), id);
  return `- After a power failure, [a farm](#farm-failover) answers again in ${farm('Holdfast 50 ms x 4')} ms, and keepalived in ${farm('keepalived 70 ms')} ms. Times are medians.
- On a lasting connection, [a request through a farm](#farm-requests) costs ${request('Holdfast, invisible')} µs of processor time instead of ${request('nginx alone')} µs, and ${request('HAProxy, mode tcp')} µs behind HAProxy.
- [A floating address](#floating-addresses) moves in ${float('Holdfast 32 ms x 4')} ms with shortened heartbeats, and that of keepalived in ${float('keepalived 50 ms')} ms.
- [A mirror](#mirror-failover) takes over in ${mirror('power: Holdfast default')} ms, plus your application's start. keepalived moves only an address in ${mirror('power: keepalived 350 ms')} ms.
- A planned swap takes ${mirror('swap: Holdfast default')} ms, plus your application's stop and start.
- In one trial, [a busy PostgreSQL](#postgresql-after-a-power-failure) with checkpoints every 30 s committed again after ${commit('Holdfast')} s. Patroni needed ${commit('Patroni')} s.
- [A synced write](#writes) of 4 KiB takes ${write('fsync')} µs instead of ${write('bare')} µs, plus your network's round trip. GlusterFS takes ${write('GlusterFS')} µs.
- PostgreSQL with 8 clients commits ${pgbench('fsync')} transactions a second instead of ${pgbench('bare')}, and ${pgbench('PostgreSQL')} with its own replication.
- Unpacking [many small files](#small-files-and-many-writers) takes ${unpack('strict')} ms instead of ${unpack('bare')} ms with \`ack="strict"\`, which \`protect\` chooses unless it knows that the application syncs its data. With \`ack="fsync"\`, it takes ${unpack('fsync')} ms.
- [A returning secondary](#resynchronisation) that lacks a tenth of the data is sent ${sent('10.0 %')} times that amount.
- [At rest](#at-rest), a server with a protected PostgreSQL and an nginx farm uses ${cost('rest-processor')} % of a core, and Holdfast ${cost('rest-memory')} MiB of memory, plus about 60 MiB for the code of Node.js.

![Failover times of Holdfast and its peers; the tables below have the same figures](failover.svg)

keepalived is tuned to tolerate about the same stalls as Holdfast, and the tables name the settings of each product.`;
}

const method = `All servers of a run were network namespaces on one machine, and shared its processors and its disk; nothing was measured on separate physical servers.
Compare figures within a table, whose products took turns in the same run. Each section has [a run of its own](#machines-and-commits). Brackets contain the 95 % confidence interval.`;

function runs(results: readonly Result[]): string {
  const facts = ['holdfast', 'node', 'machine', 'kernel', 'load', 'peers'];
  const rows = results.map((result) => [
    `[${result.bench}](benchmarks.md#${result.bench})`,
    result.started.slice(0, 10),
    ...facts.map((name) => result.facts[name]?.replace(', the bench included', '') ?? ''),
  ]);
  return `## Machines and commits

${grid(['benchmark and its method', 'date', 'version (commit)', 'Node.js', 'machine', 'kernel', 'load', 'peers installed'], rows)}

\`npm run bench -- all --peers --docs\` measures everything again and writes this page. \`bench/results.md\` in the sources has every figure of these runs.
`;
}

export function performanceText(results: readonly Result[], note: string): string {
  const shown = Object.entries(sections).flatMap(([bench, section]) =>
    results.filter((result) => result.bench === bench).map((result) => ({ result, section })),
  );
  const used = shown.map(({ result }) => result);
  return [
    `${note}\n# Performance`,
    summary(used),
    method,
    ...doubtsOf(used, []),
    ...shown.map(({ result, section }) => section(result)),
    runs(used),
  ].join('\n\n');
}
