/**
 * Makes the disk image of the virtual servers: the Debian 12 of the package tests, with Debian's kernel, AppArmor, NFS
 * and an SSH server. Holdfast is not part of it, so the image stays valid when the sources change.
 */
import { join } from 'node:path';
import { chrootFunctions, debianRoots, makeOnce } from './debian-roots.mjs';
import { root } from './step.mjs';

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
inside system systemctl mask systemd-udev-trigger modprobe@ e2scrub_reap getty.target timers.target \\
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

/** Leaves the files disk, kernel, initrd and key in build/vm/image. */
export function guestImage() {
  debianRoots();
  makeOnce('the disk image', script, 'made', join(root, 'build/vm/image'));
}
