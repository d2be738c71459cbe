/** Inspects whether clients could reach a module on this server: its devices, its port and the firewall. */
import { allClientAddrsOf, clientAddrsOf } from '../../config/arrival.ts';
import { trait } from '../../core/protection/traits.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig, VipInterface } from '../../config/model.ts';
import { nearest } from '../../config/reach.ts';
import { usesTunnel } from '../../config/tunnel.ts';
import type { RiskFinding, Trait } from '../../contract/protection.ts';
import { reason } from '../../messages/reason.ts';
import type { Link } from '../../native/link.ts';
import { listeningSockets } from '../../system/sockets.ts';
import { missingRules, readRulesets, type Service, servicesOf } from '../network/firewall-check.ts';
import type { Fabric } from '../network/fabric.ts';
import type { Tunnel } from '../network/tunnel.ts';
import type { Role } from '../../machine/inspection/files.ts';

/** `routedDevice` returns the device of addresses that need not be in a network of this server. */
export function inspectDevices(
  config: ModuleConfig,
  link: Pick<Link, 'devices' | 'addresses'>,
  role: Role,
  routedDevice: (iface: VipInterface) => string | null = () => null,
): readonly RiskFinding[] {
  const vips = virtualAddrsOf(config);
  const own = link.addresses().filter(({ addr }) => !vips.includes(addr));
  const up = link.devices().flatMap((device) => (device.up ? [device.name] : []));
  return (config.vip?.interfaces ?? []).flatMap((iface) => {
    const { cards } = iface;
    const addrs = clientAddrsOf(iface);
    const [addr] = addrs;
    const near = addrs.flatMap((one) => nearest(own, one)?.device ?? routedDevice(iface) ?? []);
    const names = cards.length > 0 ? cards : near;
    const [device] = names;
    if (addr === undefined || names.some((name) => up.includes(name))) return [];
    // A router may lead to the address all the same.
    if (device === undefined)
      return [{ reason: reason('HF-RISK-053', { addr }), blocksSwap: false }];
    return [{ reason: reason('HF-RISK-054', { device, addr }), blocksSwap: role === 'standby' }];
  });
}

/**
 * A closed port is a finding only if it is meant for clients: that of `<ready>` may serve only the check. A swap is
 * blocked by the trait, so that it stays possible between servers whose firewalls agree. A proxy connects to `ownAddr`.
 */
export async function inspectFirewall(
  config: ModuleConfig,
  role: Role,
  read = readRulesets,
  ownAddr?: string,
) {
  const findings: RiskFinding[] = [];
  const traits: Trait[] = [];
  const declared = Number(config.user?.vars['PORT']);
  const checked = config.ready?.kind === 'script' ? 0 : (config.ready?.port ?? 0);
  const behind = ownAddr === undefined ? [] : [{ addr: ownAddr, ports: [] }];
  const services: readonly Service[] = [...servicesOf(config), ...behind];
  const wanted = services.flatMap(({ addr, ports }) => {
    if (ports.length > 0) return ports.map(([port]) => ({ addr, port, isPublic: true }));
    const guessed = [...new Set([declared, checked])].filter((port) => port > 0);
    return guessed.map((port) => ({ addr, port, isPublic: port === declared }));
  });
  // The probes cannot always tell whether a datagram arrives. `protect` sets this variable.
  const udpPort = Number(config.user?.vars['UDP_PORT']);
  const isUdp = wanted.length === 0 && udpPort > 0;
  for (const addr of isUdp ? virtualAddrsOf(config) : [])
    wanted.push({ addr, port: udpPort, isPublic: true });
  if (wanted.length === 0) return { findings, traits };
  const rulesets = await read();
  if (rulesets.failure !== undefined) {
    const why = reason('HF-RISK-059', { reason: rulesets.failure });
    findings.push({ reason: why, blocksSwap: false });
    return { findings, traits, isPartial: true };
  }
  for (const { addr, port, isPublic } of wanted) {
    const command = missingRules([{ addr, ports: [[port, port]], isUdp }], rulesets, true).join(
      '; ',
    );
    const isClosed = command !== '';
    if (isClosed && isPublic) {
      findings.push({ reason: reason('HF-RISK-055', { addr, port, command }), blocksSwap: false });
    }
    if (config.service.mode !== 'mirror') continue;
    // The servers compare traits by address, and each has another one of its own.
    const [shared = addr] = addr === ownAddr ? allClientAddrsOf(config) : [];
    const value = isClosed ? 'closed' : 'open';
    traits.push(
      trait('firewallTrait', { port, addr: shared }, value, isClosed && role === 'standby'),
    );
  }
  return { findings, traits };
}

/** Returns this server's own address on the device of a proxy, if the module has one. */
export function balancedAddress(
  config: ModuleConfig,
  fabric: Pick<Fabric, 'deviceName' | 'link'>,
): string | undefined {
  const iface = config.vip?.interfaces.find(({ proxied }) => proxied !== undefined);
  if (iface === undefined) return undefined;
  const [name, vips] = [fabric.deviceName(config, iface), virtualAddrsOf(config)];
  return fabric.link.addresses().find(({ device, addr }) => device === name && !vips.includes(addr))
    ?.addr;
}

/** Finds a firewall that drops what the other servers of a farm usually forward to this one. */
export async function inspectTunnel(
  config: ModuleConfig,
  tunnel: Pick<Tunnel, 'paths' | 'port'>,
): Promise<readonly RiskFinding[]> {
  const addr = usesTunnel(config) ? tunnel.paths[0]?.local : undefined;
  if (addr === undefined) return [];
  const { port } = tunnel;
  const service = { addr, ports: [[port, port]], isUdp: true } as const;
  const command = missingRules([service], await readRulesets(), true).join('; ');
  if (command === '') return [];
  return [{ reason: reason('HF-TUNNEL-004', { addr, port, command }), blocksSwap: false }];
}

/** Finds a program on a secondary that would answer the readiness check in the place of the application. */
export async function inspectPort({ ready, user }: ModuleConfig): Promise<readonly RiskFinding[]> {
  if (ready === null) return [];
  const { addr, kind } = ready;
  const port = kind === 'script' ? Number(user?.vars['PORT']) : ready.port;
  const hosts = ['0.0.0.0', '::', addr];
  const sockets = await listeningSockets(['tcp']);
  const isTaken = sockets.some((one) => one.port === port && hosts.includes(one.addr));
  // It may be the application's own service, which a takeover stops first.
  return isTaken ? [{ reason: reason('HF-RISK-056', { port }), blocksSwap: false }] : [];
}
