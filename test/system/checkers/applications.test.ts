/** Tests the monitors of applications with real servers, and with small ones where no real server is at hand. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { probeGreeting } from '../../../src/checkers/greetings.ts';
import { Alive } from '../../../src/checkers/poll.ts';
import { type HttpTarget, probeHttp, probeScript } from '../../../src/checkers/probes.ts';
import { startTicks } from '../../../src/module/process.ts';
import { handMade, lineOf, temporaryPaths } from '../../support/module/helpers.ts';
import { addr, folder, freePort, greets, soon, started } from '../../support/checkers/servers.ts';

test('http: nginx, by status, text, site and TLS', async (t) => {
  if (!existsSync('/usr/sbin/nginx')) return t.skip('needs nginx');
  const dir = folder(t);
  const [port, tlsPort] = [await freePort(), await freePort()];
  const name = ['-subj', '/CN=www.example.com', '-days', '1'];
  const files = ['-keyout', join(dir, 'key'), '-out', join(dir, 'cert')];
  execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...name, ...files], {
    stdio: 'ignore',
  });
  writeFileSync(join(dir, 'long'), `${'x'.repeat(70_000)}late`);
  writeFileSync(
    join(dir, 'conf'),
    `daemon off; master_process off; pid ${dir}/pid; error_log ${dir}/log; events {}
     http { access_log off; client_body_temp_path ${dir}; proxy_temp_path ${dir}; fastcgi_temp_path ${dir};
       uwsgi_temp_path ${dir}; scgi_temp_path ${dir};
       server { listen ${addr}:${port} default_server; location / { return 404; }
         location = /long { root ${dir}; } }
       server { listen ${addr}:${port}; listen ${addr}:${tlsPort} ssl; server_name www.example.com;
         ssl_certificate ${dir}/cert; ssl_certificate_key ${dir}/key;
         location / { return 200 "all is well, $host"; } } }`,
  );
  const end = await started(t, ['/usr/sbin/nginx', '-c', join(dir, 'conf')], port);
  const ask = (change: Partial<HttpTarget> = {}): Promise<string | null> =>
    probeHttp({ addr, port, path: '/', ca: null, ...change }, soon());
  const site = 'www.example.com';
  assert.equal(await ask(), `${addr}:${port} answers 404`);
  assert.equal(await ask({ status: [[404, 404]] }), null);
  assert.equal(await ask({ site }), null);
  assert.equal(await ask({ site, status: [[300, 599]] }), `${addr}:${port} answers 200`);
  assert.equal(await ask({ site, text: 'all is well, www.example.com' }), null);
  assert.equal(await ask({ site, text: 'nothing' }), `${addr}:${port} answers without "nothing"`);
  assert.equal(await ask({ site, port: tlsPort, tls: true, text: 'well' }), null);
  assert.equal(await ask({ path: '/long', text: 'xxx' }), null);
  assert.equal(
    await ask({ path: '/long', text: 'late' }),
    `${addr}:${port} answers without "late"`,
    'only the first 64 KiB count',
  );
  await end();
  assert.equal(await ask(), `${addr}:${port} ECONNREFUSED`);
});

test('greeting: redis, with a password and without', async (t) => {
  if (!existsSync('/usr/bin/redis-server')) return t.skip('needs redis-server');
  for (const extra of [[], ['--requirepass', 'secret']]) {
    const port = await freePort();
    const options = ['--bind', addr, '--port', `${port}`, '--save', '', '--dir', folder(t)];
    const end = await started(t, ['/usr/bin/redis-server', ...options, ...extra], port);
    assert.equal(await greets('redis', port), null);
    await end();
    assert.equal(await greets('redis', port), `${addr}:${port} ECONNREFUSED`);
  }
});

/** A server that sends its greeting and notes what it hears. */
async function greeter(t: TestContext, greeting: string, pieces = false) {
  const heard: string[] = [];
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on('error', () => undefined).on('data', (data) => heard.push(String(data)));
    const parts = pieces ? greeting.split('') : [greeting];
    void (async () => {
      for (const part of parts) {
        socket.write(part);
        if (pieces) await delay(1);
      }
    })();
  }).listen(0, addr);
  await once(server, 'listening');
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return { port: (server.address() as AddressInfo).port, heard };
}

for (const [protocol, greeting, goodbye, refusal] of [
  ['smtp', '220 mx ESMTP\r\n', 'QUIT\r\n', '554 no service\r\n'],
  ['smtp', '220-mx\r\n220 ESMTP\r\n', 'QUIT\r\n', '421 local error\r\n'],
  ['imap', '* OK [CAPABILITY IMAP4rev1] ready\r\n', 'a LOGOUT\r\n', '* BYE internal error\r\n'],
  ['pop3', '+OK ready\r\n', 'QUIT\r\n', '-ERR locked\r\n'],
  ['ftp', '220 ready\r\n', 'QUIT\r\n', '421 closing\r\n'],
  ['ssh', 'welcome\r\nSSH-2.0-OpenSSH_9\r\n', 'SSH-2.0-holdfast\r\n', null],
] as const) {
  test(`greeting: ${protocol}, ${JSON.stringify(greeting)}`, async (t) => {
    const good = await greeter(t, greeting, true);
    assert.equal(await greets(protocol, good.port), null);
    while (good.heard.length === 0) await delay(5);
    assert.deepEqual(good.heard, [goodbye]);
    if (refusal === null) return;
    const bad = await greeter(t, refusal);
    const text = refusal.trim();
    assert.equal(await greets(protocol, bad.port), `${addr}:${bad.port} answers "${text}"`);
  });
}

test('greeting: a server that names a limit is busy', async (t) => {
  for (const [protocol, refusal] of [
    ['smtp', '421 Too many concurrent SMTP connections; please try again later.'],
    ['ftp', '421 There are too many connected users, please try later.'],
    ['imap', '* BYE overloaded'],
    ['ssh', 'Exceeded MaxStartups'],
  ] as const) {
    const { port } = await greeter(t, `${refusal}\r\n`);
    await assert.rejects(greets(protocol, port), { kind: 'busy' });
  }
});

test('greeting: floods, strangers and silence', async (t) => {
  const flood = await greeter(t, 'x'.repeat(1_000_000));
  assert.equal(await greets('imap', flood.port), `${addr}:${flood.port} does not speak imap`);
  const stranger = await greeter(t, '\x00\x01\x02\x1b[2J\n');
  assert.equal(await greets('pop3', stranger.port), `${addr}:${stranger.port} answers "[2J"`);
  for (const protocol of ['postgresql', 'mysql'] as const) {
    const { port } = await greeter(t, '220 this is not a database\r\n');
    assert.equal(await greets(protocol, port), `${addr}:${port} does not speak ${protocol}`);
  }
  const { port } = await greeter(t, '');
  assert.equal(
    await probeGreeting('smtp', { addr, port }, soon(50)),
    `${addr}:${port} given up`,
    'it ends when it is told to',
  );
});

test('greeting: mysql 8, which demands another login method, hears the check out', async (t) => {
  const heard: string[] = [];
  const packet = (sequence: number, text: string): Buffer =>
    Buffer.from(`${String.fromCharCode(text.length, 0, 0, sequence)}${text}`, 'latin1');
  const server = createServer((socket) => {
    socket.on('error', () => undefined).write(packet(0, '\x0a8.0.40\0'));
    socket.on('data', (data) => {
      heard.push(data.toString('hex'));
      if (heard.length === 1) socket.write(packet(2, '\xfecaching_sha2_password\0salt\0'));
      else socket.end(packet(4, '\xff\x15\x04#28000Access denied'));
    });
  }).listen(0, addr);
  await once(server, 'listening');
  t.after(() => server.close());
  assert.equal(await greets('mysql', (server.address() as AddressInfo).port), null);
  assert.equal(heard[1], '00000003', 'an empty password');
});

test('greeting: a postgresql or redis that reads its data has neither failed nor succeeded', async (t) => {
  const text = 'SFATAL\0VFATAL\0C57P03\0Mthe database system is starting up\0\0';
  const size = Buffer.alloc(4);
  size.writeUInt32BE(4 + text.length);
  const { port } = await greeter(t, `E${size.toString('latin1')}${text}`);
  const message = `${addr}:${port} answers "the database system is starting up"`;
  await assert.rejects(greets('postgresql', port), new Alive('unready', message));
  const redis = await greeter(t, '-LOADING Redis is loading the dataset in memory\r\n');
  await assert.rejects(greets('redis', redis.port), { kind: 'unready' });
});

test('script: arguments, exit code and last line, whatever it floods', async (t) => {
  const paths = temporaryPaths(t);
  handMade(paths, 'web', {
    check: 'echo "$2 of $#"; exit $1',
    flood: 'head -c 3000000 /dev/zero | tr "\\0" x; echo; echo "the end"; exit 1',
    endless: 'echo $$ >"$SAFEUSERCONF/pid"; exec yes',
  });
  const run = (file: string, args: readonly string[], ms?: number): Promise<string | null> => {
    const module = { name: 'web', node: 'n1', vars: {} };
    return probeScript({ paths, module, file, args, state: 'UP' }, soon(ms));
  };
  assert.equal(await run('check', ['0', 'x']), null);
  assert.equal(await run('check', ['3', 'one', 'two']), 'bin/check: one of 3');
  assert.equal(await run('check', ['75', 'busy']), 'bin/check: busy of 2');
  for (const [exit, kind] of [
    ['0', 'busy'],
    ['1', 'unready'],
  ] as const) {
    const alive = new Alive(kind, 'bin/check: one of 2');
    await assert.rejects(run('check', [exit, 'Holdfast-Alive: one']), alive);
  }
  assert.equal(await run('flood', []), 'bin/flood: the end');
  const before = process.cpuUsage();
  await run('endless', [], 1000);
  const { user, system } = process.cpuUsage(before);
  t.diagnostic(
    `a second of flood costs ${((user + system) / 1000).toFixed(0)} ms of processor time`,
  );
  const pid = Number(lineOf(join(paths.modules, 'web/conf/pid')));
  assert.equal(startTicks(pid), null, 'it is ended');
});
