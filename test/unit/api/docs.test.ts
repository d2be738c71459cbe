import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { Validator } from '@seriousme/openapi-schema-validator';
import { specialRoutes } from '../../../src/api/openapi.ts';
import { ApiDocument, type OpenApiOperation } from '../../support/api/document.ts';
import { tableOf, TestCluster } from '../../support/api/fixture.ts';

let cluster: TestCluster;
before(async () => {
  cluster = await TestCluster.make(['a']);
});
after(() => cluster.close());

const allRoutes = () => [...tableOf(cluster.node(0)), ...specialRoutes];
const rows = (): string[] =>
  allRoutes().map((route) => {
    const { method, path, role = 'admin', roleFor, summary } = route;
    const some = roleFor === undefined ? role : `${role}, in some cases admin`;
    const who = route.console === true ? 'console' : route.open === true ? 'anybody' : some;
    const shown = path.replace(/:(\w+)/g, (_, name: string) => name.toUpperCase());
    return `| ${method} | /api/v1${shown} | ${who} | ${summary} |`;
  });

describe('the description of the API', () => {
  test('names every route in docs/reference/api-routes.md, in their order', () => {
    const lines = readFileSync('docs/reference/api-routes.md', 'utf8').split('\n');
    const first = lines.indexOf('|---|---|---|---|', lines.indexOf('## Routes')) + 1;
    const table = rows();
    assert.deepEqual(lines.slice(first, first + table.length), table);
  });
});

describe('the OpenAPI document', () => {
  let document: ApiDocument;
  let operations: readonly (readonly [string, OpenApiOperation])[];
  before(async () => {
    document = await ApiDocument.of(cluster.node(0).paths.agentSocket);
    operations = Object.entries(document.json.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(
        ([method, operation]) => [`${method} ${path}`, operation] as const,
      ),
    );
  });

  test('is valid', async () => {
    const { valid, errors } = await new Validator().validate({ ...document.json });
    assert.equal(valid, true, JSON.stringify(errors));
  });

  test('describes every route that people and programs can use', () => {
    const open = allRoutes().filter((route) => route.console !== true);
    assert.equal(operations.length, open.length);
    const ids = new Set(operations.map(([, { operationId }]) => operationId));
    assert.equal(ids.size, open.length, 'each name is used once');
    // Generated clients have these names, so they must stay.
    for (const id of [
      'getModule',
      'moduleStart',
      'setModuleConfig',
      'removePerson',
      'getCluster',
    ]) {
      assert.ok(ids.has(id), id);
    }
  });

  test('describes every parameter and answer', () => {
    for (const [name, { parameters = [], responses }] of operations) {
      for (const one of parameters) {
        assert.ok(
          '$ref' in one || typeof one['description'] === 'string',
          JSON.stringify([name, one]),
        );
      }
      const [[type, content] = ['', null]] = Object.entries(responses['200']?.content ?? {});
      assert.notEqual(type, '', name);
      const isJson = type === 'application/json';
      if (isJson) assert.ok(typeof (content as { schema?: unknown }).schema === 'object', name);
    }
  });

  test('tells a wrong answer from a right one', () => {
    const alert = { id: 'x', severity: 'warning', message: '', sinceWallMs: 0 };
    const check = (change: object): string => {
      const status = { ...cluster.node(0).agent.status(), alerts: [{ ...alert, ...change }] };
      const body = JSON.stringify(status);
      return document.check('GET', '/status', { status: 200, type: 'application/json', body });
    };
    assert.equal(check({ ofLaterVersion: 1 }), '/api/v1/status');
    assert.throws(() => check({ severity: 'small' }), /severity must be equal to one of/);
    assert.throws(() => check({ message: undefined }), /must have required property 'message'/);
  });

  test('has the bodies and rights of the routes', () => {
    const drain = document.json.paths['/api/v1/modules/{module}/drain']?.['post'];
    assert.deepEqual(drain?.parameters, [
      {
        name: 'module',
        in: 'path',
        required: true,
        description: 'Name of the module',
        schema: { type: 'string' },
      },
      { $ref: '#/components/parameters/Prefer' },
    ]);
    assert.deepEqual(drain?.requestBody, {
      required: true,
      content: {
        'application/json': {
          schema: {
            type: 'object',
            properties: {
              node: { type: 'string', minLength: 1, maxLength: 64 },
              on: { type: 'boolean' },
            },
            required: ['node', 'on'],
            additionalProperties: false,
          },
        },
      },
    });
    assert.deepEqual(drain?.security, [{ node: [] }, { session: [] }]);
    assert.deepEqual(document.json.paths['/api/v1/cluster/join']?.['post']?.security, []);
  });
});
