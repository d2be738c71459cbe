/** Runs the checks of one server, in a process of its own (system/subprocess.ts). */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { release } from 'node:os';
import { join } from 'node:path';
import { lastBackupWallMs } from '../cluster/backup/last-backup.ts';
import { keyFiles } from '../cluster/certificates/pki.ts';
import { apiPort, peerPort } from '../cluster/transport/dial.ts';
import { consoleOf } from '../config/console.ts';
import type { DoctorFinding, ServerCheckup } from '../contract/doctor.ts';
import { journalFileOf } from '../module/journal-file.ts';
import { moduleDirs } from '../module/name.ts';
import type { Paths } from '../system/paths.ts';
import { within } from '../system/time-limit.ts';
import { checkRepository } from './backups.ts';
import { type Findings, found, type Level, passed, unchecked } from './finding.ts';
import {
  checkFirewall,
  checkFreePort,
  checkMtu,
  checkPeerPort,
  deviceWith,
  type Peer,
} from './network.ts';
import {
  checkFileSystem,
  checkFilter,
  checkFuse,
  checkInstallation,
  checkJournal,
  checkKernel,
  checkStorage,
  checkTimeSource,
} from './platform.ts';
import { type InstalledModule, type Membership, readModules, readSetup } from './setup.ts';

export interface CheckupOrder {
  readonly paths: Paths;
  /** True if a module uses the filter, which therefore need not be loaded again. */
  readonly hasFilter: boolean;
  /** The directories of future mirrors. */
  readonly dirs?: readonly string[];
  /** The addresses of future servers. */
  readonly peers?: readonly string[];
}

const defaultHeartbeatPort = 4800;
/** The ready-made mirrors keep their data below this directory. */
const defaultDir = '/srv';
const checkMs = 25_000;

/** A check that breaks or hangs leaves the others their results. */
function guarded(check: string, work: Promise<DoctorFinding | Findings>) {
  const late = () => unchecked(check, `no answer within ${checkMs / 1000} s`);
  return within(checkMs, work, late).catch((cause: unknown) => unchecked(check, cause));
}

export async function checkServer({
  paths,
  hasFilter,
  dirs = [],
  peers = [],
}: CheckupOrder): Promise<ServerCheckup> {
  const { member, damage } = readSetup(paths);
  const modules = await readModules(paths, member);
  const isNew = member === null && damage === null;
  const isBare = modules.length === 0;
  const modes = modules.map(({ config }) => config?.service.mode);
  const levelIf = (isNeeded: boolean): Level => (isNeeded || isBare ? 'critical' : 'note');
  const replicated = modules.flatMap(
    ({ config }) => config?.rfs?.directories.map(({ dir }) => dir) ?? [],
  );
  const tried = dirs.length === 0 && isNew && isBare ? [defaultDir] : dirs;
  // These block the process, so they come before the checks that have time limits.
  const first = [
    checkKernel(release()),
    checkInstallation(),
    hasFilter
      ? passed('filter', 'the packet filter is in use')
      : checkFilter(levelIf(modes.some((mode) => mode !== 'light'))),
  ];
  const others = await Promise.all([
    guarded('fuse', checkFuse(levelIf(modes.includes('mirror')), isBare)),
    ...[paths.state, paths.log].map((dir) =>
      guarded('storage', checkStorage(dir, dir === paths.state)),
    ),
    ...modules.map((module) => guarded('storage', checkJournalOf(paths, module))),
    ...tried.map((dir) =>
      guarded(
        'filesystem',
        checkFileSystem(dir, tried === dirs ? 'critical' : 'warning', replicated),
      ),
    ),
    guarded('clock', checkTimeSource()),
    guarded('ports', checkOwnPorts(paths, isNew)),
    ...(member === null
      ? [guarded('ports', checkFirewall([apiPort, peerPort]))]
      : [...checkLans(member), ...checkRepositories(paths, member, modules)]),
    ...peers.flatMap((addr) => checkPath({ addr, peer: addr }, false)),
  ]);
  return {
    findings: [...first, ...others.flat()],
    hasCaKey: existsSync(keyFiles(paths).caKey),
    backupWallMs: await lastBackupWallMs(paths),
  };
}

async function checkJournalOf(paths: Paths, { name, config }: InstalledModule): Promise<Findings> {
  if (config?.rfs?.journalDir === undefined) return [];
  const file = await journalFileOf(moduleDirs(paths, name));
  return [await checkJournal(config.rfs.journalDir, config.rfs.journalBytes, file)];
}

/** A distant copy makes no backups. */
function checkRepositories(
  paths: Paths,
  { cluster, keys: { node } }: Membership,
  modules: readonly InstalledModule[],
) {
  const me = cluster.nodes.find(({ name }) => name === node)?.id;
  return modules
    .filter(({ config }) => config?.backup && config.servers.some((id) => id === me))
    .map(({ name }) => guarded('repository', checkRepository(paths, node, name)));
}

async function checkOwnPorts(paths: Paths, isNew: boolean): Promise<Findings> {
  const pid = Number(await readFile(join(paths.state, 'lock'), 'utf8').catch(() => ''));
  // An agent has these ports itself, even if it hangs.
  if (existsSync(`/proc/${pid}`)) return [];
  const checks = [
    checkFreePort('tcp', apiPort, 'its API'),
    checkFreePort('tcp', peerPort, 'calls between agents'),
  ];
  // In a cluster, the processes with the other ports may outlive the agent.
  if (isNew) {
    checks.push(
      checkFreePort('udp', defaultHeartbeatPort, 'heartbeats'),
      checkFreePort('tcp', consoleOf({ console: null }).port, 'the console'),
    );
  }
  return Promise.all(checks);
}

function checkLans({ cluster, keys }: Membership) {
  const nameOf = (node: number): string => cluster.nodes.find(({ id }) => id === node)?.name ?? '';
  return cluster.lans.flatMap(({ name: lan, nodes }) => {
    const own = nodes.find(({ node }) => nameOf(node) === keys.node);
    if (own === undefined) return [];
    const peers = nodes
      .filter((one) => one !== own)
      .map(({ node, addr }) => ({ addr, peer: `${nameOf(node)} (${addr})` }));
    return [
      guarded('address', checkAddress(own.laddr, lan)),
      ...peers.flatMap((peer) => checkPath(peer, true)),
    ];
  });
}

async function checkAddress(addr: string, lan: string): Promise<DoctorFinding> {
  const device = deviceWith(addr.startsWith('127.') ? '127.0.0.1' : addr);
  if (device === undefined) return found('address', 'critical', 'HF-DOCTOR-025', { addr, lan });
  return passed('address', `${device.name} has the address ${addr}`);
}

function checkPath(peer: Peer, mustListen: boolean) {
  const ports = [apiPort, peerPort].map((port) =>
    guarded('ports', checkPeerPort(peer, port, mustListen)),
  );
  return [...ports, guarded('mtu', checkMtu(peer))];
}
