/** Tests that the tests of the verdict fail if one of its rules is broken. */
import { describe, test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

type Row = readonly [
  name: string,
  file: string,
  right: string,
  wrong: string,
  test: string,
  seen: RegExp,
];

const verdict = 'core/protection/verdict';
const service = 'agent/protection/service';
const green = /actual: 'protected'/;
const allowed = /Missing expected rejection/;

// biome-ignore format: This is a table.
const rules: readonly Row[] = [
  ['an older server counts as sound', verdict, '...absent.map(absenceRisk),', '', 'the standby is older', green],
  ['a failed inspection counts as passed', verdict, 'servers.flatMap(inspectionRisks)', '[]', 'an inspection fails', green],
  ['an inspection never gets old', verdict, 'if (isOutdated)', 'if (false)', 'old evidence', green],
  ['an inspection outlasts a swap', 'agent/protection/inspector', 'this.#last.basis !== basisOf(status)', 'false', 'for another role', /019/],
  ['accepting a risk removes it', verdict, 'risks.length === 0', 'risks.every((one) => one.accepted)', 'is still a risk', green],
  ['no alert endangers a module', verdict, 'if (!endangers || isShown)', 'if (true)', 'the copies differ', green],
  ['a passing risk alerts', 'core/protection/alert', 'nowMs + holdMs[risk.alerts]', 'nowMs', 'the copy catches up', /the alert is: db/],
  ['another alert is repeated', verdict, 'isReported === true', 'false', 'another alert reports', /the alert is: db/],
  ['a swap relies on an old inspection', service, 'await this.inspect(module, swapLimitMs);\n        const after', 'const after', 'has just been removed', allowed],
  ['a swap ignores a failed rehearsal', service, 'drillBlocksSwap: !serves', 'drillBlocksSwap: false', 'the standby has failed its rehearsal', allowed],
  ['a swap undoes a takeover', service, 'basisOf(after) !== basisOf(before)', 'false', 'the roles change meanwhile', allowed],
];

/** Gives a mirror an order as soon as one of its risks would refuse a swap. */
function atRisk(order: string): NonNullable<PlantedBug['edit']> {
  const place = 'this.#inspectNext(';
  const isBlocked = 'all.length > 0 && this.risks("db").risks.some((one) => one.blocksSwap)';
  const bug = `if (${isBlocked}) this.#ports.module("db").${order};`;
  return ['dist/programs/agent-main.js', place, bug + place];
}

const bugs: readonly PlantedBug[] = [
  ...rules.map(
    ([name, file, right, wrong, failing, seen]): PlantedBug => ({
      name,
      edit: [`dist/src/${file}.js`, right, wrong],
      test: ['unit/agent/protection/verdict', failing],
      seen,
    }),
  ),
  {
    name: 'the key of a trait is reworded',
    edit: ['dist/src/core/protection/traits.js', 'the unit {unit}', 'the service {unit}'],
    test: ['system/versions/verdict', 'equal servers are protected'],
    seen: /atRisk 022/,
  },
  {
    name: 'a risk holds back a takeover',
    edit: atRisk('failover(false)'),
    test: ['long/lab/verdict', 'does not hold back a takeover'],
    seen: /s2 to be ALONE Ready/,
  },
  {
    name: 'a risk holds back a handover',
    edit: atRisk('maintain(true)'),
    test: ['long/lab/verdict', 'does not hold back a handover'],
    seen: /s2 to be PRIM Ready/,
  },
];

describe('planted bugs of the verdict', { skip }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
