/**
 * Makes the root directories of the servers on which the packages are tested, from the apt sources of this machine.
 * `bare` is the smallest Debian 12 that boots with systemd; `applications` also has nginx, PostgreSQL and needrestart.
 * `trixie` is the smallest Debian 13 with nginx.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { quietly, root } from './step.mjs';

/** Defines `bootstrap SUITE FOLDER [PACKAGES]`. */
const prelude = `
set -eu
mirror() {
  apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' 'Created-By: Packages' 'Label: Debian' | head -1
}
[ -n "$(mirror)" ] || apt-get update -qq
[ -n "$(mirror)" ] || { echo 'This machine has no apt source for Debian 12 (bookworm).' >&2; exit 1; }

bootstrap() {
  rm -rf "$2"
  # A root directory that was not finished is made again, so nothing has to be synced.
  mkdir -p "$2/etc/dpkg/dpkg.cfg.d"
  echo force-unsafe-io > "$2/etc/dpkg/dpkg.cfg.d/unsafe"
  debootstrap --variant=minbase "--include=adduser,curl,dbus,iproute2,procps,systemd,systemd-sysv\${3:+,$3}" "$1" "$2" "$(mirror)"
  # The servers have no way out of their lab.
  : > "$2/etc/apt/sources.list"
  : > "$2/etc/resolv.conf"
  rm -rf "$2"/var/cache/apt/archives/*.deb "$2"/var/lib/apt/lists/*_*
}
`;

const trixie = `${prelude}
bootstrap trixie "$1/trixie" nginx
rm "$1/trixie/etc/dpkg/dpkg.cfg.d/unsafe"
`;

const bookworm = `${prelude}
bare=$1/bare applications=$1/applications
bootstrap bookworm "$bare"

rm -rf "$applications"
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

/** Runs a script unless its root directories are there, in build/debian-roots or in HOLDFAST_DEBIAN_ROOTS. */
function make(system, script, stampName) {
  const folder = resolve(process.env['HOLDFAST_DEBIAN_ROOTS'] || join(root, 'build/debian-roots'));
  const stamp = join(folder, stampName);
  const wanted = createHash('sha256').update(script).digest('hex');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return;
  mkdirSync(folder, { recursive: true });
  writeFileSync(stamp, '');
  // What debootstrap mounts is gone when it ends, however it ends.
  quietly(`${system} for the servers`, 'unshare', ['--mount', 'sh', '-c', script, 'sh', folder]);
  writeFileSync(stamp, wanted);
}

export const debianRoots = () => make('Debian 12', bookworm, 'made');
export const trixieRoot = () => make('Debian 13', trixie, 'made-trixie');
