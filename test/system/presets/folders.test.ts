/** Tests how the folder of a preset is read, and what follows from its answers. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { inspectionScript } from '../../../src/compat/presets.ts';
import { inspectPreset } from '../../../src/presets/ask.ts';
import { presetOf, readPresets, shippedPresets } from '../../../src/presets/catalogue.ts';
import { chooseChecks, parseHealth } from '../../../src/protect/checks.ts';
import { problemsIn } from '../../../src/protect/preset-findings.ts';

const base = mkdtempSync(join(tmpdir(), 'holdfast-presets-'));
after(() => rmSync(base, { recursive: true }));

function presetsWith(files: Record<string, string>, { name = 'shop', mode = 0o755 } = {}) {
  const root = mkdtempSync(join(base, 'own-'));
  mkdirSync(join(root, name));
  for (const [file, text] of Object.entries({ 'preset.json': '{}', ...files }))
    writeFileSync(join(root, name, file), text, { mode });
  return readPresets(null, [root, shippedPresets]);
}

/** Starts a web server that gives each request the present status, or no answer. */
async function serve(statusNow: () => number | undefined) {
  const server = createServer((_, response) => {
    const status = statusNow();
    if (status !== undefined) response.writeHead(status).end();
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return (server.address() as AddressInfo).port;
}

test('a preset is read as people write it, and comes before the shipped ones', async () => {
  const json = '\uFEFF{\r\n\u00a0"units": [" Shop.service "], "mode": "Farm"\r\n}\r\n';
  const all = await presetsWith({ 'preset.json': json, 'inspect~': 'x' }, { name: 'Redis' });
  const preset = presetOf(all, 'shop@second.service', '/usr/bin/podman');
  assert.deepEqual([preset?.name, preset?.mode, preset?.scripts], ['redis', 'farm', {}]);
  assert.equal(presetOf(all, 'redis-server.service'), undefined);
  assert.equal(presetOf(all, 'nginx.service', '/usr/bin/podman')?.name, 'podman');
});

test('a faulty preset is refused with its cause', async () => {
  const faults = [
    [{ 'preset.json': '{"units": ["a"],}' }, /preset.json is not JSON/],
    [{ 'preset.json': '{"directory": []}' }, /"directory"/],
    [{ 'preset.json': '{"directories": ["srv"]}' }, /directories\.0/],
    [{ 'preset.json': '{"files": [{"path": "/a", "from": "../b"}]}' }, /no file \.\.\/b/],
    [{ inspect: '#!/bin/sh\r\n' }, /inspect must begin .*CR LF/],
    [{ ready: '#!/bin/sh\n' }, /ready is not executable/],
  ] as const;
  for (const [files, message] of faults)
    await assert.rejects(presetsWith(files, { mode: 0o644 }), { code: 'HF-PROTECT-040', message });
});

test('an inspection that fails, prints nothing or prints too much is a problem', async () => {
  const problemsOf = async (script: string) => {
    const [preset] = await presetsWith({ inspect: `#!/bin/sh\n${script}` });
    assert.ok(preset);
    const finding = await inspectPreset(preset, { units: [], isServing: true });
    return problemsIn(finding)
      .map(({ problem }) => problem)
      .join();
  };
  assert.equal(await problemsOf('echo data /srv; echo risk It may be accepted.'), '');
  assert.match(await problemsOf('echo data /srv; echo denied >&2; exit 1'), /no answer: denied/);
  assert.match(await problemsOf('echo hello'), /printed nothing/);
  assert.match(await problemsOf('seq -f "data /srv/%g" 1001'), /more than 1000 lines/);
});

test('a preset that a program has made of commands still becomes an inspection', () => {
  const prerequisites = [{ check: 'false', problem: 'It is off.', remedy: 'Turn it on.' }];
  const presets = [
    { prerequisites, accounts: 'echo root', directories: [{ printedBy: 'echo /etc' }] },
  ];
  const script = inspectionScript({ presets, directories: [] } as never).join('\n');
  const said = execFileSync('sh', ['-c', script], { encoding: 'utf8' });
  assert.match(said, /^risk It is off. Turn it on.\nalike .*: root=0\ndata \/etc\n$/);
});

test('a request that a preset or the user names must succeed', async () => {
  let status = 404;
  const port = await serve(() => status);
  const ports = [{ protocol: 'tcp', port, addrs: ['0.0.0.0'] }] as const;
  const outcome = async (checks: object[], health?: string) => {
    const presets = (await presetsWith({ 'preset.json': JSON.stringify({ checks }) })).slice(0, 1);
    const app = {
      presets,
      units: ['shop'],
      ports,
      port,
      health: parseHealth(health ?? '') ?? undefined,
    };
    const { gate, refusals, unchecked } = await chooseChecks(app, []);
    return (
      refusals[0]?.code ?? (gate?.kind === 'http' ? gate.status : `unchecked ${unchecked.join()}`)
    );
  };
  assert.equal(await outcome([{ kind: 'http', path: '/health' }]), 'HF-PROTECT-041');
  assert.equal(await outcome([{ kind: 'http' }], '/health'), 'HF-PROTECT-041');
  assert.equal(
    await outcome([{ kind: 'http', path: '/health' }, { kind: 'tcp' }]),
    'unchecked shop',
  );
  status = 200;
  assert.equal(await outcome([{ kind: 'http' }]), '200-499', 'the page may get a password later');
});
