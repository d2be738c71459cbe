/**
 * Finds out what on this server would endanger a module after a failure. Whatever touches the replicated directories
 * runs in other processes, which are killed as soon as the module changes its phase, so that they keep no mount busy.
 */
import { createHmac } from 'node:crypto';
import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isMovedByScript } from '../network/arrival.ts';
import { arrivalOf } from '../../config/arrival.ts';
import { replicatedDirsOf, vipsOf } from '../../config/conflicts.ts';
import { volumesOf } from '../../config/volumes.ts';
import type { Inspection, Stock } from '../../contract/protection.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { reason } from '../../messages/reason.ts';
import { scriptEnvironment } from '../../module/environment.ts';
import { moduleDirs } from '../../module/name.ts';
import { runPrerequisites } from '../../module/prerequisites.ts';
import { architecture } from '../../system/architecture.ts';
import { inSubprocess } from '../../system/subprocess.ts';
import { listedUnits } from '../../checkers/listed-units.ts';
import { ineffectiveTracks } from '../float/trial.ts';
import type { Hosted } from '../hosted-module.ts';
import type { NodeContext } from '../node-parts.ts';
import { coverageOf, doubtAbout, findingsOf } from '../observation/findings.ts';
import { outermostOf } from '../../machine/observation/learned.ts';
import { isObserved } from '../observation/recorder.ts';
import type { Observation } from '../observation/service.ts';
import type { Providers } from '../provider/service.ts';
import { routedAddrs } from '../route/service.ts';
import { checksumOf } from '../../machine/inspection/checksums.ts';
import type { inspectFiles, Known, Role } from '../../machine/inspection/files.ts';
import { inspectHealthPort } from './health-port.ts';
import type { Scope, searchLinks } from '../../machine/inspection/links.ts';
import {
  balancedAddress,
  inspectDevices,
  inspectFirewall,
  inspectPort,
  inspectTunnel,
} from './network.ts';
import { isWithin, needsNoCopy, readMounts, typeAt } from '../../machine/places.ts';
import { watchRestarts } from '../../machine/inspection/restart-watch.ts';
import { inspectRoutes } from './routes.ts';
import { judgePrerequisites } from '../../machine/inspection/script.ts';

export type InspectionPorts = Pick<
  NodeContext,
  'paths' | 'node' | 'fabric' | 'journal' | 'secret' | 'hosted' | 'modules'
> & {
  readonly observation?: Pick<Observation, 'prepare' | 'learn'>;
  readonly providers?: Pick<Providers, 'inspect'>;
  /** Called when the application is restarted or reloaded. */
  readonly onRestart?: ((hasChanged: boolean) => void) | undefined;
};

type Part = Omit<Inspection, 'wallMs'> & { readonly isUnseen?: boolean | undefined };

/** What the inspections of a module pass on to the next one. */
interface Memory {
  known: Known;
  /** The traits stay in force while they cannot be read, so that a known difference is not forgotten. */
  fileTraits: Part['traits'];
  scriptTraits: Part['traits'];
  logins: readonly Stock[];
  /** Where the application has last said that it keeps data. One that is stopped may not say it. */
  data: readonly string[];
  /** What its script has last named as its configuration. */
  named: readonly string[];
  watch?: AbortController;
  /** What the last search of the whole directories has found, and when the next one may begin. */
  deepLinks: readonly string[];
  searchAtMs: number;
}

interface Look {
  readonly ports: InspectionPorts;
  readonly hosted: Hosted;
  readonly memory: Memory;
  readonly role: Role;
  readonly key: string;
  readonly signal: AbortSignal;
}

const memories = new WeakMap<Hosted, Memory>();
const nothing: Part = { findings: [], traits: [] };
const filesMs = 20_000;
const searchMs = 3_600_000;
/** After a search, the next one waits so long that searches take 0.1 % of a core, and use the disk for 2 % of the time. */
const restFactor = { cpu: 1000, wall: 50 };

/** How often, and at what interval, an inspection is tried while the module changes its role. */
const patience = { tries: 20, everyMs: 250 };

/** Inspects a module. Throws HF-RISK-057 if it does not finish changing its role: an inspection must not delay that. */
export async function inspectModule(ports: InspectionPorts, module: string): Promise<Inspection> {
  for (let tries = 0; tries < patience.tries; tries++) {
    const inspection = await inspectIfSteady(ports, module);
    if (inspection !== null) return inspection;
    await delay(patience.everyMs);
  }
  throw new HoldfastError('HF-RISK-057', { module });
}

async function inspectIfSteady(ports: InspectionPorts, module: string): Promise<Inspection | null> {
  const hosted = ports.hosted(module);
  const role = roleOf(hosted);
  if (role === null) return null;
  const known = { links: [], writes: [], shortages: [] };
  const blank = {
    known,
    fileTraits: [],
    scriptTraits: [],
    logins: [],
    data: [],
    named: [],
    deepLinks: [],
    searchAtMs: 0,
  };
  const memory: Memory = memories.get(hosted) ?? blank;
  memories.set(hosted, memory);
  const key = createHmac('sha256', ports.secret).update('inspection').digest('hex');
  const wallMs = Date.now();
  return untilTransition(ports, module, async (signal) => {
    const look = { ports, hosted, memory, role, key, signal };
    const { named } = memory;
    const parts = await Promise.all([
      askScript(look),
      lookAtFiles(look),
      lookAtJournal(look),
      lookAtNetwork(look),
      lookAtHealthPort(look),
      inspectRoutes(routedAddrs(hosted.config), ports.fabric.link.addresses()),
      lookAtTracks(look),
      askProvider(look),
    ]);
    if (isObserved(hosted.config) && memory.named.some((path) => !named.includes(path)))
      parts[1] = await lookAtFiles(look);
    if (signal.aborted) return null;
    const { scope, packages, coverage, kept, inForce } = parts[1];
    const traits = new Map(parts.flatMap((part) => part.traits).map((one) => [one.name, one]));
    return {
      wallMs,
      findings: [...parts.flatMap((one) => one.findings), ...blindSpots(look, parts[1])],
      traits: [...traits.values()],
      ...(parts[0].stocks && { stocks: [...parts[0].stocks, ...memory.logins] }),
      ...(inForce && { inForce }),
      ...(scope && { scope, packages, coverage, kept }),
      ...(dirsOf(hosted).length > 0 && { architecture }),
      isPartial: parts.some((one) => one.isPartial),
    };
  });
}

function roleOf(hosted: Hosted): Role | null {
  const { state, readiness } = hosted.status();
  if (readiness === 'Transient') return null;
  if (state === 'STOP' || state === 'WAIT') return 'idle';
  return state === 'SECOND' ? 'standby' : 'serving';
}

/** Runs work with a signal that is aborted when the module changes its phase. */
export function untilTransition<T>(
  { journal }: Pick<InspectionPorts, 'journal'>,
  module: string,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const abort = new AbortController();
  const unsubscribe = journal.onEvent((event) => {
    if (event.module === module && event.kind === 'transition') abort.abort();
  });
  return work(abort.signal).finally(unsubscribe);
}

async function askScript({ ports, hosted, memory, role, key, signal }: Look): Promise<Part> {
  const { paths, node } = ports;
  const { name, user } = hosted.config;
  const vars = user?.vars ?? {};
  const env = scriptEnvironment(paths, { name, node, vars }, hosted.status().state);
  const { bin } = moduleDirs(paths, name);
  const said = await runPrerequisites(bin, { ...env, HOLDFAST_ACTION: 'inspect' }, signal);
  const { findings, traits } = judgePrerequisites(said, role, vars, key);
  if (said.hasFailed !== true) memory.scriptTraits = traits;
  if (said.data !== undefined || role !== 'serving') memory.data = said.data ?? [];
  if (role === 'serving') memory.named = said.compared ?? [];
  // What an application has not synced waits in the cache of a volume, whatever `ack` says.
  const isStrict = hosted.config.rfs?.ack === 'strict' && volumesOf(hosted.config).length === 0;
  const unsynced = (isStrict ? [] : (said.unsynced ?? [])).map((text) => ({
    reason: reason('HF-RISK-069', { text: text.replace(/\.$/, '') }),
    blocksSwap: false,
  }));
  return {
    findings: [...findings, ...unsynced, ...strayData(ports, hosted, memory.data, said.uses)],
    ...(said.hasFailed !== true && { stocks: said.stocks ?? [] }),
    traits: [...memory.scriptTraits, ...traits],
    isPartial: said.hasFailed,
  };
}

const dirsOf = (one: Hosted): string[] => replicatedDirsOf(one.config);

/** Having seen nothing proves nothing, unless the application has named its data itself. */
function blindSpots({ hosted, memory, role }: Look, { isUnseen }: Part) {
  const { config } = hosted;
  if (role !== 'serving' || config.service.mode !== 'mirror' || !isObserved(config)) return [];
  if (config.rfs === null) return [{ reason: reason('HF-RISK-146'), blocksSwap: false }];
  const isBlind = isUnseen === true && memory.data.length === 0;
  return isBlind ? [{ reason: reason('HF-RISK-145'), blocksSwap: false }] : [];
}

/** Returns a finding for each directory of a mirror that the other server would not have. Only `data` keeps it from taking over. */
function strayData(
  ports: InspectionPorts,
  hosted: Hosted,
  data: readonly string[],
  uses: readonly string[] = [],
) {
  const { service, inspect } = hosted.config;
  if (service.mode !== 'mirror' || data.length + uses.length === 0) return [];
  const covered = [
    ...[...ports.modules()].flatMap(([, one]) => dirsOf(one)),
    ...(inspect?.ignored ?? []),
  ];
  const mounts = readMounts();
  const isStray = (path: string): boolean =>
    !isWithin(path, covered) && !needsNoCopy(typeAt(mounts, path));
  const lost = data.filter(isStray);
  // One command is enough for a project and the data in its folder.
  return outermostOf([...lost, ...uses.filter(isStray)]).map((path) => {
    const blocksSwap = lost.some((one) => isWithin(one, [path]));
    return { reason: reason(blocksSwap ? 'HF-RISK-073' : 'HF-RISK-075', { path }), blocksSwap };
  });
}

async function lookAtFiles(look: Look): Promise<Part> {
  const { ports, hosted, memory, role, key, signal } = look;
  const { config, name: module } = hosted;
  const { state, log: logs } = ports.paths;
  const { root, log } = moduleDirs(ports.paths, module);
  const others = [...ports.modules()].flatMap(([, one]) => (one === hosted ? [] : dirsOf(one)));
  const prepared = isObserved(config) ? await ports.observation?.prepare(hosted) : undefined;
  const order = {
    observed: prepared && { ...prepared.order, expected: memory.named },
    ...{ module, role, key, root, log, state },
    dirs: dirsOf(hosted),
    stores: volumesOf(config).map(({ store }) => store),
    skip: config.rfs?.directories[0]?.skip ?? [],
    foreign: [state, logs, ...others],
    ignored: config.inspect?.ignored ?? [],
    compared: config.inspect?.compared ?? [],
    vips: [...ports.modules()].flatMap(([, one]) =>
      vipsOf(one.config, null).map(({ addr }) => addr),
    ),
    units: listedUnits(config),
    known: { ...memory.known, links: [...memory.known.links, ...memory.deepLinks] },
  };
  const beganWallMs = Date.now();
  try {
    const answer = await inSubprocess<typeof inspectFiles>('inspection', order, filesMs, signal);
    memory.known = answer.known;
    memory.fileTraits = answer.traits;
    memory.logins = answer.stocks ?? [];
    const { onRestart } = ports;
    if (onRestart !== undefined) memory.watch?.abort();
    if (onRestart !== undefined && role === 'serving' && answer.watched?.units.length) {
      const watch = (memory.watch = new AbortController());
      const tell = (hasChanged: boolean) =>
        hosted.stopped ? watch.abort() : onRestart(hasChanged);
      watchRestarts(answer.watched, beganWallMs, watch.signal, tell);
    }
    if (answer.unsearched !== null) void searchAll(look, answer.unsearched);
    const { usage } = answer;
    if (prepared === undefined || usage === undefined) return answer;
    await ports.observation?.learn(hosted, usage.learned);
    const doubt = role === 'serving' ? doubtAbout(config, usage, prepared.failure) : null;
    const doubts = doubt === null ? [] : [{ reason: doubt, blocksSwap: false }];
    return {
      ...answer,
      findings: [...answer.findings, ...findingsOf(config, usage, others), ...doubts],
      packages: usage.installed,
      kept: answer.watched?.paths,
      ...(role === 'serving' && { coverage: coverageOf(config, usage) }),
      scope: checksumOf(key, JSON.stringify(usage.learned)),
    };
  } catch (error) {
    const why = reason('HF-RISK-050', { reason: messageOf(error) });
    const findings = [{ reason: why, blocksSwap: false }];
    return { findings, traits: memory.fileTraits, isPartial: true };
  }
}

/** Searches large directories for links in the background, if that is due. The next inspection reports them. */
async function searchAll({ ports, hosted, memory }: Look, scope: Scope): Promise<void> {
  const beganMs = performance.now();
  if (beganMs < memory.searchAtMs) return;
  memory.searchAtMs = Infinity;
  const { links, cpuMs } = await untilTransition(ports, hosted.name, (signal) =>
    inSubprocess<typeof searchLinks>('links', scope, searchMs, signal),
  ).catch(() => ({ links: memory.deepLinks, cpuMs: 0 }));
  const wallMs = performance.now() - beganMs;
  memory.deepLinks = links;
  memory.searchAtMs = beganMs + Math.max(cpuMs * restFactor.cpu, wallMs * restFactor.wall);
}

async function lookAtJournal({ hosted }: Look): Promise<Part> {
  const dir = hosted.config.rfs?.journalDir;
  if (dir === undefined) return nothing;
  const type = typeAt(readMounts(), await realpath(dir).catch(() => dir));
  if (!['tmpfs', 'devtmpfs', 'ramfs'].includes(type)) return nothing;
  return { findings: [{ reason: reason('HF-RISK-074', { dir }), blocksSwap: false }], traits: [] };
}

async function askProvider({ ports, hosted, role }: Look): Promise<Part> {
  const findings = (await ports.providers?.inspect(hosted.config, role === 'standby')) ?? [];
  return { findings, traits: [] };
}

async function lookAtTracks({ ports, hosted }: Look): Promise<Part> {
  try {
    const findings = (await ineffectiveTracks(hosted.config, ports)).map((text) => ({
      reason: reason('HF-RISK-060', { text: text.replace(/\.$/, '') }),
      blocksSwap: false,
    }));
    return { findings, traits: [] };
  } catch (error) {
    const why = reason('HF-RISK-050', { reason: messageOf(error) });
    return { findings: [{ reason: why, blocksSwap: false }], traits: [], isPartial: true };
  }
}

async function lookAtHealthPort({ ports, hosted, role }: Look): Promise<Part> {
  const findings = await inspectHealthPort(hosted.config, ports.fabric.link, role === 'standby');
  return { findings, traits: [] };
}

async function lookAtNetwork({ ports, hosted, role }: Look): Promise<Part> {
  const { config, name, pair } = hosted;
  // The operator manages the address of a manual mirror or of a distant copy.
  if (config.service.mode === 'mirror' && pair === null) return nothing;
  const own = balancedAddress(config, ports.fabric);
  const { findings, ...firewall } = await inspectFirewall(config, role, undefined, own);
  const tunnel = await inspectTunnel(config, ports.fabric.tunnel);
  // With one of these scripts, or without data, the application may well run on the secondary too.
  const { bin } = moduleDirs(ports.paths, name);
  const mayRun = ['start_second', 'start_sec', 'start_both'].some((one) =>
    existsSync(join(bin, one)),
  );
  const port =
    role === 'standby' && config.rfs !== null && !mayRun ? await inspectPort(config) : [];
  const devices = inspectDevices(config, ports.fabric.link, role, (iface) =>
    arrivalOf(iface) !== 'arp' || isMovedByScript(config, ports.paths)
      ? ports.fabric.deviceName(config, iface)
      : null,
  );
  return { ...firewall, findings: [...devices, ...port, ...tunnel, ...findings] };
}
