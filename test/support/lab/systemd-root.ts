/** The root directory of a server of the lab on which systemd runs. */

export const systemdPath = '/lib/systemd/systemd';

/**
 * The units that start at boot. What the machine itself has enabled does not, and neither does anything that would
 * change the kernel of the machine: modules, devices, clock and settings.
 */
const wanted = [
  'dbus.socket',
  'systemd-journald-dev-log.socket',
  'systemd-journald.socket',
  'systemd-journald.service',
  'systemd-tmpfiles-setup.service',
  'systemd-user-sessions.service',
];

/** Runs in the namespaces that `systemdInit` makes, and becomes systemd. */
const inner = `
set -e
disk=$1 name=$2 lower=$3 root=$1/root
shift 3
mkdir -p "$disk/changes" "$disk/work" "$root"
mount -t overlay -o "lowerdir=$lower,upperdir=$disk/changes,workdir=$disk/work" overlay "$root"
cd "$root"

mount -t tmpfs -o mode=1777 tmpfs tmp
mount -t tmpfs -o mode=0755 tmpfs run
while [ $# -gt 0 ]; do
  if [ -d "$1" ]; then mkdir -p ".$2"; else [ -e ".$2" ] || install -D /dev/null ".$2"; fi
  if [ "$3" = loop ]; then mount -o loop "$1" ".$2"; else mount --bind -o "$3" "$1" ".$2"; fi
  shift 3
done

mount -t proc -o nosuid,nodev,noexec proc proc
# Only the settings of the network belong to the server. The others, and the keys of the console, belong to the machine.
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount --bind /proc/sys/net proc/sys/net
[ ! -e proc/sysrq-trigger ] || mount --bind /dev/null proc/sysrq-trigger
mount --bind /proc/sys/kernel/random/boot_id proc/sys/kernel/random/boot_id
mount -t sysfs -o nosuid,nodev,noexec sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t bpf -o mode=0700 bpf sys/fs/bpf

mount -t tmpfs -o mode=0755 tmpfs dev
mkdir -p dev/net
for device in null zero full random urandom tty fuse net/tun; do
  touch "dev/$device"
  mount --bind "/dev/$device" "dev/$device"
done
mknod -m 600 dev/loop-control c 10 237
for n in $(seq 0 63); do mknod -m 600 dev/loop$n b 7 $n; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666,mode=0620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
mount -t tmpfs -o mode=1777 tmpfs dev/shm

if [ ! -e "$disk/installed" ]; then
  rm -rf etc/systemd/system
  mkdir -p etc/systemd/system etc/systemd/system-generators
  ln -s /lib/systemd/system/multi-user.target etc/systemd/system/default.target
  ln -s /dev/null etc/systemd/system-generators/systemd-sysv-generator
  for link in lib/systemd/system/*.target.wants/*; do
    case " ${wanted.join(' ')} " in *" \${link##*/} "*) ;; *) rm "$link" ;; esac
  done
  echo "$name" > etc/hostname
  tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
  : > etc/fstab
  touch "$disk/installed"
fi

mkdir -p run/old
pivot_root . run/old
umount -l /run/old
rmdir /run/old
exec env -i container=lab PATH=/usr/sbin:/usr/bin:/sbin:/bin ${systemdPath} --log-target=journal
`;

/**
 * A shell script that boots systemd on a server of the lab, and ends when systemd does. Its arguments are the folder
 * of the disk, a control group, the host name, and the root directory to start from. Three more follow for each file or
 * folder to mount: its path outside, its path on the server, and `rw`, `ro`, or `loop` for the image of a file system.
 */
export const systemdInit = `
set -e
disk=$1 group=$2
shift 2
mkdir -p "$disk" "$group"
echo 0 > "$group/cgroup.procs"
exec unshare --mount --pid --cgroup --fork --kill-child sh -c '${inner.replaceAll("'", `'\\''`)}' sh "$disk" "$@"
`;
