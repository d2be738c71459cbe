/** Tests that only the account of the console can reach the console's socket. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import Fastify, { type FastifyInstance } from 'fastify';
import { listenConsole } from '../../../src/api/listen.ts';
import { makeRoot } from '../../support/api/fixture.ts';
import { lacks } from '../../support/privileges.ts';

const own = { uid: 61_100, gid: 61_100 };

describe('the socket of the console', { skip: lacks('namespaces') }, () => {
  const { paths, remove } = makeRoot();
  const path = paths.consoleSocket;
  let app: FastifyInstance;
  before(async () => {
    // On a server, everybody can enter /run.
    chmodSync(dirname(dirname(dirname(path))), 0o755);
    app = Fastify();
    app.get('/', () => 'here');
    await listenConsole(app, path, own);
    chmodSync(dirname(dirname(path)), 0o755);
  });
  after(async () => {
    await app.close();
    remove();
  });

  /** Runs a line of JavaScript under another account, and returns what it writes. */
  const run = (account: { uid: number; gid: number }, code: string): Promise<string> =>
    new Promise((resolve) => {
      const options = { ...account, cwd: '/', env: {} };
      execFile(process.execPath, ['-e', code], options, (_error, stdout) => resolve(stdout));
    });
  const connect = `require('net').connect(${JSON.stringify(path)})
    .on('connect', function () { console.log('connected'); this.destroy(); })
    .on('error', ({ code }) => console.log(code));`;

  test('lets its account in, and no other', async () => {
    assert.equal(await run(own, connect), 'connected\n');
    assert.equal(await run({ uid: 61_101, gid: 61_101 }, connect), 'EACCES\n');
    // Another member of the group can enter the folder, but not use the socket.
    assert.equal(await run({ uid: 61_101, gid: own.gid }, connect), 'EACCES\n');
  });

  test('cannot be replaced by its account', async () => {
    const replace = `const fs = require('fs');
      for (const act of [
        () => fs.unlinkSync(${JSON.stringify(path)}),
        () => fs.writeFileSync(${JSON.stringify(join(dirname(path), 'x'))}, ''),
      ]) try { act(); console.log('done'); } catch ({ code }) { console.log(code); }`;
    assert.equal(await run(own, replace), 'EACCES\nEACCES\n');
  });
});
