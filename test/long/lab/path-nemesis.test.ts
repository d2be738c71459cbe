/**
 * Combines faults of switch ports, neighbour tables, firewalls and applications, and compares the
 * verdicts with what clients get. `npm run soak -- MINUTES [SEED] --path` runs it for longer.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { directed, farm, float, mirror, Site } from '../../../bench/path/site.ts';
import { prepareApplications } from '../../support/lab/path/faults.ts';
import { PathNemesis, type Round } from '../../support/lab/path/nemesis.ts';
import { skip } from '../../support/lab/support.ts';
import { firstSeed } from '../../support/random.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 0);
const shortRounds = 5;

const say = (text: string) => process.stderr.write(`${text}\n`);

const problemsOf = ({ steps, judgements }: Round): string[] =>
  judgements
    .filter(({ wrong }) => wrong.length > 0)
    .map(({ module, wrong, lagMs }) =>
      [`${module} was protected on ${wrong.join(', ')} ${lagMs} ms into an outage`, ...steps].join(
        '\n',
      ),
    );

/** A round counts as one outage at most. */
function summaryOf(module: string, rounds: readonly Round[]) {
  const own = rounds.flatMap(({ judgements }) => judgements).filter((one) => one.module === module);
  const outages = own.filter(({ isJudged }) => isJudged).length;
  const lagMs = Math.max(0, ...own.map((one) => one.lagMs));
  return {
    outages,
    text: `${module}: outages of 15 s: ${outages}; protected for up to ${lagMs} ms`,
  };
}

test('nothing is protected once a tenth of its clients have failed for 15 s', {
  skip,
}, async (t) => {
  const site = await Site.up([mirror, float, farm, directed]);
  t.after(() => site.lab.down());
  prepareApplications(site);
  await site.start();
  const nemesis = await PathNemesis.start(site, firstSeed);
  const rounds: Round[] = [];
  const endMs = performance.now() + minutes * 60_000;
  const goesOn = () =>
    minutes > 0
      ? performance.now() < endMs
      : rounds.length < shortRounds && rounds.flatMap(problemsOf).length === 0;
  while (goesOn()) {
    say(`round ${rounds.length + 1} of seed ${firstSeed}`);
    const round = await nemesis.round(say);
    rounds.push(round);
    for (const { name } of site.services) say(summaryOf(name, [round]).text);
  }
  const summaries = site.services.map(({ name }) => summaryOf(name, rounds));
  t.diagnostic(`seed ${firstSeed}, ${rounds.length} rounds`);
  for (const { text } of summaries) t.diagnostic(text);
  const problems = rounds.flatMap(problemsOf);
  assert.ok(problems.length === 0, problems.join('\n\n'));
  for (const { outages, text } of summaries) assert.ok(outages > 0, `nothing was judged: ${text}`);
});
