/** Checks answers of the API against the OpenAPI document that the same server returns. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { Ajv2020 } from 'ajv/dist/2020.js';

export interface OpenApiOperation {
  readonly operationId: string;
  readonly parameters?: readonly Readonly<Record<string, unknown>>[];
  readonly requestBody?: unknown;
  readonly security: unknown;
  readonly responses: Readonly<
    Record<string, { readonly content?: Readonly<Record<string, unknown>> }>
  >;
}

export interface OpenApiDocument {
  readonly openapi: string;
  readonly paths: Readonly<Record<string, Readonly<Record<string, OpenApiOperation>>>>;
}

export interface Answer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

/** Sends a request to the socket of an agent. `path` is below /api/v1. */
export async function send(
  socketPath: string,
  method: string,
  path: string,
  body?: unknown,
  more: Readonly<Record<string, string>> = {},
): Promise<Answer> {
  const headers = {
    ...(body === undefined ? {} : { 'content-type': 'application/json' }),
    ...more,
  };
  const outgoing = request({ socketPath, method, path: `/api/v1${path}`, headers, agent: false });
  outgoing.end(body === undefined ? undefined : JSON.stringify(body));
  const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
  const type = answer.headers['content-type'] ?? '';
  return { status: answer.statusCode ?? 0, type, body: await text(answer) };
}

export class ApiDocument {
  readonly json: OpenApiDocument;
  readonly #ajv = new Ajv2020({ strict: false, validateFormats: false, allErrors: true });

  constructor(json: OpenApiDocument) {
    this.json = json;
    this.#ajv.addSchema(json, 'api', false);
  }

  /** Reads the document of the agent behind a socket. */
  static async of(socketPath: string): Promise<ApiDocument> {
    const { body } = await send(socketPath, 'GET', '/openapi.json');
    return new ApiDocument(JSON.parse(body) as OpenApiDocument);
  }

  /** Throws if a value does not fit a schema. `at` is the path of the schema in the document. */
  fits(at: string, value: unknown, name: string): void {
    const $ref = `api#/${at}`.replace(/[{}]/g, encodeURIComponent);
    const isValid = this.#ajv.validate({ $ref }, value);
    const errors = this.#ajv.errorsText(this.#ajv.errors);
    assert.ok(isValid, `${name}: ${errors}\n${JSON.stringify(value).slice(0, 2000)}`);
  }

  /** Throws if an answer is not as the document says. Returns the path in the document. */
  check(method: string, path: string, { status, type, body }: Answer): string {
    const [plain = ''] = path.replace(/^\/nodes\/[^/]+/, '').split('?', 1);
    const found = Object.keys(this.json.paths)
      .filter((one) => this.json.paths[one]?.[method.toLowerCase()] !== undefined)
      .filter((one) => new RegExp(`^${one.replace(/\{\w+\}/g, '[^/]+')}$`).test(`/api/v1${plain}`))
      // A fixed segment comes before a parameter.
      .toSorted((a, b) => (a.replaceAll('{', '~') < b.replaceAll('{', '~') ? -1 : 1))[0];
    assert.ok(found !== undefined, `${method} ${path} is not in the document`);
    const { responses } = this.json.paths[found]?.[method.toLowerCase()] ?? {};
    const [media = ''] = type.split(';', 1);
    if (status === 200 && media !== 'application/json') {
      assert.deepEqual(Object.keys(responses?.[200]?.content ?? {}), [media], `${method} ${path}`);
      return found;
    }
    const operation = `paths/${found.replaceAll('/', '~1')}/${method.toLowerCase()}`;
    const others = status === 202 ? 'Accepted' : 'Error';
    const at = status === 200 ? `${operation}/responses/200` : `components/responses/${others}`;
    const schema = `${at}/content/application~1json/schema`;
    this.fits(schema, JSON.parse(body), `${method} ${path} ${status}`);
    return found;
  }
}
