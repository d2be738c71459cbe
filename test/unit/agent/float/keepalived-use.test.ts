import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { findKeepalivedUse } from '../../../../src/machine/scripts/keepalived-use.ts';
import { readScriptSources } from '../../../../src/machine/scripts/script-sources.ts';

const root = mkdtempSync(join(tmpdir(), 'holdfast-scripts-'));
after(() => rmSync(root, { recursive: true }));

function put(name: string, text: string, mode = 0o755): string {
  writeFileSync(join(root, name), text, { mode });
  return join(root, name);
}

const useOf = (command: string) => findKeepalivedUse(readScriptSources(command, []).sources);

const spellings = {
  stops: [
    'pidof -q nginx || systemctl stop keepalived',
    'sudo systemctl --no-block stop "keepalived.service"',
    'systemctl stop \\\n keepalived',
    'service keepalived stop',
    '/etc/init.d/keepalived stop',
    'killall -9 keepalived',
    'pkill keepalive',
    'kill $(cat /var/run/keepalived.pid)',
    'kill `pidof keepalived`',
    "ps ax | grep '[k]eepalived' | awk '{print $1}' | xargs kill",
    'kill -TERM $PPID',
    'docker stop lb_keepalived_1',
    'unit=keepalived\nsystemctl stop "${unit}"',
    'unit=${UNIT:-keepalived}\nsystemctl stop $unit',
    'end="systemctl stop keepalived"\n$end',
    'echo "# down"; systemctl restart keepalived',
    'echo systemctl stop keepalived | at now',
    "bash -c 'false || pkill keepalived' bash",
    'subprocess.run(["systemctl", "stop", "keepalived"])',
  ],
  needs: [
    'systemctl is-active keepalived',
    'killall -0 keepalived',
    'n=$(ps -C keepalived --no-header | wc -l)',
    'test $(pgrep -c -x -- keepalived) -ge 1',
    'test -e /run/keepalived/vrrp.pid',
    'journalctl -u keepalived | grep MASTER',
    'grep MASTER /tmp/keepalived.data',
  ],
  names: ['for one in nginx keepalived\ndo systemctl stop $one; done'],
  ignores: [
    '# systemctl stop keepalived\npidof nginx # no need to kill keepalived',
    'pidof nginx || echo "$(date); stop keepalived" >>/var/log/keepalived.log',
    'tag=keepalived\npidof nginx || logger -t $tag "we do not stop keepalived"',
    'pidof nginx && cd /etc/keepalived && test ! -e /etc/keepalived/down',
    'pidof mysqld && mysql -u keepalived -e "select 1"',
    'pidof nginx && curl --no-keepalive http://localhost/keepalived',
    'systemctl restart nginx',
    '/usr/sbin/service nginx status && /bin/ip addr',
  ],
};

for (const [kind, commands] of Object.entries(spellings)) {
  test(`a command that ${kind} keepalived is recognised`, () => {
    for (const command of commands) assert.equal(useOf(command)?.kind ?? 'ignores', kind, command);
  });
}

test('the scripts that a script calls are read, but not its data', () => {
  mkdirSync(join(root, 'parts'));
  const helper = put('parts/helper', `#!/bin/sh\n${root}/check\npkill keepalived`);
  for (const call of [
    helper,
    '"$(dirname "$0")/parts/helper"',
    'here=$(pwd)\n${here}/parts/helper',
    `dir=${root}/parts\nsudo $dir/helper`,
    `cd ${root}/parts && ./helper`,
    `for one in ${root}/parts/*; do $one; done`,
    `run-parts ${root}/parts`,
    `. ${put('library', helper, 0o644)}`,
    `bash -e ${root}/library`,
  ]) {
    assert.equal(useOf(put('check', `#!/bin/sh\n${call}`))?.place, `${helper}:3`, call);
  }
  assert.equal(useOf(`grep x ${root}/library`), null);
  assert.equal(useOf(`${put('stopper', 'pkill "$1"')} keepalived`)?.kind, 'names');
  assert.equal(useOf(put('compiled', '\x7fELF\0pkill keepalived\0'))?.kind, 'stops');
});

test('a script that also fails by its exit status is told apart', () => {
  assert.equal(useOf('pkill keepalived\necho down\nexit 1')?.failsToo, true);
  assert.equal(useOf('pkill keepalived\nexit 0')?.failsToo, false);
});
