/** Defines which parts of the source code may import which others. */
import { posix } from 'node:path';
import { type Finding, numbered, type Source } from './source.ts';

const leafs = ['errors', 'messages', 'system'];
const engines = ['native', 'config', 'contract', ...leafs];
const workers = ['arbiter', 'module', 'presets', 'checkers', 'alerts', 'dns', 'provider'];
const belowMachine = ['core', 'module', 'checkers', ...engines];
const belowAgent = ['core', 'machine', 'sync', 'backup', ...engines, ...workers];
const belowApi = ['cluster', 'client', 'agent', ...belowAgent];

/**
 * Maps each part of src/ to the other parts that it may import. A part is a folder, or a top-level
 * file such as errors.ts; errors.ts and errors/ are one part. A part that is not listed (agent.ts)
 * is a program: it may import everything but compat, and no file may import it.
 */
export const directions: Readonly<Record<string, readonly string[]>> = {
  core: ['messages'],
  messages: ['errors'],
  sim: ['core', 'messages'],
  errors: [],
  system: ['core', 'errors'],
  config: ['core', ...leafs],
  contract: ['core', 'config', ...leafs],
  native: leafs,
  module: engines,
  presets: ['module', ...engines],
  arbiter: ['core', 'config', ...leafs],
  checkers: ['core', 'module', ...engines],
  alerts: ['config', 'contract', ...leafs],
  dns: ['config', ...leafs],
  provider: ['config', ...leafs],
  machine: belowMachine,
  sync: ['machine', 'module', ...engines],
  backup: ['core', 'sync', 'machine', 'module', ...engines],
  client: ['config', 'contract', ...leafs],
  agent: belowAgent,
  cluster: belowApi,
  doctor: belowApi,
  trace: belowApi,
  guest: belowApi,
  protect: ['doctor', 'guest', ...belowApi],
  operations: ['protect', ...belowApi],
  api: ['doctor', 'guest', 'trace', 'protect', 'operations', ...belowApi],
  console: ['api', 'cluster', 'client', 'contract', ...leafs],
  lab: ['api', ...belowApi],
  library: ['lab', 'client', ...engines],
  float: belowApi,
  cli: ['float', 'operations', 'protect', 'doctor', 'trace', 'lab', 'api', ...belowApi],
  demo: ['sim', 'lab', 'api', ...belowApi],
  web: ['api', 'agent', 'client', 'config', 'contract', 'core', 'errors', 'messages'],
  compat: ['cli', 'float', 'protect', 'doctor', 'sim', 'lab', 'api', ...belowApi],
};

/**
 * The layers of src/agent from the bottom to the top, each with its folders and top-level files.
 * These may import from their own layer and from lower ones, but never in a cycle.
 */
const agentLayers = Object.entries({
  base: [
    'journal',
    'alerts',
    'state',
    'policy',
    'templates',
    'operation-table',
    'state-waiter',
    'lock',
  ],
  network: ['peers', 'network', 'connections', 'switch-port', 'tunnel'],
  modules: [
    'farm',
    'app',
    'hosted-module',
    'installed',
    'provider',
    'mirror',
    'float',
    'light',
    'module',
  ],
  server: [
    'heartbeats',
    'membership',
    'upkeep',
    'node-parts',
    'evacuation',
    'reboot',
    'pending-starts',
    'lifecycle',
  ],
  services: [
    'dependencies',
    'observation',
    'path',
    'route',
    'inspection',
    'drill',
    'protection',
    'offers',
    'history',
    'metrics',
    'observers',
    'watch',
    'console-process',
  ],
  control: ['configuration', 'check-ports', 'runners', 'node', 'upgrade', 'planned'],
});

/**
 * Names that would make a state machine of core impure, because they depend on time, chance or the
 * environment.
 */
const impure =
  /\b(?:Date\b|Math\.random|performance\b|process\b|setTimeout|setInterval|setImmediate|queueMicrotask|console\b|fetch\(|crypto\b)/;

const importForm = /\b(?:from|import)\s*\(?\s*'([^']+)'/g;

/** Returns the part of src/ to which a path belongs. */
function partOf(path: string): string {
  const [first = ''] = path.replace(/^src\//, '').split('/');
  return first === 'errors.ts' ? 'errors' : first;
}

/** Returns the folder or top-level file of src/agent to which a path belongs, if there is one. */
const agentFolderOf = (path: string): string | undefined => /^src\/agent\/([^/.]+)/.exec(path)?.[1];

/** Returns the position of its layer, or -1 if it has none. */
const layerOf = (folder: string): number =>
  agentLayers.findIndex(([, folders]) => folders.includes(folder));

/** Returns all imports of a source file with their lines, including type-only and dynamic ones. */
export function importsOf(source: Source): { readonly line: number; readonly target: string }[] {
  const found: { line: number; target: string }[] = [];
  for (const match of withoutComments(source.text).matchAll(importForm)) {
    const line = source.text.slice(0, match.index).split('\n').length;
    found.push({ line, target: match[1] ?? '' });
  }
  return found;
}

/** Replaces comments with blanks, so that lines and positions do not change. */
export function withoutComments(text: string): string {
  const blank = (comment: string): string => comment.replace(/[^\n]/g, ' ');
  return text.replace(/\/\*[^]*?\*\//g, blank).replace(/(^|\s)\/\/.*$/gm, blank);
}

/** Returns the imports in files of src/ that break the rules above. */
export function wrongImports(files: readonly Source[]): Finding[] {
  const findings: Finding[] = [];
  for (const source of files) {
    const own = partOf(source.path);
    for (const { line, target } of importsOf(source)) {
      const problem = problemOf(source.path, own, target);
      if (problem !== null) findings.push(`${source.path}:${line}: ${problem}`);
    }
  }
  return findings;
}

function problemOf(path: string, own: string, target: string): string | null {
  const allowed = directions[own];
  if (!target.startsWith('.')) {
    const pure = own === 'core' || own === 'sim';
    return pure ? `${own} imports nothing but core, not ${target}` : null;
  }
  const resolved = posix.join(posix.dirname(path), target);
  if (own === 'web' && resolved.startsWith('presets/')) return null;
  if (!resolved.startsWith('src/')) return `${target} is outside src/`;
  const other = partOf(resolved);
  if (directions[other] === undefined) return `nobody imports the program ${resolved}`;
  if (other === 'compat' && own !== other) return `only former paths lead to ${resolved}`;
  if (own === 'agent' && other === own) return problemInAgent(path, resolved);
  if (allowed === undefined || other === own || allowed.includes(other)) return null;
  return `${own} must not import ${other} (${target})`;
}

function problemInAgent(path: string, target: string): string | null {
  const [own = '', other = ''] = [path, target].map(agentFolderOf);
  const unknown = [own, other].find((folder) => layerOf(folder) < 0);
  if (unknown !== undefined) return `agent/${unknown} is in none of the agent's layers`;
  if (layerOf(other) <= layerOf(own)) return null;
  const [lower, higher] = [own, other].map((folder) => agentLayers[layerOf(folder)]?.[0]);
  return `agent/${own} (${lower}) must not import agent/${other} (${higher})`;
}

/** Returns the imports that lead from a folder of the agent back to it, through whichever files. */
export function agentCycles(files: readonly Source[]): Finding[] {
  const edges = files.flatMap((source) =>
    importsOf(source).flatMap(({ line, target }) => {
      const resolved = target.startsWith('.') ? posix.join(posix.dirname(source.path), target) : '';
      const [from, to] = [source.path, resolved].map(agentFolderOf);
      return from && to && from !== to ? { from, to, place: `${source.path}:${line}` } : [];
    }),
  );
  const graph = new Map<string, string[]>();
  for (const { from, to } of edges) graph.set(from, [...(graph.get(from) ?? []), to]);
  return edges
    .filter(({ from, to }) => leadsTo(graph, to, from))
    .map(({ from, to, place }) => `${place}: agent/${to} leads back to agent/${from}`);
}

function leadsTo(graph: ReadonlyMap<string, readonly string[]>, from: string, to: string): boolean {
  const reached = new Set([from]);
  for (const name of reached) for (const target of graph.get(name) ?? []) reached.add(target);
  return reached.has(to);
}

/**
 * Returns everything that a file loads when it starts, including packages, but excluding types and
 * dynamic imports.
 */
function loads({ path, text }: Source): string[] {
  const imports = withoutComments(text).matchAll(/^(?:import|export) (?!type )[^;]*?'([^']+)';$/gm);
  return Array.from(imports, ([, target = '']) =>
    target.startsWith('.') ? posix.join(posix.dirname(path), target) : target,
  );
}

/** Returns everything that a program loads when it starts. */
export function loadedBy(program: string, files: readonly Source[]): ReadonlySet<string> {
  const sources = new Map(files.map((source) => [source.path, source]));
  const loaded = new Set([program]);
  // Iterating over a set includes the elements that are added meanwhile.
  for (const path of loaded) {
    const source = sources.get(path);
    if (source !== undefined) for (const target of loads(source)) loaded.add(target);
  }
  return loaded;
}

/**
 * Returns files that load each other. What one of them finds in the other depends on which was
 * loaded first.
 */
export function circles(files: readonly Source[]): Finding[] {
  const open = new Map(files.map((source) => [source.path, new Set(loads(source))]));
  // A file that loads none of the remaining files is not part of a circle.
  for (let before = Infinity; open.size < before;) {
    before = open.size;
    for (const [path, targets] of open) {
      if (![...targets].some((target) => open.has(target))) open.delete(path);
    }
  }
  const inCircle = (path: string): boolean => {
    const reached = new Set(open.get(path));
    for (const other of reached) for (const target of open.get(other) ?? []) reached.add(target);
    return reached.has(path);
  };
  return [...open.keys()].filter(inCircle).map((path) => `${path}: loads itself by a circle`);
}

/** Returns the imports from another folder that lead back to the importing file. Imports of every kind count. */
export function cyclesAcrossFolders(files: readonly Source[]): Finding[] {
  const targetsOf = (source: Source): string[] =>
    importsOf(source).map(({ target }) => posix.join(posix.dirname(source.path), target));
  const graph = new Map(files.map((source) => [source.path, targetsOf(source)]));
  return [...graph].flatMap(([path, targets]) =>
    targets
      .filter(
        (target) => posix.dirname(target) !== posix.dirname(path) && leadsTo(graph, target, path),
      )
      .map((target) => `${path}: its import of ${target} leads back to it`),
  );
}

/** Returns the places in src/core that depend on time, chance or the environment. */
export function impurities(files: readonly Source[]): Finding[] {
  const findings: Finding[] = [];
  for (const { path, text } of files) {
    for (const [line, code] of numbered(withoutComments(text))) {
      const found = impure.exec(code.replace(/'[^']*'|`[^`]*`/g, ''));
      if (found !== null) findings.push(`${path}:${line}: core must not use ${found[0]}`);
    }
  }
  return findings;
}

/**
 * The folders of native/replica from top to bottom. A file may include files of its own folder and
 * of lower ones.
 */
const replicaFolders = [
  'worker',
  'send',
  'receive',
  'apply',
  'view',
  'resync',
  'serve',
  'files',
  'state',
  'wire',
] as const;

/** Returns the position of a path of native/replica in that order, or -1 if it has none. */
const levelOf = (path: string): number =>
  replicaFolders.findIndex((folder) => path.startsWith(`native/replica/${folder}/`));

/**
 * Returns forbidden includes of the native engines. Only addon.cc may include napi.h, engines may
 * share only common/, and includes in native/replica must not point upwards. The tests in
 * native/test may include everything.
 */
export function wrongIncludes(files: readonly Source[]): Finding[] {
  const findings: Finding[] = [];
  for (const { path, text } of files) {
    const [, engine = ''] = path.split('/');
    if (engine === 'test') continue;
    if (engine === 'replica' && levelOf(path) < 0)
      findings.push(`${path}: is in none of its folders`);
    for (const [line, code] of numbered(withoutComments(text))) {
      const include = /^\s*#\s*include\s+(<|")([^>"]+)[>"]/.exec(code);
      if (include === null) continue;
      const [, form, target = ''] = include;
      if (/(^|\/)(napi|node_api|node|v8|uv)\.h$/.test(target) && !path.endsWith('/addon.cc')) {
        findings.push(`${path}:${line}: only addon.cc includes ${target}`);
      }
      const isNear = form === '"' && (target.startsWith('.') || !target.includes('/'));
      const included = posix.join(isNear ? posix.dirname(path) : 'native', target);
      const other = included.split('/')[1] ?? '';
      const isOurs = form === '"';
      if (isOurs && other !== engine && other !== 'common') {
        findings.push(`${path}:${line}: ${engine} must not include ${target}`);
      } else if (isOurs && other === 'replica' && levelOf(included) < levelOf(path)) {
        findings.push(`${path}:${line}: ${target} is above it, or in no folder`);
      }
    }
  }
  return findings;
}
