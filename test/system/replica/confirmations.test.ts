/** Tests particular ways to confirm a change, which the generated programs of durability.test.ts reach only by chance. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { withTrial } from '../../support/durability/local.ts';
import type { Call, Cell, Step } from '../../support/durability/step.ts';
import { Tally, type Trial } from '../../support/durability/trial.ts';
import { cannotRun, Ground } from '../../support/replica/pair.ts';

const page = 4096;
const pageOf = (path: string): Cell => ({ kind: 'block', path, from: 0, to: page });

let lastId = 0;
/** Returns the next step, which writes to `cell` if that is given. */
function stepOf(thread: number, call: Call & { after?: number }, cell?: Cell): Step {
  const id = ++lastId;
  return { id, thread, after: 0, effects: cell === undefined ? [] : [[cell, id]], ...call };
}

const creating = (path: string): Step[] =>
  [
    { call: 'truncate', path, offset: 65 * page },
    { call: 'fsync', path },
    { call: 'fsync', path: '.' },
  ].map((call) => stepOf(0, call));

describe('confirmations', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  async function assertAllWait(count: number, work: (trial: Trial) => Promise<void>) {
    const tally = new Tally();
    await withTrial(ground, { seed: 0, hasJitter: true }, tally, async (trial) => {
      await work(trial);
      await trial.cutPower();
    });
    assert.equal(tally.problems.length, 0, tally.problems.join('\n'));
    assert.deepEqual([...tally.held.values()], [count]);
  }

  test("a sync covers another thread's write, even if the last one overlapped with AIO", async () => {
    const cells = Array.from({ length: 16 }, (_, n) => pageOf(`table${n}`));
    const direct = { flags: ['O_DIRECT'], offset: page, length: 64 * page, parts: 4 };
    const overlapping = ({ path }: Cell, n: number) =>
      [{ call: 'aio_write', path, ...direct }, { call: 'fdatasync', path }, { call: 'reap' }].map(
        (call) => stepOf(1 + n, call),
      );
    const handedOver = (cell: Cell, n: number) => [
      stepOf(0, { call: 'write', path: cell.path, length: page }, cell),
      stepOf(1 + n, { call: 'fdatasync', path: cell.path, after: lastId }),
    ];
    const rounds = 10;
    await assertAllWait(rounds * cells.length, async (trial) => {
      await trial.run(cells.flatMap(({ path }) => creating(path)));
      for (let round = 0; round < rounds; round++) {
        for (const [n, cell] of cells.entries()) await trial.run(overlapping(cell, n));
        await trial.run(cells.map(({ path }) => stepOf(0, { call: 'fdatasync', path })));
        await trial.runHeld(cells.flatMap(handedOver));
      }
    });
  });

  test('the sync of a removed file waits, or it could come back without its last write', async () => {
    const path = 'rotated';
    const cell = pageOf(path);
    const write = () => stepOf(0, { call: 'write', path, length: page }, cell);
    const does = (call: string) => stepOf(0, { call, path });
    await assertAllWait(1, async (trial) => {
      await trial.run(creating(path));
      await trial.runHeld([write(), does('remove'), does('fsync')]);
      await trial.run([does('close'), write(), ...creating(path)]);
    });
  });

  test('copy_file_range to a descriptor with O_SYNC or O_DSYNC waits for the secondary', async () => {
    const copy = { call: 'copy_file_range', path: 'copy', other: 'source', length: page };
    const cell = pageOf(copy.path);
    await assertAllWait(2, async (trial) => {
      await trial.run([copy.path, copy.other].flatMap(creating));
      for (const flag of ['O_SYNC', 'O_DSYNC']) {
        await trial.runHeld([stepOf(0, { ...copy, flags: [flag] }, cell)]);
      }
    });
  });
});
