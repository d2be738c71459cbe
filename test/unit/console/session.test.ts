/** Which cookies open a session. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ConsoleAccess } from '../../../src/contract/answers/access.ts';
import { begin, sessionIn, sign } from '../../../src/console/session.ts';

const anna = { name: 'anna', role: 'admin', generation: 1, password: null } as const;
const access: ConsoleAccess = {
  revision: '1',
  node: 'web1',
  version: '0',
  port: 9443,
  publicUrl: null,
  trustProxy: [],
  maxRole: 'admin',
  sessionKey: 'ab'.repeat(32),
  tls: { cert: '', key: '' },
  people: [anna],
  invitations: [],
  oidc: null,
};
const hour = 3600_000;
const [cookie = ''] = begin(access, anna, false, 0).cookie.split(';');

test('a session lasts for 8 hours, on every server of the cluster', () => {
  assert.equal(sessionIn(access, `a=b; ${cookie}`, 8 * hour - 1)?.role, 'admin');
  assert.equal(sessionIn({ ...access, node: 'web2' }, cookie, 0)?.person, 'anna');
  assert.equal(sessionIn(access, cookie, 8 * hour), null);
});

test('a cookie that we did not sign for this purpose opens nothing', () => {
  const [name = '', value = ''] = cookie.split('=');
  const [text = '', tag = ''] = value.split('.');
  const ticket: unknown = JSON.parse(Buffer.from(text, 'base64url').toString());
  const forged = [
    `${text}.`,
    `${text}.${Buffer.alloc(32).toString('base64url')}`,
    `${Buffer.from(JSON.stringify({ ...(ticket as object), e: 9e15 })).toString('base64url')}.${tag}`,
    sign('cd'.repeat(32), 'session', ticket),
    sign(access.sessionKey, 'oidc', ticket),
  ];
  for (const one of forged) assert.equal(sessionIn(access, `${name}=${one}`, 0), null, one);
});
