/** Tests packaging/libexec/forward-agent.js with a small agent, and with all of its paths in a temporary folder. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';

function prepare(t: TestContext, agent: string) {
  const folder = mkdtempSync(join(tmpdir(), 'forward-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const program = readFileSync(join(packageRoot, 'packaging/libexec/forward-agent.js'), 'utf8');
  const moved = program.replaceAll(/\/(run|etc|usr\/lib)\/holdfast\//g, `${folder}/`);
  writeFileSync(join(folder, 'agent.mjs'), moved);
  writeFileSync(join(folder, 'agent.from-source.js'), agent);
  const start = (...words: string[]) => {
    const stdio = ['pipe', 'pipe', 'inherit', 'pipe', 'pipe'] as const;
    const child = spawn(process.execPath, ['agent.mjs', ...words], {
      cwd: folder,
      stdio: [...stdio],
    });
    t.after(() => child.kill('SIGKILL'));
    return child;
  };
  return { folder, start };
}

test('a crash loop does not renew the time in which the sign of life is given', async (t) => {
  const { folder, start } = prepare(t, 'process.exit(1);');
  const trial = async (): Promise<string> => {
    await once(start(), 'exit');
    return readFileSync(join(folder, 'forwarded.json'), 'utf8');
  };
  assert.equal(await trial(), await trial());
});

test('an agent that is still starting gets the order to stop once it is ready', async (t) => {
  const { start } = prepare(
    t,
    `console.log('starting');
    process.stdin.once('data', () => {
      process.on('SIGTERM', () => process.exit(7));
      const { createServer } = process.getBuiltinModule('node:http');
      createServer((_, answer) => answer.end()).listen('agent.sock');
    });`,
  );
  const child = start();
  assert.ok(child.stdout !== null && child.stdin !== null);
  await once(child.stdout, 'data');
  child.kill('SIGTERM');
  child.stdin.write('go on\n');
  assert.deepEqual(await once(child, 'exit'), [7, null]);
});

test('an agent gets more time for its start where its check was slow', async (t) => {
  const { folder, start } = prepare(t, '');
  for (const part of ['bin', 'dist/programs'])
    mkdirSync(join(folder, 'current', part), { recursive: true });
  symlinkSync(process.execPath, join(folder, 'current/bin/node'));
  writeFileSync(
    join(folder, 'current/dist/programs/agent.js'),
    `const usedUs = ({ user, system } = process.cpuUsage()) => user + system;
    if (process.argv[2] === '--check') while (usedUs() < 2_500_000);
    else setTimeout(() => process.exit(75), 5500);`,
  );
  assert.deepEqual(await once(start('--check'), 'exit'), [0, null]);
  assert.deepEqual(await once(start(), 'exit'), [75, null]);
});
