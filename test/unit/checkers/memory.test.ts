/** Tests how the memory of a unit is measured. test/unit/core/checks/memory-leak.test.ts tests what follows. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { CheckReport } from '../../../src/checkers/checker.ts';
import { startMemory } from '../../../src/checkers/memory.ts';
import type { Timers } from '../../../src/checkers/poll.ts';
import { eventually, temporaryPaths } from '../../support/module/helpers.ts';

test('memory: the alert comes after a day of growth, and its state says whether it can be measured', async (t) => {
  const root = temporaryPaths(t).run;
  const group = join(root, 'sys/fs/cgroup/web');
  const reports: CheckReport[] = [];
  const alerts: string[] = [];
  let used = 1000;
  let nowMs = 0;
  // Each look comes half an hour after the one before, and finds more memory in use.
  const timers: Timers = {
    nowMs: () => nowMs,
    random: () => 0,
    after: (ms, call) => {
      if (ms === 30_000) return () => undefined;
      const timer = setTimeout(() => {
        nowMs += 1_800_000;
        used += 10;
        const text = `anon_thp 1\nanon ${used * 2 ** 20}\nfile 7\n`;
        if (reports.length > 0) {
          mkdirSync(group, { recursive: true });
          writeFileSync(join(group, 'memory.stat'), text);
        }
        call();
      }, 1);
      return () => clearTimeout(timer);
    },
  };
  mkdirSync(join(root, 'run/systemd/system'), { recursive: true });
  const deps = {
    timers,
    report: (report: CheckReport) => void reports.push(report),
    warn: (_: string, text: string | null) => void (text !== null && alerts.push(text)),
  };
  const systemd = { command: ['sh', '-c', 'echo ControlGroup=/web'] as const, root };
  const checker = startMemory({ unit: 'web' }, 'memory.x', deps, systemd);
  t.after(() => checker.stop());
  await eventually(() => alerts.length > 0, 'the alert');
  assert.match(
    alerts[0] ?? '',
    /^the memory of web has been growing for a day, from \d+ to \d+ MiB$/,
  );
  assert.deepEqual(
    reports.map(({ state, reason }) => `${state}: ${reason}`),
    ['init: the kernel does not account for its memory in cgroup2', 'up: is measured'],
  );
});
