/** Tests that the contract test fails if a preset lacks what keeps its application safe. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound } from '../../support/planted.ts';

const name = 'Samba confirms uploads that the secondary does not have';
const setting = (ack: string): string => `ack: "${ack}",\n  ready: { port: 445 }`;

test(name, { skip: lacksForSystemd('samba', 'smbclient'), timeout: 600_000 }, (t) => {
  // The name of the bundle depends on its content.
  const bundle = readdirSync(join(packageRoot, 'dist/programs'))
    .map((file) => `dist/programs/${file}`)
    .find((file) => readFileSync(join(packageRoot, file), 'utf8').includes(setting('strict')));
  return assertFound(t, {
    name,
    edit: [bundle ?? 'dist/programs/agent-main.js', setting('strict'), setting('fsync')],
    test: ['long/lab/contract-presets', 'the preset samba'],
    seen: /confirmed, but lost: \d/,
  });
});
