/** Tests which agents may reboot a server, and how the steps of a reboot outlive the agent. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { openPower, whyNoPower } from '../../../../src/agent/reboot/system-reboot.ts';
import { eventually } from '../../../support/module/helpers.ts';

const real = { isUnit: true, pidSpace: 'pid:[4026531836]', init: 'systemd' } as const;

describe('host/power', () => {
  it('is only for the agent that systemd runs as the real system’s', () => {
    assert.equal(whyNoPower(real), null);
    assert.match(String(whyNoPower({ ...real, isUnit: false })), /HOLDFAST_SYSTEM=yes/);
    assert.match(String(whyNoPower({ ...real, pidSpace: 'pid:[4026532201]' })), /container/);
    assert.match(String(whyNoPower({ ...real, init: 'sh' })), /process 1 is sh/);
  });

  it('is refused to the tests, which run without the unit file', () => {
    assert.equal(typeof openPower(), 'string');
  });

  it('calls the program that takes its place, also after the agent has ended', async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-power-'));
    const program = join(folder, 'reboot');
    const asked = join(folder, 'asked');
    writeFileSync(program, `#!/bin/sh\necho "$1" >>'${asked}'\n`, { mode: 0o755 });
    process.env['HOLDFAST_REBOOT_WITH'] = program;
    t.after(() => {
      delete process.env['HOLDFAST_REBOOT_WITH'];
      rmSync(folder, { recursive: true });
    });
    const power = openPower();
    assert.ok(typeof power !== 'string');
    const became = (text: string) =>
      eventually(() => existsSync(asked) && readFileSync(asked, 'utf8') === text, text);
    power.reboot('reboot');
    await became('reboot\n');
    power.leave([
      { inMs: 10, way: 'force' },
      { inMs: 300, way: 'panic' },
    ]);
    await became('reboot\nforce\npanic\n');
  });
});
