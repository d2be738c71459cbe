/**
 * The command `safekit` for the scripts of SafeKit modules, which call `$SAFE/safekit printi "…"` and other
 * commands. It runs the corresponding `holdfast` command, or names an alternative.
 */
import { spawn } from 'node:child_process';
import { HoldfastError } from '../errors.ts';

/** What Holdfast does for a SafeKit command line. */
export type Meaning =
  /** Prints a message to the user log of the calling script. */
  | { readonly kind: 'print'; readonly text: string }
  /** Runs `holdfast` with these arguments; `behind` means without waiting for it to end. */
  | { readonly kind: 'run'; readonly args: readonly string[]; readonly behind: boolean };

/**
 * Commands that end or start scripts. A script that waited for one of them would wait for itself.
 */
const orders = new Set(['start', 'stop', 'restart', 'stopstart', 'forcestop', 'swap']);
const sameName = new Set([...orders, 'prim', 'second', 'primforce', 'failover', 'set', 'checker']);
const renamed: ReadonlyMap<string, string> = new Map([
  ['state', 'status'],
  ['log', 'log'],
  ['logview', 'log'],
  ['rfsverify', 'verify'],
]);
/** Alternatives to the other SafeKit commands that scripts and administrators use. */
const advice: ReadonlyMap<string, string> = new Map([
  ['level', 'Use `holdfast version`.'],
  ['get', 'Use `holdfast status --json`, which includes the resources.'],
  [
    'errd',
    'This switch is not needed: `<errd>` monitors processes only while the application runs, not while its scripts do.',
  ],
  ['kill', 'Use `pkill` or `systemctl kill` in the script.'],
  ['boot', 'Write boot="on" or boot="off" of <service> in userconfig.xml.'],
  ['config', 'Use `holdfast config`.'],
  ['confcheck', 'Use `holdfast confcheck`.'],
  ['module', 'Use `holdfast module`.'],
  ['cluster', 'Use `holdfast cluster`.'],
]);
/** The tables above, for the manual page. */
export const safekitCommands = { orders, same: sameName, renamed, advice } as const;
/** SafeKit options whose value has no meaning here: the caller and the destination. */
const dropped = new Set(['-i', '-E']);

/**
 * Translates a SafeKit command line. `isScript` is true if a script of a module is the caller.
 * @throws HF-CLI-016 if the command has no equivalent
 */
export function meaningOf(
  line: readonly string[],
  module: string | undefined,
  isScript: boolean,
): Meaning {
  const args: string[] = [];
  for (let at = 0; at < line.length; at++) {
    if (dropped.has(line[at] ?? '')) at++;
    else args.push(line[at] ?? '');
  }
  const at = args.findIndex((word, index) => !word.startsWith('-') && !hasValue(args[index - 1]));
  const [command = ''] = args.splice(at === -1 ? args.length : at, 1);
  if (command === 'printi' || command === 'printe') {
    const named = args.indexOf('-m');
    if (named !== -1) args.splice(named, 2);
    return { kind: 'print', text: args.join(' ') };
  }
  const own = sameName.has(command) ? command : renamed.get(command);
  if (own === undefined) {
    const instead = advice.get(command) ?? 'See `holdfast help --all` for the available commands.';
    throw new HoldfastError('HF-CLI-016', { command, advice: instead });
  }
  const isNamed = args.includes('-m') || module === undefined;
  const named = isNamed ? [] : ['-m', module];
  return {
    kind: 'run',
    args: [own, ...args.flatMap((word) => optionsOf(own, word)), ...named],
    behind: isScript && orders.has(command),
  };
}

/**
 * Translates a SafeKit option to those of `holdfast`. Options that only set the amount of output
 * are dropped.
 */
function optionsOf(command: string, word: string): readonly string[] {
  if (command === 'status' && /^-[lqv]+$/.test(word)) return word.includes('q') ? ['-q'] : [];
  if (command === 'log') return word === '-s' ? ['-n'] : word === '-A' ? [] : [word];
  if (command === 'set') return word === '-n' || word === '-l' ? [] : [word];
  return [word];
}

function hasValue(option: string | undefined): boolean {
  return option === '-m' || option === '-H';
}

/** Runs one command line and returns the exit code. */
export async function safekit(
  line: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  program: string,
): Promise<number> {
  const isScript = env['HOLDFAST_STATE'] !== undefined;
  const meaning = meaningOf(line, env['SAFEMODULE'], isScript);
  if (meaning.kind === 'print') {
    process.stdout.write(`${meaning.text}\n`);
    return 0;
  }
  const { args, behind } = meaning;
  const child = spawn(process.execPath, [program, ...args], {
    detached: behind,
    stdio: behind ? 'ignore' : 'inherit',
  });
  if (behind) {
    child.unref();
    return 0;
  }
  return new Promise((resolve) => child.once('close', (code) => resolve(code ?? 1)));
}
