/** The console behind a real nginx with its usual settings, below a path. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { freePort } from '../../support/api/fixture.ts';
import { Console, password, until } from '../../support/console/fixture.ts';

const settings = (port: number, target: number): string => `
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;
  server {
    listen 127.0.0.1:${port} ssl;
    ssl_certificate cert.pem;
    ssl_certificate_key key.pem;
    location /ha/ {
      proxy_pass https://127.0.0.1:${target}/;
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    }
    location /kept/ { proxy_pass https://127.0.0.1:${target}; }
  }
}`;

describe('behind nginx', { timeout: 60_000 }, () => {
  let console: Console;
  let nginx: ChildProcess;
  let cookie = '';
  const folder = mkdtempSync(join(tmpdir(), 'hf-nginx-'));

  before(async () => {
    console = await Console.start({ trustProxy: ['127.0.0.1'] });
    const port = await freePort();
    const { cert, key } = console.agent.access.tls;
    writeFileSync(join(folder, 'cert.pem'), cert);
    writeFileSync(join(folder, 'key.pem'), key);
    writeFileSync(join(folder, 'nginx.conf'), settings(port, console.port));
    nginx = spawn('nginx', ['-p', folder, '-c', join(folder, 'nginx.conf')], { stdio: 'inherit' });
    console.at(port);
    await until(async () => (await console.ask('GET', 'ha/')).status === 200);
  });
  after(async () => {
    nginx.kill();
    await once(nginx, 'exit');
    await console.stop();
    rmSync(folder, { recursive: true });
  });

  test('login, orders and events work below its path', async () => {
    const body = { name: 'anna', password };
    // A visitor at 10.7.7.7, who claims to be at 10.8.8.8. The first proxy has added the true address.
    const headers = { 'x-forwarded-for': '10.8.8.8, 10.7.7.7' };
    const login = await console.ask('POST', 'ha/console/session', { body, headers });
    assert.equal(login.status, 200, login.text);
    ({ cookie } = login);
    const order = await console.ask('POST', 'ha/api/v1/modules/web/stop', { cookie, headers });
    assert.equal(order.status, 200);
    assert.equal(console.agent.requests.at(-1)?.headers['holdfast-from'], '10.7.7.7');
    // nginx holds small answers back unless it is told not to.
    const stream = await console.open('GET', 'ha/api/v1/events/stream', { cookie });
    stream.on('error', () => null);
    const [first] = (await once(stream, 'data')) as [Buffer];
    assert.equal(first.toString(), ': hello\n\n');
    stream.destroy();
  });

  test('a proxy may also pass its path on, if publicurl names it', async () => {
    assert.equal((await console.ask('GET', 'kept/')).status, 404);
    await console.agent.change({ publicUrl: 'https://ha.example.com/kept' });
    assert.equal((await console.ask('GET', 'kept/')).status, 200);
    assert.equal((await console.ask('GET', 'kept/api/v1/status', { cookie })).status, 200);
  });

  test('nobody else is believed about addresses', async () => {
    await console.agent.change({ trustProxy: ['10.0.0.1'] });
    const headers = { 'x-forwarded-for': '10.7.7.7' };
    await console.ask('GET', 'ha/api/v1/status', { cookie, headers });
    assert.equal(console.agent.requests.at(-1)?.headers['holdfast-from'], '127.0.0.1');
  });
});
