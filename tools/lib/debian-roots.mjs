/**
 * Makes the root directories of the servers on which the packages are tested, from the apt sources of this machine.
 * `bare` is the smallest Debian 12 that boots with systemd; `applications` also has nginx, PostgreSQL and needrestart.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { quietly, root } from './step.mjs';

const script = `
set -eu
bare=$1/bare applications=$1/applications
mirror() {
  apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' 'Created-By: Packages' 'Label: Debian' | head -1
}
[ -n "$(mirror)" ] || apt-get update -qq
[ -n "$(mirror)" ] || { echo 'This machine has no apt source for Debian 12 (bookworm).' >&2; exit 1; }
rm -rf "$bare" "$applications"

# A root directory that was not finished is made again, so nothing has to be synced.
mkdir -p "$bare/etc/dpkg/dpkg.cfg.d"
echo force-unsafe-io > "$bare/etc/dpkg/dpkg.cfg.d/unsafe"
debootstrap --variant=minbase --include=adduser,curl,dbus,iproute2,procps,systemd,systemd-sysv bookworm "$bare" "$(mirror)"
# The servers have no way out of their lab.
: > "$bare/etc/apt/sources.list"
: > "$bare/etc/resolv.conf"
rm -rf "$bare"/var/cache/apt/archives/*.deb "$bare"/var/lib/apt/lists/*_*

cp -a "$bare" "$applications"
mkdir -p "$applications/tmp/debs/partial"
apt-get install -y -qq --download-only --no-install-recommends -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \\
  -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o "Dir::State::status=$applications/var/lib/dpkg/status" \\
  -o "Dir::Cache::archives=$applications/tmp/debs" needrestart nginx-light postgresql
printf '#!/bin/sh\\nexit 101\\n' > "$applications/usr/sbin/policy-rc.d"
chmod +x "$applications/usr/sbin/policy-rc.d"
unshare --net --pid --fork --mount-proc --root="$applications" \\
  env -i PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive \\
  sh -c 'apt-get install -y -qq --no-install-recommends /tmp/debs/*.deb'
# A test that wants needrestart runs it.
rm -r "$applications/tmp/debs" "$applications/usr/sbin/policy-rc.d" "$applications/etc/apt/apt.conf.d/99needrestart"
rm "$bare/etc/dpkg/dpkg.cfg.d/unsafe" "$applications/etc/dpkg/dpkg.cfg.d/unsafe"
`;

/** Makes both root directories unless they are there, in build/debian-roots or in HOLDFAST_DEBIAN_ROOTS. */
export function debianRoots() {
  const folder = resolve(process.env['HOLDFAST_DEBIAN_ROOTS'] || join(root, 'build/debian-roots'));
  const stamp = join(folder, 'made');
  const wanted = createHash('sha256').update(script).digest('hex');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return;
  mkdirSync(folder, { recursive: true });
  writeFileSync(stamp, '');
  // What debootstrap mounts is gone when it ends, however it ends.
  quietly('Debian 12 for the servers', 'unshare', ['--mount', 'sh', '-c', script, 'sh', folder]);
  writeFileSync(stamp, wanted);
}
