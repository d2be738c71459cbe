/** Translates what keepalived checks, and whom it notifies. */
import type { OwnAddress } from '../../config/reach.ts';
import { privilegedProgram } from '../../module/script-security.ts';
import type { Track } from '../module.ts';
import { type Ledger, named } from './ledger.ts';
import { argumentsOf, type Directive } from './syntax.ts';

/** What is known about the servers apart from their files. */
export interface Machine {
  /** The user who runs scripts if the file names none. */
  readonly user: string;
  readonly addresses: readonly Pick<OwnAddress, 'addr' | 'prefix'>[];
}

/** The configuration of one server while it is being translated. */
export interface Context {
  readonly ledger: Ledger;
  readonly machine: Machine;
  readonly root: readonly Directive[];
  /** The user, and perhaps the group, of scripts that name none. */
  readonly account: readonly string[];
  /** `unowned`: enable_script_security is set, but keepalived finds no default user for scripts. */
  readonly security?: 'off' | 'on' | 'unowned';
  /** Collects the directive from which each command or tracked device comes. */
  readonly places?: Map<string, Directive>;
}

const unowned =
  'keepalived ignores this script, because enable_script_security is set and there is no user keepalived_script. The module runs it as root. Name its user with script_user.';

export const shellWord = (word: string): string =>
  /^[\w@%+:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** keepalived runs its commands without a shell, so the `&` in a URL, for example, must be quoted. */
function commandOf(at: Directive, ledger: Ledger): string {
  const [text = ''] = at.args;
  const words = argumentsOf(text);
  if (!/(^|\s)(\|\|?(\s|$)|&&|[\d&]?[<>])|;\s|\$\(|`/.test(text.replace(/'[^']*'|"[^"]*"/g, 'x'))) {
    return words.map(shellWord).join(' ');
  }
  ledger.note(
    at,
    'open',
    'keepalived 2 does not interpret the shell operators in this command, but the module does. Try the command in bash.',
  );
  return `bash -c ${shellWord(text)} bash`;
}

/** Returns the lines of shell that call the scripts of an instance or a sync group as keepalived does. */
export function notifyOf(
  owner: Directive,
  priority: number,
  { ledger, account, security = 'off', places }: Context,
): readonly string[] {
  const call = (keyword: string): readonly string[] => {
    const at = ledger.one(owner.block, keyword, 3);
    if (at === undefined) return [];
    if (at.args.length > 1) {
      ledger.note(
        at,
        'open',
        'As in keepalived, the words after the script name its user and group. If they are arguments, quote the whole command.',
      );
    }
    if (security === 'unowned' && at.args.length === 1) ledger.note(at, 'open', unowned);
    const command = asUser(commandOf(at, ledger), at.args.length > 1 ? at.args.slice(1) : account);
    places?.set(command, at);
    const program = security === 'off' ? null : privilegedProgram(command, null);
    return [program === null ? command : `! secure ${shellWord(program)} || ${command}`];
  };
  const isGroup = owner.keyword.toLowerCase() === 'vrrp_sync_group';
  const name = shellWord(owner.args[0] ?? '');
  const args = isGroup ? `GROUP ${name} "$1" 0` : `INSTANCE ${name} "$1" ${priority}`;
  return [
    ...['MASTER', 'BACKUP', 'FAULT', 'STOP'].flatMap((state) =>
      call(`notify_${state.toLowerCase()}`).map((command) => `[ "$1" != ${state} ] || ${command}`),
    ),
    ...call('notify').map((command) => `${command} ${args}`),
  ];
}

function asUser(command: string, [user = 'root', group]: readonly string[]): string {
  if (user === 'root' && (group ?? 'root') === 'root') return command;
  return `runuser -u ${shellWord(user)}${group === undefined ? '' : ` -g ${shellWord(group)}`} -- ${command}`;
}

/** A track, before the list that names it has had its say about the weight. */
type Check = Track & Weight;

interface Weight {
  readonly weight: number;
  readonly isReversed: boolean;
}

const unweighted: Weight = { weight: 0, isReversed: false };

/** Reads `weight N [reverse|noreverse]`. */
function weightOf(
  at: Directive | undefined,
  words: readonly string[],
  before: Weight,
  ledger: Ledger,
): Weight {
  if (at === undefined || words.length === 0) return before;
  const [, number, direction] =
    /^weight (\S+)(?: ((?:no_?)?reverse))?$/.exec(words.join(' ').toLowerCase()) ?? [];
  if (number === undefined) {
    ledger.note(
      at,
      'open',
      'The rest of this line was left out. Write one entry per line, and a weight as "weight N [reverse]".',
    );
    return before;
  }
  return {
    weight: ledger.whole(at, -254, 254, number) ?? before.weight,
    isReversed: direction === undefined ? before.isReversed : direction === 'reverse',
  };
}

function ownWeight({ block }: Directive, ledger: Ledger): Weight {
  const at = ledger.one(block, 'weight', Infinity);
  return weightOf(at, ['weight', ...(at?.args ?? [])], unweighted, ledger);
}

function scriptCheck(
  definition: Directive,
  { ledger, account, security }: Context,
): Omit<Check, 'name'> | null {
  const { block } = definition;
  const script = ledger.one(block, 'script');
  if (script === undefined) return null;
  const [user = 'root', group = user] = ledger.one(block, 'user', 2)?.args ?? account;
  if (security === 'unowned' && named(block, 'user').length === 0)
    ledger.note(script, 'open', unowned);
  const command = commandOf(script, ledger);
  const intervalMs = ledger.ms(ledger.one(block, 'interval')) || 1000;
  for (const at of named(block, 'init_fail')) {
    ledger.note(
      at,
      'unneeded',
      'A server never takes the address before the first result of its checks, which counts at once.',
    );
  }
  return {
    kind: 'exec',
    target: group === user ? command : asUser(command, [user, group]),
    intervalMs,
    timeoutMs: ledger.ms(ledger.one(block, 'timeout')) || intervalMs,
    rise: ledger.whole(ledger.one(block, 'rise'), 1, 10_000),
    fall: ledger.whole(ledger.one(block, 'fall'), 1, 10_000),
    user: group === user && user !== 'root' ? user : null,
    ...ownWeight(definition, ledger),
  };
}

function processCheck(definition: Directive, { ledger }: Context): Omit<Check, 'name'> | null {
  const { block } = definition;
  const [name] = ledger.one(block, 'process')?.args ?? [];
  if (name === undefined) return null;
  const quorum = ledger.whole(ledger.one(block, 'quorum'), 1, 65_535) ?? 1;
  const delayMs = ledger.ms(ledger.one(block, 'delay'));
  const checks = delayMs === undefined ? undefined : 1 + Math.ceil(delayMs / 1000);
  const pattern = name.replace(/[.*+?^$()[\]{}|\\]/g, '\\$&');
  // The kernel keeps only 15 characters of a name.
  const isFull = ledger.one(block, 'full_command', 0) !== undefined || name.length > 15;
  const search = isFull ? `-f ${shellWord(`^${pattern}( |$)`)}` : `-x -- ${shellWord(pattern)}`;
  const target = `test $(pgrep -c ${search}) -ge ${quorum}`;
  return { kind: 'exec', target, rise: checks, fall: checks, ...ownWeight(definition, ledger) };
}

const definitions = [
  ['track_script', 'vrrp_script', scriptCheck],
  ['track_process', 'vrrp_track_process', processCheck],
] as const;

/** Reads all definitions of checks once, and translates the lists that name them. */
export class Checks {
  readonly #ledger: Ledger;
  readonly #context: Context;
  readonly #defined = new Map<string, { readonly at: Directive; readonly check: Check }>();
  readonly #unused = new Set<Directive>();

  constructor(context: Context) {
    const { ledger, root } = context;
    this.#ledger = ledger;
    this.#context = context;
    for (const [list, keyword, read] of definitions) {
      for (const at of ledger.all(root, keyword, 1)) {
        const [name = ''] = at.args;
        const check = read(at, context);
        if (check === null)
          ledger.note(at, 'open', 'It names nothing to check. Add the script or the process.');
        else if (this.#defined.has(`${list} ${name}`))
          ledger.note(
            at,
            'open',
            'An earlier block has the same name, and was used. Remove one of them.',
          );
        else {
          this.#defined.set(`${list} ${name}`, { at, check: { name, ...check } });
          this.#unused.add(at);
        }
      }
    }
  }

  /** Returns the tracks of an instance or a sync group. `weightless` says where keepalived would ignore their weights. */
  tracksOf(
    owner: Directive,
    weightless: 'in a sync group' | 'at priority 255' | null,
  ): readonly Track[] {
    const ledger = this.#ledger;
    return ['track_script', 'track_process', 'track_interface'].flatMap((list) =>
      ledger.entries(owner.block, list).flatMap((entry): readonly Track[] => {
        const found = this.#named(list, entry);
        if (found === null) return [];
        const { isReversed, ...track } = {
          ...found,
          ...weightOf(entry, entry.args, found, ledger),
        };
        if (weightless !== null && track.weight !== 0) {
          const isKept = track.kind === 'interface' && weightless === 'in a sync group';
          const what = isKept ? 'this weight' : 'a check with a weight';
          ledger.note(
            entry,
            'open',
            `keepalived ignores ${what} ${weightless}, and so does the module. Remove the weight, so that a failure moves the address.`,
          );
          return isKept ? [{ ...track, weight: 0 }] : [];
        }
        const definition = this.#defined.get(`${list} ${entry.keyword}`)?.at;
        const why = this.#whyIgnored(owner, list, entry, definition);
        if (why !== null)
          ledger.note(
            entry,
            'open',
            `The module obeys this check, but keepalived ignores it, because ${why}`,
          );
        const result = isReversed ? reversed(track) : track;
        this.#context.places?.set(result.target, definition ?? entry);
        return [result];
      }),
    );
  }

  noteUnused(): void {
    for (const at of this.#unused) this.#ledger.note(at, 'unneeded', 'No instance tracks it.');
  }

  #whyIgnored(
    owner: Directive,
    list: string,
    entry: Directive,
    definition?: Directive,
  ): string | null {
    const { root } = this.#context;
    if (definition !== undefined && root.indexOf(definition) > root.indexOf(owner))
      return 'it is defined after the block that tracks it. Move its definition up, or remove it.';
    const lists = named(owner.block, list);
    const entries = lists.flatMap(({ block }) => block ?? []);
    if (entries.find(({ keyword }) => keyword === entry.keyword) !== entry)
      return 'it is listed a second time. Remove this line.';
    const own = lists.find(({ block }) => block?.includes(entry));
    const capitalised = [own, definition].find((one) => /[A-Z]/.test(one?.keyword ?? ''));
    return capitalised ? `${capitalised.keyword} is not in lower case. Correct that.` : null;
  }

  #named(list: string, entry: Directive): Check | null {
    const name = entry.keyword;
    if (list === 'track_interface') return { name, kind: 'interface', target: name, ...unweighted };
    const found = this.#defined.get(`${list} ${name}`);
    if (found !== undefined) this.#unused.delete(found.at);
    else
      this.#ledger.note(
        entry,
        'open',
        'No check with this name is defined. Correct the name, or add the file that defines it.',
      );
    return found?.check ?? null;
  }
}

/** To subtract a weight while a check succeeds is to subtract it while the opposite check fails. */
function reversed(track: Track): Track {
  const { kind, target, weight = 0, rise, fall } = track;
  const test =
    kind === 'exec' ? target : `grep -qx 1 ${shellWord(`/sys/class/net/${target}/carrier`)}`;
  return {
    ...track,
    kind: 'exec',
    target: `! ${test}`,
    weight: 0 - weight,
    rise: fall,
    fall: rise,
  };
}
