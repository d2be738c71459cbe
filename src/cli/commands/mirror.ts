/** prim, second, resync and verify: the commands that all mirrors accept. */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { HoldfastError } from '../../errors.ts';
import { systemErrorText } from '../../errors/words.ts';
import { resyncSpeeds, type SecondWay, type VerifyStatus } from '../../contract/agent.ts';
import { exitCodes } from '../exit.ts';
import { duration, moduleLine } from '../format.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  oneAgent,
  printJson,
  type Run,
  withModuleOnOneNode,
  withNodes,
} from '../run.ts';
import { startOnNodes } from '../started.ts';

interface PrimOptions extends CommonOptions {
  readonly alone?: boolean;
  readonly force?: boolean;
}

/** The interval at which a running comparison reports its progress. */
const progressMs = 1000;
/** The number of differences that are printed; --json returns up to 1000. */
const printedMax = 50;

/** Adds the commands that only mirrors accept. */
export function mirrorCommands(program: Command, run: Run): void {
  const prim = withModuleOnOneNode(
    program.command('prim').description('make this server the primary of a mirror'),
  ).option(
    '--alone',
    'for manual mirrors: continue without the other server; new changes then exist only on this one',
  );
  prim.option(
    '--force',
    'for manual mirrors: accept a copy that is outdated, was being resynchronised, or is a distant one; the changes that it lacks are lost',
  );
  act(run, prim, async (options: PrimOptions, argument) => {
    const client = oneAgent(run, options, 'prim');
    const name = await chosenModule(client, 'prim', options.module ?? argument);
    const option = options.force === true ? 'force' : options.alone === true ? 'alone' : null;
    if (option !== null && (await client.module(name)).pair !== null) {
      throw new HoldfastError('HF-CLI-013', { option, module: name });
    }
    const module = await client.prim(name, options.alone === true, options.force === true);
    if (options.json === true) printJson(run.io, module);
    else run.io.out(moduleLine(module, run.io.color));
  });
  const second = withNodes(
    program.command('second').description('make this server the secondary of a mirror'),
  )
    .argument(
      '[way]',
      'fullsync: replace the copy on this server with that of the primary; discard: roll back the changes that this server accepted while it was alone; removed files are kept in the quarantine',
    )
    .argument('[module]', 'the module; optional if the server has only one')
    .option('-m, --module <module>', 'the same as the argument');
  act(run, second, async (options: CommonOptions, ...words) => {
    const { way, argument } = secondWords(words);
    await startOnNodes(run, options, async (client) =>
      client.second(await chosenModule(client, 'second', options.module ?? argument), way),
    );
  });
  const resync = withModuleOnOneNode(
    program
      .command('resync')
      .description('set the speed of a resynchronisation until it ends; run it on the primary')
      .argument(
        '<speed>',
        'hurry: as fast as possible, even above reiallowedbw; yield: only as fast as a busy application hardly notices; normal: leave it a part of the time',
      ),
  );
  act(run, resync, async (options: CommonOptions, word = '', argument) => {
    const speed = resyncSpeeds.find((one) => one === word.toLowerCase());
    if (speed === undefined) {
      const values = { value: word, expected: 'hurry, yield or normal', command: 'resync' };
      throw new HoldfastError('HF-CLI-005', values);
    }
    const client = oneAgent(run, options, 'resync');
    const name = await chosenModule(client, 'resync', options.module ?? argument);
    const module = await client.resync(name, speed);
    if (options.json === true) printJson(run.io, module);
    else run.io.out(`${name}: the speed of the resynchronisation is "${speed}" until it ends\n`);
  });
  const verify = withModuleOnOneNode(
    program
      .command('verify')
      .description(
        'compare the two copies of a mirror while its application runs; run it on the primary',
      ),
  );
  act(run, verify, async (options: CommonOptions, argument) => {
    const client = oneAgent(run, options, 'verify');
    const name = await chosenModule(client, 'verify', options.module ?? argument);
    const started = run.io.nowMs();
    const found = await withProgress(run, options, client, name);
    if (found.differing > 0) run.exitCode = exitCodes.differs;
    if (options.json === true) printJson(run.io, found);
    else run.io.out(verifyText(name, found, run.io.nowMs() - started));
  });
}

/**
 * Splits the arguments of `second`: an optional way (`fullsync` or `discard`), then the module.
 * Throws HF-CLI-005 for any other way.
 */
function secondWords([first, second]: readonly (string | undefined)[]): {
  readonly way: SecondWay;
  readonly argument: string | undefined;
} {
  if (first === 'fullsync' || first === 'discard') return { way: first, argument: second };
  if (second === undefined) return { way: 'plain', argument: first };
  const values = { value: first ?? '', expected: 'fullsync or discard', command: 'second' };
  throw new HoldfastError('HF-CLI-005', values);
}

/** Runs a comparison and shows its progress on a terminal. */
async function withProgress(
  run: Run,
  options: CommonOptions,
  client: AgentClient,
  name: string,
): Promise<VerifyStatus> {
  if (!run.io.tty || options.json === true) return client.verify(name);
  const look = async (): Promise<void> => {
    // A failed status request says nothing about the comparison.
    const status = await client.module(name).catch(() => null);
    const verify = status?.replica?.verify;
    if (verify?.running === true) run.io.err(`\r${figuresText(verify)}\x1b[K`);
  };
  const timer = setInterval(() => void look(), progressMs);
  try {
    return await client.verify(name);
  } finally {
    clearInterval(timer);
    run.io.err('\r\x1b[K');
  }
}

function figuresText({ figures, differing }: VerifyStatus): string {
  const all = Object.entries(figures).map(([key, value]) => `${key} ${value}`);
  return [...all, `differences ${differing}`].join(', ');
}

function verifyText(name: string, found: VerifyStatus, tookMs: number): string {
  const lines = found.differences
    .slice(0, printedMax)
    .map((one) => `  ${differenceText(one)}\n`)
    .join('');
  const more = found.differing - Math.min(found.differing, printedMax);
  const rest = more > 0 ? `  and ${more} more\n` : '';
  const outcome = found.differing === 0 ? 'equal' : `${found.differing} differences`;
  return `${lines}${rest}${name}: ${outcome} (${figuresText(found)}; ${duration(tookMs)})\n`;
}

/** Formats one difference: `/srv/data/f  data from byte 65536 on`. */
function differenceText(one: Readonly<Record<string, string>>): string {
  const { path = `file ${one['file'] ?? '?'}`, what = '', offset = '0', errno = '0' } = one;
  const from = what === 'data' ? ` from byte ${offset} on` : '';
  const error = errno === '0' ? '' : ` (${systemErrorText(Number(errno))})`;
  return `${path}  ${what}${from}${error}`;
}
