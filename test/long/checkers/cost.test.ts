/** Prints what 50 monitors cost the agent. The aims are 1 % of a processor and 20 MiB. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { handMade, temporaryPaths } from '../../support/module/helpers.ts';
import { lacks } from '../../support/privileges.ts';

test('50 monitors', { skip: lacks('namespaces') }, async (t) => {
  const http = createHttpServer((_request, response) => response.end('all is well'));
  const smtp = createServer((socket) => {
    socket.on('error', () => undefined).on('data', () => socket.end('221 bye\r\n'));
    socket.write('220 mx ESMTP\r\n');
  });
  const port = async (server: Server): Promise<string> => {
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    t.after(() => server.close());
    return `${(server.address() as AddressInfo).port}`;
  };
  const paths = temporaryPaths(t);
  handMade(paths, 'web', { check: 'exit 0' });
  const agent = fileURLToPath(new URL('../../support/checkers/cost-agent.js', import.meta.url));
  const root = join(paths.modules, '../../..');
  const args = ['--expose-gc', agent, await port(http), await port(smtp), root];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  const { up, notUp, cpu, mib } = JSON.parse(stdout) as {
    up: number;
    notUp: readonly string[];
    cpu: number;
    mib: number;
  };
  t.diagnostic(`${(cpu * 100).toFixed(2)} % of a processor and ${mib.toFixed(1)} MiB`);
  assert.deepEqual([up, notUp], [50, []]);
});
