/** Tests the Node.js of a package: the pinned one, and those that `npm run package -- --node PATH` names. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { packageRoot } from '../../src/system/version.ts';

const tool = (file: string): string => pathToFileURL(join(packageRoot, 'tools/lib', file)).href;
const { runtimeOf, endedWarning } = (await import(tool('runtime.mjs'))) as {
  runtimeOf: (
    path?: string,
    arch?: string,
  ) => { program: string; license: string; libraries: string[] };
  endedWarning: (version: string, now?: Date) => string | null;
};
const { verified } = (await import(tool('conda.mjs'))) as {
  verified: (pins: Record<string, string>, cache: string) => unknown[];
};
const { runningNode } = (await import(tool('test-nodes.mjs'))) as { runningNode: () => string };

const folder = mkdtempSync(join(tmpdir(), 'holdfast-node-'));
after(() => rmSync(folder, { recursive: true }));

/** Calls a function of a tool in a process of its own. */
function call(file: string, expression: string, env = process.env) {
  const script = `import('${tool(file)}').then((tool) => tool.${expression})`;
  return spawnSync(process.execPath, ['-e', script], { encoding: 'utf8', env });
}

test('the pinned Node.js is version 26, and has the licenses of its libraries', () => {
  const { program, license } = runtimeOf();
  assert.match(execFileSync(program, ['--version'], { encoding: 'utf8' }), /^v26\./);
  const text = readFileSync(license, 'utf8');
  assert.match(text, /^==== openssl=.*\s+Apache License/m);
  assert.match(text, /GCC RUNTIME LIBRARY EXCEPTION/);
});

test('its OpenSSL reads the folder of Debian, and none of a build', () => {
  const { program, libraries } = runtimeOf();
  for (const library of libraries) {
    const bytes = readFileSync(library);
    // A C string that begins with the prefix of a build is a path that the library may open.
    assert.ok(
      !/\0\/[\w/.-]+_placehold[\w]*\/(ssl|etc|lib|share)/.test(bytes.toString('latin1')),
      library,
    );
    assert.ok(!bytes.includes(packageRoot), library);
  }
  const count = ['-p', 'tls.getCACertificates("system").length'];
  assert.ok(Number(execFileSync(program, count, { encoding: 'utf8', env: {} })) > 0);
});

test('a download with another checksum is refused', () => {
  const pins = { 'nodejs=24.0.0=h0': createHash('sha256').update('right').digest('hex') };
  const archive = join(folder, 'nodejs-24.0.0-h0.conda');
  assert.throws(() => verified(pins, folder), /did not download nodejs-24/);
  writeFileSync(archive, 'wrong');
  assert.throws(() => verified(pins, folder), /has the SHA-256 \w+, but tools\/runtime\.json pins/);
  writeFileSync(archive, 'right');
  assert.equal(verified(pins, folder).length, 1);
});

test('without micromamba, the build names both ways to go on', () => {
  const { stderr } = call('conda.mjs', `fetchNode('${folder}')`, { PATH: folder });
  assert.match(stderr, /micromamba is not on the PATH\. Either install it.*\n.* --node FOLDER/);
});

test('a build for arm64 on amd64 asks for a Node.js', () => {
  assert.throws(
    () => runtimeOf(undefined, 'arm64'),
    /needs Node\.js 26 .*\n.* --arch arm64 --node FOLDER/,
  );
});

test('a named Node.js needs a license, headers for the addons, and no libnode', () => {
  const other = join(folder, 'bin/node');
  mkdirSync(join(folder, 'bin'));
  writeFileSync(other, '#!/bin/sh\nprintf "99.0.0\\n999\\n$0\\n"\n', { mode: 0o755 });
  assert.throws(() => runtimeOf(other), /the license of .* must be shipped/);
  writeFileSync(join(folder, 'LICENSE'), '');
  assert.throws(() => runtimeOf(other), /for Node\.js 99\.0\.0, but its headers are not in/);
  assert.throws(() => runtimeOf(runtimeOf().program), /needs the library libnode/);
  assert.throws(() => runtimeOf('/bin/true'), /is not a Node\.js/);
  assert.throws(() => runtimeOf(join(folder, 'none')), /is not a Node\.js/);
});

test('a version that has ended is accepted with a warning', () => {
  const ends = { 20: '2026-04-30', 24: '2028-04-30', 25: '2026-06-01', 27: '2030-04-30' };
  for (const [major, day] of Object.entries(ends)) {
    assert.equal(endedWarning(`${major}.1.0`, new Date(`${day}T23:59Z`)), null);
    assert.ok(endedWarning(`${major}.1.0`, new Date(`${day}T24:00Z`))?.includes(`since ${day}`));
  }
  const warning = endedWarning(process.versions.node);
  const { status, stderr } = call('runtime.mjs', `runtimeOf('${runningNode()}')`);
  assert.deepEqual(
    [status, stderr],
    [0, warning === null ? '' : `holdfast: warning: ${warning}\n`],
  );
});
