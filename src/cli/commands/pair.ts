/** swap, failover, primforce and set: the commands that only automatic mirrors accept. */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { HoldfastError } from '../../errors.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { exitCodeOf, jsonOf, recordsOf, errorLines } from '../exit.ts';
import { moduleLine } from '../format.ts';
import { lossText, type Other } from '../loss.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  oneAgent,
  onNodes,
  printJson,
  type Run,
  withModuleOnOneNode,
  withNodes,
  withOneNode,
} from '../run.ts';

interface ForceOptions extends CommonOptions {
  readonly yes?: boolean;
}

/** Adds the commands that need an arbiter in cluster.xml. */
export function pairCommands(program: Command, run: Run): void {
  swapCommand(program, run);
  failoverCommand(program, run);
  primforceCommand(program, run);
  setCommand(program, run);
}

interface SetOptions extends CommonOptions {
  readonly resource: string;
  readonly value: string;
  readonly reason?: string;
}

/** Adds `set`, for a module's own monitors, which have $SAFEMODULE in their environment. */
function setCommand(program: Command, run: Run): void {
  const set = withModuleOnOneNode(
    program
      .command('set')
      .description(
        'report what a custom monitor has found: its resource is up or down; prints nothing',
      ),
  )
    .requiredOption('-r, --resource <resource>', 'the resource, such as custom.disk')
    .requiredOption('-v, --value <value>', 'up or down')
    .option('--reason <text>', 'an explanation for `why` and the journal');
  act(run, set, async (options: SetOptions, argument) => {
    const { resource, value } = options;
    if (value !== 'up' && value !== 'down') {
      throw new HoldfastError('HF-CLI-005', { value, expected: 'up or down', command: 'set' });
    }
    const client = oneAgent(run, options, 'set');
    const named = options.module ?? argument ?? process.env['SAFEMODULE'];
    const name = await chosenModule(client, 'set', named);
    const reason = options.reason ?? 'reported by its monitor';
    const module = await client.setResource(name, resource, value, reason);
    if (options.json === true) printJson(run.io, module);
  });
}

interface SwapOptions extends CommonOptions {
  readonly force?: boolean;
}

function swapCommand(program: Command, run: Run): void {
  const swap = withOneNode(
    program
      .command('swap')
      .description(
        'move the application of a mirror to the other server; run it on either of the two. Floating addresses leave the holder, or come to the standby, on which it is run',
      ),
  )
    .argument(
      '[way]',
      'nosync: leave the copy on the former primary as it is until `start`, for example before an upgrade',
    )
    .argument('[module]', 'the module; optional if the server has only one')
    .option('-m, --module <module>', 'the same as the argument')
    .option(
      '--force',
      'move it even if an inspection shows that it would fail there, and do not wait for a backlog',
    );
  act(run, swap, async (options: SwapOptions, first, second) => {
    const sync = first !== 'nosync';
    if (sync && second !== undefined) {
      const values = { value: first ?? '', expected: 'nosync', command: 'swap' };
      throw new HoldfastError('HF-CLI-005', values);
    }
    const client = oneAgent(run, options, 'swap');
    const name = await chosenModule(client, 'swap', options.module ?? (sync ? first : second));
    const module = await client.swap(name, sync, options.force);
    if (options.json === true) printJson(run.io, module);
    else run.io.out(moduleLine(module, run.io.color) + newPrimaryText(module));
  });
}

/** The state of a former primary does not show by itself that the swap has succeeded. */
function newPrimaryText({ name, pair, float }: ModuleStatus): string {
  if (float?.holder) return `${float.holder} now holds the addresses of ${name}\n`;
  const peer = pair?.peer.node;
  const hasMoved = peer !== undefined && pair?.record?.primary === peer;
  return hasMoved ? `${peer} is now the primary of ${name}\n` : '';
}

function failoverCommand(program: Command, run: Run): void {
  const failover = withNodes(
    program
      .command('failover')
      .description(
        'allow or prevent automatic takeovers of a mirror, on both of its servers unless -H names one',
      ),
  )
    .argument('<switch>', 'on or off')
    .argument('[module]', 'the module; optional if the server has only one')
    .option('-m, --module <module>', 'the same as the argument');
  act(run, failover, async (options: CommonOptions, word, argument) => {
    if (word !== 'on' && word !== 'off') {
      const values = { value: word ?? '', expected: 'on or off', command: 'failover' };
      throw new HoldfastError('HF-CLI-005', values);
    }
    const on = word === 'on';
    const client = run.io.connect();
    if (options.host === undefined) {
      const name = await chosenModule(client, 'failover', options.module ?? argument);
      await onBoth(run, options, client, name, (one) => one.failover(name, on));
      return;
    }
    await onNodes(
      run,
      options,
      async (one) =>
        one.failover(await chosenModule(one, 'failover', options.module ?? argument), on),
      (module) => failoverLine(module, run.io.color),
    );
  });
}

function failoverLine(module: ModuleStatus, color: boolean): string {
  const line = moduleLine({ ...module, why: [] }, color).trimEnd();
  return `${line}  failover ${module.pair?.failover === false ? 'off' : 'on'}\n`;
}

/**
 * Runs `call` on this server, where it must succeed, and on the other server of the mirror, which
 * may be down.
 */
async function onBoth(
  run: Run,
  options: CommonOptions,
  client: AgentClient,
  name: string,
  call: (client: AgentClient) => Promise<ModuleStatus>,
): Promise<void> {
  const { io } = run;
  const here = (await client.status()).node;
  const own = await call(client);
  const there = own.pair?.peer.node;
  if (there === undefined) {
    if (options.json === true) printJson(io, [{ node: here, result: own }]);
    else io.out(`${here}: ${failoverLine(own, io.color)}`);
    return;
  }
  const answer = await call(client.onNode(there)).then(
    (result) => ({ result, failure: null }),
    (cause: unknown) => ({ result: null, failure: { cause } }),
  );
  if (answer.failure !== null) run.exitCode = exitCodeOf(answer.failure.cause);
  if (options.json === true) {
    const other =
      answer.failure === null ? { result: answer.result } : jsonOf(answer.failure.cause);
    printJson(io, [
      { node: here, result: own },
      { node: there, ...other },
    ]);
    return;
  }
  io.out(`${here}: ${failoverLine(own, io.color)}`);
  if (answer.result !== null) io.out(`${there}: ${failoverLine(answer.result, io.color)}`);
  else {
    io.err(recordsOf(answer.failure.cause).map(errorLines).join(''));
    io.err(
      `${there} keeps its setting: run \`holdfast failover … -m ${name}\` again when it answers\n`,
    );
  }
}

function primforceCommand(program: Command, run: Run): void {
  const primforce = withModuleOnOneNode(
    program
      .command('primforce')
      .description(
        'make this server the primary of a mirror with its own copy; shows which data would be discarded, and asks for confirmation',
      ),
  ).option('-y, --yes', 'do not ask for confirmation');
  act(run, primforce, async (options: ForceOptions, argument) => {
    const { io } = run;
    const client = oneAgent(run, options, 'primforce');
    const name = await chosenModule(client, 'primforce', options.module ?? argument);
    const { node } = await client.status();
    const own = await client.module(name);
    const other = await otherOf(run, own, name);
    if (options.json !== true) io.err(lossText(node, own, other));
    if (options.yes !== true) {
      if (!io.canAsk || options.json === true) {
        throw new HoldfastError('HF-CLI-011', { command: `primforce ${name}` });
      }
      const answer = await io.ask('Continue? Type yes: ');
      if (answer.trim().toLowerCase() !== 'yes') throw new HoldfastError('HF-CLI-012');
    }
    const module = await client.prim(name, false, true);
    if (options.json === true) printJson(io, module);
    else io.out(moduleLine(module, io.color));
  });
}

/**
 * Returns the other server and its status of the mirror. The status is null if that server does not
 * answer.
 */
async function otherOf(run: Run, own: ModuleStatus, name: string): Promise<Other | null> {
  const node = own.pair?.peer.node ?? own.replica?.peer;
  if (node === undefined || node === '') return null;
  // The other server may be down, which is often the very reason for this command.
  const status = await run.io
    .connect()
    .onNode(node)
    .module(name)
    .catch(() => null);
  return { node, status };
}
