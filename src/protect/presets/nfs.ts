/** The preset for the kernel's NFS server. */
import type { Preset } from './preset.ts';

/** Has a line for each exported directory and client. Blanks in the paths are written in octal. */
const table = '/var/lib/nfs/etab';

/**
 * Clients reclaim their locks only from a server with the same scope, which the kernel takes from the host name of
 * the process that starts it. No other NFS server may have this name.
 */
const scope = `[Service]
ExecStart=
ExecStart=/usr/bin/unshare --uts sh -c 'echo holdfast-%VIP% >/proc/sys/kernel/hostname && exec /usr/sbin/rpc.nfsd'
`;

/**
 * Clients of NFSv3 are told to reclaim their locks at each start of the primary, and not when a server boots. They
 * accept that only from the virtual IP. sm-notify refuses an address without a name, so it gets its own /etc/hosts.
 */
const notification = `[Service]
ExecCondition=/bin/grep -qsvx 0 /proc/fs/nfsd/threads
RuntimeDirectory=%N
ExecStartPre=/bin/sh -c 'echo %VIP% %VIP% | cat - /etc/hosts >%t/%N/hosts'
ExecStart=
ExecStart=-/usr/bin/unshare --mount --propagation slave sh -c 'mount --bind %t/%N/hosts /etc/hosts && exec sm-notify -f -v %VIP%'
`;

export const nfs: Preset = {
  name: 'nfs',
  units: ['nfs-server', 'nfs-kernel-server'],
  mode: 'mirror',
  companions: ['nfsdcld', 'rpc-statd', 'nfs-mountd'],
  // The first one records which clients may reclaim their locks.
  directories: [
    '/var/lib/nfs',
    { printedBy: `cut -f 1 ${table} | sed 's/\\\\/&0/g' | xargs -rd '\\n' printf '%b\\n'` },
  ],
  compare: ['/etc/exports', '/etc/exports.d', '/etc/nfs.conf', '/etc/nfs.conf.d'],
  // An export with the option async confirms writes without syncing them.
  ack: 'strict',
  exported: true,
  ready: { exec: 'grep -qvx 0 /proc/fs/nfsd/threads' },
  files: [
    { path: '/etc/systemd/system/nfs-server.service.d/holdfast-scope.conf', text: scope },
    {
      path: '/etc/systemd/system/rpc-statd-notify.service.d/holdfast-vip.conf',
      text: notification,
    },
    {
      path: '/etc/nfs.conf.d/holdfast.conf',
      text: '[nfsd]\nlease-time=20\ngrace-time=45\n',
      unless: `grep -rqsiE --exclude=holdfast.conf '^\\s*(grace|lease)-time' /etc/nfs.conf /etc/nfs.conf.d`,
    },
  ],
  hooks: {
    // It stays active when it is done, and would not run again.
    beforeStart: 'systemctl stop rpc-statd-notify',
    // The kernel's threads outlive a unit that is killed, and its exports keep the directories busy.
    afterStop:
      'systemctl stop rpc-statd-notify; [ ! -e /proc/fs/nfsd/threads ] || { rpc.nfsd 0; exportfs -f; }',
  },
  prerequisites: [
    {
      check: `grep -qs '^\\s*["/]' /etc/exports /etc/exports.d/*.exports`,
      problem: 'No directory is exported.',
      remedy: 'Give both servers the same /etc/exports.',
    },
    {
      check: `! grep -qsv '[(,]fsid=' ${table}`,
      problem: 'An export has no fsid, so its file handles would not be valid on both servers.',
      remedy:
        'Give each directory in /etc/exports its own number, such as fsid=1, on both servers, and run `exportfs -r`.',
    },
  ],
  notes: [
    'The file handles change once: unmount the clients first, and then mount from the virtual IP.',
    'After a takeover, clients may have to wait for the grace time before they can open files.',
  ],
};
