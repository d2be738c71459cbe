/** Compares the answers of real agents with the OpenAPI document, and uses a client that was generated from it. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import type { Operation } from '../../../src/contract/answers/operation.ts';
import { followStream } from '../../../src/client/client.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { type Answer, ApiDocument, send } from '../../support/api/document.ts';
import { Pair } from '../../support/lab/pair-support.ts';
import { skip } from '../../support/lab/support.ts';

const run = promisify(execFile);

describe('the OpenAPI document of an agent', { skip, timeout: 240_000 }, () => {
  let mirror: Pair;
  let document: ApiDocument;
  let socketPath: string;
  const answered = new Set<string>();

  before(async () => {
    mirror = await Pair.up({ arbiter: 'directory' });
    const { cluster, lab } = mirror;
    socketPath = mirror.a.agentSocket;
    document = await ApiDocument.of(socketPath);
    await mirror.ready();
    await cluster.install('web', 'test/fixtures/modules/echo_farm', {
      VIP4: lab.vip(2),
      VIP6: lab.vip(2, 6),
    });
    await cluster.startModule('web');
  });
  after(() => mirror?.down());

  /** Sends a request, and compares the answer with the document. */
  async function ask<T>(
    method: string,
    path: string,
    body?: unknown,
    headers?: Readonly<Record<string, string>>,
  ): Promise<Answer & { readonly json: T }> {
    const answer = await send(socketPath, method, path, body, headers);
    const found = document.check(method, path, answer);
    if (answer.status < 300) answered.add(`${method} ${found}`);
    const isJson = answer.type.startsWith('application/json');
    return { ...answer, json: (isJson ? JSON.parse(answer.body) : null) as T };
  }

  test('has the form of every order', async () => {
    const { body: xml } = await ask('GET', '/cluster/config');
    const { json: config } = await ask<{ xml: string }>('GET', '/modules/web/config');
    const orders: readonly (readonly [string, string, unknown])[] = [
      ['POST', '/modules/web/drain', { node: 's1', on: true }],
      ['POST', '/modules/web/drain', { node: 's1', on: false }],
      ['POST', '/modules/web/power', { node: 's1', group: null, power: 2 }],
      ['PUT', '/modules/web/config', { xml: `${config.xml}<!-- another version -->` }],
      ['POST', '/modules/web/config/check', { xml: null }],
      ['POST', '/modules/web/config/review', { xml: '<safe/>' }],
      ['POST', '/modules/web/config/form', { xml: config.xml }],
      ['POST', '/modules/web/prerequisites', {}],
      ['POST', '/modules/db/checker', { on: false }],
      ['POST', '/modules/db/checker', { on: true }],
      ['POST', '/modules/db/failover', { on: true }],
      ['POST', '/modules/db/verify', {}],
      ['POST', '/modules/db/restart', {}],
      ['POST', '/cluster/modules/web/check', {}],
      ['PUT', '/cluster/modules/web/config', { xml: config.xml }],
      ['POST', '/cluster/config/check', { xml }],
      ['PUT', '/cluster/config', { xml }],
      ['POST', '/cluster/tokens', {}],
      ['POST', '/people/ann/invitation', { role: 'control' }],
      ['PUT', '/people/ann', { role: 'monitor' }],
      ['POST', '/people/ann/logout', {}],
      ['DELETE', '/people/ann', undefined],
      ['POST', '/cluster/console/certificate', {}],
    ];
    for (const [method, path, body] of orders) {
      const { status, body: text } = await ask(method, path, body);
      assert.equal(status, 200, `${method} ${path}: ${text}`);
    }
    assert.equal((await ask('POST', '/modules/web/swap', {})).status, 409);
    assert.equal((await ask('POST', '/modules/none/start', {})).status, 404);
  });

  test('has the form of every answer to GET', async () => {
    const prefer = { prefer: 'respond-async' };
    const { status, json } = await ask<Operation>('POST', '/modules/web/start', {}, prefer);
    assert.equal(status, 202);
    await ask('GET', `/operations/${json.id}?waitMs=20000`);
    for (const module of ['db', 'web']) {
      const { json: runs } = await ask<{ id: number }[]>('GET', `/modules/${module}/runs`);
      await ask('GET', `/modules/${module}/runs/${runs[0]?.id}`);
      const { json: config } = await ask<{ versions: { id: string }[] }>(
        'GET',
        `/modules/${module}/config`,
      );
      await ask('GET', `/modules/${module}/config/versions/${config.versions[0]?.id}`);
    }
    await mirror.cluster.install('plain', 'modules/light', {}, [mirror.a]);
    await ask('GET', '/modules/plain/update');
    await ask('POST', '/modules/plain/update', {});
    await mirror.cluster.client(mirror.a).uninstallModule('plain');
    const repository = join(mirror.lab.dir, 'repository');
    await mirror.settled();
    await mirror.cluster.cli(mirror.a, ['backup', 'set', 'db', repository, '--every', 'off']);
    assert.equal((await ask('POST', '/modules/db/backup', {})).status, 200);
    const gets = Object.entries(document.json.paths)
      .filter(([path, { get }]) => get !== undefined && !path.endsWith('/stream'))
      .map(([path]) => path);
    for (const path of gets.filter((one) => !one.includes('{id}'))) {
      const query = path.endsWith('/preview') ? '?verb=stop' : '';
      for (const module of path.includes('{module}') ? ['db', 'web'] : ['']) {
        await ask('GET', `${path.replace('/api/v1', '').replace('{module}', module)}${query}`);
      }
    }
    assert.deepEqual(
      gets.filter((path) => !answered.has(`GET ${path}`)),
      [],
    );
  });

  test('has the form of every event', async () => {
    const streams = {
      EventStream: ['/events/stream?after=0', 'message'],
      SummaryStream: ['/summary/stream', 'summary', 'alive'],
      OverviewStream: ['/cluster/overview/stream', 'overview', 'alive'],
    } as const;
    for (const [schema, [path, ...kinds]] of Object.entries(streams)) {
      const missing = new Set<string>(kinds);
      const abort = new AbortController();
      for await (const event of followStream({ socketPath }, `/api/v1${path}`, abort.signal)) {
        const at = `components/schemas/${schema}/properties/${event.kind}`;
        document.fits(at, JSON.parse(event.data), `${path} ${event.kind}`);
        missing.delete(event.kind);
        if (missing.size === 0) break;
      }
      abort.abort();
      assert.deepEqual([...missing], []);
    }
  });

  test('makes a client that compiles and works, as docs/reference/api.md describes', async () => {
    const folder = mkdtempSync(join(packageRoot, 'dist/client-'));
    const bin = (path: string): string => join(packageRoot, 'node_modules', path);
    try {
      const page = readFileSync(join(packageRoot, 'docs/reference/api.md'), 'utf8');
      const program = /```ts\n([^]*?)```/.exec(page)?.[1] ?? '';
      const options = /^npx openapi-typescript (.*)$/m.exec(page)?.[1]?.split(' ') ?? [];
      const code = program.replace('/run/holdfast/agent.sock', socketPath);
      assert.notEqual(code, program);
      writeFileSync(join(folder, 'program.ts'), code);
      writeFileSync(join(folder, 'openapi.json'), JSON.stringify(document.json));
      const cwd = { cwd: folder };
      const generator = bin('openapi-typescript/bin/cli.js');
      await run(process.execPath, ['--import', earlierCompiler(), generator, ...options], cwd);
      const strict = ['--strict', '--exactOptionalPropertyTypes', '--noUncheckedIndexedAccess'];
      const target = ['--target', 'es2023', '--module', 'nodenext', '--types', 'node'];
      const files = ['--rewriteRelativeImportExtensions', '--skipLibCheck', 'program.ts'];
      const compiler = bin('typescript/bin/tsc');
      const all = [compiler, '--ignoreConfig', ...strict, ...target, ...files];
      await run(process.execPath, all, cwd).catch((error: { stdout?: string }) =>
        assert.fail(error.stdout),
      );
      const { stdout } = await run(process.execPath, ['program.js', 'web'], cwd);
      assert.equal(stdout, 'db PRIM Ready\nweb UP Ready\nUP\n');
      const refused = await run(process.execPath, ['program.js', 'none'], cwd);
      assert.match(refused.stdout, /\n.*none.*\n$/);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});

/**
 * Returns a module that gives the generator of the client a compiler with an interface for programs, which
 * TypeScript 7 lacks: the one that the generator of schema/answers.json brings.
 */
function earlierCompiler(): string {
  const from = createRequire(import.meta.resolve('ts-json-schema-generator'));
  const url = JSON.stringify(`file://${from.resolve('typescript')}`);
  const hooks = `export const resolve = (name, context, next) =>
    name === 'typescript' ? { url: ${url}, shortCircuit: true } : next(name, context);`;
  const asUrl = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;
  return asUrl(
    `import { register } from 'node:module'; register(${JSON.stringify(asUrl(hooks))});`,
  );
}
