/**
 * Generates docs/reference/faults.md: the fault table with the results of `npm run bench --
 * faults`.
 */
import { readFileSync } from 'node:fs';
import { rows, scenarios } from '../dist/test/support/lab/rows/catalogue.js';
import { nameOf } from '../dist/test/support/lab/rows/scenario.js';

const file = new URL('../docs/reference/faults.json', import.meta.url);

const head = `# Faults survived

This page lists what each fault does to a mirror, and what it costs. Those marked **not survived** cut the clients off although a server could serve them.
Every row is an automated test with two servers and a witness in
network namespaces on one machine. The servers have two networks, the profile \`default\`, and an application behind the virtual IP that acknowledges a
record after it has synced it. Some settings differ from the defaults and shorten the waits: \`sendtimeout\` is 3 s instead of 30, \`locktimeout\` is 2 s instead of 100, and
\`<ready>\` asks every 100 ms. Restarts are not limited. Before, during and after each fault, the test checks the following:

- Three clients write records and remember which ones were acknowledged: **no acknowledged record is lost**.
- Every answer contains the start time of its application and the current time: **two applications never answer at the same time**.
- A sniffer and a prober watch the virtual IP: **no request is answered by two servers**.
- At the end, one server is primary and the other one is in sync: **the mirror recovers** once the fault has ended, and needs an operator only where the row says so.

A fault has no figures if one of these checks failed in any round, or if it has not been measured in its present form.
\`npm run bench -- faults\` runs all of them and writes the figures. The tests
\`test/long/lab/fault-rows-*.test.ts\` run those that are not marked *long*, and check the behaviour, not the figures. If roles change unexpectedly
while the test machine stands still, the test is repeated alone, and fails if that keeps happening.

- *reported*: from the fault to the first line about it in the event journal of a server. A missed heartbeat is reported long before it counts.
- *address*: the longest time without an answer to an echo request to the virtual IP.
- *application*: the longest time between two acknowledged records of any client. This includes the 400 ms that a client waits for an answer before it asks again.
- *moved*: the number of rounds after which the other server was primary.

Times are in ms. Each is the median, followed by the longest time in brackets if it differs, and includes the start of the application.
`;

const words = (median, worst) => (median === worst ? String(median) : `${median} (${worst})`);

function costCells(cost) {
  if (cost === undefined) return ['', '', '', ''];
  return [
    cost.detectionMs === null ? 'not reported' : String(cost.detectionMs),
    words(cost.addressMs, cost.addressMaxMs),
    words(cost.applicationMs, cost.applicationMaxMs),
    `${cost.moved} of ${cost.rounds}`,
  ];
}

const line = (cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;

function measuredLines(faults) {
  return scenarios
    .toSorted((one, other) => one.row - other.row)
    .map((scenario) => {
      const done = `${scenario.title}${scenario.isLong === true ? ' *(long)*' : ''}`;
      const open = scenario.open === undefined ? '' : `; **open**: ${scenario.open}`;
      const cells = [String(scenario.row), done, `${scenario.expected}${open}`];
      return line([...cells, ...costCells(faults[nameOf(scenario)])]);
    });
}

/** Returns one link to each test file, with the titles of its tests. */
function proofText(proofs) {
  const byFile = Map.groupBy?.(proofs, ([path]) => path) ?? grouped(proofs);
  return [...byFile]
    .map(([path, found]) => {
      const titles = found.map(([, title]) => `“${title}”`).join(', ');
      return `[${path}](../../${path}): ${titles}`;
    })
    .join('; ');
}

function grouped(proofs) {
  const byFile = new Map();
  for (const proof of proofs) byFile.set(proof[0], [...(byFile.get(proof[0]) ?? []), proof]);
  return byFile;
}

function testLines() {
  return rows
    .filter(({ proofs }) => proofs !== undefined)
    .map(({ number, fault, proofs }) => line([String(number), fault, proofText(proofs)]));
}

export function faultReference(note) {
  const { facts, faults } = JSON.parse(readFileSync(file, 'utf8'));
  const measured = new Set(scenarios.map(({ row }) => row));
  const rest = rows.filter(({ note: why }) => why !== undefined);
  return [
    note,
    head,
    '| # | fault | result | reported | address | application | moved |',
    '|---|---|---|---|---|---|---|',
    ...measuredLines(faults),
    '',
    `Measured on ${Object.entries(facts)
      .filter(([key, value]) => key !== 'peer' && value !== '')
      .map(([key, value]) => `${key} ${value}`)
      .join('; ')}.`,
    '',
    '## Faults with other tests',
    '',
    'The numbers are those of the fault table for which Holdfast was designed. The quoted texts are the titles of the tests.',
    '',
    '| # | fault | tests |',
    '|---|---|---|',
    ...testLines(),
    '',
    '## Limits of the lab',
    '',
    '| # | fault | reason |',
    '|---|---|---|',
    ...rest.map(({ number, fault, note: why }) =>
      line([String(number), `${fault}${measured.has(number) ? '' : ' (not measured)'}`, why]),
    ),
    '',
  ].join('\n');
}
