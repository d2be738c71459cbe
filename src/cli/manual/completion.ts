/** Generates the completion for bash: tables from the tree of commands, and the code that reads them. */
import { type Argument, type Command, Help, type Option } from 'commander';
import { mirrorProfiles } from '../../core/mirror/timing.ts';
import { templateNames } from '../../module/templates.ts';
import { childrenOf, everyCommand, wordsOf } from './tree.ts';

const readyMade = await templateNames();

/**
 * What is offered for a value that declares no choices, by its name, or by its command and its name.
 * A word with `@` stands for names that are looked up when the key is pressed.
 */
const offers: ReadonlyMap<string, readonly string[]> = new Map([
  ['module', ['@modules']],
  ['node', ['@nodes']],
  ['nodes', ['@nodes']],
  ['file', ['@files']],
  ['archive', ['@files']],
  ['files', ['@files', '@modules']],
  ['source', ['@files']],
  ['directory', ['@folders']],
  ['switch', ['on', 'off']],
  ['holdfast module install source', [...readyMade, '@files']],
  ['holdfast second way', ['fullsync', 'discard', '@modules']],
  ['holdfast swap way', ['nosync', '@modules']],
  ['holdfast set --value', ['up', 'down']],
  ['holdfast timing --profile', Object.keys(mirrorProfiles)],
  ['holdfast console role role', ['monitor', 'control', 'admin']],
  ['holdfast cluster reader add --out', ['@folders']],
]);

function offered(command: Command, value: Argument | Option): string {
  const isOption = 'flags' in value;
  const name = isOption ? (/[<[]([^>\]]+)/.exec(value.flags)?.[1] ?? '') : value.name();
  const own = offers.get(`${wordsOf(command)} ${isOption ? value.long : name}`);
  return (value.argChoices ?? own ?? offers.get(name) ?? []).join(' ');
}

const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/** Returns the branch of `_holdfast_syntax` for one command. */
function branch(command: Command): string {
  const options = new Help().visibleOptions(command);
  const flagsOf = ({ short, long }: Option): string[] => [short ?? [], long ?? []].flat();
  const values = options
    .filter((option) => option.required)
    .flatMap((option) =>
      flagsOf(option).map((flag) => `[${flag}]=${quoted(offered(command, option))}`),
    );
  const places = command.registeredArguments;
  const children = childrenOf(command).map((child) => child.name());
  return `    ${quoted(wordsOf(command))})
      commands=${quoted(children.join(' '))}
      options=${quoted(options.flatMap(flagsOf).join(' '))}
      values=(${values.join(' ')})
      places=(${places.map((place) => quoted(offered(command, place))).join(' ')})
      repeats=${places.at(-1)?.variadic === true ? 'yes' : 'no'}
      ;;
`;
}

const reader = String.raw`
# Adds the lines of standard input that begin with what has been typed. They are only ever compared
# and quoted, because "compgen -W" would expand them.
_holdfast_add() {
  local name
  while IFS= read -r name; do
    [[ -n $name && $name == "$typed"* ]] || continue
    printf -v name %q "$name"
    COMPREPLY+=("$before$name")
  done
}

# Adds the words of an offer. Only root can reach the agent, so nothing is started for other users.
_holdfast_offer() {
  local offer
  local -a offers
  read -ra offers <<<"$1"
  for offer in "@{offers[@]}"; do
    case $offer in
      @modules | @nodes)
        [[ -w @{HOLDFAST_ROOT-}/run/holdfast/agent.sock ]] || continue
        if [[ $offer == @nodes && $typed == *,* ]]; then
          before=@{typed%,*}, typed=@{typed##*,}
        fi
        _holdfast_add < <("$program" names "@{offer#@}" 2>/dev/null)
        ;;
      @files | @folders)
        local action=file
        [[ $offer == @folders ]] && action=directory
        compopt -o filenames 2>/dev/null
        mapfile -t -O "@{#COMPREPLY[@]}" COMPREPLY < <(compgen -A "$action" -- "$typed")
        ;;
      *) _holdfast_add <<<"$offer" ;;
    esac
  done
}

_holdfast() {
  local program=$1 typed=$2 before='' called=holdfast waiting='' given=0 at word
  local commands options repeats IFS=$' \t\n'
  local -a places
  local -A values
  COMPREPLY=()
  _holdfast_syntax "$called"
  for ((at = 1; at < COMP_CWORD; at++)); do
    word=@{COMP_WORDS[at]}
    # Bash splits --host=web1 and 10.0.0.1:9453 into three words each.
    if [[ $word == [=:] ]]; then
      [[ -n $waiting ]] || ((at += 1))
    elif [[ -n $waiting ]]; then
      waiting=''
    elif [[ $word == -* ]]; then
      [[ " @{!values[*]} " == *" $word "* ]] && waiting=$word
    elif [[ -n $commands && $word == help ]]; then
      continue
    elif [[ -n $commands && " $commands " == *" $word "* ]]; then
      called+=" $word"
      _holdfast_syntax "$called"
    else
      ((given += 1))
    fi
  done
  if [[ -n $waiting ]]; then
    _holdfast_offer "@{values[$waiting]-}"
  elif [[ $typed == -* ]]; then
    _holdfast_offer "$options"
  else
    ((given == 0)) && _holdfast_offer "$commands"
    [[ $repeats == yes ]] && ((given >= @{#places[@]})) && given=$((@{#places[@]} - 1))
    _holdfast_offer "@{places[given]-}"
  fi
  return 0
}

complete -F _holdfast holdfast
`.replaceAll('@{', () => '${');

/** Returns the script, which needs bash 4 and nothing of the package bash-completion. */
export function completionScript(program: Command): string {
  return `# Completion of holdfast for bash, generated from its commands.          -*- shell-script -*-

# Describes a command: its subcommands, its options, what is offered for the values of options and
# for each argument, and whether the last argument may be repeated.
_holdfast_syntax() {
  case $1 in
${everyCommand(program).map(branch).join('')}  esac
}
${reader}`;
}
