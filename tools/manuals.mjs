// `node tools/manuals.mjs OUTDIR`, after `npm run build`: writes the manual pages to OUTDIR/man, and
// the completion for bash to OUTDIR/bash-completion. SOURCE_DATE_EPOCH gives the pages their date.
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { manualFiles } from '../dist/src/cli/manual/index.js';

const [folder, ...rest] = process.argv.slice(2);
const epoch = (process.env.SOURCE_DATE_EPOCH ?? '').trim();
if (folder === undefined || folder.startsWith('-') || rest.length > 0) {
  process.stderr.write('Usage: node tools/manuals.mjs OUTDIR\n');
  process.exit(64);
}
if (!/^\d{0,11}$/.test(epoch)) {
  process.stderr.write(`SOURCE_DATE_EPOCH must be a number of seconds, but it is "${epoch}".\n`);
  process.exit(64);
}
for (const [path, text] of await manualFiles(epoch === '' ? null : Number(epoch))) {
  const file = join(folder, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}
