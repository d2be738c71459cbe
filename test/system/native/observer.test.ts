/** Runs the observer against real processes, in cgroups of this test's own. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { until } from '../../../src/lab/tool.ts';
import {
  cgroupMount,
  type Hook,
  hooks,
  Observer,
  parseAccessLog,
} from '../../../src/native/observer.ts';
import { lacksForLab } from '../../support/privileges.ts';

const app = 'system.slice/app.service';

async function observed(t: TestContext, tried: readonly Hook[] = hooks) {
  // The usual folder of the tests may be below /dev, which is not observed.
  const dir = realpathSync(mkdtempSync('/tmp/holdfast-observer-'));
  const cgroup = join(cgroupMount(), basename(dir));
  const [lock, log] = [join(dir, 'lock'), join(dir, 'accesses')];
  const logs = new Map([[log, ['app.service', 'worker@*.service']]]);
  const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: dir });
  sh(`mkdir ${cgroup}`);
  const all: Observer[] = [];
  t.after(async () => {
    Observer.dismiss(lock);
    for (const one of all) one.leave();
    assert.ok(await until(() => all.every(({ hasEnded }) => hasEnded), 30_000));
    sh(`find ${cgroup} -depth -type d -exec rmdir {} +; rm -r ${dir}`);
  });
  const launch = (): Observer => {
    const one = new Observer({ lock, cgroup, hooks: tried });
    all.push(one);
    return one;
  };
  const observer = launch();
  const hook = await observer.watch(logs);
  await observer.noteStart(log);
  const below = (paths: Iterable<string>): string[] =>
    [...paths].flatMap((path) => (path.startsWith(dir) ? path.slice(dir.length + 1) : [])).sort();
  return {
    ...{ dir, sh, hook, launch, observer, log },
    signal: (name: NodeJS.Signals) => process.kill(Number(observer.pid), name),
    run: (group: string, script: string) =>
      sh(`mkdir -p ${cgroup}/${group}; echo 0 >${cgroup}/${group}/cgroup.procs; ${script}`),
    seen: async (by = observer) => {
      await by.watch(logs);
      const { reads, writes, isComplete } = parseAccessLog(readFileSync(log, 'utf8'));
      return { reads: below(reads.keys()), writes: below(writes), isComplete, names: reads };
    },
  };
}

describe('the observer', { skip: lacksForLab() }, () => {
  for (const tried of [hooks, ['syscalls']] as const) {
    test(`sees what processes did that have long ended (${tried.join()})`, async (t) => {
      const { dir, sh, run, seen, signal, hook } = await observed(t, tried);
      sh('touch key old doomed mapped unused; ln -s key link');
      signal('SIGSTOP');
      run(app, `cat ${dir}/link >'a b\nc'; : <>mapped; mv old new; rm doomed; cat none 2>&- || :`);
      signal('SIGCONT');
      const { reads, writes, isComplete, names } = await seen();
      assert.deepEqual(reads, ['key']);
      assert.deepEqual(names.get(`${dir}/key`), [`${dir}/link`]);
      const renamed = hook === 'syscalls' ? [] : ['doomed', 'new', 'old'];
      assert.deepEqual(writes, ['a b?c', 'mapped', ...renamed].sort());
      assert.ok(isComplete);
    });
  }

  test('counts workers and subgroups, but no other unit and no rehearsal', async (t) => {
    const { sh, run, seen } = await observed(t);
    sh('touch outsider');
    run('system.slice/app.other.service', 'touch similar shared');
    run(`system.slice/holdfast-rehearsal-db.scope/sandbox/${app}`, 'touch rehearsed');
    run('system.slice/system-worker.slice/worker@1.service', 'touch worker');
    run(`${app}/payload`, 'touch shared');
    assert.deepEqual((await seen()).writes, ['shared', 'worker']);
  });

  test("names a file by the server's path, whatever the process calls it", async (t) => {
    const { sh, run, seen } = await observed(t);
    sh('mkdir -p real jail/data private');
    const inJail = `perl -e 'chroot "jail"; open F, ">/data/file"'`;
    const mounts = 'mount --bind real jail/data; mount -t tmpfs none private; touch private/own';
    run(app, `unshare -m sh -e <<'END'\n${mounts}; ${inJail}\nEND`);
    assert.deepEqual((await seen()).writes, ['real/file']);
  });

  test('records a directory with very many files as a whole', async (t) => {
    const { run, seen } = await observed(t);
    run(app, 'mkdir many; seq -f many/%g 3000 | xargs touch; touch last');
    const { writes, isComplete } = await seen();
    assert.ok(isComplete && writes.includes('many/*') && writes.includes('last'));
    assert.ok(writes.length < 600);
  });

  test('lets the application go on when it hangs, and admits the loss', async (t) => {
    const { run, seen, signal, observer, log } = await observed(t);
    const deep = `${'d'.repeat(250)}/`.repeat(12);
    signal('SIGSTOP');
    run(app, `for n in 1 2 3 4 5; do mkdir -p ${deep}$n; (cd ${deep}$n; touch $(seq 400)); done`);
    signal('SIGCONT');
    assert.equal((await seen()).isComplete, false, 'the loss is hidden');
    await observer.noteStart(log);
    assert.ok((await seen()).isComplete);
  });

  test('misses nothing between two agents', async (t) => {
    const { run, seen, observer, launch } = await observed(t);
    observer.leave();
    run(app, 'touch between');
    const next = launch();
    await seen(next);
    assert.ok(await until(() => observer.hasEnded, 30_000));
    const { writes, isComplete } = await seen(next);
    assert.deepEqual([writes, isComplete], [['between'], true]);
  });

  test('admits a gap after it was killed', async (t) => {
    const { seen, signal, observer, launch } = await observed(t);
    signal('SIGKILL');
    await until(() => observer.hasEnded, 30_000);
    await assert.rejects(seen(), /has ended: SIGKILL/);
    assert.equal((await seen(launch())).isComplete, false);
  });

  test('says why it cannot work', async () => {
    const observer = new Observer({ lock: '/nonexistent/lock', cgroup: '/nonexistent' });
    await assert.rejects(observer.watch(new Map()), /nonexistent: No such file/);
  });
});
