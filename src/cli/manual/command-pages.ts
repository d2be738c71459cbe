/** The manual pages of section 1: holdfast, each of its groups of commands, and safekit. */
import { type Command, Help, type Option } from 'commander';
import { pathsBelow } from '../../system/paths.ts';
import { exitMeanings, stateCodes } from '../exit.ts';
import { firstSteps, groupedCommands } from '../help.ts';
import { safekitCommands } from '../safekit.ts';
import {
  bold,
  type Edition,
  entry,
  example,
  italic,
  page,
  paragraph,
  section,
  seeAlso,
  sentence,
  subsection,
} from './roff.ts';
import { childrenOf, everyCommand, wordsOf } from './tree.ts';

const help = new Help();
const filePages = ['cluster.xml(5)', 'userconfig.xml(5)'];

const description = [
  'Holdfast keeps an application running when a server fails. A `module` is an application with its configuration and the scripts that start and stop it. A `farm` runs it on all of its servers at the same time, and shares the clients of a virtual IP among them. A `mirror` runs it on one of two servers, replicates its directories to the other, and moves it there after a failure.',
  '`holdfast` talks to the agent of this server, which only root may do. Commands that need no agent say so. The name of the module can be omitted if the server has only one.',
];

/** The options that most commands have. They are explained once, instead of with each command. */
const commonOptions = [
  entry(
    optionTerm('-H, --host <nodes>'),
    "Run the command on this node instead. If its synopsis says `nodes`, `-H web1,web2` or `-H '*'` runs it on several, and prints each result under the name of its node.",
  ),
  entry(optionTerm('-m, --module <module>'), 'Name the module, in the place of the argument.'),
  entry(
    optionTerm('--json'),
    'Print the result as one JSON value. Commands that keep running print one value on each line.',
  ),
  entry(optionTerm('-h, --help'), 'Print the arguments and options of the command.'),
];

function isCommon({ long, description: text }: Option): boolean {
  if (long === '--host') return text.startsWith('run the command on this node instead');
  return long === '--json' || text === 'the same as the argument';
}

/** Sets what is typed as it stands in bold, and what is to be replaced in italics. */
function optionTerm(flags: string): string {
  return flags.replaceAll(/<([^>]+)>|[^\s,<]+/g, (word, value?: string) =>
    value === undefined ? bold(word) : italic(value),
  );
}

function optionsOf(command: Command): readonly Option[] {
  return help.visibleOptions(command).filter(({ long }) => long !== '--help');
}

function synopsis(command: Command): string {
  const options = optionsOf(command).map(({ flags, mandatory }) => {
    const term = optionTerm(flags.replace(/, --[\w-]+/, '')).replaceAll(' ', '\\ ');
    return mandatory ? term : `[${term}]`;
  });
  const values = command.registeredArguments.map((one) => {
    const term = `${italic(one.name())}${one.variadic ? '...' : ''}`;
    return one.required ? term : `[${term}]`;
  });
  return [bold(wordsOf(command)), ...values, ...options].join(' ');
}

function commandEntry(command: Command): string {
  const values = help
    .visibleArguments(command)
    .filter((one) => !one.description.startsWith('the module; optional'))
    .map((one) => entry(italic(one.name()), help.argumentDescription(one)));
  const options = optionsOf(command)
    .filter((one) => !isCommon(one))
    .map((one) => entry(optionTerm(one.flags), help.optionDescription(one)));
  const details = [...values, ...options];
  const head = entry(synopsis(command), sentence(command.description()));
  return details.length === 0 ? head : [head, '.RS', ...details, '.RE'].join('\n');
}

const isGroup = (command: Command): boolean => childrenOf(command).length > 0;
const pageName = (group: Command): string => `holdfast-${group.name()}`;

function groupEntry(group: Command): string {
  const names = childrenOf(group).map((child) => bold(child.name()));
  const text = `${sentence(group.description())} See \`${pageName(group)}\`(1).`;
  return entry(`${bold(wordsOf(group))} ${names.join(' | ')}`, text);
}

function exitStatus(): readonly string[] {
  const states = Object.entries(stateCodes).map(([state, code]) => `${state} ${code}`);
  return [
    section('EXIT STATUS'),
    ...exitMeanings.map(([code, meaning]) => entry(bold(String(code)), meaning)),
    paragraph(
      `\`holdfast status -q\` returns the state of the module instead: ${states.join(', ')}. Every error has the code 64 or higher there. \`holdfast doctor\` exits like a Nagios plug-in: OK 0, WARNING 1, CRITICAL 2, UNKNOWN 3.`,
    ),
  ];
}

function files(): readonly string[] {
  const paths = pathsBelow('/');
  return [
    section('FILES'),
    entry(italic(paths.clusterXml), 'The servers and their networks; see `cluster.xml`(5).'),
    entry(
      italic(`${paths.modules}/NAME`),
      'A module: its scripts in `bin`, and `conf/userconfig.xml`; see `userconfig.xml`(5).',
    ),
    entry(italic(paths.pki), 'The keys and certificates of the cluster.'),
    entry(italic(paths.state), 'The event journal, and the state of each module.'),
    entry(italic(paths.log), 'The logs of the agent and of the scripts.'),
    entry(italic(paths.agentSocket), 'The socket of the agent.'),
  ];
}

function mainPage(program: Command, edition: Edition): string {
  const commands = [...groupedCommands(program)].flatMap(([heading, members]) => [
    subsection(heading),
    ...members.map((one) => (isGroup(one) ? groupEntry(one) : commandEntry(one))),
  ]);
  const groups = childrenOf(program).filter(isGroup);
  const summary = 'high availability for Linux servers, with farms and mirrors';
  return page({ name: 'holdfast', part: 1, summary }, edition, [
    section('SYNOPSIS'),
    `${bold('holdfast')} ${italic('command')} [${italic('arguments')}] [${italic('options')}]`,
    section('DESCRIPTION'),
    ...description.map(paragraph),
    section('WHERE TO BEGIN'),
    ...firstSteps.map(([line, text]) => entry(bold(line), sentence(text))),
    section('COMMON OPTIONS'),
    ...commonOptions,
    section('COMMANDS'),
    ...commands,
    ...exitStatus(),
    section('ENVIRONMENT'),
    entry(bold('NO_COLOR'), 'If it is set, states are printed without colours on a terminal, too.'),
    ...files(),
    seeAlso([...groups.map((one) => `${pageName(one)}(1)`).toSorted(), 'safekit(1)', ...filePages]),
  ]);
}

function groupPage(group: Command, edition: Edition): string {
  // A group may be a command itself, such as one that acts when no subcommand is given.
  const commands = everyCommand(group).filter((one) => !isGroup(one) || optionsOf(one).length > 0);
  return page({ name: pageName(group), part: 1, summary: group.description() }, edition, [
    section('SYNOPSIS'),
    `${bold(wordsOf(group))} ${italic('command')} [${italic('arguments')}] [${italic('options')}]`,
    section('DESCRIPTION'),
    paragraph(sentence(group.description())),
    paragraph('`holdfast`(1) explains the options that most commands share, and the exit status.'),
    section('COMMANDS'),
    ...commands.map(commandEntry),
    seeAlso(['holdfast(1)', ...filePages]),
  ]);
}

function safekitPage(edition: Edition): string {
  const { same, renamed, advice, orders } = safekitCommands;
  const summary = 'run the commands of SafeKit scripts with Holdfast';
  const listed = (names: Iterable<string>): string => [...names].map(bold).join(', ');
  return page({ name: 'safekit', part: 1, summary }, edition, [
    section('SYNOPSIS'),
    `${bold('safekit')} ${italic('command')} [${optionTerm('-m <module>')}] [${italic('arguments')}]`,
    section('DESCRIPTION'),
    paragraph(
      'The scripts of modules that were written for SafeKit call `$SAFE/safekit`. This command lets them run unchanged: it calls the corresponding command of `holdfast`(1), for the module in `SAFEMODULE` unless `-m` names another one.',
    ),
    paragraph(
      `A script that calls ${[...orders].map((name) => `\`${name}\``).join(', ')} does not wait for the end, because the order may end the script itself.`,
    ),
    section('COMMANDS'),
    entry(
      `${listed(['printi', 'printe'])} ${italic('text')}`,
      'Write a line to the log of the calling script.',
    ),
    entry(listed(same), 'Run the command of `holdfast` that has the same name.'),
    ...[...renamed].map(([name, own]) => entry(bold(name), `Run \`holdfast ${own}\`.`)),
    section('COMMANDS WITHOUT AN EQUIVALENT'),
    paragraph('Any other command exits with the code 64 and names an alternative.'),
    ...[...advice].map(([name, text]) => entry(bold(name), text)),
    section('EXAMPLE'),
    example('$SAFE/safekit printi "The database has started"'),
    seeAlso(['holdfast(1)', 'userconfig.xml(5)']),
  ]);
}

/** Returns the pages by the names of their files. */
export function commandPages(program: Command, edition: Edition): Map<string, string> {
  const groups = childrenOf(program).filter(isGroup);
  return new Map([
    ['holdfast.1', mainPage(program, edition)],
    ...groups.map((group) => [`${pageName(group)}.1`, groupPage(group, edition)] as const),
    ['safekit.1', safekitPage(edition)],
  ]);
}
