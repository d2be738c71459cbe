/** Tests the routes for the past of a server, with real files and an agent that exists only in memory. */
import assert from 'node:assert/strict';
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { QuarantineView, ScriptRun } from '../../../src/api/history-answers.ts';
import type { ReplicaStatus } from '../../../src/contract/agent.ts';
import type { History } from '../../../src/agent/history/time-series.ts';
import { moduleDirs } from '../../../src/module/name.ts';
import { beginRun, endRun } from '../../../src/module/runs.ts';
import { eventually } from '../../support/lab/support.ts';
import { coded, moduleStatus, TestCluster } from '../../support/api/fixture.ts';

const folder = '20260131-120000-epoch5';

describe('the past of a server', () => {
  let cluster: TestCluster;
  let directory: string;
  let open: number;
  before(async () => {
    cluster = await TestCluster.make(['a']);
    const { agent, paths } = cluster.node(0);
    directory = join(paths.state, 'data');
    const place = join(directory, '.holdfast-quarantine', folder);
    mkdirSync(join(place, 'files/d'), { recursive: true });
    writeFileSync(join(place, 'files/own'), 'mine');
    writeFileSync(join(place, 'files/d/deep'), 'deep');
    writeFileSync(join(paths.state, 'secret'), 'secret');
    // The second path leads out of the directory, and the third one does so through a link.
    symlinkSync('/', join(place, 'files/link'));
    const names = ['own', '%2E%2E/stolen', `link${paths.state}/secret`, 'd/deep'];
    const line = (path: string) => ({ path, stored: `files/${path}`, type: 'file', size: 4 });
    writeFileSync(
      join(place, 'manifest.jsonl'),
      names
        .map((path) => JSON.stringify({ ...line(path), mtime: '1.5', reason: 'foreign' }))
        .join('\n'),
    );
    // The engine of a mirror has its directories open.
    open = openSync(directory, 'r');
    const engine = { worker: String(process.pid) };
    const replica = { role: 'prim', directories: [directory], engine } as unknown as ReplicaStatus;
    agent.modules = [
      moduleStatus('web'),
      moduleStatus('db', { mode: 'mirror', state: 'PRIM', replica }),
    ];
  });
  after(async () => {
    closeSync(open);
    await cluster.close();
  });

  const get = <T>(path: string): Promise<T> => cluster.node(0).local.ask({ method: 'GET', path });
  const restore = (json: unknown): Promise<unknown> =>
    cluster.node(0).local.ask({ method: 'POST', path: '/modules/db/quarantine/restore', json });

  test('the quarantine: how much is in it, and the files of a folder on request', async () => {
    const [found] = await get<QuarantineView[]>('/modules/db/quarantine');
    assert.deepEqual(found, { folder, directory, stored: 3, bytes: 12, overwritten: 0 });
    const [named] = await get<QuarantineView[]>(`/modules/db/quarantine?folder=${folder}`);
    assert.deepEqual(
      named?.files?.map(({ path }) => path.split('/')[0]),
      ['own', 'link', 'd'],
    );
    await assert.rejects(get('/modules/web/quarantine'), coded('HF-MIRROR-004'));
  });

  test('files come back where they were, and nothing leaves the quarantine', async () => {
    assert.deepEqual(await restore({ folder, paths: ['own', 'd/deep'] }), {
      restored: ['own', 'd/deep'],
    });
    assert.equal(readFileSync(join(directory, 'own'), 'utf8'), 'mine');
    const { paths } = cluster.node(0);
    const link = `link${paths.state}/secret`;
    await assert.rejects(restore({ folder, paths: [link] }), coded('HF-MIRROR-024'));
    assert.ok(!existsSync(join(directory, 'link')));
    for (const path of ['../secret', '%2E%2E/stolen', join(paths.state, 'secret')]) {
      await assert.rejects(restore({ folder, paths: [path] }), coded('HF-MIRROR-022'), path);
    }
    for (const other of ['..', `../.holdfast-quarantine/${folder}`, '/etc']) {
      await assert.rejects(restore({ folder: other }), coded('HF-MIRROR-021'), other);
    }
  });

  test('runs of scripts', async () => {
    const dirs = moduleDirs(cluster.node(0).paths, 'web');
    const id = beginRun(dirs, { script: 'prestart', force: false, log: null, pid: null });
    await endRun(dirs, id, { ms: 12, code: 0, note: '' });
    // `endRun` does not wait for a slow disk.
    const run = await eventually('the end of the run', async () => {
      const [found] = await get<ScriptRun[]>('/modules/web/runs');
      return found?.ms === 12 ? found : null;
    });
    assert.deepEqual([run?.id, run?.script, run?.ms], [1, 'prestart', 12]);
    assert.equal((await get<ScriptRun>('/modules/web/runs/1')).output, '');
    for (const other of ['2', 'x', '..%2f1']) {
      await assert.rejects(get(`/modules/web/runs/${other}`), coded('HF-MODULE-034'), other);
    }
  });

  test('figures and takeovers, of modules that exist', async () => {
    assert.deepEqual(await get('/modules/db/takeovers'), []);
    assert.equal(await get('/modules/db/last-change'), null);
    assert.equal((await get<History>('/modules/db/history')).stepMs, 5000);
    assert.equal((await get<History>('/history?span=7d')).stepMs, 300_000);
    await assert.rejects(get('/history?span=1y'), coded('HF-API-001'));
    for (const what of ['takeovers', 'last-change', 'runs', 'runs/1', 'history', 'quarantine']) {
      await assert.rejects(get(`/modules/none/${what}`), coded('HF-MODULE-002'), what);
    }
  });
});
