/** Tests that real servers at their limits count as alive, both for monitors and for the ready-made modules. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { probeHttp, probeScript } from '../../../src/checkers/probes.ts';
import { packageRoot } from '../../../src/system/version.ts';
import {
  addr,
  crowd,
  folder,
  freePort,
  greets,
  soon,
  started,
} from '../../support/checkers/servers.ts';
import { eventually, temporaryPaths } from '../../support/module/helpers.ts';

const skip = existsSync('/usr/bin/redis-server') ? false : 'needs redis-server';

/** Starts a Redis. `ready` runs the health gate of the ready-made module against it. */
async function redis(t: TestContext, dir: string, ...options: string[]) {
  const port = await freePort();
  const place = ['--bind', addr, '--port', `${port}`, '--dir', dir];
  await started(t, ['/usr/bin/redis-server', ...place, ...options], port);
  const paths = temporaryPaths(t);
  cpSync(join(packageRoot, 'modules/redis'), join(paths.modules, 'db'), { recursive: true });
  const ready = (PASSWORD = ''): Promise<string | null> => {
    const module = { name: 'db', node: 'n1', vars: { DIR: dir, PORT: `${port}`, PASSWORD } };
    return probeScript({ paths, module, file: 'ready', state: 'PRIM' }, soon());
  };
  const cli = (...words: string[]): string =>
    execFileSync('redis-cli', ['-p', `${port}`, ...words], { encoding: 'utf8' });
  return { port, ready, cli, conf: join(paths.modules, 'db/conf/redis.conf') };
}

test('a redis that cannot save, or has no connection left, is busy', { skip }, async (t) => {
  const dir = folder(t);
  const { port, ready, cli } = await redis(t, dir, '--maxclients', '5');
  assert.equal(await ready(), null);
  mkdirSync(join(dir, 'dump.rdb'));
  cli('bgsave');
  await eventually(() => cli('ping').includes('MISCONF'), 'the snapshot to fail');
  await assert.rejects(greets('redis', port), { kind: 'busy', message: /MISCONF/ });
  await assert.rejects(ready(), { kind: 'busy', message: /cannot save/ });
  await crowd(t, port, 8);
  await assert.rejects(greets('redis', port), { kind: 'busy' });
  for (const password of ['', 'secret']) {
    await assert.rejects(ready(password), { kind: 'busy', message: /maxclients/ });
  }
});

test('a redis with a password is not ready while it loads', { skip }, async (t) => {
  const dir = folder(t);
  const { cli } = await redis(t, dir, '--enable-debug-command', 'yes');
  cli('debug', 'populate', '50000');
  cli('save');
  const slowly = ['--key-load-delay', '1000', '--loading-process-events-interval-bytes', '1024'];
  const { ready, conf } = await redis(t, dir, '--requirepass', 'my secret', ...slowly);
  await assert.rejects(ready('my secret'), { kind: 'unready' });
  writeFileSync(conf, 'requirepass "my secret"\n');
  await assert.rejects(ready(), { kind: 'unready' });
});

test('an nginx that hangs up is busy only if it keeps other clients', async (t) => {
  if (!existsSync('/usr/sbin/nginx')) return t.skip('needs nginx');
  const dir = folder(t);
  const port = await freePort();
  writeFileSync(
    join(dir, 'conf'),
    `daemon off; master_process off; pid ${dir}/pid; error_log ${dir}/log; events { worker_connections 8; }
     http { access_log off; client_body_temp_path ${dir}; proxy_temp_path ${dir}; fastcgi_temp_path ${dir};
       uwsgi_temp_path ${dir}; scgi_temp_path ${dir};
       server { listen ${addr}:${port}; location / { return 204; } location /closes { return 444; }
         location /broken { return 503; } location /limited { return 429; }
         location /later { add_header Retry-After 5 always; return 503; } } }`,
  );
  await started(t, ['/usr/sbin/nginx', '-c', join(dir, 'conf')], port);
  const ask = (path: string) => probeHttp({ addr, port, path, ca: null }, soon());
  assert.equal(await ask('/closes'), `${addr}:${port} ECONNRESET`);
  assert.equal(await ask('/broken'), `${addr}:${port} answers 503`);
  for (const path of ['/limited', '/later']) await assert.rejects(ask(path), { kind: 'unready' });
  await crowd(t, port, 30, 'GET / HTTP/1.1\r\n');
  await assert.rejects(ask('/'), { kind: 'busy', message: /connection limit/ });
});
