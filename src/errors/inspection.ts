/** What a server can find out about a module by inspecting itself. */
const orIgnore =
  'If a takeover does not need it, run `holdfast protect {module} --ignore {path}`, or add <ignore path="{path}"/> to <inspect>.';

export const inspectionErrors = {
  'HF-RISK-050': {
    sentence: 'the files of this server could not be inspected: {reason}',
    hint: 'Look for a disk or a network file system that does not respond; `dmesg` may name it. `holdfast doctor` inspects again.',
  },
  'HF-RISK-051': {
    sentence: 'the file system of {dir} is running out of space',
    hint: 'Enlarge it, or remove files. `df -h {dir}` shows what is left.',
  },
  'HF-RISK-052': {
    sentence: 'the file system of {dir} is running out of inodes',
    hint: 'Enlarge it, or remove files. `df -i {dir}` shows what is left.',
  },
  'HF-RISK-053': {
    sentence: 'no network device is in the network of virtual IP {addr}',
    hint: 'Give this server its address in that network again, or name the device in <interface name="…">.',
  },
  'HF-RISK-054': {
    sentence: 'device {device}, which virtual IP {addr} needs, is missing or has no link',
    hint: 'Check its cable and its switch port. `ip link show {device}` shows its state.',
  },
  'HF-RISK-055': {
    sentence: 'the firewall admits no connections to port {port} of {addr}',
    hint: 'Run `{command}`, and add that rule to the permanent configuration of the firewall.',
  },
  'HF-RISK-160': {
    sentence: 'the health port {port} is on {addr}, which is no address of this server',
    hint: 'Remove addr from <balancer>, or give a virtual IP of the module there.',
  },
  'HF-RISK-056': {
    sentence: 'a program already listens on port {port}, which the application needs',
    hint: 'Stop it, and disable its service. `ss -ltnp "sport = :{port}"` names it.',
  },
  'HF-RISK-057': {
    sentence: '{module} cannot be inspected while it is changing its state',
    hint: 'Try again when `holdfast status` no longer shows it as Transient.',
    http: 409,
  },
  'HF-RISK-058': {
    sentence: 'the file system of {dir} is read-only, so no change of roles can be stored',
    hint: 'Look for disk errors in `journalctl -k` on that server, repair the file system, and mount it for writing.',
  },
  'HF-RISK-059': {
    sentence: 'the firewall could not be inspected: {reason}',
    hint: 'Run that command as root on that server to find the cause. `holdfast doctor` inspects again.',
  },
  'HF-RISK-060': {
    sentence: 'a prerequisite is not met: {text}',
    hint: 'Correct this on that server. `holdfast doctor` then checks it again.',
  },
  'HF-RISK-061': {
    sentence: 'a prerequisite is missing: {text}',
    hint: 'Run `{command}` on that server.',
  },
  'HF-RISK-062': {
    sentence: 'systemd cannot start {unit}, whose state is "{state}"',
    hint: 'Install, unmask or correct the unit. `systemctl status {unit}` shows the details.',
  },
  'HF-RISK-063': {
    sentence: '{unit} needs the program {path}, which is missing',
    hint: '`holdfast sync {module} --install` copies it, or installs its package.',
  },
  'HF-RISK-064': {
    sentence: '{unit} needs the user {user}, who does not exist',
    hint: '`holdfast sync {module}` creates the user with the same numbers as on the primary.',
  },
  'HF-RISK-065': {
    sentence: '{path} has too many files to be compared between the servers',
    hint: 'List smaller directories in <compare>, or leave parts out with <ignore>.',
  },
  'HF-RISK-068': {
    sentence: 'the application needs {what}, which is missing',
    hint: 'Run `holdfast sync {module} --install`, or install it on that server as on the others.',
  },
  'HF-RISK-069': {
    sentence: 'a takeover may lose confirmed data: {text}',
    hint: 'Change that setting of the application, or give <rfs> of the module ack="strict", which does not help on a volume.',
  },
  'HF-RISK-070': {
    sentence: 'the link {link} leads to {path}, which is not replicated',
    hint: `On the primary, move the data into a replicated directory, and correct the link. ${orIgnore}`,
  },
  'HF-RISK-071': {
    sentence: 'another file system is mounted at {path}, and its files are not replicated',
    hint: `Move its files into the replicated directory itself, and unmount it. ${orIgnore}`,
  },
  'HF-RISK-072': {
    sentence: 'the application writes {file}, which is not replicated',
    hint: `Move the file into a replicated directory, and let the application use it there. ${orIgnore}`,
  },
  'HF-RISK-073': {
    sentence: 'the application keeps data in {path}, which is not replicated',
    hint: `Run \`holdfast protect {module} --dir {path}\`, or move the data into a replicated directory. Until then, backups fail, and the secondary takes over only on an order. ${orIgnore}`,
  },
  'HF-RISK-074': {
    sentence: 'the journal in {dir} is in memory, so a power failure may lose confirmed data',
    hint: 'Set journaldir of <rfs> to a folder on a disk.',
  },
  'HF-RISK-075': {
    sentence: 'the application uses {path}, which is not replicated',
    hint: `Run \`holdfast protect {module} --dir {path}\`. ${orIgnore}`,
  },
} as const;
