/**
 * Makes the root directories of the servers on which the packages are tested, from the apt sources of this machine.
 * `bare` is the smallest Debian 12 that boots with systemd; `applications` also has nginx, PostgreSQL and needrestart.
 * `trixie` is the smallest Debian 13 with nginx; `trixie-applications` also has those of all presets.
 * `bookworm-docker` and `trixie-docker` have Docker, and the programs from which the tests make images.
 * `archive` is an apt source from which a bare server installs the applications of the manual's first pages.
 * `bookworm-libvirt` has libvirt, and `guest` holds the kernel and the disk of a Debian guest with PostgreSQL.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { quietly, root } from './step.mjs';

/** Defines `mirror`, which prints where this machine gets Debian from. */
export const debianMirror = `
set -eu
mirror() {
  apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' 'Created-By: Packages' 'Label: Debian' | head -1
}
[ -n "$(mirror)" ] || apt-get update -qq
[ -n "$(mirror)" ] || { echo 'This machine has no apt source for Debian 12 (bookworm).' >&2; exit 1; }
`;

/** Defines `bootstrap SUITE FOLDER [PACKAGES]`. The Node.js of this machine, which some tests mount, needs libatomic1. */
const prelude = `${debianMirror}
bootstrap() {
  rm -rf "$2"
  # A root directory that was not finished is made again, so nothing has to be synced.
  mkdir -p "$2/etc/dpkg/dpkg.cfg.d"
  echo force-unsafe-io > "$2/etc/dpkg/dpkg.cfg.d/unsafe"
  debootstrap --variant=minbase "--include=adduser,curl,dbus,iproute2,libatomic1,procps,systemd,systemd-sysv\${3:+,$3}" "$1" "$2" "$(mirror)"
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

/** Defines `inside FOLDER COMMAND…`, and `add_packages FOLDER PACKAGE…`, which starts no service. */
export const chrootFunctions = `
inside() (
  folder=$1; shift
  unshare --net --pid --fork --mount-proc --root="$folder" \\
    env -i PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
)

add_packages() (
  folder=$1; shift
  mkdir -p "$folder/tmp/debs/partial"
  apt-get install -y -qq --download-only --no-install-recommends -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \\
    -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o "Dir::State::status=$folder/var/lib/dpkg/status" \\
    -o "Dir::Cache::archives=$folder/tmp/debs" "$@"
  printf '#!/bin/sh\\nexit 101\\n' > "$folder/usr/sbin/policy-rc.d"
  chmod +x "$folder/usr/sbin/policy-rc.d"
  inside "$folder" sh -c 'apt-get install -y -qq --no-install-recommends /tmp/debs/*.deb'
  rm -r "$folder/tmp/debs" "$folder/usr/sbin/policy-rc.d"
)
`;

const bookworm = `${prelude}${chrootFunctions}
bare=$1/bare applications=$1/applications
bootstrap bookworm "$bare"

rm -rf "$applications"
cp -a "$bare" "$applications"
add_packages "$applications" needrestart nginx-light postgresql
# A test that wants needrestart runs it.
rm "$applications/etc/apt/apt.conf.d/99needrestart"
rm "$bare/etc/dpkg/dpkg.cfg.d/unsafe" "$applications/etc/dpkg/dpkg.cfg.d/unsafe"
`;

/** Defines `derive SUITE ORIGINAL FOLDER PACKAGE…`, which makes a copy of a root directory with further packages. */
const derive = `${prelude}${chrootFunctions}
derive() (
  suite=$1 original=$2 copy=$3 apt=$3/tmp/apt; shift 3
  rm -rf "$copy"
  cp -a "$original" "$copy"
  echo force-unsafe-io > "$copy/etc/dpkg/dpkg.cfg.d/unsafe"
  mkdir -p "$apt/partial"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(mirror) $suite main" > "$apt.list"
  sources="-o Dir::Etc::SourceList=$apt.list -o Dir::Etc::SourceParts=- -o Dir::State::Lists=$apt"
  apt-get update -qq $sources -o APT::Sandbox::User=root -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=
  add_packages "$copy" $sources "$@"
  rm -r "$apt" "$apt.list" "$copy/etc/dpkg/dpkg.cfg.d/unsafe"
)
`;

const trixieApplications = `${derive}
derive trixie "$1/trixie" "$1/trixie-applications" apache2 busybox-static conntrackd dovecot-imapd frr haproxy \\
  libbpf1 mariadb-server mosquitto mosquitto-clients nfs-kernel-server nftables podman postfix postgresql \\
  redis-server samba smbclient valkey-server
`;

const docker = `${derive}
both='busybox-static docker-compose docker.io e2fsprogs libbpf1 nftables postgresql restic rsync'
derive bookworm "$1/bare" "$1/bookworm-docker" $both
derive trixie "$1/trixie" "$1/trixie-docker" $both docker-cli
`;

/** The guest takes its address from the kernel's command line. With `init=/quick`, it boots without systemd. */
const libvirt = `${derive}
derive bookworm "$1/bare" "$1/bookworm-libvirt" dnsmasq-base libbpf1 libvirt-clients libvirt-daemon-system \\
  nftables ovmf qemu-system-x86 qemu-utils restic swtpm swtpm-tools
root=$1/guest-root guest=$1/guest
derive bookworm "$1/bare" "$root" busybox linux-image-cloud-amd64 postgresql qemu-guest-agent udev
cd "$root"
cat > network <<'END'
#!/bin/sh
modprobe virtio_net
ip address add "$(sed 's/.*address=//; s/ .*//' /proc/cmdline)" dev eth0
ip link set eth0 up
END
cat > quick <<'END'
#!/bin/sh
export PATH=/usr/sbin:/usr/bin
/network
modprobe -a virtio_console efivarfs button evdev
mount -t efivarfs efivarfs /sys/firmware/efi/efivars
mkdir /dev/shm; mount -t tmpfs shm /dev/shm; install -d -o postgres /run/postgresql
busybox nc -ll -p 23 -e /bin/sh &
busybox httpd -h /etc
mkdir -p /etc/acpi/PWRF; printf '#!/bin/sh\\nbusybox poweroff -f' > /etc/acpi/PWRF/00000080; chmod +x /etc/acpi/PWRF/*
busybox acpid
rm -f /var/lib/postgresql/15/main/postmaster.pid
setpriv --reuid postgres --regid postgres --init-groups /usr/lib/postgresql/15/bin/postgres -D /etc/postgresql/15/main &
while :; do sleep 1000; done
END
chmod +x network quick
printf '%s\\n' [Service] Type=oneshot ExecStart=/network [Install] WantedBy=multi-user.target > etc/systemd/system/address.service
echo 'host all all all trust' >> etc/postgresql/15/main/pg_hba.conf
printf '%s\\n' "listen_addresses = '*'" 'ssl = off' 'shared_buffers = 16MB' 'recovery_init_sync_method = syncfs' \\
  > etc/postgresql/15/main/conf.d/guest.conf
echo MODULES=list > etc/initramfs-tools/conf.d/guest
printf '%s\\n' virtio_pci virtio_blk >> etc/initramfs-tools/modules
inside "$root" sh -ec 'systemctl enable address; systemctl mask getty.target timers.target; update-initramfs -u'
rm -rf "$guest" usr/share/doc usr/share/locale usr/share/man usr/lib/*/libLLVM* usr/lib/*/libz3* usr/lib/postgresql/*/lib/bitcode
mkdir "$guest"
mv boot/vmlinuz-* "$guest/kernel"
mv boot/initrd.img-* "$guest/initrd"
mkfs.ext4 -q -d . "$1/bookworm-libvirt/tmp/raw" 1G
inside "$1/bookworm-libvirt" qemu-img convert -O qcow2 /tmp/raw /tmp/debian.qcow2
mv "$1/bookworm-libvirt/tmp/debian.qcow2" "$guest"
cd /
rm -r "$root" "$1/bookworm-libvirt/tmp/raw"
`;

/** What the manual's first pages install, and what Holdfast's package recommends. */
const archive = `
set -eu
archive=$1/archive
rm -rf "$archive"
mkdir -p "$archive/partial"
apt-get install -y -qq --download-only --no-install-recommends -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= \\
  -o Debug::NoLocking=1 -o APT::Sandbox::User=root -o "Dir::State::status=$1/bare/var/lib/dpkg/status" \\
  -o "Dir::Cache::archives=$archive" ca-certificates e2fsprogs libpcap0.8 nftables nginx postgresql prometheus restic rsync
cd "$archive"
for file in *%*; do mv "$file" "$(echo "$file" | tr % _)"; done
dpkg-scanpackages . > Packages
`;

export const rootsFolder = resolve(
  process.env['HOLDFAST_DEBIAN_ROOTS'] || join(root, 'build/debian-roots'),
);

/**
 * Runs a script that fills a folder, unless a stamp there shows that the same script has done so. Its arguments are
 * that folder and the one with the root directories.
 */
export function makeOnce(system, script, stampName, folder = rootsFolder) {
  const stamp = join(folder, stampName);
  const wanted = createHash('sha256').update(script).digest('hex');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return;
  mkdirSync(folder, { recursive: true });
  writeFileSync(stamp, '');
  // What debootstrap mounts is gone when it ends, however it ends.
  quietly(`${system} for the servers`, 'unshare', [
    '--mount',
    'sh',
    '-c',
    script,
    'sh',
    folder,
    rootsFolder,
  ]);
  writeFileSync(stamp, wanted);
}

export const debianRoots = () => makeOnce('Debian 12', bookworm, 'made');
export const trixieRoot = () => makeOnce('Debian 13', trixie, 'made-trixie');

export function trixieApplicationsRoot() {
  trixieRoot();
  makeOnce("Debian 13's applications", trixieApplications, 'made-trixie-applications');
}

export function debianArchive() {
  debianRoots();
  makeOnce('An apt source', archive, 'made-archive');
}

export function dockerRoots() {
  debianRoots();
  trixieRoot();
  makeOnce('Docker', docker, 'made-docker');
}

export function libvirtRoots() {
  debianRoots();
  makeOnce('libvirt', libvirt, 'made-libvirt');
}
