/** Errors of the area HF-DOCTOR: what `holdfast doctor` finds. */
export const doctorErrors = {
  'HF-DOCTOR-001': {
    sentence: 'the check could not be completed: {reason}',
    hint: 'Run `holdfast doctor` again, with a longer `--timeout` if the server is busy. `dmesg` shows whether a disk hangs.',
  },
  'HF-DOCTOR-002': {
    sentence: 'this server is not in a cluster yet',
    hint: 'Run `holdfast cluster init` or `holdfast cluster join`. Before that, `holdfast doctor --peer ADDR` checks the path to another server.',
  },
  'HF-DOCTOR-003': {
    sentence: 'its agent does not answer: {reason}',
    hint: 'Check that the server is on, and that TCP port 9453 is open. `systemctl status holdfast` and `holdfast doctor` on that server show more.',
  },
  'HF-DOCTOR-004': {
    sentence: 'it runs an older version of Holdfast, which cannot check the server',
    hint: 'Update it, as docs/operate/update.md describes.',
  },
  'HF-DOCTOR-005': {
    sentence: 'there is no verdict, because its servers run an older version of Holdfast',
    hint: 'Update them. Until then, `holdfast status` shows the state of the module.',
  },
  'HF-DOCTOR-006': {
    sentence: 'no server that answers has a module named {module}',
    hint: '`holdfast module list -H "*"` shows the modules of all servers. Without a name, `holdfast doctor` checks all servers and modules.',
  },
  'HF-DOCTOR-007': {
    sentence: 'it does not run on {node}: {reason}',
    hint: '`holdfast why {module} -H {node}` shows more.',
  },
  'HF-DOCTOR-008': {
    sentence:
      "{module} needs `module update` on {node}, because old scripts work as root on its service's files: {scripts}",
    hint: "Run `holdfast module update {module} -H '*'`. It keeps the scripts that you have edited, so take over the differences that it shows, and run it again.",
  },
  'HF-DOCTOR-009': {
    sentence: 'an update is available for {module} on {node}',
    hint: "Run `holdfast module update {module} -H '*'`, which needs no stop.",
  },
  'HF-DOCTOR-010': {
    sentence: 'Linux {release} is older than 6.1, the oldest supported version',
    hint: 'Install a newer kernel. Before 5.12, neither farms nor mirrors can run.',
  },
  'HF-DOCTOR-011': {
    sentence: 'the kernel does not load the packet filter: {reason}',
    hint: 'Virtual IPs of farms and mirrors need BPF. Use the kernel of your distribution, and do not run Holdfast in an unprivileged container.',
  },
  'HF-DOCTOR-012': {
    sentence: 'FUSE cannot be used: {reason}',
    hint: 'Mirrors need it. Run `modprobe fuse`; in a container, allow /dev/fuse and mounts.',
  },
  'HF-DOCTOR-013': {
    sentence: '{dir} cannot hold a mirror: {reason}',
    hint: 'Use a directory on a local disk with ext4 or XFS. `holdfast doctor --dir DIR` tries another one.',
  },
  'HF-DOCTOR-014': {
    sentence: '{dir} was not tried, because a mirror already uses it',
    hint: 'The mirror checks its file system at each start.',
  },
  'HF-DOCTOR-015': {
    sentence: 'Holdfast cannot store anything in {dir}: {reason}',
    hint: 'Make sure that the folder exists and has free space, and that its file system is intact and mounted for writing.',
  },
  'HF-DOCTOR-016': {
    sentence: 'only {mib} MiB are free in {dir}',
    hint: 'Free some space there. Holdfast needs it for its state and its logs.',
  },
  'HF-DOCTOR-017': {
    sentence: '{dir} is in memory, so a reboot erases the state of Holdfast',
    hint: 'Put this directory on a disk.',
  },
  'HF-DOCTOR-018': {
    sentence: '{dir} is in memory, so a power failure erases acknowledged changes in the journal',
    hint: 'Set journaldir of <rfs> to a folder on a disk.',
  },
  'HF-DOCTOR-019': {
    sentence: 'the journal in {dir} has no file system of its own',
    hint: 'If its device should be mounted there, stop the module, mount it, and move the journal onto it.',
  },
  'HF-DOCTOR-020': {
    sentence: 'port {port}, which Holdfast needs for {use}, is in use',
    hint: '`ss -tulpn` shows the program. Stop it, or give it another port.',
  },
  'HF-DOCTOR-021': {
    sentence: 'TCP port {port} of {peer} cannot be reached: {reason}',
    hint: 'Check the network, and open the port in the firewalls on the way; docs/operate/cluster.md lists all ports.',
  },
  'HF-DOCTOR-022': {
    sentence: 'no heartbeats arrive from {peer} on the network {lan}',
    hint: 'Check the cable, and open UDP port {port} in both directions.',
  },
  'HF-DOCTOR-023': {
    sentence:
      '{device} has an MTU of {mtu}, but packets of more than {passes} bytes do not pass to {peer} and back',
    hint: 'Heartbeats work on such a path, while the replication may hang. Set the same MTU on both servers and on all switches between them.',
  },
  'HF-DOCTOR-024': {
    sentence: 'the MTU of the path to {peer} is unknown: {reason}',
    hint: 'Allow ICMP echo between the servers to have it measured.',
  },
  'HF-DOCTOR-025': {
    sentence:
      'this server does not have the address {addr}, which cluster.xml gives it on the network {lan}',
    hint: 'Restore the address, or use `holdfast cluster readdress`.',
  },
  'HF-DOCTOR-026': {
    sentence: 'its agent has no connection to that of {peer}',
    hint: 'Open TCP port 9454 in both directions. `holdfast cluster status` shows all connections.',
  },
  'HF-DOCTOR-027': {
    sentence: 'its cluster.xml differs from that of {peer}',
    hint: 'If this lasts, apply the right file with `holdfast cluster config FILE`.',
  },
  'HF-DOCTOR-028': {
    sentence: 'the firewall of this server drops connections to TCP port {port}',
    hint: 'Open it for the other servers, together with the other ports that docs/operate/cluster.md lists.',
  },
  'HF-DOCTOR-030': {
    sentence: 'the clock is not synchronised',
    hint: 'Run `timedatectl set-ntp true`, or install chrony. Takeovers do not depend on the time, but silences, logins and the order of events do.',
  },
  'HF-DOCTOR-031': {
    sentence: 'its clock is at least {seconds} s {side} that of {other}',
    hint: 'Synchronise all servers with NTP. Takeovers do not depend on the time, but silences, logins and the order of events do.',
  },
  'HF-DOCTOR-032': {
    sentence:
      'it is unknown whether the clock is synchronised, because timedatectl does not answer',
    hint: 'Make sure that an NTP client runs.',
  },
  'HF-DOCTOR-040': {
    sentence: 'nobody would be told of a failure, because there is no channel for alerts',
    hint: 'Add one on the Alerts page of the console, or as docs/operate/alerts.md describes, and try it with `holdfast alert test`.',
  },
  'HF-DOCTOR-041': {
    sentence: 'the channel {channel} cannot deliver alerts: {reason}',
    hint: 'Remove the cause, and run `holdfast alert test`.',
  },
  'HF-DOCTOR-042': {
    sentence: "no backup of the cluster's key is known",
    hint: 'Run `holdfast cluster backup FILE` on {node}, and keep the file on another machine. Each renewal of the keys needs a new backup.',
  },
  'HF-DOCTOR-043': {
    sentence: 'no server has the key of the cluster CA, so the cluster cannot be changed',
    hint: 'Run `holdfast cluster restore FILE` with a backup that contains the key.',
  },
  'HF-DOCTOR-044': {
    sentence: 'the servers run different releases: {releases}',
    hint: 'Finish the update with `holdfast upgrade`.',
  },
  'HF-DOCTOR-045': {
    sentence: 'a failure might be reported to nobody: {reason}',
    hint: 'Unless you intend this, change the channels, routes or silences, as docs/operate/alerts.md describes.',
  },
  'HF-DOCTOR-050': {
    sentence: 'the archive lacks the files of this server: {reason}',
    hint: 'Run `holdfast doctor --bundle` there, and send both archives.',
  },
  'HF-DOCTOR-051': {
    sentence:
      'the secrets in {file} could not be removed from the logs, because the file cannot be read: {reason}',
    hint: 'No logs were collected. Repair or remove the file, and try again.',
  },
} as const;
