// `node tools/template-history.mjs`, after `npm run build`: appends the templates that have changed to their history.
// Later versions can then recognise copies of them that come without a record, for example from a backup.
import { writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { brotliCompressSync } from 'node:zlib';
import {
  earlierVersions,
  historyFile,
  presentVersions,
} from '../dist/src/agent/templates/history.js';

const earlier = await earlierVersions();
const added = (await presentVersions()).filter(
  (one) => !earlier.some((known) => isDeepStrictEqual(known, one)),
);
if (added.length > 0)
  writeFileSync(historyFile, brotliCompressSync(JSON.stringify([...earlier, ...added])));
process.stdout.write(`added: ${added.map(({ template }) => template).join(', ') || 'nothing'}\n`);
