/** farm drain, undrain and power: change the share of each server. */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import type { DrainedModule, DrainResult, ModuleStatus } from '../../contract/agent.ts';
import { exitCodes } from '../exit.ts';
import { duration, moduleLine } from '../format.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  onNodes,
  type Run,
  wholeNumber,
  withNodes,
} from '../run.ts';

interface PowerOptions extends CommonOptions {
  readonly group?: string;
}

/** The interval at which a waiting drain reports how many connections are left. */
const tellSeconds = 10;
/**
 * The second of the first report. Before that, the connections are not counted yet, and the server
 * still holds all of its buckets.
 */
const firstSecond = 3;
/** The greatest power, limited because bucket shares are computed in whole numbers. */
const maxPower = 2 ** 24;

/** Adds `farm …`. */
export function farmCommands(program: Command, run: Run): void {
  const farm = program
    .command('farm')
    .description('change how the servers of a farm share its clients');
  drainCommand(farm, run, true);
  drainCommand(farm, run, false);
  powerCommand(farm, run);
}

function drainCommand(farm: Command, run: Run, on: boolean): void {
  const verb = on ? 'drain' : 'undrain';
  const summary = on
    ? 'move the clients of a node to the others, and wait until its connections have ended'
    : 'let a drained node serve again';
  const command = withNodes(farm.command(verb).description(summary))
    .argument('<node>', 'the node')
    .option('-m, --module <module>', 'the module (default: all running farms)');
  act(run, command, async (options: CommonOptions, node = '') => {
    const started = run.io.nowMs();
    await onNodes(
      run,
      options,
      async (client) => {
        const names = await farmsOf(client, verb, options.module);
        const order = async (name: string): Promise<DrainedModule> => {
          const drained = client.drain(name, node, on);
          if (!on || options.json === true) return drained;
          return tellWaiting(run, () => client.onNode(node).module(name), node, drained);
        };
        const modules = await Promise.all(names.map(order));
        if (modules.some(({ drain }) => (drain?.left ?? 0) > 0)) run.exitCode = exitCodes.busy;
        const [only] = modules;
        return modules.length === 1 && only !== undefined ? only : modules;
      },
      (answer) => {
        const took = duration(run.io.nowMs() - started);
        const modules = 'name' in answer ? [answer] : answer;
        const lines = modules.map((module) => {
          const back = module.readiness === 'Ready' ? 'serves again' : 'is no longer drained';
          const what = on ? drainText(module.drain) : back;
          return `${node} ${what} (${took})\n${moduleLine(module, run.io.color)}`;
        });
        return lines.join('');
      },
    );
  });
}

/** Reports on stderr what a slow drain is waiting for, and again whenever that has changed. */
async function tellWaiting<T>(
  run: Run,
  look: () => Promise<ModuleStatus>,
  node: string,
  order: Promise<T>,
): Promise<T> {
  let seconds = 0;
  let told = 0;
  const tell = async (): Promise<void> => {
    if (++seconds % tellSeconds !== firstSecond) return;
    // A failed status request says nothing about the drain.
    const status = await look().catch(() => null);
    const left = (status?.farm?.groups ?? []).reduce((sum, { holding }) => sum + holding, 0);
    if (left === told || left === 0) return;
    told = left;
    const module = status?.name ?? '';
    run.io.err(
      `${module}: waiting for ${connections(left)} on ${node} to end, for drain_timeout at most\n`,
    );
  };
  const timer = setInterval(() => void tell(), 1000);
  try {
    return await order;
  } finally {
    clearInterval(timer);
  }
}

/** Returns the given module, or all running farms if none is given. Throws HF-CLI-001, -002. */
async function farmsOf(
  client: AgentClient,
  verb: string,
  given: string | undefined,
): Promise<readonly string[]> {
  if (given !== undefined) return [given];
  const running = (await client.modules()).filter((module) => module.farm !== null);
  return running.length > 0
    ? running.map((module) => module.name)
    : [await chosenModule(client, `farm ${verb}`, given)];
}

/** `left` is the number of buckets that still have connections. */
function connections(left: number): string {
  return `connections of ${left === 1 ? 'one client' : `${left} clients`} or more`;
}

function drainText(drain: DrainResult | undefined): string {
  const clients = connections(drain?.left ?? 0);
  switch (drain?.outcome) {
    case 'timeout':
      return `still has ${clients}, but drain_timeout has passed: they are cut`;
    case 'undone':
      return 'serves again, because another command undid the drain';
    default:
      return 'is drained';
  }
}

function powerCommand(farm: Command, run: Run): void {
  const command = withNodes(
    farm
      .command('power')
      .description('set the weight of a node until the module stops; 0 moves its clients away'),
  )
    .argument('<node>', 'the node')
    .argument('<power>', `0 to ${maxPower}`)
    .option('-m, --module <module>', 'the module; optional if there is only one')
    .option('-g, --group <group>', 'change it only in this group of <loadbalancing_list>');
  act(run, command, async (options: PowerOptions, node = '', value = '') => {
    const power = wholeNumber('farm power', value, 0, maxPower);
    await onNodes(
      run,
      options,
      async (client) => {
        const module = await chosenModule(client, 'farm power', options.module);
        return client.power(module, node, options.group ?? null, power);
      },
      (module) => `${node} has power ${power}\n${moduleLine(module, run.io.color)}`,
    );
  });
}
