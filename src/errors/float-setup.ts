/** Errors of `holdfast float` (HF-FLOAT) and of `holdfast import` (HF-IMPORT). */
export const floatSetupErrors = {
  'HF-FLOAT-001': {
    sentence: 'a floating address needs at least two servers, but there is only {node}',
    hint: 'Name more with --servers, or add a server with `holdfast cluster join`.',
  },
  'HF-FLOAT-002': {
    sentence:
      'module {module} on {node} was not written by `holdfast float`, so it is not replaced',
    hint: 'Edit its userconfig.xml and run `holdfast config`, or choose another address and name.',
  },
  'HF-FLOAT-003': {
    sentence: 'on {node}: {reason}',
    hint: '{remedy}',
  },
  'HF-FLOAT-004': {
    sentence: '{node} does not answer, and may still run {module}',
    hint: 'If it has that module, repeat this command when the server is back.',
    exit: 69,
  },
  'HF-FLOAT-005': {
    sentence: 'no server holds the addresses of {module}',
    hint: 'The module is running, and the first server whose checks succeed will take them. `holdfast status -m {module}` shows the checks.',
  },
  'HF-FLOAT-006': {
    sentence: 'module {module} has no floating addresses',
    hint: 'Remove other modules with `holdfast stop` and `holdfast module uninstall`.',
  },
  'HF-FLOAT-007': {
    sentence: 'the change of {module} could not be taken back on {node}: {reason}',
    hint: 'Remove the cause, and repeat the command or run `holdfast unfloat {module}`.',
  },
  'HF-FLOAT-008': {
    sentence: '{reason}',
    hint: 'Choose a free address in a network that all servers are on; `ip addr` lists them. If a balancer, a provider or BGP brings the clients, say so with --arrival. If a static route does, name the device, as in 192.0.2.9/32@eth0.',
  },
  'HF-IMPORT-001': {
    sentence: 'the configuration of keepalived cannot be read: {reason}',
    hint: 'Correct the file, and import it again. Nothing was written.',
    exit: 2,
  },
  'HF-IMPORT-002': {
    sentence: 'the configuration of keepalived has more than {limit} {what}',
    hint: 'Make sure that this is the right file, and that no file or parameter includes itself. Import a large configuration in parts.',
    exit: 2,
  },
  'HF-IMPORT-003': {
    sentence: 'there is no vrrp_instance with an address, so no module was written',
    hint: 'Name the main file of keepalived, usually /etc/keepalived/keepalived.conf. For Heartbeat and Pacemaker, see docs/operate/migrate.md.',
    exit: 2,
  },
  'HF-IMPORT-004': {
    sentence: 'more than one file is given for the server {server}',
    hint: 'Say whose each file is, as in `holdfast import keepalived lb1=one.conf lb2=other.conf`.',
    exit: 64,
  },
  'HF-IMPORT-005': {
    sentence: '{file} already exists with other contents',
    hint: 'To join the files of several servers, name them all in one command, each as SERVER=FILE. Add --replace to overwrite the module, or choose another directory with -o.',
  },
} as const;
