/** Tests how the monitors of the server itself are read from `<check>`. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { CheckConfig } from '../../../src/config/model.ts';
import { config, parseModule, places } from '../../support/config/fixtures.ts';

const parse = (checks: string) =>
  parseModule(`<safe><service mode="light"><user/>\n<check>${checks}</check></service></safe>`);

/** Returns the only check without what every check has. */
function read(check: string): Partial<CheckConfig> {
  const [found] = config(parse(check)).checks;
  assert.ok(found);
  const { when, failures, delayMs, onTimeout, repair, line, ...own } = found;
  assert.deepEqual(
    [when, failures, delayMs, onTimeout, repair, line],
    ['both', 1, 0, 'fail', null, 2],
  );
  return own;
}

describe('monitors of the server in userconfig.xml', () => {
  it('unit: its name may be that of a template, a socket or a path', () => {
    for (const unit of [
      'nginx',
      'nginx.service',
      'postgresql@15-main.service',
      'srv-a\\x2db.mount',
    ]) {
      const wanted = { kind: 'unit', ident: 'u', action: 'restart', unit };
      assert.deepEqual(read(`<unit ident="u" name=" ${unit} "/>`), wanted);
    }
    for (const name of ['nginx@', '*', 'a b', '/bin/nginx', '']) {
      assert.equal(parse(`<unit ident="u" name="${name}"/>`).errors.length, 1, name);
    }
  });

  it('disk and filesystem: only alerts unless an action is given', () => {
    const timing = { intervalMs: 30_000, timeoutMs: 60_000 };
    const disk = { kind: 'disk', ident: 'd', action: 'noaction', dir: '/srv', ...timing };
    assert.deepEqual(read('<disk ident="d" dir=" /srv/ "/>'), disk);
    assert.deepEqual(read('<disk ident="d" dir="/srv" action="stop"/>'), {
      ...disk,
      action: 'stop',
    });
    for (const warn of ['80%', '80', ' 80 % ']) {
      const wanted = {
        kind: 'filesystem',
        ident: 'f',
        action: 'noaction',
        dir: '/',
        warnPercent: 80,
      };
      const found = read(`<filesystem ident="f" dir="/" warn="${warn}"/>`);
      assert.deepEqual(found, { ...wanted, intervalMs: 60_000 });
    }
    for (const wrong of ['dir="srv"', 'dir="/srv" warn="0%"', 'dir="/srv" warn="101"', '']) {
      assert.equal(parse(`<filesystem ident="f" ${wrong}/>`).errors.length, 1, wrong);
    }
  });

  it('userspace: only alerts unless an action is given', () => {
    const timing = { intervalMs: 10_000, timeoutMs: 120_000 };
    const wanted = { kind: 'userspace', ident: 's', action: 'noaction', ...timing };
    assert.deepEqual(read('<userspace ident="s"/>'), { ...wanted, watchdog: null });
    const watchdog = '/dev/watchdog1';
    assert.deepEqual(read(`<userspace ident="s" watchdog="${watchdog}"/>`), {
      ...wanted,
      watchdog,
    });
  });

  it('memory: has no action', () => {
    const wanted = { kind: 'memory', ident: 'm', action: 'noaction', unit: 'nginx.service' };
    assert.deepEqual(read('<memory ident="m" unit="nginx.service"/>'), wanted);
    assert.equal(parse('<memory ident="m" unit="x" action="restart"/>').errors.length, 1);
  });

  it('intf: a device by name or by address, but not both', () => {
    const [found] = config(parse('<intf ident="i" name="eth0"/>')).checks;
    assert.deepEqual(found?.kind === 'intf' && [found.device, found.localAddr], ['eth0', '']);
    const to = '<to local_addr="10.0.0.1"/>';
    for (const wrong of ['<intf ident="i"/>', `<intf ident="i" name="eth0">${to}</intf>`]) {
      assert.deepEqual(places(parse(wrong).errors), ['170:2'], wrong);
    }
  });
});
