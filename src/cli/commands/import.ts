/** import keepalived: writes modules from the configuration of another product, and starts nothing. */
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { ManyErrors } from '../../cluster/modules/all-or-none.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { clusterFile, element } from '../../config/xml-writer.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import type { Finding } from '../../float/keepalived/ledger.ts';
import { importKeepalived, type Origin, type Source } from '../../float/keepalived/merge.ts';
import { type Machine, shellWord } from '../../float/keepalived/scripts.ts';
import { floatFiles, type ModuleFiles, partitionNote, userconfig } from '../../float/module.ts';
import { localAccounts } from '../../system/accounts.ts';
import { errorLines, exitCodes, warningLines } from '../exit.ts';
import { cannotWrite } from '../files.ts';
import { plural } from '../format.ts';
import type { Io } from '../io.ts';
import { act, type CommonOptions, printJson, type Run, tellFailure, withJson } from '../run.ts';
import { ownInterfaces } from '../../system/own-interfaces.ts';

interface ImportOptions extends CommonOptions {
  readonly output?: string;
  readonly replace?: boolean;
  readonly dryRun?: boolean;
}

interface Written {
  readonly name: string;
  readonly folder: string;
  readonly servers: readonly string[];
  readonly files: ModuleFiles;
  readonly errors: readonly ErrorRecord[];
  readonly warnings: readonly ErrorRecord[];
}

export function importCommands(program: Command, run: Run): void {
  const parent = program
    .command('import')
    .description("write modules from another product's configuration");
  const command = withJson(parent.command('keepalived'))
    .description(
      'write a module for each VRRP instance or sync group, try its checks on each server, and report what is left to do; starts nothing',
    )
    .argument(
      '<files...>',
      "each server's keepalived.conf as SERVER=FILE; a bare FILE is that of this server",
    )
    .option(
      '-o, --output <directory>',
      'where to write the modules (default: the current directory)',
    )
    .option('--replace', 'overwrite the files of an earlier import')
    .option('--dry-run', 'print the modules instead of writing them');
  act(run, command, (options: ImportOptions) => importFiles(run, options, command.args));
}

async function importFiles(
  run: Run,
  options: ImportOptions,
  args: readonly string[],
): Promise<void> {
  const { io } = run;
  const { parseModuleConfig, readClusterConfig } = await import('../../config/index.ts');
  const own = readClusterConfig(io.paths.clusterXml).config;
  const sources = await sourcesOf(io, args, own);
  const cluster = own ?? (await standIn(sources));
  const imported = importKeepalived(sources, thisMachine());
  const modules = imported.modules.map(({ name, float }): Written => {
    const folder = join(options.output ?? '.', name);
    const files = floatFiles(
      float,
      'Imported from keepalived. Install the same module on each of its servers.',
    );
    const file = join(folder, userconfig);
    const { errors, warnings } = parseModuleConfig(files[userconfig], { name, cluster, file });
    const servers = float.priorities.map(([server]) => server);
    return {
      name,
      folder,
      servers,
      files,
      errors: recordsOf(errors),
      warnings: recordsOf(warnings),
    };
  });
  const changed = await write(modules, options);
  const { tried, tasks } = await tryModules(io, own, modules, imported.origins ?? []);
  const findings = [...imported.findings, ...tasks];
  const isValid = modules.every(({ errors }) => errors.length === 0);
  const complete =
    isValid && modules.length > 0 && findings.every(({ outcome }) => outcome !== 'open');
  if (options.json === true) printJson(io, { changed, complete, tried, modules, findings });
  else tell(io, modules, findings, { isDry: options.dryRun === true, tried });
  if (!isValid) run.exitCode = exitCodes.badConfig;
  if (modules.length === 0) tellFailure(run, options, new HoldfastError('HF-IMPORT-003'));
}

async function tryModules(
  io: Io,
  cluster: ClusterConfig | null,
  modules: readonly Written[],
  origins: readonly Origin[],
): Promise<{ readonly tried: boolean; readonly tasks: readonly Finding[] }> {
  const { readHere, tryOnServers } = await import('../../float/keepalived/trial.ts');
  if (cluster === null) return { tried: false, tasks: readHere(origins) };
  const valid = modules.filter(({ errors }) => errors.length === 0);
  const tasks: Finding[] = [];
  let tried = valid.length > 0 && valid.length === modules.length;
  for (const { name, files, servers } of valid) {
    const result = await tryOnServers(
      io.connect(),
      { name, xml: files[userconfig] },
      origins.filter(({ module }) => module === name),
      servers.length > 1 ? servers : cluster.nodes.map((node) => node.name),
    );
    tasks.push(...result.findings);
    tried &&= result.tried;
  }
  return { tried, tasks };
}

const recordsOf = (errors: readonly HoldfastError[]) => errors.map((one) => one.toRecord());

async function sourcesOf(
  io: Io,
  args: readonly string[],
  cluster: ClusterConfig | null,
): Promise<readonly Source[]> {
  const sources: Source[] = [];
  for (const arg of args) {
    const [, named, file = arg] =
      (existsSync(arg) ? null : /^([a-z\d][\w.-]{0,62})=(.+)$/i.exec(arg)) ?? [];
    const typed = named ?? (await ownName(io));
    const isMeant = (name: string): boolean => name.toLowerCase() === typed.toLowerCase();
    const server = cluster === null ? typed : cluster.nodes.map(({ name }) => name).find(isMeant);
    if (server === undefined) throw new HoldfastError('HF-API-007', { node: typed });
    if (sources.some((one) => isMeant(one.server)))
      throw new HoldfastError('HF-IMPORT-004', { server });
    sources.push({ server, file });
  }
  return sources;
}

function ownName(io: Io): Promise<string> {
  return io
    .connect()
    .clusterStatus()
    .then(
      ({ node }) => node,
      () => hostname().replace(/\..*/, ''),
    );
}

/** Returns a cluster against which modules can be checked before the real one exists. */
async function standIn(sources: readonly Source[]): Promise<ClusterConfig> {
  const { parseClusterConfig } = await import('../../config/index.ts');
  const nodes = sources.map(({ server }, at) =>
    element('node', { name: server, addr: `100::${at + 1}` }),
  );
  const { config, errors } = parseClusterConfig(
    clusterFile(element('lans', {}, element('lan', { name: 'default' }, ...nodes))),
  );
  if (config === null) throw new ManyErrors(recordsOf(errors));
  return config;
}

function thisMachine(): Machine {
  return {
    // keepalived uses this account if it exists, and scripts must not gain rights by an import.
    user: localAccounts('user').find(({ name }) => name === 'keepalived_script')?.name ?? 'root',
    addresses: Object.values(ownInterfaces())
      .flatMap((own) => own ?? [])
      .map(({ address, cidr }) => ({ addr: address, prefix: Number(cidr?.split('/')[1] ?? 128) })),
  };
}

/** Returns whether any file is new or different. Throws HF-IMPORT-005 before it writes anything. */
async function write(
  modules: readonly Written[],
  { replace, dryRun }: ImportOptions,
): Promise<boolean> {
  const due: { file: string; text: string; mode: number }[] = [];
  for (const { folder, files } of modules) {
    for (const [path, text] of Object.entries(files)) {
      const file = join(folder, path);
      if ((await readFile(file, 'utf8').catch(() => null)) === text) continue;
      if (existsSync(file) && !replace && !dryRun)
        throw new HoldfastError('HF-IMPORT-005', { file });
      due.push({ file, text, mode: path === userconfig ? 0o644 : 0o755 });
    }
  }
  for (const { file, text, mode } of dryRun ? [] : due) {
    await mkdir(dirname(file), { recursive: true }).catch(cannotWrite(file));
    await writeFile(file, text, { mode }).catch(cannotWrite(file));
  }
  return due.length > 0;
}

function tell(
  io: Io,
  modules: readonly Written[],
  findings: readonly Finding[],
  { isDry, tried }: { readonly isDry: boolean; readonly tried: boolean },
): void {
  for (const { folder, files } of isDry ? modules : []) {
    for (const [path, text] of Object.entries(files)) io.out(`${join(folder, path)}:\n${text}\n`);
  }
  for (const [wanted, title] of [
    ['unneeded', 'Not needed'],
    ['open', 'Left for you to do'],
  ]) {
    const lines = findings.filter(({ outcome }) => outcome === wanted).map(findingLine);
    if (lines.length > 0) io.out(`${title}:\n${lines.join('')}\n`);
  }
  for (const { errors, warnings } of modules)
    io.err([...errors.map(errorLines), ...warnings.map(warningLines)].join(''));
  if (modules.length === 0) return;
  const done = isDry ? 'nothing was written' : 'nothing was installed or started';
  io.out(
    `Everything else was translated into ${plural(modules.length, 'module')}; ${done}.\n${partitionNote}\n`,
  );
  io.out(
    tried
      ? 'Each server has examined its checks, scripts and devices.\n'
      : 'The checks were not tried on every server. Repeat the import in the running cluster before you stop keepalived.\n',
  );
  if (isDry) return;
  const hosts = ({ servers }: Written): string => (servers.length > 1 ? servers.join() : "'*'");
  const steps = [
    ...modules.map(
      (one) =>
        `holdfast module install ${shellWord(one.folder.replace(/^(?![./])/, './'))} -H ${hosts(one)}`,
    ),
    'systemctl disable --now keepalived    # on each server, the master last',
    ...modules.map((one) => `holdfast start ${one.name} -H ${hosts(one)}`),
  ];
  if (findings.some(({ outcome }) => outcome === 'open'))
    io.out('Keep keepalived running until you have dealt with what is left to do.\n');
  io.out(`\nNext:\n${steps.map((step) => `  ${step}\n`).join('')}`);
}

function findingLine({ file, line, lastLine, directive, text }: Finding): string {
  return `  ${file}:${line}${lastLine > line ? `-${lastLine}` : ''}: ${directive}: ${text}\n`;
}
