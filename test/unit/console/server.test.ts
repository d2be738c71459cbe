/** The console's process as browsers see it. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request as plainRequest, type IncomingMessage } from 'node:http';
import { request } from 'node:https';
import type { TLSSocket } from 'node:tls';
import { after, before, describe, test } from 'node:test';
import * as agentLimits from '../../../src/api/route.ts';
import { makeCa } from '../../../src/cluster/certificates/pki.ts';
import { maxArchiveBytes, maxJsonBytes } from '../../../src/console/forward.ts';
import { freePort } from '../../support/api/fixture.ts';
import { type Answer, Console, password, person, until } from '../../support/console/fixture.ts';

const codeOf = ({ text }: Answer): string =>
  (JSON.parse(text) as { error?: { code: string } }).error?.code ?? '';

describe('console', { timeout: 90_000 }, () => {
  let console: Console;
  let cookie = '';
  before(async () => {
    console = await Console.start();
    ({ cookie } = await console.logIn('anna'));
  });
  after(() => console.stop());

  const status = async (of = { cookie }): Promise<number> =>
    (await console.ask('GET', 'api/v1/status', { cookie: of.cookie })).status;

  /** Opens a stream. `ended` resolves when the console has ended it. */
  async function stream(sent = { cookie }) {
    const incoming = await console.open('GET', 'api/v1/events/stream', { cookie: sent.cookie });
    assert.equal(incoming.statusCode, 200);
    assert.equal(incoming.headers['x-accel-buffering'], 'no');
    incoming.on('error', () => null).resume();
    const ended = new Promise((resolve) => incoming.once('close', resolve));
    return { ended, isOpen: () => !incoming.closed };
  }

  test('a login opens the API, and the agent is told who asks', async () => {
    assert.equal(await status({ cookie: '' }), 401);
    const answer = await console.ask('POST', 'api/v1/modules/web/start?x=1', {
      cookie,
      body: { a: 'ü' },
      headers: { 'holdfast-person': 'root', 'holdfast-node': 'x', prefer: 'respond-async' },
    });
    assert.equal(answer.status, 200, answer.text);
    const received = { method: 'POST', url: '/api/v1/modules/web/start?x=1', body: '{"a":"ü"}' };
    assert.deepEqual(JSON.parse(answer.text), received);
    assert.equal(answer.headers.location, '../../operations/7');
    assert.equal(answer.headers['holdfast-secret'], undefined);
    const headers = console.agent.requests.at(-1)?.headers ?? {};
    assert.equal(headers['holdfast-person'], 'anna');
    assert.equal(headers['holdfast-role'], 'admin');
    assert.equal(headers['holdfast-from'], '127.0.0.1');
    assert.equal(headers['prefer'], 'respond-async');
    assert.equal(headers['holdfast-node'], undefined);
    assert.equal(headers.cookie, undefined);
  });

  test('the cookie alone opens nothing, because browsers also send it to other ports of the host', async () => {
    for (const proof of ['', 'x', 'x'.repeat(43)]) {
      const sent = { cookie, headers: { 'holdfast-proof': proof } };
      assert.equal((await console.ask('GET', 'api/v1/status', sent)).status, 401);
      assert.equal((await console.ask('GET', 'console/session', sent)).status, 401);
    }
  });

  test('64 streams fit into 48 MB of private memory, also if a browser does not read', async () => {
    const open = await Promise.all(Array.from({ length: 64 }, () => stream()));
    const slow: IncomingMessage = await console.open('GET', 'api/v1/flood', { cookie });
    slow.on('error', () => null);
    let sent = -1;
    await until(() => {
      const before = sent;
      sent = console.agent.flooded;
      return sent === before;
    });
    // The code of Node.js is shared with the agent, and its size depends on the version.
    const [, rss] =
      /RssAnon:\s+(\d+) kB/.exec(readFileSync(`/proc/${console.process.pid}/status`, 'utf8')) ?? [];
    assert.ok(Number(rss) < 48_000, `${rss} kB`);
    slow.destroy();
    await console.agent.change({ people: [] });
    await Promise.all(open.map(({ ended }) => ended));
    await console.agent.change({ people: [person('anna')] });
  });

  test('other sites cannot make a browser change anything', async () => {
    const own = `https://127.0.0.1:${console.port}`;
    const site = 'sec-fetch-site';
    const cases: readonly (readonly [Record<string, string>, number])[] = [
      [{ [site]: 'cross-site' }, 403],
      [{ [site]: 'same-site' }, 403],
      [{ [site]: 'none' }, 403],
      [{ [site]: 'cross-site', origin: own }, 403],
      [{}, 403],
      [{ origin: 'https://evil.example' }, 403],
      [{ origin: 'null' }, 403],
      [{ origin: own }, 200],
      [{ [site]: 'same-origin' }, 200],
    ];
    for (const [headers, expected] of cases) {
      for (const [method, path] of [
        ['POST', 'api/v1/modules/web/stop'],
        ['DELETE', 'console/session'],
      ] as const) {
        const login = await console.logIn('anna');
        const answer = await console.send(method, path, { cookie: login.cookie, headers });
        assert.equal(answer.status, expected, `${method} ${JSON.stringify(headers)}`);
      }
    }
    await console.agent.change({ publicUrl: 'https://ha.example.com/ha' });
    const stop = (origin: string): Promise<Answer> =>
      console.send('POST', 'ha/api/v1/modules/web/stop', { cookie, headers: { origin } });
    assert.equal((await stop('https://ha.example.com')).status, 200);
    assert.equal((await stop(own)).status, 403);
    await console.agent.change({ publicUrl: null });
  });

  test('no order is lost because the agent answers quickly', async () => {
    const orders = Array.from({ length: 100 }, () =>
      console.ask('POST', 'api/v1/modules/web/start', { cookie, body: { a: 1 } }),
    );
    const answers = await Promise.all(orders);
    assert.deepEqual(new Set(answers.map((answer) => answer.status)), new Set([200]));
  });

  test('no browser reaches what the agent tells only the console', async () => {
    for (const path of [
      'api/v1/console/access',
      'api/v1/%63onsole/access',
      'api/v1/nodes/web1/console/access',
      'api/v1/nodes/web1/nodes/web2/console%2Faccess',
    ]) {
      assert.equal((await console.ask('GET', path, { cookie })).status, 404, path);
    }
  });

  test('whoever is removed, logged out or gets another role is out, and so are their streams', async () => {
    const changes = [
      { people: [] },
      { people: [person('anna', { generation: 2 })] },
      { people: [person('anna', { role: 'control' })] },
    ] as const;
    for (const change of changes) {
      const { ended } = await stream();
      await console.agent.change(change);
      assert.equal(await status(), 401);
      await ended;
      await console.agent.change({ people: [person('anna')] });
    }
    const { ended } = await stream();
    const other = await stream({ cookie: (await console.logIn('anna')).cookie });
    assert.match(
      (await console.ask('DELETE', 'console/session', { cookie })).headers['set-cookie']?.[0] ?? '',
      /=; Path=\/; Max-Age=0; Secure; HttpOnly; SameSite=Strict$/,
    );
    await ended;
    assert.equal(other.isOpen(), true);
    assert.equal(await status(), 401);
    ({ cookie } = await console.logIn('anna'));
  });

  test('nobody can do more than maxrole, and a wall display only reads', async () => {
    const roleOf = async (sent: { cookie: string }): Promise<string | undefined> => {
      assert.equal(await status(sent), 200);
      return console.agent.requests.at(-1)?.headers['holdfast-role']?.toString();
    };
    const display = await console.logIn('anna', { display: true });
    assert.equal(await roleOf(display), 'monitor');
    assert.match(display.headers['set-cookie']?.[0] ?? '', /Max-Age=2592000/);
    const change = { former: password, password: 'another good password' };
    const changed = await console.ask('PUT', 'console/password', {
      cookie: display.cookie,
      body: change,
    });
    assert.equal(changed.status, 401);
    await console.agent.change({ maxRole: 'control' });
    assert.equal(await roleOf({ cookie }), 'control');
    await console.agent.change({ maxRole: 'admin' });
  });

  test('an invitation sets a password once', async () => {
    const secretHash = createHash('sha256').update('secret').digest('hex');
    const invitation = { name: 'otto', role: 'control', secretHash } as const;
    const accept = (body: object): Promise<Answer> =>
      console.ask('POST', 'console/invitation', { body: { secret: 'secret', ...body } });
    await console.agent.change({ invitations: [{ ...invitation, expiresWallMs: Date.now() - 1 }] });
    assert.equal(codeOf(await accept({})), 'HF-PEOPLE-004');
    await console.agent.change({
      invitations: [{ ...invitation, expiresWallMs: Date.now() + 60_000 }],
    });
    const { name, role } = JSON.parse((await accept({})).text) as { name: string; role: string };
    assert.deepEqual([name, role], ['otto', 'control']);
    assert.equal(codeOf(await accept({ password: 'eleven char' })), 'HF-LOGIN-005');
    const accepted = await accept({ password: 'Größe der Brücke' });
    assert.equal(accepted.status, 200, accepted.text);
    assert.equal(await status(accepted), 200);
    assert.equal(codeOf(await accept({ password: 'another password' })), 'HF-PEOPLE-004');
    // The same characters as another keyboard sends them.
    const typed = await console.logIn('OTTO', { password: 'Größe der Brücke'.normalize('NFD') });
    assert.equal(typed.status, 200);
  });

  test('people change their own password, which ends their other sessions', async () => {
    const own = await console.logIn('anna');
    const change = (former: string, next: string): Promise<Answer> =>
      console.ask('PUT', 'console/password', {
        cookie: own.cookie,
        body: { former, password: next },
      });
    assert.equal(codeOf(await change('wrong', 'a long new password')), 'HF-LOGIN-002');
    assert.equal(codeOf(await change(password, 'short')), 'HF-LOGIN-005');
    const changed = await change(password, 'a long new password');
    assert.equal(changed.status, 200, changed.text);
    assert.equal(await status(changed), 200);
    assert.equal(await status(own), 401);
    await console.agent.change({ people: [person('anna')] });
  });

  test('while the agent is away, people can log in, and the API says when to ask again', async () => {
    await console.agent.stop();
    const answer = await console.ask('GET', 'api/v1/status', { cookie });
    assert.equal(answer.status, 503);
    assert.equal(codeOf(answer), 'HF-LOGIN-007');
    assert.equal(answer.headers['retry-after'], '1');
    console.agent.reports.length = 0;
    const login = await console.logIn('anna');
    assert.equal(login.status, 200);
    const logout = console.ask('DELETE', 'console/session', { cookie: login.cookie });
    await until(async () => (await status(login)) === 401);
    await console.agent.start();
    assert.equal((await logout).status, 200);
    await until(() => console.agent.reports.at(-1)?.event === 'logout');
    assert.equal(console.agent.reports.at(-2)?.event, 'login');
    assert.equal(await status(), 200);
    await console.agent.change({ version: '9' });
    assert.match((await console.ask('GET', 'console/session', { cookie })).text, /"version":"9"/);
  });

  test('bodies: as much as the agent takes', async () => {
    assert.equal(maxArchiveBytes, agentLimits.maxArchiveBytes);
    assert.equal(maxJsonBytes, agentLimits.maxJsonBytes);
    const post = (headers: Record<string, string>): Promise<Answer> =>
      console.ask('POST', 'api/v1/modules/web/install', { cookie, headers });
    const archive = { 'content-type': 'application/octet-stream' };
    const lengths = [
      [{ 'content-length': String(maxJsonBytes + 1) }, 413],
      [{ 'content-length': String(maxArchiveBytes + 1), ...archive }, 413],
    ] as const;
    for (const [headers, expected] of lengths) assert.equal((await post(headers)).status, expected);
    assert.equal(codeOf(await post({ 'transfer-encoding': 'chunked' })), 'HF-API-012');
    const long = { body: { name: 'x'.repeat(20_000) }, headers: { connection: 'keep-alive' } };
    const login = await console.ask('POST', 'console/session', long);
    assert.equal(login.status, 413);
    assert.notEqual(login.headers.connection, 'close');
    for (const body of [null, 7, {}, { name: [], password }, { name: 'a' }]) {
      const answer = await console.ask('POST', 'console/session', { body });
      assert.equal(answer.status, 400, answer.text);
    }
  });

  test('the page: compressed, cached by its name, and nothing else from the disk', async () => {
    const page = await console.ask('GET', '');
    assert.equal(page.headers['cache-control'], 'no-store');
    assert.match(
      String(page.headers['content-security-policy']),
      /^default-src 'none'; script-src/,
    );
    const script = /src="([^"]+)"/.exec(page.text)?.[1] ?? '';
    const headers = { 'accept-encoding': 'gzip, br' };
    const packed = await console.ask('GET', script, { headers });
    assert.equal(packed.headers['content-encoding'], 'br');
    assert.match(packed.headers['cache-control'] ?? '', /immutable/);
    const plain = await console.ask('GET', script, { headers: { 'accept-encoding': 'br;q=0' } });
    assert.equal(plain.headers['content-encoding'], undefined);
    assert.match(plain.headers['content-type'] ?? '', /javascript/);
    for (const path of ['../package.json', '%2e%2e/package.json', 'index.html.br', 'x']) {
      assert.equal((await console.ask('GET', path)).status, 404, path);
    }
  });

  test('another certificate and another port need no restart', async () => {
    const fingerprint = async (port: number): Promise<string> => {
      const outgoing = request({
        port,
        host: '127.0.0.1',
        rejectUnauthorized: false,
        agent: false,
      });
      const [socket] = (await once(outgoing.end(), 'socket')) as [TLSSocket];
      const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
      const { raw } = socket.getPeerCertificate();
      answer.destroy();
      return raw.toString('base64');
    };
    const tls = await makeCa('other');
    await console.agent.change({ tls });
    assert.ok(tls.cert.replace(/\s/g, '').includes(await fingerprint(console.port)));
    const { isOpen } = await stream();
    const port = await freePort();
    await console.agent.change({ port });
    await until(async () => (await fingerprint(port)) !== '');
    assert.equal(isOpen(), true);
    await assert.rejects(fingerprint(console.port), /ECONNREFUSED/);
    await console.agent.change({ port: console.port });
    await until(async () => (await status()) === 200);
  });

  test('http:// leads to https://', async () => {
    const outgoing = plainRequest({ port: console.port, host: '127.0.0.1', agent: false }).end();
    const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
    answer.resume();
    assert.equal(answer.statusCode, 307);
    assert.equal(answer.headers.location, `https://127.0.0.1:${console.port}/`);
  });
});
