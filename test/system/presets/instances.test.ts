/** Tests when a health check looks for its servers again, with real processes and a stand-in for systemd. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { skip } from '../../support/lab/support.ts';

/** Each check prints the units that it asks, and whether it has searched for them. */
const script = `mount -t tmpfs run /run; mkdir -p /run/systemd/units; cd /run
  . "$1/presets/common.sh"
  SERVICES=db SAFEUSERVAR=/run PORT=
  units_with_parts() { touch searched; ls *.pid; }
  unit_process() { grep . "$1"; }
  unit_property() { echo start; }
  ask() { echo "$unit" >>asked; }
  start() { sleep 60 & echo $! >$1.pid; until grep -q sleep /proc/$!/comm; do :; done
    ln -sf id systemd/units/invocation:$1; }
  check() { rm -f asked searched; (all_answer sleep ask); echo $(cat asked; ls searched 2>/dev/null); }
  # What is remembered expires whenever the uptime is a multiple of 300 s.
  while [ $(($(cut -d . -f 1 /proc/uptime) % 300)) -gt 280 ]; do sleep 1; done
  start a; check; check
  start b; check; check
  old=$(cat a.pid); kill $old; wait $old; start a; check
  touch c.pid; ln -s id systemd/units/invocation:c; check; check`;

test('servers are looked for after a start, an end, and while a unit is starting', { skip }, () => {
  const words = ['--mount', '--pid', '--fork', '--mount-proc', 'sh', '-c', script, 'db/ready'];
  const said = execFileSync('unshare', [...words, packageRoot], {
    encoding: 'utf8',
    stdio: 'pipe',
  });
  const [quick, searching] = ['a.pid b.pid', 'a.pid b.pid searched'];
  const expected = ['a.pid searched', 'a.pid', searching, quick, searching, searching, searching];
  assert.deepEqual(said.trim().split('\n'), expected);
});
