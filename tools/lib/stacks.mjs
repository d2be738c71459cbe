/**
 * Translates the stack traces of failed tests into places in the TypeScript sources. With
 * --enable-source-maps, every test process would read hundreds of maps that it hardly ever needs.
 */
import { existsSync, readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { fileURLToPath } from 'node:url';

function inSources(text) {
  return text.replace(/(file:\/\/\/[^\s()]+\.js):(\d+):(\d+)/g, (place, url, line, column) => {
    const file = new URL(`${url}.map`);
    if (!existsSync(file)) return place;
    const map = new SourceMap(JSON.parse(readFileSync(file, 'utf8')));
    const { originalSource, originalLine, originalColumn } = map.findEntry(line - 1, column - 1);
    if (originalSource === undefined) return place;
    const source = fileURLToPath(new URL(originalSource, url));
    return `${source}:${originalLine + 1}:${originalColumn + 1}`;
  });
}

/** Changes an event of node:test in place. */
export function translateStacks({ type, data }) {
  if (type === 'test:stderr') data.message = inSources(data.message);
  const errors = new Set([data.details?.error]);
  for (const error of errors) {
    // An error from another process has a stack that cannot be assigned to.
    if (typeof error?.stack === 'string')
      Reflect.defineProperty(error, 'stack', { value: inSources(error.stack) });
    errors.add(error?.cause);
  }
}
