/**
 * Tests files in the forms in which people save and copy them. The result must be the same as for a
 * clean file, or an error that names the cause.
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { parseClusterConfig, readClusterConfig } from '../../../src/config/index.ts';
import { decodeText } from '../../../src/config/text.ts';
import { loadCluster } from '../../../src/agent/state/cluster-file.ts';
import { readUserconfig } from '../../../src/module/package.ts';
import { handMade, temporaryPaths } from '../../support/module/helpers.ts';
import {
  clusterXml,
  config,
  edited,
  moduleXml,
  parseModule,
  places,
} from '../../support/config/fixtures.ts';

const accented = edited(clusterXml, ['three servers', 'three servers of the café']);
const clean = config(parseClusterConfig(clusterXml));

test('every encoding that says what it is gives the same cluster', (t) => {
  const file = join(temporaryPaths(t).etc, 'cluster.xml');
  mkdirSync(dirname(file), { recursive: true });
  const named = (encoding: string) => accented.replace('UTF-8', encoding);
  const wide = Buffer.from(`\ufeff${named('UTF-16')}`, 'utf16le');
  for (const [name, bytes] of Object.entries({
    'UTF-8 with a byte order mark': Buffer.from(`\ufeff${accented}`),
    'UTF-16': wide,
    'UTF-16, big-endian': Buffer.from(wide).swap16(),
    'UTF-16 without a byte order mark': wide.subarray(2),
    'Latin 1': Buffer.from(named('ISO-8859-1'), 'latin1'),
  })) {
    writeFileSync(file, bytes);
    assert.deepEqual(config(readClusterConfig(file)), clean, name);
    // The text is stored as UTF-8 and must not declare another encoding.
    assert.equal(decodeText(bytes), accented, name);
  }
  writeFileSync(file, Buffer.from(accented, 'latin1'));
  assert.deepEqual(places(readClusterConfig(file).errors), ['003:2']);
});

test('a file of an unknown encoding does not keep a server from starting', async (t) => {
  const paths = temporaryPaths(t);
  mkdirSync(paths.etc, { recursive: true });
  writeFileSync(paths.clusterXml, accented);
  await loadCluster(paths);
  writeFileSync(paths.clusterXml, Buffer.from(accented, 'latin1'));
  const { config: inForce, refusal } = await loadCluster(paths);
  assert.equal(refusal?.code, 'HF-CONFIG-003');
  assert.deepEqual(inForce.nodes, clean.nodes);
});

test('an installed userconfig.xml may be saved as UTF-16', async (t) => {
  const paths = temporaryPaths(t);
  handMade(paths, 'web', {});
  const file = join(paths.modules, 'web/conf/userconfig.xml');
  writeFileSync(file, Buffer.from(`\ufeff${moduleXml}`, 'utf16le'));
  assert.equal(await readUserconfig(paths, 'web'), moduleXml);
});

test('what copied text brings along does not count in values', () => {
  const copied = edited(
    clusterXml,
    ['addr="10.0.0.1"', 'addr="\u00a010.0.0.1\u200b"'],
    ['pulse="50ms"', 'pulse="50ms\u00a0"'],
    ['name="web2"', 'name="\u2060web2"'],
  );
  assert.deepEqual(config(parseClusterConfig(copied)).lans, clean.lans);
  const macro = edited(moduleXml, ['value="10.0.0.100"', 'value="10.0.0.100\u00a0"']);
  assert.deepEqual(config(parseModule(macro)).vip, config(parseModule(moduleXml)).vip);
});

test('typographic quotes and spaces in tags are named, with their line', () => {
  for (const [from, to, says] of [
    ['"10.0.0.1"', '“10.0.0.1”', /a typographic quote “ \(U\+201C\)/],
    ['"10.0.0.1"', '"10.0.0.1”', /a typographic quote ” \(U\+201D\)/],
    ['name="web1" addr="10.0.0.1"', 'name="web1"\u00a0addr="10.0.0.1"', /invisible.*U\+00A0/],
  ] as const) {
    const { errors } = parseClusterConfig(edited(clusterXml, [from, to]));
    assert.deepEqual(places(errors), ['029:7'], to);
    assert.match(errors[0]?.message ?? '', says);
  }
  // In other places, typographic quotes are correct.
  const quoted = edited(clusterXml, ['three servers', 'three “servers”'], ['</lan>', '']);
  assert.deepEqual(places(parseClusterConfig(quoted).errors), ['005:16']);
});

test('an address with more than an address says what is too much', () => {
  for (const [addr, says] of [
    ['10.0.0.1/24', /prefix length \/24; write 10\.0\.0\.1$/],
    ['fd00::1/64', /prefix length \/64; write fd00::1$/],
    ['10.0.0.1:4800', /has a port; write 10\.0\.0\.1$/],
    ['web1.example.com', /it is a host name$/],
    ['“10.0.0.1”', /it contains quotes$/],
    ['10.0.0.300', /is not an IP address$/],
  ] as const) {
    const { errors } = parseClusterConfig(edited(clusterXml, ['"10.0.0.1"', `"${addr}"`]));
    assert.match(errors[0]?.message ?? '', says);
  }
});
