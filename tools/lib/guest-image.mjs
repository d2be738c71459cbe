/**
 * Makes the disk image of the virtual servers: the Debian 12 of the package tests, with Debian's kernel, AppArmor, NFS
 * and an SSH server. Holdfast is not part of it, so the image stays valid when the sources change.
 */
import { join } from 'node:path';
import { chrootFunctions, debianRoots, makeOnce } from './debian-roots.mjs';
import { root } from './step.mjs';
import { downloadFunction } from './sysroot.mjs';

/** Sets up the folder `system` for the tests, and turns it into the file `disk`. */
const finish = `inside system systemctl mask systemd-udev-trigger modprobe@ e2scrub_reap getty.target timers.target \\
  dev-hugepages.mount dev-mqueue.mount sys-kernel-debug.mount sys-kernel-tracing.mount

echo '127.0.0.1 localhost s1 s2' > system/etc/hosts
: > system/etc/machine-id
# The tests append to this script.
cat > system/etc/guest-setup <<END
mount --mkdir /dev/vdb /var/lib/holdfast
mount /dev/vdc /srv
ip address add 10.52.0.2/24 dev eth2
ip link set eth2 up
END
cat > system/etc/systemd/system/guest-setup.service <<END
[Unit]
Before=holdfast.service ssh.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -e /etc/guest-setup
END
inside system systemctl add-wants multi-user.target guest-setup

ssh-keygen -q -t ed25519 -N '' -C guest -f key
install -D -m 600 key.pub system/root/.ssh/authorized_keys
echo 'UsePAM no' > system/etc/ssh/sshd_config.d/guest.conf
mkfs.ext4 -q -E lazy_itable_init=0 -d system disk 3G
rm -r system
`;

const script = `${chrootFunctions}
set -eu
cd "$1"
rm -rf system disk key key.pub
cp -a "$2/applications" system
printf 'force-unsafe-io\\npath-exclude=/etc/kernel/postinst.d/*\\n' > system/etc/dpkg/dpkg.cfg.d/guest
add_packages "$PWD/system" apparmor ethtool tiny-initramfs linux-image-amd64 nfs-kernel-server openssh-server udev
rm system/etc/dpkg/dpkg.cfg.d/guest
inside system systemctl disable nginx postgresql nfs-server nfs-client.target nfs-blkmap rpcbind rpcbind.socket

# Emulation is slow, so the guests neither decompress their kernel nor search for hardware. The order of the drivers
# determines the names of the cards.
start=$(LC_ALL=C grep -aboP '\\xfd7zXZ\\x00' system/boot/vmlinuz-* | head -1 | cut -d: -f1)
tail -c "+$((start + 1))" system/boot/vmlinuz-* | xz --decompress --single-stream > kernel
drivers=virtio_pci,virtio_blk,virtio_rng,virtio_net,e1000,crc32c_generic,ext4
inside system mktirfs -o /initrd -m no -M no --include-modules=$drivers "$(ls system/lib/modules)"
mv system/initrd .
${finish}`;

/** This machine cannot run the programs of that system, so a first boot completes the installation. */
const arm64Script = `${downloadFunction}
cd "$1"
rm -rf system disk key key.pub debs initrd 4k 16k
packages=adduser,dbus,iproute2,kmod,libatomic1,libbpf1,openssh-server,procps,systemd,systemd-sysv
debootstrap --foreign --arch=arm64 --variant=minbase --include=$packages trixie system "$(mirror)"

add_kernel() {
  download_arm64 "$2" debs "$3" tiny-initramfs busybox-static
  for deb in debs/linux-image-[0-9]*.deb debs/busybox-static_*.deb; do
    dpkg-deb --fsys-tarfile "$deb" | tar -x -C system --keep-directory-symlink
  done
  release=$(ls system/boot | sed -n 's/^vmlinuz-//p')
  depmod -b system "$release"
  mkdir -p "$1" initrd/dev initrd/root
  mv "system/boot/vmlinuz-$release" "$1/kernel"
  cp system/bin/busybox initrd
  echo '#!/busybox sh' > initrd/init
  modprobe -d system -S "$release" --show-depends -a virtio_pci virtio_blk virtio_rng virtio_net \\
    crc32c_generic ext4 | awk '$1 == "insmod" && !seen[$2]++ { print $2 }' | while read -r file; do
    module=$(basename "$file" .xz)
    xz -dcf "$file" > "initrd/$module"
    echo "/busybox insmod $module" >> initrd/init
  done
  cat >> initrd/init <<'END'
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /root
exec /busybox switch_root /root \${program:-/sbin/init}
END
  chmod +x initrd/init
  (cd initrd && find . | cpio --quiet -o -H newc) > "$1/initrd"
  rm -r debs initrd
}
add_kernel 4k bookworm linux-image-cloud-arm64
add_kernel 16k trixie linux-image-arm64-16k

mkdir -p system/etc/systemd/system system/etc/ssh/sshd_config.d
cat > system/first-boot <<END
#!/bin/sh -e
export PATH=/usr/sbin:/usr/bin
trap '[ \\$? != 0 ] || echo Installed.; sync; busybox poweroff -f' EXIT
/debootstrap/debootstrap --second-stage
: > /etc/apt/sources.list
END
chmod +x system/first-boot
# With these keys in place, the guest need not search for primes.
ssh-keygen -A -f system
inside() { shift; echo "$*" >> system/first-boot; }
${finish}
qemu-system-aarch64 -machine virt -cpu neoverse-n1 -m 1536 -nodefaults -display none -no-reboot \\
  -serial file:first-boot.log -drive if=virtio,format=raw,cache=unsafe,file=disk -device virtio-rng \\
  -kernel 16k/kernel -initrd 16k/initrd \\
  -append 'quiet mitigations=off norandmaps init_on_alloc=0 panic=-1 program=/first-boot'
grep -q '^Installed' first-boot.log || { cat first-boot.log; exit 1; }
`;

/**
 * Leaves the disk and the key of a Debian 13 for arm64 in build/vm/image-arm64. The folder 16k has
 * its kernel with pages of 16 KiB, and the folder 4k has Linux 6.1 from Debian 12.
 */
export function arm64GuestImage() {
  makeOnce('the arm64 image', arm64Script, 'made', join(root, 'build/vm/image-arm64'));
}

/** Leaves the files disk, kernel, initrd and key in build/vm/image. */
export function guestImage() {
  debianRoots();
  makeOnce('the disk image', script, 'made', join(root, 'build/vm/image'));
}
