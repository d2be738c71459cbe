/** Tests what the answers of a routing daemon mean. test/long/lab/routes.test.ts has the real ones. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { BfdWatch } from '../../../../src/agent/route/bfd.ts';
import { birdSessions } from '../../../../src/agent/route/bird.ts';
import { sessionFaults } from '../../../../src/agent/route/faults.ts';
import { type Survey, surveyDaemons } from '../../../../src/agent/route/survey.ts';

const faults = (survey: Survey, ...addrs: string[]) =>
  sessionFaults(survey, addrs)
    .map((error) => error.line())
    .join();

const channel = (family: number, state: string) =>
  `   Channel ipv${family}\n     State:  ${state}\n     Table:  master${family}\n`;

function withSession(description: string): Survey {
  const answer = `1002-direct1 Direct --- up 12:00:00
1006-${channel(4, 'UP')}${channel(6, 'UP')}
1002-tor BGP --- up 12:00:01 Established
1006-  Description:    ${description}
${channel(4, 'UP')}${channel(6, 'DOWN')}0000 \n`;
  const sessions = birdSessions(answer).map((one) => ({ ...one, exported: [] }));
  return { isRunning: true, failure: null, sessions };
}

test('a session counts only for the families that its neighbour has agreed to', () => {
  const survey = withSession('Rack 4, for Holdfast');
  assert.equal(faults(survey, '192.0.2.1'), '');
  assert.match(faults(survey, '192.0.2.1', '2001:db8::1'), /HF-ROUTE-004.*IPv6.*lacks this family/);
});

test('an unrelated session does not count', () => {
  assert.match(faults(withSession('storage'), '192.0.2.1'), /HF-ROUTE-003/);
});

test('a daemon that is missing, hangs or breaks off has no session', async (t) => {
  const run = mkdtempSync(join(tmpdir(), 'holdfast-route-'));
  t.after(() => rmSync(run, { recursive: true, force: true }));
  const found = async (ms?: number) => faults(await surveyDaemons([], run, ms), '192.0.2.1');
  assert.match(await found(), /HF-ROUTE-001/);
  mkdirSync(join(run, 'bird'));
  const server = createServer((socket) => socket.resume()).listen(join(run, 'bird/bird.ctl'));
  t.after(() => server.close());
  await once(server, 'listening');
  assert.match(await found(20), /HF-ROUTE-002.*does not answer/);
  server.on('connection', (socket: Socket) => socket.on('error', () => {}).end('0001 BI'));
  assert.match(await found(), /HF-ROUTE-002.*closed the connection/);
});

test('BFD is missed only after BGP has been established without it for a while', () => {
  const watch = new BfdWatch();
  const codeAt = (nowMs: number, down: string | null, isBfdDown: boolean) => {
    watch.see(
      [{ name: 'tor', family: 4, localAddr: null, obstacle: null, down, isBfdDown }],
      nowMs,
    );
    return watch.fault(['192.0.2.1'])?.code;
  };
  assert.equal(codeAt(0, 'Active', true), undefined);
  assert.equal(codeAt(60_000, null, true), undefined);
  assert.equal(codeAt(69_000, null, true), undefined);
  assert.equal(codeAt(70_000, null, true), 'HF-ROUTE-013');
  assert.equal(watch.fault(['2001:db8::1']), null);
  assert.equal(codeAt(71_000, null, false), undefined);
  assert.equal(codeAt(72_000, null, true), undefined);
});
