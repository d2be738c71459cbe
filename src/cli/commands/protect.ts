/** protect and unprotect: from running services to a mirror or a farm, and back. The agent does the work. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { ManyErrors } from '../../cluster/modules/all-or-none.ts';
import {
  progressOf,
  type Protected,
  type ProtectOrder,
  type ProtectPlan,
  type ProtectProgress,
  type Unprotected,
} from '../../contract/protect.ts';
import { HoldfastError } from '../../errors.ts';
import { Pace } from '../../system/pace.ts';
import { within } from '../../system/time-limit.ts';
import type { Io } from '../io.ts';
import { planText, withCaveat } from '../plan-text.ts';
import { risksText } from '../protection-text.ts';
import {
  act,
  arrivalOption,
  type CommonOptions,
  printJson,
  type Run,
  withJson,
  timingOption,
} from '../run.ts';

interface ProtectOptions
  extends CommonOptions,
    Pick<
      ProtectOrder,
      | 'vm'
      | 'farm'
      | 'servers'
      | 'port'
      | 'health'
      | 'check'
      | 'preset'
      | 'timing'
      | 'ignore'
      | 'install'
    > {
  readonly arrival?: string;
  readonly vip?: readonly string[];
  readonly dir?: readonly string[];
  readonly volume?: readonly string[];
  readonly volumeSize?: string;
  readonly dryRun?: boolean;
  readonly detail?: boolean;
}

/** A first copy may take days. */
const timeoutMs = 14 * 86_400_000;
const lookMs = 300;
/** The figures of the copy are printed at this interval. */
const figuresMs = 3000;

export const collect = (text: string, former: readonly string[] = []): string[] => [
  ...former,
  text,
];
export const collectPath = (text: string, former?: readonly string[]): string[] => {
  if (text.trim() === '') throw new InvalidArgumentError('The path is empty.');
  // Blanks around a pasted path count only if a file has them in its name.
  return collect(resolve(existsSync(text) ? text : text.trim()), former);
};

function portOption(text: string): number {
  if (/^\s*[1-9]\d*\s*$/.test(text) && Number(text) < 65_536) return Number(text);
  throw new InvalidArgumentError('Write one port number, for example --port 80');
}

export function protectCommands(program: Command, run: Run): void {
  const command = withJson(
    program
      .command('protect')
      .description(
        'turn services or a virtual machine that run on this server into a mirror or a farm',
      ),
  )
    .argument(
      '[units...]',
      'the systemd units of one application, in the order in which they start',
    )
    .option('--vm <guest>', 'protect this virtual machine of libvirt instead of units')
    .option(
      '--vip <addresses>',
      'free addresses for the clients, separated by commas; not needed to add to a module',
      collect,
    )
    .option(...arrivalOption)
    .option('--dir <directory>', 'replicate this directory too; can be repeated', collectPath)
    .option(
      '--volume <directory>',
      'replicate this directory as a volume, which is faster with small files; can be repeated',
      collectPath,
    )
    .option(
      '--volume-size <size>',
      'the size of each volume, such as 20G (default: twice its files)',
    )
    .option(
      '--ignore <path>',
      'leave out a directory or a configuration file that was found; can be repeated',
      collectPath,
    )
    .option('--farm', 'run the application on all servers, and replicate nothing')
    .option('--servers <names>', 'the servers, separated by commas (default: all)', collect)
    .option(
      '--port <port>',
      'the port that shows whether the application is ready; for an existing module, the port to which it has moved',
      portOption,
    )
    .option('--health <url>', 'the path or URL of a page that shows whether it is healthy')
    .option('--check <command>', 'a shell command that succeeds while it is healthy')
    .option('--preset <name>', 'use this preset, or "none" (default: recognised from the units)')
    .addOption(timingOption())
    .option('-m, --module <name>', 'a name for the new module (default: that of the first unit)')
    .option('--install', 'install the packages and locales that the other servers lack')
    .option('--dry-run', 'only print the plan')
    .option('--detail', 'list every step of the plan');
  act(run, command, (options: ProtectOptions, words) => {
    const units = words as unknown as readonly string[];
    if (units.length === 0 && options.vm === undefined)
      command.error("error: missing required argument 'units'", {
        code: 'commander.missingArgument',
      });
    return protect(run.io, options, units);
  });

  const undo = withJson(
    program
      .command('unprotect')
      .description('undo `protect`; the application keeps running where its newest data is'),
  )
    .argument('<module>', 'the module, or one of its units')
    .option('--force', 'continue without the servers that do not answer');
  act(run, undo, async ({ json, force }: CommonOptions & { readonly force?: boolean }, name) => {
    const result = await post<Unprotected>(run.io.connect(), '/unprotect', { name, force });
    if (json === true) return printJson(run.io, result);
    const { changed, module, server, notes } = result;
    const where =
      server === null
        ? ''
        : `; the application runs on ${server}${result.guest ? '' : ', without the virtual IP'}`;
    const head = changed
      ? `${module} is removed${where}`
      : `${module} is not protected: nothing was changed`;
    run.io.out(`${[head, ...notes].join('\n  ')}\n`);
  });
}

const post = <T>(client: AgentClient, path: string, json: unknown): Promise<T> =>
  client.ask<T>({ method: 'POST', path, json, timeoutMs });

async function protect(io: Io, options: ProtectOptions, units: readonly string[]): Promise<void> {
  const {
    vip: vips = [],
    dir: dirs,
    volume: volumes,
    dryRun = false,
    detail = false,
    json = false,
    ...rest
  } = options;
  const order: ProtectOrder = { ...rest, units, vips, dirs, ...(volumes && { volumes }) };
  const client = io.connect();
  const plan = await post<ProtectPlan>(client, '/protect/plan', order);
  const { module, exists, obstacles } = plan;
  if (!json)
    io.out(
      exists
        ? `the module "${module}" already exists: nothing was changed\n`
        : planText(plan, detail),
    );
  if (obstacles.length > 0) throw new ManyErrors(obstacles);
  if (dryRun) {
    if (json) printJson(io, { changed: !exists, module, plan, protection: null });
    else if (!exists) io.out('nothing was changed\n');
    return;
  }
  const work = post<Protected>(client, '/protect', order).catch((cause: unknown) => {
    const isGone =
      cause instanceof HoldfastError && cause.code === 'HF-API-010' && cause.cause !== undefined;
    throw isGone ? new HoldfastError('HF-PROTECT-025', { module }, null, cause) : cause;
  });
  if (json) return printJson(io, await work);
  const { protection } = await withProgress(io, client, module, work);
  const verdict =
    risksText(module, protection ?? undefined, io.color) ||
    `\`holdfast status ${module}\` shows the verdict\n`;
  io.out(withCaveat(verdict, plan));
}

async function withProgress(
  io: Io,
  client: AgentClient,
  module: string,
  work: Promise<Protected>,
): Promise<Protected> {
  const pace = new Pace(lookMs);
  for (let last = '', nextMs = 0; ;) {
    const result = await within(pace.pauseMs, work, () => null);
    if (result !== null) return result;
    const all = await pace
      .timed(() => client.ask<ProtectProgress[]>({ method: 'GET', path: '/protect' }))
      .catch(() => []);
    const now = progressOf(module, all);
    if (now === undefined || now.text === last || (now.copy !== null && io.nowMs() < nextMs))
      continue;
    if (now.copy !== null) nextMs = io.nowMs() + figuresMs;
    last = now.text;
    io.out(`${last}\n`);
  }
}
