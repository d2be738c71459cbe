/** Errors of the command line itself (area HF-CLI). */
export const cliErrors = {
  'HF-CLI-001': {
    sentence: 'this server has several modules: {modules}',
    hint: 'Name one with `-m`, as in `holdfast {command} -m MODULE`.',
    exit: 64,
  },
  'HF-CLI-002': {
    sentence: 'no module is installed on this server',
    hint: 'Install one with `holdfast module install FILE.safe`; `holdfast module list --templates` lists the ready-made modules.',
  },
  'HF-CLI-003': {
    sentence: 'cannot read {file}: {reason}',
    hint: 'Check the name and the permissions of the file.',
  },
  'HF-CLI-004': {
    sentence: 'cannot write {file}: {reason}',
    hint: 'Check the directory, its permissions and the free space.',
  },
  'HF-CLI-005': {
    sentence: '"{value}" is not {expected}',
    hint: 'See `holdfast {command} --help`.',
    exit: 64,
  },
  'HF-CLI-006': {
    sentence: '{file} is neither a cluster.xml nor a userconfig.xml: its root element is <{root}>',
    hint: 'The root element of a cluster.xml is <cluster>, that of a userconfig.xml is <safe>.',
    exit: 2,
  },
  'HF-CLI-007': {
    sentence: '{name} is not a .safe file, a directory with conf/ and bin/, or a ready-made module',
    hint: 'The ready-made modules are: {templates}.',
  },
  'HF-CLI-008': {
    sentence: '`holdfast {command}` accepts only one node with -H',
    hint: 'Name a single node.',
    exit: 64,
  },
  'HF-CLI-009': {
    sentence: 'this installation of Holdfast has no {part}: {reason}',
    hint: 'Run `npm run build` in the source directory, or install the package again.',
  },
  'HF-CLI-010': {
    sentence: 'cannot check {file} without a cluster.xml: {cluster} does not exist',
    hint: 'Name the file: `holdfast confcheck {file} --cluster FILE`.',
    exit: 2,
  },
  'HF-CLI-011': {
    sentence:
      '`holdfast {command}` may discard data, and there is no terminal on which to ask for confirmation',
    hint: 'Read what the command reports (without --json), then repeat it with --yes.',
  },
  'HF-CLI-012': {
    sentence: 'nothing was changed, because the answer was not yes',
    hint: '',
  },
  'HF-CLI-013': {
    sentence: '`holdfast prim --{option}` is only for manual mirrors, but {module} has an arbiter',
    hint: '`holdfast primforce -m {module}` makes this server primary with its own copy, after showing which data would be discarded.',
    exit: 64,
  },
  'HF-CLI-014': {
    sentence: 'module {module} was not changed, because {nodes} refused the change',
    hint: 'Nothing was changed on any server. Fix the problem reported there, and repeat the command.',
  },
  'HF-CLI-015': {
    sentence:
      '{nodes} did not answer and would keep the old version of module {module} while the other servers change it',
    hint: 'Nothing was changed. Repeat the command when all servers answer. Alternatively, use --force now, and run the command with -H for the missing servers later.',
    exit: 69,
  },
  'HF-CLI-016': {
    sentence: '`safekit {command}` has no equivalent in Holdfast',
    hint: '{advice}',
    exit: 64,
  },
  'HF-CLI-017': {
    sentence: 'only root may {what}',
    hint: 'Run the command with sudo, or as root. No group can have this right.',
    exit: 69,
  },
  'HF-CLI-018': {
    sentence: 'invalid command line: {reason}',
    hint: 'See `holdfast --help`, or use `--help` with the command.',
    exit: 64,
  },
  'HF-CLI-019': {
    sentence:
      'the argument {argument} contains a typographic quote or dash, probably copied from a document or a web page',
    hint: 'Type it again on the keyboard, with straight quotes (\' or ") and hyphens (-).',
    exit: 64,
  },
  'HF-CLI-020': {
    sentence: '{node} is the only server in the cluster',
    hint: 'Run `holdfast cluster token`, and then the command that it prints on the next server.',
  },
  'HF-CLI-021': {
    sentence: '`restore` is not a command by itself',
    hint: '`holdfast backup restore` brings back the data of a mirror, and `holdfast cluster restore` the keys and the configuration of the cluster.',
    exit: 64,
  },
  'HF-CLI-022': {
    sentence: 'the time after --at has several words, so it needs quotes',
    hint: 'Write --at "{time}". If only the first word is the time, write --at={first}.',
    exit: 64,
  },
  'HF-CLI-023': {
    sentence: 'nothing was changed, because the answer was not the name of the module',
    hint: 'To continue, repeat the command, and type {module}.',
  },
  'HF-CLI-030': {
    sentence: '{name} does not run on this server{suggestion}',
    hint: '`holdfast watch` lists what runs here. Start the application first, so that its ports are known.',
  },
  'HF-CLI-031': {
    sentence: '{name} may mean several services: {units}',
    hint: 'Name one of them.',
  },
  'HF-CLI-032': {
    sentence:
      '{name} runs, but not as a systemd service, so Holdfast does not know how to start it',
    hint: 'Write a unit file for it, start it with `systemctl start`, and repeat the command. Or run `holdfast module install light -m {name}`, and write into its scripts how the application starts and stops.',
  },
  'HF-CLI-033': {
    sentence: 'the agent of this server does not run: {reason}',
    hint: 'Start it with `systemctl enable --now holdfast`, then repeat the command.',
    exit: 69,
  },
  'HF-CLI-034': {
    sentence: '{unit} does not listen on TCP port {port}, only on: {ports}',
    hint: 'Name one of these ports. Without --port, all of them are checked.',
  },
  'HF-CLI-035': {
    sentence: 'this check of {unit} fails at present, and would lead to a restart: {reason}',
    hint: 'Correct the option, or leave it out, so that Holdfast chooses a check that succeeds.',
  },
  'HF-CLI-036': {
    sentence: '{module} was not made by `holdfast watch`',
    hint: '`holdfast stop -m {module}` stops it together with its application; `holdfast module uninstall {module}` then removes it.',
  },
  'HF-CLI-037': {
    sentence: '{module} did not start on {node}',
    hint: 'Run `holdfast why {module}` there for the reason and the next step.',
  },
} as const;
