/** module install, copy, uninstall, package and list: manage archives and installed modules. */
import { existsSync, statSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { ManyErrors } from '../../cluster/modules/all-or-none.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { moduleDirs } from '../../module/name.ts';
import { packagedConfig, packageFolder, withConfig } from '../../module/package.ts';
import { firstSentence, templateFolder, templateNames } from '../../module/templates.ts';
import type { Paths } from '../../system/paths.ts';
import { moduleLine, stateCell, table } from '../format.ts';
import { cannotWrite, readBytes } from '../files.ts';
import {
  act,
  arrivalOption,
  chosenModule,
  type CommonOptions,
  oneAgent,
  onNodes,
  printJson,
  type Run,
  timingOption,
  withModule,
  withModuleOnOneNode,
  withNodes,
} from '../run.ts';
import type { Source } from '../module-setup.ts';
import { isServing, onAllOrNone } from '../together.ts';
import { updateCommand } from './module-update.ts';

interface InstallOptions extends CommonOptions {
  readonly replace?: boolean;
  readonly force?: boolean;
  readonly arrival?: string;
  readonly timing?: string;
  readonly set?: readonly string[];
  readonly start?: boolean;
}

interface PackageOptions extends CommonOptions {
  readonly output?: string;
}

interface ListOptions extends CommonOptions {
  readonly templates?: boolean;
}

/** `errors` is empty if the configuration of the module is in force. */
type Installed = ModuleStatus & { readonly errors: readonly ErrorRecord[] };

/** Adds `module …`. */
export function moduleCommands(program: Command, run: Run): void {
  const module = program
    .command('module')
    .description('install, update, pack, list and remove modules');
  installCommand(module, run);
  updateCommand(module, run);
  copyCommand(module, run);
  packageCommand(module, run);
  const uninstall = withModule(
    module
      .command('uninstall')
      .alias('remove')
      .description('remove a stopped module, its state and its history'),
  );
  act(run, uninstall, async (options: CommonOptions, argument) => {
    await onNodes(
      run,
      options,
      async (client) => {
        const name = await chosenModule(client, 'module uninstall', options.module ?? argument);
        await client.uninstallModule(name);
        return { name, changed: true };
      },
      ({ name }) => `${name} is removed\n`,
    );
  });
  listCommand(module, run);
}

function installCommand(module: Command, run: Run): void {
  const command = withNodes(
    module
      .command('install')
      .description('install a .safe file, a directory with conf/ and bin/, or a ready-made module'),
  )
    .argument('<source>', 'the file, the directory, or the name of a ready-made module')
    .option('-m, --module <name>', 'the name for the module (default: the name of the file)')
    .option(
      '--set <macro=value>',
      'a value for a macro of the module; repeat the option for each macro',
      (word, before: readonly string[] | undefined) => [...(before ?? []), word],
    )
    .option(...arrivalOption)
    .addOption(timingOption())
    .option(
      '--start',
      'install it on all its servers, or those of -H, start it, and wait until it is ready',
    )
    .option('--replace', 'replace the installed module with that name')
    .option(
      '--force',
      'with -H and --replace: install it even if some of the servers do not answer',
    );
  act(run, command, async (options: InstallOptions, source = '') => {
    const name = options.module ?? basename(source).replace(/\.safe$/, '');
    const found = await timed(await sourceOf(name, source), options.timing);
    const { set = [], start = false, arrival } = options;
    if (set.length === 0 && !start && arrival === undefined)
      return install(run, options, name, found.archive);
    const { filledIn, setUp } = await import('../module-setup.ts');
    const [first = '*'] = options.host?.split(',') ?? [];
    const client = first === '*' ? run.io.connect() : run.io.connect().onNode(first.trim());
    const filled = await filledIn(client, found, set, arrival);
    return start ? setUp(run, options, filled) : install(run, options, name, filled.archive);
  });
}

async function timed(source: Source, profile: string | undefined): Promise<Source> {
  if (profile === undefined) return source;
  const { withTiming } = await import('../../config/timing-option.ts');
  const { name, archive } = source;
  const xml = withTiming(packagedConfig(name, archive), profile);
  return { ...source, archive: await withConfig(name, archive, xml) };
}

function copyCommand(module: Command, run: Run): void {
  const command = withModule(
    module
      .command('copy')
      .description('install a module of this server on the others, with its configuration'),
  )
    .option('--replace', 'replace the installed module with that name')
    .option('--force', 'with --replace: copy it even if some of the servers do not answer');
  act(run, command, async (options: InstallOptions, argument) => {
    const client = run.io.connect();
    const name = await chosenModule(client, 'module copy', options.module ?? argument);
    const archive = await client.packageModule(name);
    const host = options.host ?? (await otherNodes(client));
    await install(run, { ...options, host }, name, archive);
  });
}

/** Returns the names of the other servers for `-H`. Throws HF-CLI-020 if there are none. */
async function otherNodes(client: AgentClient): Promise<string> {
  const { node: own, nodes } = await client.clusterStatus();
  const others = nodes.map(({ node }) => node).filter((node) => node !== own);
  if (others.length === 0) throw new HoldfastError('HF-CLI-020', { node: own });
  return others.join(',');
}

/** Installs an archive on the servers that the options name. */
async function install(
  run: Run,
  options: InstallOptions,
  name: string,
  archive: Uint8Array,
): Promise<void> {
  const isReplaced = options.replace === true;
  const apply = async (client: AgentClient): Promise<Installed> => {
    const status = await client.installModule(name, archive, isReplaced);
    // Only a module without a valid configuration has no signature.
    const isOpen = status.signature === '';
    return { ...status, errors: isOpen ? (await client.reviewConfig(name, null)).errors : [] };
  };
  const show = (installed: Installed): string =>
    installed.signature === ''
      ? openSettings(installed, run.io.paths)
      : moduleLine(installed, run.io.color);
  if (!isReplaced) return onNodes(run, options, apply, show);
  const check = (client: AgentClient): Promise<AgentClient> => checkReplace(client, name, archive);
  const canTry = (client: AgentClient): Promise<boolean> => isServing(client, name);
  return onAllOrNone(run, options, { module: name, check, apply, canTry }, show);
}

/** Tells what is still to be set in a module that has just been installed. */
function openSettings({ name, errors }: Installed, paths: Paths): string {
  const lines = errors.map(({ line, message }) =>
    line === undefined ? `  ${message}\n` : `  line ${line}: ${message}\n`,
  );
  return `${name} is installed, and needs its settings before it can start:
${lines.join('')}next: edit ${moduleDirs(paths, name).userconfig}, then run \`holdfast config ${name}\`
`;
}

/** Throws if the module is running, and could not continue with the configuration in the archive. */
async function checkReplace(
  client: AgentClient,
  name: string,
  archive: Uint8Array,
): Promise<AgentClient> {
  const found = (await client.modules()).find((module) => module.name === name);
  const isStopped =
    found === undefined || (found.state === 'STOP' && found.readiness === 'NotReady');
  if (isStopped) return client;
  // An agent that knows no updates cannot replace the files of a running module either.
  if (found.updateAvailable === undefined) {
    throw new HoldfastError('HF-AGENT-006', { module: name, what: 'scripts' });
  }
  const { errors } = await client.reviewConfig(name, packagedConfig(name, archive));
  if (errors.length > 0) throw new ManyErrors(errors);
  return client;
}

/** Returns the archive of a file, a folder or a ready-made module. Throws HF-CLI-003, -007. */
async function sourceOf(name: string, source: string): Promise<Source> {
  const readyMade = templateFolder(basename(source));
  // Debian has a folder "postgresql" in /var/lib. There, the bare name means the ready-made module,
  // unless the folder is a module itself.
  const isNamed = !source.includes('/') && existsSync(readyMade) && !isModule(source);
  for (const place of isNamed ? [readyMade] : [source, readyMade]) {
    if (!existsSync(place)) continue;
    const isFolder = statSync(place).isDirectory();
    const archive = await (isFolder ? packageFolder(name, place) : readBytes(place));
    return { name, archive, template: place === readyMade ? basename(source) : null };
  }
  const known = (await templateNames()).join(', ');
  throw new HoldfastError('HF-CLI-007', { name: source, templates: known === '' ? 'none' : known });
}

const isModule = (place: string): boolean =>
  place.endsWith('.safe') || existsSync(join(place, 'conf/userconfig.xml'));

function packageCommand(module: Command, run: Run): void {
  const command = withModuleOnOneNode(
    module.command('package').description('write an installed module to a .safe file'),
  ).option('-o, --output <file>', 'the file to write (default: MODULE.safe)');
  act(run, command, async (options: PackageOptions, argument) => {
    const client = oneAgent(run, options, 'module package');
    const name = await chosenModule(client, 'module package', options.module ?? argument);
    const file = options.output ?? `${name}.safe`;
    const archive = await client.packageModule(name);
    await writeFile(file, archive).catch(cannotWrite(file));
    if (options.json === true) printJson(run.io, { module: name, file, bytes: archive.length });
    else run.io.out(`${file}: ${archive.length} bytes\n`);
  });
}

/**
 * Returns the first sentence of a ready-made module's description, or an empty string if it has
 * none.
 */
async function templateSummary(name: string): Promise<string> {
  const file = join(templateFolder(name), 'README.md');
  if (!existsSync(file)) return '';
  return firstSentence(await readFile(file, 'utf8'));
}

function listCommand(module: Command, run: Run): void {
  const command = withNodes(
    module.command('list').description('list the installed modules'),
  ).option('--templates', 'list the ready-made modules that come with Holdfast instead');
  act(run, command, async (options: ListOptions) => {
    if (options.templates === true) {
      const names = await templateNames();
      const list = await Promise.all(
        names.map(async (name) => ({ name, summary: await templateSummary(name) })),
      );
      if (options.json === true) printJson(run.io, list);
      else
        run.io.out(
          table(
            ['TEMPLATE', 'WHAT'],
            list.map((one) => [one.name, one.summary]),
            false,
          ),
        );
      return;
    }
    await onNodes(
      run,
      options,
      (client) => client.modules(),
      (modules) => {
        const rows = modules.map((one) => [
          one.name,
          one.mode,
          stateCell(one),
          one.signature.slice(0, 8),
        ]);
        if (rows.length === 0) return 'no module is installed\n';
        return table(['MODULE', 'MODE', 'STATE', 'CONFIGURATION'], rows, run.io.color);
      },
    );
  });
}
