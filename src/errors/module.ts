/** Errors of the area HF-MODULE: archives, installed modules, their scripts and user logs. */
export const moduleErrors = {
  'HF-MODULE-001': {
    sentence: '"{name}" is not a valid module name',
    hint: 'Use 1 to 32 letters, digits, "_", "-" or ".", beginning with a letter or digit.',
  },
  'HF-MODULE-002': {
    sentence: 'module {name} is not installed on this server',
    hint: '`holdfast module list` shows the installed modules; `holdfast module install FILE.safe` installs one.',
    http: 404,
  },
  'HF-MODULE-003': {
    sentence: 'module {name} is already installed',
    hint: 'To replace it, repeat the command with --replace. To get the changes of its template and keep your settings, run `holdfast module update {name}`.',
    http: 409,
  },
  'HF-MODULE-010': {
    sentence: 'this is not a .safe archive: {reason}',
    hint: 'A .safe file is a zip archive with conf/userconfig.xml and bin/; `holdfast module package` makes one.',
  },
  'HF-MODULE-011': {
    sentence: 'entry "{entry}" of the archive has an unsafe name: {reason}',
    hint: 'Nothing was unpacked. Names must be relative, stay inside the module and use "/".',
  },
  'HF-MODULE-012': {
    sentence: 'entry "{entry}" of the archive is a {type}; only files and directories are allowed',
    hint: 'Nothing was unpacked. Put the file itself into the archive.',
  },
  'HF-MODULE-013': {
    sentence: 'entry "{entry}" is in the archive twice',
    hint: 'Nothing was unpacked. Make the archive again from a clean directory.',
  },
  'HF-MODULE-014': {
    sentence: 'the archive has {count} entries, but the limit is {limit}',
    hint: 'Keep the application and its data outside the module; a module holds scripts and configuration.',
    http: 413,
  },
  'HF-MODULE-015': {
    sentence: 'the archive is larger than {limit} bytes when unpacked ("{entry}")',
    hint: 'Keep the application and its data outside the module; a module holds scripts and configuration.',
    http: 413,
  },
  'HF-MODULE-016': {
    sentence: 'entry "{entry}" of the archive is damaged: {reason}',
    hint: 'Nothing was unpacked. Copy the file again, or make it again.',
  },
  'HF-MODULE-017': {
    sentence: 'the archive does not contain {entry}',
    hint: 'conf/ and bin/ must be at the top of the archive, not inside a directory with the name of the module.',
  },
  'HF-MODULE-018': {
    sentence: 'module {name} has bin/{start} but no bin/{stop}',
    hint: 'A module must be able to stop what it starts. Add the script.',
  },
  'HF-MODULE-020': {
    sentence: 'cannot write module {name}: {reason}',
    hint: 'The module is unchanged. Check that the disk has free space and that the directory is writable.',
    http: 507,
  },
  'HF-MODULE-030': {
    sentence: 'cannot start script {script} of module {name}: {reason}',
    hint: 'The file must be executable and begin with a line such as `#!/bin/sh`.',
  },
  'HF-MODULE-031': {
    sentence: 'script {script} of module {name} cannot be started: {reason}',
    hint: 'The file needs the executable bit and a first line such as `#!/bin/sh`. Mend it before the module has to start or stop.',
  },
  'HF-MODULE-032': {
    sentence: 'there is no ready-made module "{name}"',
    hint: 'The ready-made modules are: {templates}.',
    http: 404,
  },
  'HF-MODULE-033': {
    sentence: 'module {name} has no former configuration with the number {id}',
    hint: 'Only the last three are kept. GET /api/v1/modules/{name}/config lists them.',
    http: 404,
  },
  'HF-MODULE-034': {
    sentence: 'the scripts of module {name} have no run {id} on this server',
    hint: 'Only the last 50 runs are kept. `GET /api/v1/modules/{name}/runs` lists them.',
    http: 404,
  },
  'HF-MODULE-035': {
    sentence: 'module {name} starts no application, because mode="{mode}" does not run its {found}',
    hint: 'Name the scripts that start and stop the application {start} and {stop}, or correct the mode.',
  },
  'HF-MODULE-050': {
    sentence: 'module {name} was not made from a ready-made module that this version knows',
    hint: 'To install new files of your own, run `holdfast module install SOURCE -m {name} --replace`. The module can keep running.',
    http: 409,
  },
  'HF-MODULE-051': {
    sentence:
      'module {name} cannot be updated, because {script} would call functions that {library} lacks: {functions}',
    hint: 'Nothing was changed. You have edited one of the two files. Bring it up to date with the difference that `holdfast module update {name} --dry-run` shows, and repeat the command.',
    http: 409,
  },
  'HF-MODULE-052': {
    sentence: 'module {name} cannot be updated, because its userconfig.xml is not well-formed XML',
    hint: 'Nothing was changed. Correct what `holdfast confcheck {name}` reports, and repeat the command.',
    http: 409,
  },
  'HF-MODULE-053': {
    sentence:
      'with the new files, the running application of module {name} fails its health gate: {reason}',
    hint: 'The former files are back on {node}. Correct <ready> or its script, and repeat the command. If the application must be restarted to pass, stop the module there first.',
    http: 409,
  },
  'HF-MODULE-054': {
    sentence: 'the agent of this server is too old to update module {name}',
    hint: 'Update Holdfast there first.',
    http: 409,
  },
  'HF-MODULE-055': {
    sentence: '{one} and {other} would update module {name} from different files',
    hint: 'Nothing was changed. Give all servers the same version of Holdfast and the same /etc/holdfast/presets first.',
    http: 409,
  },
} as const;
