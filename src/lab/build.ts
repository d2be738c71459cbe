import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { HoldfastError } from '../errors.ts';
import { packageRoot } from '../system/version.ts';
import {
  address,
  addressWithPrefix,
  clientAddress,
  clientRange,
  deviceName,
  type End,
  type Family,
  lansOf,
  macAddress,
  portName,
  routerEnd,
  subnetOf,
} from './plan.ts';
import { aliveFile } from './locks.ts';
import { type EndState, type LabState, labsFolder } from './state.ts';
import { inNet, type ProcessId, pidOf, runTool, toolPath } from './tool.ts';

const families: readonly Family[] = [4, 6];

/** How long it may take to set up a namespace on a busy machine. */
const holderMs = 20_000;

/** A process that holds the namespaces of a host, of clients or of the switch. */
export interface Holder {
  readonly id: ProcessId;
  /** Lets the holder continue after this process has ended. */
  keep(): void;
}

/**
 * Starts a holder. Its stdin is a pipe from this process: until `keep` is called, the holder ends
 * when this process does, for whatever reason, so that no half-built lab is left behind. All other
 * holders end with the one of the switch.
 * @param disk the folder for files that survive a power
 * cut, or '' for none
 */
export function startHolder(state: LabState, name: string, disk: string): Promise<Holder> {
  const options = {
    name,
    alive: aliveFile(state.dir),
    disk,
    own_srv: isBelowSrv() ? 0 : 1,
    switch: state.switchProcess ?? '',
  };
  const args = Object.entries(options).map(([key, value]) => `${key}=${value}`);
  const child = spawn(toolPath(), ['host', ...args], { stdio: 'pipe', detached: state.persist });
  let errors = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors += text;
  });
  return new Promise((resolve, reject) => {
    const fail = (reason: string) => {
      clearTimeout(timer);
      child.kill('SIGKILL');
      reject(new HoldfastError('HF-LAB-006', { step: `start ${name}`, reason }));
    };
    const timer = setTimeout(() => fail('no answer in time'), holderMs);
    child.once('error', (error) => fail(error.message));
    child.once('close', () => fail(errors.trim() || 'it ended at once'));
    createInterface({ input: child.stdout }).once('line', (line) => {
      clearTimeout(timer);
      const { pid, start } = JSON.parse(line) as { pid: number; start: number };
      // Neither the holder nor its pipes keep the owner's event loop alive.
      child.unref();
      for (const stream of [child.stdin, child.stdout, child.stderr]) {
        (stream as unknown as { unref(): void }).unref();
      }
      resolve({ id: `${pid}:${start}`, keep: () => child.stdin.end('k') });
    });
  });
}

/**
 * Returns whether hosts need the /srv of this machine, because the programs that they run are
 * there.
 */
function isBelowSrv(): boolean {
  return [packageRoot, process.execPath, labsFolder()].some((path) => path.startsWith('/srv/'));
}

export const bridgeName = (state: Pick<LabState, 'id'>, lan: number) => `hf${state.id}${lan}`;

/** Returns the bridge to which an end's cable leads. */
export function bridgeOf(state: LabState, end: End, lan: number): string {
  const subnet = subnetOf(end, lan);
  return subnet === undefined ? bridgeName(state, lan) : `subnet${subnet}`;
}

const bridgeOptions = 'type bridge stp_state 0 forward_delay 0 mcast_snooping 0';

/**
 * Builds the switch: one bridge per network, which floods unknown and multicast MACs as a plain
 * switch does.
 */
export async function buildSwitch(state: LabState): Promise<void> {
  const holder = switchOf(state);
  // The switch has no addresses or IP stack of its own: it must not answer or announce anything.
  await inNet('switch', holder, ['sh', '-c', sysctls({ 'ipv6/conf/default/disable_ipv6': 1 })]);
  if (state.subnets !== undefined) return buildRouter(state, state.subnets);
  const lines: string[] = [];
  for (let lan = 0; lan < state.lans; lan++) {
    const bridge = bridgeName(state, lan);
    lines.push(`link add ${bridge} ${bridgeOptions}`, `link set ${bridge} up`);
  }
  await inNet('switch', holder, ['ip', '-batch', '-'], lines.join('\n'));
}

/**
 * Builds a switch that routes between its bridges. A packet keeps its mark on that way, so cuts
 * apply between subnets too.
 */
async function buildRouter(state: LabState, subnets: number): Promise<void> {
  const holder = switchOf(state);
  const legs = Array.from({ length: subnets + 1 }, (_, n) => ({ end: routerEnd(n), lan: 0 }));
  if (state.lans > 1) legs.push({ end: routerEnd(), lan: 1 });
  const settings: Record<string, number> = { 'ipv4/conf/all/rp_filter': 0 };
  for (const family of families) {
    settings[`ipv${family}/conf/all/forwarding`] = 1;
    // ECMP hashes addresses, protocol and ports. Policy 1 would reuse the hash of the client's socket.
    settings[`ipv${family}/fib_multipath_hash_fields`] = 0x37;
    settings[`ipv${family}/fib_multipath_hash_policy`] = 3;
  }
  settings['ipv4/conf/all/send_redirects'] = 0;
  const bridges: string[] = [];
  const lines: string[] = [];
  for (const { end, lan } of legs) {
    const bridge = bridgeOf(state, end, lan);
    bridges.push(`link add ${bridge} address ${macAddress(end, lan)} ${bridgeOptions}`);
    for (const name of ['rp_filter', 'send_redirects']) settings[`ipv4/conf/${bridge}/${name}`] = 0;
    for (const name of ['accept_dad', 'disable_ipv6']) settings[`ipv6/conf/${bridge}/${name}`] = 0;
    lines.push(...addressLines(end, lan, bridge));
  }
  lines.push(...routesToClients(state, bridgeOf(state, routerEnd(), 0)));
  await inNet('router', holder, ['ip', '-batch', '-'], bridges.join('\n'));
  await inNet('router', holder, ['sh', '-ec', sysctls(settings)]);
  await inNet('router', holder, ['ip', '-batch', '-'], lines.join('\n'));
}

function sysctls(values: Readonly<Record<string, number | string>>): string {
  return Object.entries(values)
    .map(([name, value]) => `echo '${value}' > /proc/sys/net/${name}`)
    .join('; ');
}

/**
 * Connects ends to the switch and configures them. Their holders must be running. Older ports of
 * the same ends are removed first, because the kernel removes them late after a power cut.
 */
export async function plug(state: LabState, ends: readonly EndState[]): Promise<void> {
  const switchHolder = switchOf(state);
  await Promise.all(ends.map(setSysctls));
  await makeCables(state, ends, switchHolder);
  await Promise.all(ends.map((end) => configureEnd(state, end)));
  const ports = ends.flatMap((end) => lansOf(end, state.lans).map((lan) => portName(end, lan)));
  if (!state.offloads) {
    await runTool('offloads', ['device', switchHolder, 'offloads-off', ...ports]);
  }
  if (state.xdpPass) await runTool('xdp pass', ['device', switchHolder, 'xdp-pass', ...ports]);
  const up = ports.map((port) => `link set ${port} up`);
  await inNet('ports up', switchHolder, ['ip', '-batch', '-'], up.join('\n'));
}

async function makeCables(
  state: LabState,
  ends: readonly EndState[],
  switchHolder: ProcessId,
): Promise<void> {
  const old: string[] = [];
  const lines: string[] = [];
  for (const end of ends) {
    for (const lan of lansOf(end, state.lans)) {
      const port = portName(end, lan);
      const far = `${deviceName(lan)} address ${macAddress(end, lan)} netns ${pidOf(holderOf(end))}`;
      old.push(`link del ${port}`);
      lines.push(
        `link add ${port} type veth peer name ${far}`,
        `link set ${port} master ${bridgeOf(state, end, lan)}`,
      );
    }
  }
  // With -force, ip continues after a port that does not exist.
  const remove = 'ip -force -batch - 2>/dev/null || true';
  await inNet('old ports', switchHolder, ['sh', '-c', remove], old.join('\n'));
  await inNet('cables', switchHolder, ['ip', '-batch', '-'], lines.join('\n'));
}

/** Returns the process that holds the switch. Throws HF-LAB-004 if it does not exist. */
export function switchOf(state: LabState): ProcessId {
  if (state.switchProcess === null) throw new HoldfastError('HF-LAB-004', { name: state.name });
  return state.switchProcess;
}

export function holderOf(end: EndState): ProcessId {
  if (end.process === null) throw new HoldfastError('HF-LAB-008', { host: end.name });
  return end.process;
}

/**
 * Must run before the devices are created, because they copy their IPv6 settings at that moment.
 */
async function setSysctls(end: EndState): Promise<void> {
  const settings = {
    // A server must not use a virtual IP as the sender address of its own ARP requests.
    'ipv4/conf/all/arp_announce': 2,
    'ipv4/conf/all/rp_filter': 0,
    'ipv4/conf/default/rp_filter': 0,
    'ipv6/conf/default/accept_dad': 0,
    'ipv6/conf/default/accept_ra': 0,
    'ipv6/conf/default/router_solicitations': 0,
    // Clients use most of their ports, so connections in TIME_WAIT must not use them up. Servers
    // keep the default range: otherwise, a connection could take the port on which an application
    // is about to listen.
    ...(end.kind === 'clients' ? { 'ipv4/ip_local_port_range': '1024 65535' } : {}),
  };
  await inNet('sysctl', holderOf(end), ['sh', '-c', sysctls(settings)]);
}

async function configureEnd(state: LabState, end: EndState): Promise<void> {
  const holder = holderOf(end);
  const lines = end.kind === 'clients' ? clientLines(state, end) : [];
  for (const lan of lansOf(end, state.lans)) lines.push(...addressLines(end, lan, deviceName(lan)));
  if (end.subnet !== undefined) {
    const router = routerEnd(end.subnet);
    lines.push(...families.map((family) => `route add default via ${address(router, 0, family)}`));
  } else if (end.kind === 'host') lines.push(...routesToClients(state, deviceName(0)));
  await inNet(`addresses of ${end.name}`, holder, ['ip', '-batch', '-'], lines.join('\n'));
  if (!state.offloads) {
    const devices = lansOf(end, state.lans).map(deviceName);
    await runTool('offloads', ['device', holder, 'offloads-off', ...devices]);
  }
}

const nodad = (family: Family) => (family === 6 ? ' nodad' : '');

function addressLines(end: End, lan: number, device: string): string[] {
  const add = (family: Family) =>
    `addr add ${addressWithPrefix(end, lan, family)} dev ${device}${nodad(family)}`;
  return [...families.map(add), `link set ${device} up`];
}

/**
 * Clients are behind their namespace as if behind a router, so that servers need a single neighbour
 * entry for all of them. 1,000 entries would fill the neighbour table, which all namespaces of a
 * kernel share (gc_thresh3, 1024 by default).
 */
function clientLines(state: LabState, end: EndState): string[] {
  const lines: string[] = [];
  for (const family of families) {
    const width = family === 4 ? 32 : 128;
    for (let n = 0; n < state.clientAddresses; n++) {
      lines.push(`addr add ${clientAddress(end.index, n, family)}/${width} dev lo${nodad(family)}`);
    }
  }
  return lines;
}

function routesToClients(state: LabState, device: string): string[] {
  return state.ends
    .filter((end) => end.kind === 'clients')
    .flatMap((end) =>
      families.map(
        (family) =>
          `route add ${clientRange(end.index, family)} via ${address(end, 0, family)} dev ${device}`,
      ),
    );
}
