/** Tests the overview of the cluster with real agents, one of which is cut off. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Operation } from '../../../src/contract/answers/operation.ts';
import type { Overview, ServerView } from '../../../src/contract/answers/overview.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { order, OverviewReader, read } from '../../support/api/overview-reader.ts';
import { skip } from '../../support/lab/support.ts';

describe('the overview of a cluster', { skip, timeout: 120_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let reader: OverviewReader;
  before(async () => {
    lab = await Lab.up({ hosts: 3 });
    cluster = await LabCluster.start(lab);
    reader = new OverviewReader(lab.host('s1').agentSocket);
  });
  after(async () => {
    reader?.end();
    await lab?.down();
  });

  test('shows an order that takes long, which its caller does not wait for', async () => {
    const [here, there] = [lab.host('s1').agentSocket, lab.host('s2')];
    await cluster.install('app', 'test/fixtures/modules/lab_ladder', {}, [there]);
    await cluster.startModule('app', [there]);
    there.writeFile('/run/slow', '');
    const { id } = await order(here, '/nodes/s2/modules/app/stop');
    const isRunning = ({ summary }: ServerView): boolean =>
      summary?.operations.some((one) => one.id === id && one.state === 'running') === true;
    await reader.until('s2', isRunning);
    assert.equal((await order(here, '/nodes/s2/modules/app/stop')).id, id, 'a double click');
    await there.exec(['rm', '/run/slow']);
    const end = await read<Operation>(here, `/nodes/s2/operations/${id}?waitMs=15000`);
    assert.deepEqual(
      [end.state, (end.result as { readonly changed: boolean }).changed],
      ['done', true],
    );
    const { summary } = await reader.until(
      's2',
      (view) => view.summary?.modules[0]?.state === 'STOP',
    );
    assert.ok((summary?.modules[0]?.sinceWallMs ?? 0) >= end.startedWallMs);
  });

  test('an order that changes nothing says so', async () => {
    const there = lab.host('s2');
    const changed = async (...words: string[]): Promise<string | undefined> =>
      /"changed": (true|false)/.exec(await cluster.cli(there, [...words, 'app', '--json']))?.[1];
    assert.equal(await changed('start'), 'true');
    assert.equal(await changed('start'), 'false');
    assert.equal(await changed('restart'), 'true');
    assert.equal(await changed('stop'), 'true');
    assert.equal(await changed('stop'), 'false');
  });

  test('reports a server that is cut off, and finds it again by itself', async () => {
    const { summary } = await reader.until('s3', (view) => view.summary !== null);
    for (const other of ['s1', 's2']) await lab.cut('s3', other);
    // Its connection stays open for many minutes, so only the heartbeats can tell.
    const lost = await reader.until('s3', ({ error }) => error !== null);
    assert.equal(lost.error?.code, 'HF-PEER-003');
    assert.equal(lost.summary?.startedWallMs, summary?.startedWallMs);
    const { servers } = await read<Overview>(lab.host('s1').agentSocket, '/cluster/overview');
    assert.deepEqual(
      servers.map(({ node, error }) => [node, error?.code ?? null]),
      [
        ['s1', null],
        ['s2', null],
        ['s3', 'HF-PEER-003'],
      ],
    );
    assert.ok((servers[2]?.ageMs ?? 0) > 0);
    await lab.heal();
    await reader.until('s3', ({ error }) => error === null);
  });

  test('answers in time about a server from which it has no summary', async () => {
    for (const other of ['s1', 's2']) await lab.cut('s3', other);
    // Only the heartbeats have told this server about the third one.
    const first = await read<Overview>(lab.host('s2').agentSocket, '/cluster/overview');
    assert.ok(first.servers.every(({ error, summary }) => error !== null || summary !== null));
    await lab.heal();
  });
});
