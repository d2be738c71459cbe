/** watch and unwatch: from a service of this server to a light module that restarts it when it fails, and back. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { orderFor } from '../../cluster/modules/archive-deployment.ts';
import { requestDeployment, throwErrors } from '../../cluster/modules/deploy-request.ts';
import { bytesText } from '../../config/values.ts';
import { type GreetingProtocol, greetingPorts } from '../../config/model.ts';
import { nameOf, type ServicePort } from '../../core/checks/services.ts';
import { HoldfastError } from '../../errors.ts';
import type { ModuleStatus, RunningService } from '../../contract/agent.ts';
import { runningServices, withModules } from '../../machine/discovery.ts';
import { checkModuleName } from '../../module/name.ts';
import { listModules } from '../../module/package.ts';
import { chooseService } from '../../agent/watch/choose-service.ts';
import { removeOnly } from '../../agent/watch/remove.ts';
import { moduleLine, table } from '../format.ts';
import { designWatch } from '../../agent/watch/design.ts';
import { lackOfRight } from '../rights.ts';
import { act, type CommonOptions, printJson, type Run, withJson, withModule } from '../run.ts';
import { checkText, type HealthCheck, moduleName } from '../../agent/templates/service-module.ts';
import { prepareServer } from '../single-server.ts';

interface WatchOptions extends CommonOptions {
  readonly port?: readonly number[];
  readonly http?: string;
  readonly greeting?: GreetingProtocol;
  readonly dryRun?: boolean;
}

/** What `holdfast watch` has done, or would do, for one service. */
interface Watched {
  readonly unit: string;
  readonly module: string;
  readonly changed: boolean;
  readonly checks: readonly HealthCheck[];
  /** The userconfig.xml of a new module, or null. */
  readonly xml: string | null;
  readonly status: ModuleStatus | null;
}

/** It has an archive unless the module exists. */
type Planned = Watched & { readonly archive?: Uint8Array };

type Service = RunningService & { readonly unit: string };

const protocols = Object.keys(greetingPorts) as readonly GreetingProtocol[];

export function watchCommands(program: Command, run: Run): void {
  watchCommand(program, run);
  const unwatch = withModule(
    program
      .command('unwatch')
      .description('remove a module that `watch` has made; its application keeps running'),
  );
  act(run, unwatch, async (options: CommonOptions, argument) => {
    const client = run.io.connect();
    const name = await moduleFor(client, options.module ?? argument ?? '');
    await removeOnly(client, run.io.paths, name);
    if (options.json === true) printJson(run.io, { name });
    else
      run.io.out(`${name} is removed; its application was not stopped, and nothing watches it\n`);
  });
}

function watchCommand(program: Command, run: Run): void {
  const command = withJson(
    program
      .command('watch')
      .description(
        'watch services of this server, and restart them when they fail; without a name, list what runs here',
      ),
  )
    .argument('[services...]', 'systemd units, such as nginx, or the names of their processes')
    .option('-m, --module <name>', 'a name for the new module (default: that of the unit)')
    .option('--port <ports>', 'check only these TCP ports, separated by commas', portsOption)
    .option('--http <path>', 'check the ports with an HTTP request for this path')
    .addOption(
      new Option('--greeting <protocol>', 'check the ports with the greeting of this protocol')
        .choices(protocols)
        .argParser(greetingOption),
    )
    .option('--dry-run', 'only print what would be installed');
  act(run, command, async (options: WatchOptions, ...args) => {
    const names = (args[0] ?? []) as unknown as readonly string[];
    if (names.length === 0) await list(run, options);
    else await watch(run, options, names);
  });
}

function greetingOption(text: string): GreetingProtocol {
  const found = protocols.find((one) => one === text.trim().toLowerCase());
  if (found !== undefined) return found;
  throw new InvalidArgumentError(`Allowed choices are ${protocols.join(', ')}.`);
}

function portsOption(text: string): readonly number[] {
  const ports = text.split(/[\s,;]+/).filter((part) => part !== '');
  const numbers = ports.map((part) => (/^\d{1,5}$/.test(part) ? Number(part) : 0));
  if (numbers.length > 0 && numbers.every((port) => port > 0 && port < 65_536)) return numbers;
  throw new InvalidArgumentError('Write port numbers, for example --port 80,443');
}

/** Asks the agent, or reads /proc itself as long as there is none. */
async function servicesHere(run: Run): Promise<readonly RunningService[]> {
  try {
    return await run.io.connect().processes();
  } catch (error) {
    const refusal = lackOfRight(error, run.io.paths);
    if (refusal !== null) throw refusal;
    if (!(error instanceof HoldfastError) || error.code !== 'HF-API-010') throw error;
    return withModules(await runningServices(), []);
  }
}

async function list(run: Run, options: WatchOptions): Promise<void> {
  const services = await servicesHere(run);
  if (options.json === true) {
    printJson(run.io, services);
    return;
  }
  const rows = services.map((one) => [
    nameOf(one),
    portsText(one.ports),
    bytesText(one.memoryBytes),
    one.module ?? (one.unit === null ? 'no, it is not a systemd service' : 'no'),
    one.description,
  ]);
  const head = ['SERVICE', 'PORTS', 'MEMORY', 'WATCHED BY', 'DESCRIPTION'];
  run.io.out(
    rows.length === 0
      ? 'no service runs on this server\n'
      : `${table(head, rows, false)}\n\`holdfast watch SERVICE\` restarts a service when it fails\n`,
  );
}

/** Returns `80, 443, 53/udp`; a port that only this server itself can reach is in brackets. */
function portsText(ports: readonly ServicePort[]): string {
  return ports
    .map(({ protocol, port, addrs }) => {
      const text = protocol === 'udp' ? `${port}/udp` : String(port);
      return addrs.every((addr) => addr === '::1' || addr.startsWith('127.')) ? `(${text})` : text;
    })
    .join(', ');
}

async function watch(run: Run, options: WatchOptions, names: readonly string[]): Promise<void> {
  const { io } = run;
  if (options.module !== undefined) checkModuleName(options.module);
  if (names.length > 1) refuseForSeveral(options);
  const services = await servicesHere(run);
  const modules = await io
    .connect()
    .modules()
    .catch(() => []);
  const stopped: Watched[] = [];
  const chosen = new Map<string, Service>();
  for (const name of names) {
    const known = stoppedModule(modules, services, name);
    if (known !== null) stopped.push(known);
    else {
      const service = chooseService(services, name);
      chosen.set(service.unit, service);
    }
  }
  const isDry = options.dryRun === true;
  // Everything that can be refused comes before the first change.
  const taken = [...(await listModules(io.paths).catch(() => []))];
  const plans: Planned[] = [...stopped];
  for (const service of chosen.values()) plans.push(await plan(service, options, taken));
  const prepared = isDry ? [] : await prepareServer(io);
  if (options.json !== true) for (const text of prepared) io.out(`${text}\n`);
  const results: Watched[] = [];
  for (const { archive, ...one } of plans) {
    if (options.json !== true && one.xml !== null) io.out(`${one.xml}\n`);
    const result = isDry ? one : await install(io, one, archive);
    if (options.json !== true) io.out(resultText(result, isDry, io.color));
    results.push(result);
  }
  if (options.json === true) printJson(io, { prepared, services: results });
}

/** Returns the module of a service that does not run because its module is stopped, or null. */
function stoppedModule(
  modules: readonly ModuleStatus[],
  services: readonly RunningService[],
  given: string,
): Watched | null {
  const name = moduleName(given.trim().toLowerCase(), []);
  const module = modules.find((one) => one.name.toLowerCase() === name);
  if (module === undefined || module.state !== 'STOP') return null;
  if (services.some((one) => nameOf(one).toLowerCase() === name)) return null;
  return { unit: name, module: module.name, changed: false, checks: [], xml: null, status: null };
}

function refuseForSeveral({ module, port, http, greeting }: WatchOptions): void {
  const given = Object.entries({ module, port, http, greeting }).find(([, value]) => value);
  if (given === undefined) return;
  const values = {
    value: `--${given[0]}`,
    expected: 'an option for several services at once',
    command: 'watch',
  };
  throw new HoldfastError('HF-CLI-005', values);
}

async function plan(service: Service, options: WatchOptions, taken: string[]): Promise<Planned> {
  const { unit, module } = service;
  if (module !== null) {
    return { unit, module, changed: false, checks: [], xml: null, status: null };
  }
  const { port: ports = null, http = null, greeting = null } = options;
  const design = await designWatch(service, { ports, http, greeting });
  if (options.module !== undefined && taken.includes(options.module)) {
    const expected = 'a name that no module has';
    throw new HoldfastError('HF-CLI-005', { value: options.module, expected, command: 'watch' });
  }
  const name = options.module ?? moduleName(unit, taken);
  taken.push(name);
  return { unit, module: name, changed: true, ...design, status: null };
}

async function install(io: Run['io'], planned: Watched, archive?: Uint8Array): Promise<Watched> {
  const client = io.connect();
  const { module } = planned;
  if (archive === undefined) return { ...planned, status: await client.module(module) };
  const order = orderFor(archive, [(await client.status()).node], 'watch');
  throwErrors((await requestDeployment(client, module, order, io.paths)).errors);
  return { ...planned, status: await client.module(module) };
}

function resultText(
  { unit, module, changed, checks, status }: Watched,
  isDry: boolean,
  color: boolean,
) {
  const what = [unit, ...checks.map(checkText)].join(', ');
  if (isDry) {
    return changed
      ? `the module ${module} would watch ${what}; nothing was changed\n`
      : `${unit} is watched already, by the module ${module}\n`;
  }
  const line = status === null ? '' : moduleLine(status, color);
  if (!changed) {
    const start = status?.state === 'STOP' ? `; \`holdfast start ${module}\` starts it` : '';
    return `${line}${unit} is watched already, by the module ${module}: nothing was changed${start}\n`;
  }
  const next = [
    [`holdfast status ${module} --detail`, 'shows the checks'],
    [`holdfast maintenance on ${module} --for 1h`, 'before you work on it'],
    [`holdfast unwatch ${module}`, `ends this; ${unit} keeps running`],
  ];
  const width = Math.max(...next.map(([command = '']) => command.length));
  const lines = next.map(([command = '', use]) => `  ${command.padEnd(width)}  ${use}\n`);
  return `${line}watched: ${what}\n${lines.join('')}`;
}

/** Accepts the name of a module, or that of the service that it watches. */
async function moduleFor(client: AgentClient, given: string): Promise<string> {
  const modules = await client.modules();
  if (modules.some(({ name }) => name === given)) return given;
  const [only] = modules;
  if (given === '' && only !== undefined && modules.length === 1) return only.name;
  if (given === '') {
    const names = modules.map(({ name }) => name).join(', ');
    throw new HoldfastError('HF-CLI-001', { modules: names, command: 'unwatch' });
  }
  const { module } = chooseService(await client.processes(), given);
  if (module === null)
    throw new HoldfastError('HF-AGENT-003', { module: given, node: 'this server' });
  return module;
}
