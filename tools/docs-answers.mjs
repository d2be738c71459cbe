/**
 * Generates schema/answers.json: the JSON schemas of the answers of the API, from the TypeScript types in
 * src/api/answers.ts and their comments. The server adds them to its OpenAPI document.
 */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import {
  createFormatter,
  createParser,
  DEFAULT_CONFIG,
  SchemaGenerator,
} from 'ts-json-schema-generator';

// TypeScript 7 has no interface for programs, so the generator brings an earlier version.
const ts = createRequire(import.meta.resolve('ts-json-schema-generator'))('typescript');
const root = fileURLToPath(new URL('../', import.meta.url));
const source = `${root}src/api/answers.ts`;
const type = 'DescribedAnswers';
const isName = (name) => /^\w+$/.test(name);

/** Reads the sources without the packages that they import, which describe no answer. */
function program() {
  const options = {
    target: ts.ScriptTarget.ES2023,
    lib: ['lib.esnext.d.ts'],
    module: ts.ModuleKind.NodeNext,
    strict: true,
    exactOptionalPropertyTypes: true,
    allowImportingTsExtensions: true,
    noEmit: true,
    types: [],
  };
  const host = ts.createCompilerHost(options);
  host.resolveModuleNameLiterals = (literals, from) =>
    literals.map(({ text }) => {
      if (!text.startsWith('.')) return { resolvedModule: undefined };
      const resolvedFileName = fileURLToPath(new URL(text, `file://${from}`));
      return { resolvedModule: { resolvedFileName, extension: ts.Extension.Ts } };
    });
  return ts.createProgram([source], options, host);
}

/**
 * Turns a schema of draft 7 into one of OpenAPI 3.1. Types without a name of their own, such as
 * `Versioned<number>`, are written out where they are used.
 */
function converted(schema, definitions) {
  if (Array.isArray(schema)) return schema.map((one) => converted(one, definitions));
  if (typeof schema !== 'object' || schema === null) return schema;
  const { $ref, description, items, ...rest } = schema;
  const name = $ref?.replace('#/definitions/', '');
  if (name !== undefined && !isName(name)) return converted(definitions[name], definitions);
  const result = Object.fromEntries(
    Object.entries(rest).map(([key, value]) => [key, converted(value, definitions)]),
  );
  // Otherwise some languages use numbers that are too small for a time in milliseconds.
  if ([rest.type].flat().includes('number')) result.format = 'double';
  if (name !== undefined) result.$ref = `#/components/schemas/${name}`;
  if (typeof description === 'string') result.description = description.replace(/\s*\n\s*/g, ' ');
  else if (description !== undefined) result.description = converted(description, definitions);
  if (Array.isArray(items)) result.prefixItems = converted(items, definitions);
  else if (items !== undefined) result.items = converted(items, definitions);
  return result;
}

let text = null;

/** Returns the file: `answers` by the names that routes use, and the `schemas` that they refer to. */
export function answerSchemas() {
  if (text !== null) return text;
  const config = { ...DEFAULT_CONFIG, type, additionalProperties: true, encodeRefs: false };
  const compiled = program();
  const parser = createParser(compiled, config);
  const generator = new SchemaGenerator(compiled, parser, createFormatter(config), config);
  const { definitions } = generator.createSchema(type);
  const names = Object.keys(definitions).filter((name) => isName(name) && name !== type);
  const schemas = names.toSorted().map((name) => [name, converted(definitions[name], definitions)]);
  const answers = converted(definitions[type].properties, definitions);
  text = `${JSON.stringify({ answers, schemas: Object.fromEntries(schemas) }, null, 2)}\n`;
  return text;
}
