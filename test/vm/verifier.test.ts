/**
 * Loads every BPF object of the build on Debian's kernels. Whether an older verifier accepts a program depends on the
 * compiler's choice of registers, so any edit can change its verdict. The guests have neither a disk nor a network.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { copyFileSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { collect } from '../../src/lab/tool.ts';
import { hooks } from '../../src/native/observer.ts';
import { packageRoot } from '../../src/system/version.ts';
import { compileBpf } from './compile.ts';
import { machine, vmFolder } from './qemu.ts';

const built = join(packageRoot, 'build/Release');
const objects = readdirSync(built).filter((name) => name.endsWith('.bpf.o'));

const check = `#!/bin/sh
echo "Linux $(uname -r)"
load() {
  if bpftool prog loadall $1 /pins/\${1%%.*} 2>log; then
    echo "accepted $1"
  else
    tail -n 15 log
    echo "refused $1"
  fi
}
busybox mount -t sysfs sysfs /sys
# All objects but one must load without nf_conntrack.
for object in *.bpf.o; do
  [ $object = farm_conntrack.bpf.o ] || load $object
done
for module in crc32c_generic libcrc32c nf_defrag_ipv4 nf_defrag_ipv6 nf_conntrack; do
  busybox insmod $series.modules/$module.ko
done
load farm_conntrack.bpf.o
# These kernels lack the observer's tracepoint, so this is where its kprobe is tested.
for type in proc cgroup2 tmpfs; do busybox mount -t $type $type /$type; done
unit=/cgroup2/system.slice/app.service
busybox mkdir -p $unit /tmpfs/in
echo >/tmpfs/in/key; echo >/tmpfs/old; busybox ln -s in/key /tmpfs/link
{
  printf 'watch\\t/accesses\\tapp.service\\nstart\\t/accesses\\n'
  for _ in $(busybox seq 120); do [ -s /accesses ] || busybox sleep 1; done
  sh -c "echo 0 >$unit/cgroup.procs; busybox cat /tmpfs/link >>/tmpfs/old; busybox rm /tmpfs/link"
  busybox rm /lock
} | ./holdfast-observer /lock /cgroup2 observer.bpf.o ${hooks.join(' ')}
busybox cat /accesses
`;

const init = `#!/bin/sh
# The emulated serial port loses a character now and then, so the report is sent twice.
/check 2>&1 | busybox tee /report
busybox cat /report
# This waits until the console has sent everything.
stty sane
`;

const observed = [
  'ok kprobe',
  'read /tmpfs/in/key\t/tmpfs/link',
  'write /tmpfs/old',
  'write /tmpfs/link',
];

const pack = `
programs="/bin/sh $(which bpftool busybox stty tail uname)"
cp -L --parents $programs $(ldd $programs holdfast-observer 2>/dev/null | grep -o '/[^ :]* ' | sort -u) .
cp -r "$1"/*.modules .
mkdir pins sys proc cgroup2 tmpfs
find . ! -name initrd | cpio --quiet -o -H newc >initrd`;

describe("the verifiers of Debian's kernels", { concurrency: true }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-verifier-'));
  before(() => {
    for (const name of [...objects, 'holdfast-observer'])
      copyFileSync(join(built, name), join(folder, name));
    compileBpf('unchecked', folder);
    for (const [name, script] of Object.entries({ check, init }))
      writeFileSync(join(folder, name), script, { mode: 0o755 });
    execFileSync('sh', ['-ec', pack, 'sh', join(vmFolder, 'kernels')], { cwd: folder });
  });
  after(() => rmSync(folder, { recursive: true }));

  for (const series of ['6.1', '6.12']) {
    test(`Linux ${series} accepts all programs, and refuses a planted one`, async () => {
      // The kernel panics when its first process ends, and that ends qemu.
      const [qemu = '', ...options] = machine(
        join(vmFolder, 'kernels', series),
        join(folder, 'initrd'),
        `panic=-1 series=${series}`,
      );
      const { stdout, stderr } = await collect(
        spawn(qemu, [...options, '-no-reboot']),
        null,
        400_000,
      );
      assert.ok(objects.includes('farm.bpf.o'));
      const verdicts = [...objects.map((name) => `accepted ${name}`), 'refused unchecked.bpf.o'];
      for (const line of [`Linux ${series}.`, ...verdicts, ...observed]) {
        assert.ok(stdout.includes(line), `"${line}" is missing:\n${stdout}${stderr}`);
      }
    });
  }
});
