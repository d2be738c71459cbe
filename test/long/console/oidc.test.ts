/** Logins at a real OpenID Connect provider on loopback. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { after, before, describe, test } from 'node:test';
import type { OidcAccess } from '../../../src/contract/answers/access.ts';
import { visitorOf } from '../../../src/console/oidc.ts';
import { freePort } from '../../support/api/fixture.ts';
import { Console, until } from '../../support/console/fixture.ts';

/** What these tests use of oidc-provider, which has no types of its own. */
interface ProviderClass {
  new (
    issuer: string,
    settings: object,
  ): {
    callback: () => Parameters<typeof createServer>[1];
    readonly Grant: new (of: object) => { addOIDCScope(scope: string): void; save(): unknown };
  };
}

const groupsOf: Readonly<Record<string, readonly string[]>> = {
  anna: ['staff', 'operators'],
  otto: ['staff'],
  eve: [],
};

async function startProvider(
  redirect: string,
  method = 'client_secret_basic',
): Promise<{ issuer: string; stop: () => void }> {
  const name: string = 'oidc-provider';
  const { default: Provider } = (await import(name)) as { default: ProviderClass };
  const port = await freePort();
  const issuer = `http://127.0.0.1:${port}`;
  const provider = new Provider(issuer, {
    clientAuthMethods: [method],
    clients: [
      {
        client_id: 'holdfast',
        client_secret: 'se/cret',
        redirect_uris: [redirect],
        token_endpoint_auth_method: method,
      },
    ],
    cookies: { keys: ['x'] },
    claims: { openid: ['sub'], profile: ['preferred_username', 'groups'], email: ['email'] },
    pkce: { required: () => true },
    findAccount: (_context: unknown, accountId: string) => ({
      accountId,
      claims: () => ({
        sub: accountId,
        preferred_username: accountId,
        groups: groupsOf[accountId],
      }),
    }),
    // Everybody has already agreed to what the console asks for.
    loadExistingGrant: async (context: {
      oidc: { client: { clientId: string }; session: { accountId: string } };
    }) => {
      const { client, session } = context.oidc;
      const grant = new provider.Grant({ clientId: client.clientId, accountId: session.accountId });
      grant.addOIDCScope('openid profile email');
      await grant.save();
      return grant;
    },
  });
  const server = createServer(provider.callback());
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  return {
    issuer,
    stop: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

/** Logs in at the provider, as a browser does. Returns the URL to which it sends the browser back. */
async function visitProvider(from: string, login: string): Promise<URL> {
  const cookies = new Map<string, string>();
  let url = new URL(from);
  let body: URLSearchParams | null = null;
  for (;;) {
    const cookie = [...cookies].map((pair) => pair.join('=')).join('; ');
    const answer: Response = await fetch(url, {
      redirect: 'manual',
      headers: { cookie },
      ...(body === null ? {} : { method: 'POST', body }),
    });
    for (const set of answer.headers.getSetCookie()) {
      const [, name = '', value = ''] = /^([^=]+)=([^;]*)/.exec(set) ?? [];
      cookies.set(name, value);
    }
    const next = answer.headers.get('location');
    if (next === null) {
      assert.equal(body, null, await answer.text());
      body = new URLSearchParams({ prompt: 'login', login, password: 'x' });
    } else {
      body = null;
      url = new URL(next, url);
      if (url.protocol === 'https:') return url;
    }
  }
}

describe('OpenID Connect', { timeout: 60_000 }, () => {
  let console: Console;
  let provider: Awaited<ReturnType<typeof startProvider>>;
  let settings: OidcAccess;
  before(async () => {
    console = await Console.start({ publicUrl: 'https://ha.example.com/ha' });
    provider = await startProvider('https://ha.example.com/ha/console/oidc/callback');
    settings = {
      issuer: provider.issuer,
      clientId: 'holdfast',
      clientSecret: 'se/cret',
      groupsClaim: 'groups',
      roles: { staff: 'monitor', operators: 'control' },
    };
  });
  after(async () => {
    provider.stop();
    await console.stop();
  });

  /** Returns the answer to the browser that returns from the provider, and the cookie that it had. */
  async function logIn(name: string) {
    const begun = await console.ask('GET', 'console/oidc');
    assert.equal(begun.status, 302, begun.text);
    const back = await visitProvider(begun.headers.location ?? '', name);
    const path = `${back.pathname}${back.search}`.slice(1);
    return { path, begun, answer: await console.ask('GET', path, { cookie: begun.cookie }) };
  }

  test('without a provider, there is no such login', async () => {
    assert.equal((await console.ask('GET', 'console/oidc')).status, 404);
    await console.agent.change({ oidc: settings });
    const session = await console.ask('GET', 'console/session');
    assert.equal((JSON.parse(session.text) as { oidc: boolean }).oidc, true);
  });

  test('the best of the groups decides, and the session ends with it', async () => {
    const { answer, path, begun } = await logIn('anna');
    assert.equal(answer.status, 302, answer.text);
    assert.match(answer.headers.location ?? '', /^\.\.\/\.\.\/#proof=[\w-]+$/);
    const { cookie } = answer;
    const session = await console.ask('GET', 'console/session', { cookie });
    const { person, role } = JSON.parse(session.text) as { person: string; role: string };
    assert.deepEqual([person, role], ['anna (127.0.0.1)', 'control']);
    const again = await console.ask('GET', path, { cookie: begun.cookie });
    assert.equal(again.status, 403, 'a code works once');
    await console.agent.change({ oidc: { ...settings, roles: { staff: 'monitor' } } });
    assert.equal((await console.ask('GET', 'api/v1/status', { cookie })).status, 401);
    await console.agent.change({ oidc: settings });
  });

  test('refused: no group with a role, and a login that another browser began', async () => {
    const { answer } = await logIn('eve');
    assert.equal(answer.status, 403);
    assert.match(answer.text, /HF-LOGIN-009: eve/);
    const { path } = await logIn('otto');
    const { cookie } = await console.ask('GET', 'console/oidc');
    assert.equal((await console.ask('GET', path)).status, 401);
    const other = await console.ask('GET', path, { cookie });
    assert.equal(other.status, 403);
    assert.match(other.text, /HF-LOGIN-008.*state/);
  });

  test('the audit learns of logins and refusals, and a logout ends the session', async () => {
    await logIn('eve');
    const { cookie } = (await logIn('anna')).answer;
    await console.ask('DELETE', 'console/session', { cookie });
    assert.equal((await console.ask('GET', 'api/v1/status', { cookie })).status, 401);
    const { reports } = console.agent;
    await until(() => reports.at(-1)?.event === 'logout');
    assert.deepEqual(
      reports.slice(-3, -1).map(({ method, by, error }) => [method, by, error?.code]),
      [
        ['oidc', 'eve (127.0.0.1)', 'HF-LOGIN-009'],
        ['oidc', 'anna (127.0.0.1)', undefined],
      ],
    );
  });

  test('a missing claim is named', async () => {
    assert.match(
      (await logIn('guest')).answer.text,
      /HF-LOGIN-009: guest.*claim groups is missing/,
    );
    const overage = { sub: 'guest', _claim_names: { groups: 'src1' } };
    assert.throws(() => visitorOf(settings, overage), /too many groups/);
  });

  test('a provider that takes the secret only in the body works, unless the secret is wrong', async (t) => {
    const { issuer, stop } = await startProvider(
      'https://ha.example.com/ha/console/oidc/callback',
      'client_secret_post',
    );
    t.after(stop);
    await console.agent.change({ oidc: { ...settings, issuer } });
    const { answer } = await logIn('anna');
    assert.equal(answer.status, 302, answer.text);
    await console.agent.change({ oidc: { ...settings, issuer, clientSecret: 'wrong' } });
    assert.match((await logIn('anna')).answer.text, /HF-LOGIN-008/);
  });

  test('a provider that does not answer is named', async () => {
    const issuer = `http://127.0.0.1:${await freePort()}`;
    await console.agent.change({ oidc: { ...settings, issuer } });
    const answer = await console.ask('GET', 'console/oidc');
    assert.equal(answer.status, 403);
    assert.match(answer.text, /HF-LOGIN-008.*127\.0\.0\.1.*ECONNREFUSED/);
  });
});
