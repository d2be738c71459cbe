/** `holdfast --help`, which fits one screen, and `holdfast help --all`, which lists every command. */
import { type Command, Help } from 'commander';

/** Together with the next prompt, this must fit 24 lines of 80 columns. */
const shortHelp = `Usage: holdfast COMMAND [ARGUMENTS]
Holdfast keeps services running when a server fails, as farms or as mirrors.

Set up:
  cluster   form a cluster of servers; begin with \`holdfast cluster init\`
  protect   let a running service survive the loss of its server
  float     keep an address on one healthy server
  watch     only restart a service when it fails; one server is enough
See what happens:
  status    show what runs where, and whether it is protected
  doctor    check now what is missing or wrong
  events    show what has happened
Operate:
  start     start a module on this server
  stop      stop a module on this server
  swap      move a mirror to its other server
  drill     rehearse a takeover, without clients noticing
Maintain:
  backup    back up a mirror's data, and get it back
  evacuate  move all work of a server to the others
  upgrade   restart the servers in turn with the installed release

\`holdfast help COMMAND\` explains a command; \`holdfast help --all\` lists all.
`;

/** The headings in their order, each with its commands in their order. */
const groups: readonly (readonly [string, readonly string[]])[] = [
  [
    'Set up',
    [
      'cluster',
      'protect',
      'unprotect',
      'sync',
      'module',
      'config',
      'confcheck',
      'watch',
      'unwatch',
      'witness',
      'route',
      'secret',
    ],
  ],
  [
    'See what happens',
    ['status', 'doctor', 'why', 'trace', 'risk', 'files', 'events', 'log', 'alert', 'console'],
  ],
  ['Start and stop modules', ['start', 'stop', 'restart', 'stopstart', 'forcestop']],
  ['Farms', ['farm']],
  ['Floating addresses', ['float', 'unfloat', 'import']],
  [
    'Mirrors',
    ['swap', 'failover', 'backup', 'verify', 'resync', 'prim', 'second', 'primforce', 'quarantine'],
  ],
  [
    'Maintain and tune',
    [
      'drill',
      'evacuate',
      'offline',
      'upgrade',
      'maintenance',
      'checker',
      'set',
      'timing',
      'detection',
    ],
  ],
  ['Try and measure', ['lab', 'bench']],
];
/** The heading of the commands that no group names. */
const others = 'Other commands';

/** The commands with which a newcomer begins, each with what it does. */
export const firstSteps: readonly (readonly [string, string])[] = [
  ['holdfast cluster init', 'create a cluster; prints the command for other servers'],
  ['holdfast protect UNIT --vip ADDRESS', 'let a running service survive the loss of its server'],
  ['holdfast watch UNIT', 'only restart it when it fails; one server is enough'],
  ['holdfast status', 'see what runs where, and whether it is protected'],
  ['holdfast doctor', 'find out what is missing or wrong'],
];

const openExample = 'db --at 14:02 -- mariadb-dump shop orders >orders.sql';
/** Arguments for the subcommands of `backup`, which are shown after a wrong command line. */
const backupExamples: Readonly<Record<string, string>> = {
  set: 'db /mnt/backups/db --every 1h --keep "2d daily=14"',
  extract: 'files --at "2h ago" --into /root/back /srv/files/reports',
  open: openExample,
  start: openExample,
  restore: 'db --at 14:02',
  exec: 'db -- tar -cz /var/lib/mysql >db.tgz',
};

/** Returns the visible subcommands of the program below their headings. */
export function groupedCommands(program: Command): Map<string, Command[]> {
  const visible = new Help().visibleCommands(program);
  const named = (name: string): Command[] => visible.filter((one) => one.name() === name);
  const grouped = new Map(groups.map(([heading, names]) => [heading, names.flatMap(named)]));
  const placed = new Set([...grouped.values()].flat());
  return grouped.set(
    others,
    visible.filter((one) => !placed.has(one)),
  );
}

/** Arranges the help of the program. Call it last, so that the subcommands do not inherit it. */
export function arrangeHelp(program: Command): void {
  program
    .command('help')
    .description('explain a command, or list the usual ones')
    .argument('[command...]', 'the command, such as `backup open`')
    .option('-a, --all', 'list all commands')
    .action((words: readonly string[], { all }: { readonly all?: boolean }) => {
      let command = program;
      for (const word of words) {
        const child = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
        if (child === undefined) break;
        command = child;
      }
      if (all === true) listAllCommands(program);
      command.help({ error: words.length > 0 && command === program });
    });
  program.configureHelp({ formatHelp: () => shortHelp });
  for (const command of program.commands.find((one) => one.name() === 'backup')?.commands ?? []) {
    const example = backupExamples[command.name()];
    if (example !== undefined)
      command.showHelpAfterError(`example: holdfast backup ${command.name()} ${example}`);
  }
}

/** Replaces the short help by one that has every command. */
function listAllCommands(program: Command): void {
  const headings = new Map<unknown, string>();
  for (const [heading, commands] of groupedCommands(program)) {
    for (const command of commands) headings.set(command, `${heading}:`);
  }
  program.configureHelp({
    subcommandTerm: (command) => command.name(),
    visibleCommands: (command) => [...groupedCommands(command).values()].flat(),
    groupItems: (_all, visible, groupOf) => {
      const grouped = new Map<string, typeof visible>();
      for (const item of visible) {
        const heading = headings.get(item) ?? groupOf(item);
        grouped.set(heading, [...(grouped.get(heading) ?? []), item]);
      }
      return grouped;
    },
  });
  const width = Math.max(...firstSteps.map(([line]) => line.length));
  const steps = firstSteps.map(([line, text]) => `  ${line.padEnd(width)}  ${text}\n`).join('');
  program.addHelpText('before', `Where to begin:\n${steps}`);
  program.addHelpText(
    'after',
    '\n`holdfast COMMAND --help` explains a command, and `man holdfast` all of them.',
  );
}
