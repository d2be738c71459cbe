/**
 * Builds dist/page/, the files of the console that a browser loads. Their names contain a hash of
 * their content, so that a browser can keep them for ever, and only index.html has to be asked for
 * each time. Next to each file are its compressed forms.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { brotliCompressSync, constants, gzipSync } from 'node:zlib';
import { quietly, root } from './step.mjs';

const folder = join(root, 'dist/page');

/** The source files of the page; its build depends on nothing else but the packages. */
export const pageSources = join(root, 'src/web');

function compress(name, content) {
  const params = { [constants.BROTLI_PARAM_QUALITY]: constants.BROTLI_MAX_QUALITY };
  writeFileSync(join(folder, `${name}.br`), brotliCompressSync(content, { params }));
  writeFileSync(join(folder, `${name}.gz`), gzipSync(content, { level: 9 }));
}

export function buildPage(checksTypes) {
  const tsc = ['node_modules/typescript/bin/tsc', '-p', 'src/web'];
  if (checksTypes) quietly('types of the page', process.execPath, tsc);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const record = join(root, 'dist/.page.json');
  quietly('page', join(root, 'node_modules/.bin/esbuild'), [
    ...[
      'page=src/web/main.tsx',
      'icon=src/web/icon.svg',
      '--outdir=dist/page',
      `--metafile=${record}`,
    ],
    ...['--bundle', '--splitting', '--minify', '--format=esm', '--legal-comments=none'],
    ...['--target=chrome111,firefox113,safari16.4', '--log-level=warning'],
    ...['--jsx=automatic', '--jsx-import-source=preact', '--loader:.svg=copy'],
    ...['--entry-names=[name]-[hash]', '--chunk-names=part-[hash]', '--asset-names=[name]-[hash]'],
  ]);
  const metafile = JSON.parse(readFileSync(record, 'utf8'));
  // The main style sheet contains those of all parts, whose own copies no browser loads.
  for (const name of readdirSync(folder)) {
    if (/^part-.*\.css$/.test(name)) rmSync(join(folder, name));
    else compress(name, readFileSync(join(folder, name)));
  }
  const outputs = Object.entries(metafile.outputs);
  const [script, { cssBundle }] = outputs.find(
    ([, { entryPoint }]) => entryPoint === 'src/web/main.tsx',
  );
  const [icon] = outputs.find(([path]) => path.endsWith('.svg'));
  const page = readFileSync(join(root, 'src/web/index.html'), 'utf8')
    .replace('%SCRIPT%', basename(script))
    .replace('%STYLE%', basename(cssBundle))
    .replace('%ICON%', basename(icon));
  writeFileSync(join(folder, 'index.html'), page);
  compress('index.html', page);
}
