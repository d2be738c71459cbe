/** Logins, logouts and orders, with the consoles and APIs of two servers and a real journald. */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, renameSync, symlinkSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import { auditSync, AuditTrail } from '../../../src/agent/journal/audit-trail.ts';
import { inOrderOf } from '../../../src/agent/journal/order-context.ts';
import { readAudit, writeAudit } from '../../../src/api/audit.ts';
import { exchange } from '../../../src/client/client.ts';
import { clusterKeys } from '../../../src/cluster/certificates/pki.ts';
import { ConsoleStore } from '../../../src/cluster/users/store.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { startUnprivileged } from '../../../src/system/unprivileged.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { scratch } from '../../support/alerts/receivers.ts';
import { type Journald, startJournald } from '../../support/alerts/receivers/journald.ts';
import { freePort, openAudit, TestCluster, type TestNode } from '../../support/api/fixture.ts';
import { password, storedPassword, until } from '../../support/console/fixture.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { eventually } from '../../support/module/helpers.ts';

type Headers = Readonly<Record<string, string>>;
type Server = TestNode & { readonly port: number; readonly child: ChildProcess };

const cleanups: (() => unknown)[] = [];
let journald: Journald;
let trail: AuditTrail;
let cluster: TestCluster;
let a: Server;
let b: Server;

async function ask({ port }: Server, line: string, session: Headers = {}, body?: object) {
  const [method, path] = line.split(' ');
  const type = body === undefined ? {} : { 'content-type': 'application/json' };
  const headers = { 'sec-fetch-site': 'same-origin', ...type, ...session };
  const target = { host: '127.0.0.1', port, agent: false, rejectUnauthorized: false };
  const outgoing = request({ ...target, method, path, headers }).end(JSON.stringify(body));
  const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
  return answer.on('error', () => null);
}

async function withConsole(node: TestNode): Promise<Server> {
  const port = await freePort();
  node.agent.xml = node.agent.xml.replace(
    /(<console [^>]*>)?<\/cluster>/,
    `<console port="${port}"/></cluster>`,
  );
  const env = { HOLDFAST_ROOT: join(node.paths.etc, '../..') };
  const program = join(packageRoot, 'dist/programs/console.js');
  const child = startUnprivileged(program, env, { uid: 0, gid: 0 }, ['pipe', 'ignore', 'inherit']);
  cleanups.push(() => child.kill());
  const server = { ...node, port, child };
  await until(async () => !(await isIn(server, {})));
  return server;
}

const isIn = async (server: Server, session: Headers): Promise<boolean> =>
  (await ask(server, 'GET /api/v1/status', session)).resume().statusCode === 200;

async function logIn(body: object = { name: 'anna' }, route = 'session'): Promise<Headers> {
  const answer = await ask(a, `POST /console/${route}`, {}, { password, ...body });
  const { proof = '' } = (await json(answer)) as { proof?: string };
  return {
    cookie: answer.headers['set-cookie']?.[0]?.split(';')[0] ?? '',
    'holdfast-proof': proof,
  };
}

async function logOut(session: Headers): Promise<void> {
  assert.equal((await ask(a, 'DELETE /console/session', session)).resume().statusCode, 200);
}

const lines = (of = journald, match = 'SYSLOG_IDENTIFIER=holdfast-audit'): string[] =>
  of.entries(match).map((entry) => String(entry['MESSAGE']));
const logged = (start: string, of = journald) =>
  eventually(() => lines(of).some((line) => line.startsWith(start)), start);

describe('the audit', { skip: lacksForSystemd(), timeout: 180_000 }, () => {
  let secret = '';
  before(async () => {
    journald = await startJournald({ after: (end) => cleanups.push(end) });
    trail = new AuditTrail(journald.stream);
    cluster = new TestCluster(await freePort(), trail);
    cleanups.push(() => cluster.close());
    const [first, second] = [await cluster.init('a'), await cluster.join('b')];
    const { people } = first.people;
    await people.invite('anna', 'control');
    await people.setPassword('anna', storedPassword, null);
    ({ secret } = await people.invite('mona', 'monitor'));
    [a, b] = [await withConsole(first), await withConsole(second)];
  });
  after(async () => {
    for (const end of cleanups.toReversed()) await end();
  });

  test('the console cannot gain privileges', () => {
    assert.match(readFileSync(`/proc/${a.child.pid}/status`, 'utf8'), /^NoNewPrivs:\s1$/m);
  });

  test('logins are recorded without secrets, and a name stays text', async () => {
    await logIn({ name: 'ANNA', password: 'a wrong horse' });
    await logIn({ name: password });
    await logIn({ name: '\n<0>a="\u202e' });
    await logIn({ secret: 'a guessed horse' }, 'invitation');
    await logIn({ secret }, 'invitation');
    await logOut(await logIn());
    await logged('event=logout');
    const failed = 'event=login result=failed code=HF-LOGIN-002 from=127.0.0.1';
    assert.deepEqual(
      lines().filter((line) => !line.startsWith('event=order')),
      [
        `${failed} by=anna method=password`,
        `${failed} method=password`,
        `${failed} by="\\n<0>a\\u003d\\"\\u202e" method=password`,
        'event=login result=failed code=HF-PEOPLE-004 from=127.0.0.1 method=invitation',
        'event=login result=ok from=127.0.0.1 by=mona role=monitor method=invitation',
        'event=login result=ok from=127.0.0.1 by=anna role=control method=password',
        'event=logout result=ok from=127.0.0.1 by=anna',
      ],
    );
    await logged('event=order result=ok from=127.0.0.1 via=console order="PUT /console/password"');
    assert.deepEqual(lines(journald, 'SYSLOG_FACILITY=10'), lines());
    const all = JSON.stringify([lines(), readAudit(a.audit, 0, 100)]);
    assert.doesNotMatch(all, new RegExp(`horse|scrypt|${secret}`));
    assert.match(all, /DELETE \/console\/session/);
  });

  test('orders are recorded with their origin, and slow ones before their end', async () => {
    const anna = await logIn();
    let finish = (): void => undefined;
    a.agent.gate = new Promise((resolve) => (finish = resolve));
    const stopping = ask(a, 'POST /api/v1/modules/web/stop', anna, {});
    const who = 'from=127.0.0.1 via=console by=anna role=control';
    await logged(`event=order result=begun ${who} module=web order="POST /modules/web/stop"`);
    finish();
    await stopping;
    await logged(`event=order result=ok ${who} module=web`);
    await ask(a, 'POST /api/v1/shutdown', anna, {});
    await logged(`event=order result=failed code=HF-API-014 ${who} order="POST /shutdown"`);
    const root = { socketPath: a.paths.agentSocket, by: () => ({ person: 'ole', from: '' }) };
    for (const [node, via] of [
      ['a', 'local'],
      ['b', '127.0.0.1'],
    ]) {
      await exchange(root, {
        method: 'POST',
        path: `/api/v1/nodes/${node}/modules/web/start`,
        json: {},
      });
      await logged(`event=order result=ok via=${via} by=ole role=admin module=web`);
    }
  });

  test('a logout ends that session and its streams everywhere, for good', async () => {
    const [ended, other] = [await logIn(), await logIn()];
    const stream = (await ask(b, 'GET /api/v1/events/stream', ended)).resume();
    assert.equal(stream.statusCode, 200);
    await logOut(ended);
    await eventually(() => stream.closed, 'the logout ends the stream');
    b.child.kill();
    await once(b.child, 'exit');
    b = await withConsole(b);
    for (const server of [a, b])
      assert.deepEqual([await isIn(server, ended), await isIn(server, other)], [false, true]);
    const stored = await ConsoleStore.open(b.paths.state, clusterKeys(b.keys.secret).clusterId);
    assert.deepEqual(stored.state.logouts, a.people.store.state.logouts);
    cluster.network.cut('b');
    await logOut(other);
    cluster.network.heal('b');
    await until(async () => !(await isIn(b, other)));
  });

  test('a server that knows no logouts refuses the session too', async (t) => {
    const { store } = b.people;
    const state = (): object => Reflect.get(ConsoleStore.prototype, 'state', store);
    Object.defineProperty(store, 'state', {
      configurable: true,
      get: () => ({ ...state(), logouts: undefined }),
    });
    t.after(() => Reflect.deleteProperty(store, 'state'));
    const session = await logIn();
    assert.equal(await isIn(b, session), true);
    await logOut(session);
    await until(async () => !(await isIn(b, session)));
    assert.deepEqual(a.people.people.widenedLogouts(), [], 'the next session would end too');
  });

  test('a flood of refusals is counted, and displaces nothing', async () => {
    const real = readAudit(a.audit, 0, 4096);
    const refuse = (person: string): void => {
      const caller = { person, from: '192.0.2.7', role: 'monitor' } as const;
      const order = { method: 'POST', path: '/shutdown', params: {}, caller };
      writeAudit(a.audit, order, new HoldfastError('HF-API-014', { role: 'admin' }), trail);
    };
    for (let i = 0; i < 5000; i++) refuse('eve');
    refuse('kim');
    assert.deepEqual(readAudit(a.audit, 0, 4096)[0], real[0], 'real records are displaced');
    await trail.flush();
    await logged('event=order result=failed code=HF-API-014 count=4950 by=eve');
    await logged('event=order result=failed code=HF-API-014 from=192.0.2.7 by=kim');
    assert.equal(lines().filter((line) => line.includes('by=eve')).length, 51);
  });

  test('each path of sync arrives, also after a restart of journald', async (t) => {
    const [former, next] = [await startJournald(t), await startJournald(t)];
    const socket = join(scratch(t), 'stdout');
    const own = new AuditTrail(socket);
    const changes = await openAudit(cluster.root(), 'a');
    t.after(() => changes.close());
    const change = (path: string) =>
      auditSync(changes, own, { module: 'db', action: 'write', path });
    change('/without-journald');
    await own.flush();
    symlinkSync(former.stream, socket);
    await inOrderOf({ person: 'ole', from: '' }, () => change('/etc/a\nb'));
    await logged('event=sync by=ole module=db action=write path="/etc/a\\nb"', former);
    assert.equal(lines(former).length, 1);
    await former.stop();
    symlinkSync(next.stream, `${socket}.new`);
    renameSync(`${socket}.new`, socket);
    for (let i = 1; i <= 500; i++) change(`/etc/${i}`);
    await logged('event=sync module=db action=write path=/etc/500', next);
    assert.equal(lines(next).length, 500);
  });
});
