/** Generates docs/reference/cli.md from the tree of commands. */
import type { Command } from 'commander';
import { exitMeanings, stateCodes } from '../../../src/cli/exit.ts';
import { childrenOf } from '../../../src/cli/manual/tree.ts';

const intro = `# The command \`holdfast\`

This page is generated from the commands: \`UPDATE=1 npm test -- cli/reference\` writes it again.

\`holdfast\` talks to the agent of this server through \`/run/holdfast/agent.sock\`, which only root can use. Commands that
need no agent say so. With \`-H NODE\`, the agent passes the command on to another node of the cluster. \`-H n1,n2\` or \`-H '*'\`
runs it on several nodes at once, if its option says \`<nodes>\`, and prints each result under the name of its node.

\`holdfast --help\` lists the usual commands, \`holdfast help --all\` lists all of them, and \`holdfast help COMMAND\` explains one.
The name of the module can be omitted if the server has only one.

\`--json\` prints the result as one JSON value. For several nodes, this is a list of \`{"node", "result"}\` or \`{"node", "error"}\`
(for \`events\`, one list of the events of all nodes, sorted by time). Commands that keep running (\`--watch\`, \`--follow\`) print
one JSON value per line. Errors are written to stderr, as

    error[HF-CONFIG-012] userconfig.xml:14: what is wrong
    hint: what can be done

With \`--json\`, an error is \`{"error": {"code", "message", "hint", "file", "line"}}\`; if there are several, \`errors\` has all of them.

Colours (red for NotReady, magenta for Transient, green for Ready) appear only on a terminal, and never if \`NO_COLOR\` is set.
`;

function exits(): string {
  const rows = exitMeanings.map(([code, meaning]) => `| ${code} | ${meaning} |\n`).join('');
  const states = Object.entries(stateCodes).map(([state, code]) => `${state} ${code}`);
  return (
    `## Exit codes\n\n| code | meaning |\n|---|---|\n${rows}\n` +
    `\`holdfast status -q\` returns the state of the module, with the codes of SafeKit: ${states.join(', ')}. ` +
    'Every error has the code 64 or higher there. `holdfast doctor` exits like a Nagios plug-in: OK 0, WARNING 1, CRITICAL 2, UNKNOWN 3.\n'
  );
}

function escape(text: string): string {
  return text.replace(/\|/g, '\\|').replace(/</g, '&lt;');
}

function rowsOf(command: Command): string {
  const help = command.createHelp();
  const list = [
    ...help.visibleArguments(command).map((one) => [one.name(), help.argumentDescription(one)]),
    ...help
      .visibleOptions(command)
      .filter((one) => one.long !== '--help')
      .map((one) => [help.optionTerm(one), help.optionDescription(one)]),
  ];
  if (list.length === 0) return '';
  const rows = list.map(([term = '', text = '']) => `| \`${term}\` | ${escape(text)} |\n`);
  return `\n| argument, option | |\n|---|---|\n${rows.join('')}`;
}

function section(command: Command): string {
  const help = command.createHelp();
  const leafs = childrenOf(command);
  if (leafs.length > 0) return leafs.map(section).join('');
  const usage = help.commandUsage(command);
  const examples = help.commandDescription(command);
  return `\n### ${titleOf(command)}\n\n    ${usage}\n\n${sentence(examples)}\n${rowsOf(command)}`;
}

function sentence(text: string): string {
  return escape(
    `${text.slice(0, 1).toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`,
  );
}

function titleOf(command: Command): string {
  const names: string[] = [];
  for (let at = command; at.parent !== null; at = at.parent) names.unshift(at.name());
  return names.join(' ');
}

/** Returns the page. */
export function cliReference(program: Command): string {
  return `${intro}\n${exits()}\n## Commands\n${section(program)}`;
}
