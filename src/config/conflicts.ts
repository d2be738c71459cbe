import { HoldfastError } from '../errors.ts';
import type { ModuleConfig, VirtualAddr } from './model.ts';
import { sharedFloatingIps } from './provider.ts';
import { nested, pathsOf } from './rfs.ts';
import { isLinkLocal } from './values.ts';
import { groupsMax, mirrorGroups, mirrorRules, rulesMax, vipsMax } from './vip.ts';

/**
 * Returns the conflicts that keep modules from being active on the same servers although each is
 * valid on its own: two have the same virtual IP or replicate the same files, or together they
 * exceed the capacity of a network device's packet filter. Of two modules, the later one in the list
 * is reported as the cause.
 * @param files the file of each module by module name, for the place of an error.
 */
export function conflictsBetween(
  modules: readonly ModuleConfig[],
  files: ReadonlyMap<string, string> = new Map(),
): HoldfastError[] {
  return [
    ...sharedAddresses(modules, files),
    ...crowdedDevices(modules),
    ...sharedReplicas(modules),
    ...sharedHealthPorts(modules),
    ...sharedFloatingIps(modules),
  ];
}

type Find = (
  modules: readonly ModuleConfig[],
  files?: ReadonlyMap<string, string>,
) => readonly HoldfastError[];

/**
 * Returns the problems that `find` reports only because `module` joins the others.
 * @param file the file of the module.
 */
export function broughtBy(
  module: ModuleConfig,
  others: readonly ModuleConfig[],
  find: Find = conflictsBetween,
  file?: string,
): HoldfastError[] {
  const files = new Map(file === undefined ? [] : [[module.name, file]]);
  const known = new Set(find(others).map((error) => error.message));
  return find([...others, module], files).filter((error) => !known.has(error.message));
}

/**
 * Returns warnings for modules whose health is checked at the same address and port. Whichever
 * program answers there answers for both modules, and possibly for the clients of both. This is not
 * an error, because one of the modules may always be stopped. The warnings of `sharedPorts` follow.
 */
export function sharedHealth(
  modules: readonly ModuleConfig[],
  files: ReadonlyMap<string, string> = new Map(),
): HoldfastError[] {
  const owners = new Map<string, string>();
  const warnings: HoldfastError[] = [];
  for (const { name: other, ready } of modules) {
    if (ready === null || ready.kind === 'script') continue;
    const where = `${ready.addr}, port ${ready.port}`;
    const name = owners.get(where);
    const file = files.get(other);
    if (name === undefined) owners.set(where, other);
    else {
      const place = file === undefined ? null : { file, line: 1 };
      warnings.push(new HoldfastError('HF-CONFIG-143', { name, other, where }, place));
    }
  }
  return [...warnings, ...sharedPorts(modules, files)];
}

/**
 * Finds mirrors that compete with another module for a port, which may go unnoticed until a takeover
 * brings both to one server. An application that serves a virtual IP, but is checked at the loopback
 * address, most likely listens on all addresses.
 */
function sharedPorts(
  modules: readonly ModuleConfig[],
  files: ReadonlyMap<string, string>,
): HoldfastError[] {
  const listeners = modules.flatMap((module) => {
    const { name, ready, service } = module;
    const vips = virtualAddrsOf(module);
    if (ready === null || ready.kind === 'script' || vips.length === 0) return [];
    return [
      { name, vips, addr: ready.addr, port: ready.port, isMirror: service.mode === 'mirror' },
    ];
  });
  const onAll = listeners.filter(({ addr }) => addr === '127.0.0.1' || addr === '::1');
  const onVip = listeners.filter(({ addr, vips }) => vips.includes(addr));
  return onAll.flatMap(({ name, port, isMirror }) =>
    onVip
      .filter((other) => other.port === port && (isMirror || other.isMirror))
      .map(({ name: other }) => {
        const file = files.get(other) ?? files.get(name);
        const place = file === undefined ? null : { file, line: 1 };
        return new HoldfastError('HF-CONFIG-146', { name, other, port }, place);
      }),
  );
}

/** Returns all virtual IPs of a module. The address of a proxy is none, as no server has it. */
export function virtualAddrsOf(module: ModuleConfig): readonly string[] {
  return vipsOf(module, null).map(({ addr }) => addr);
}

/** Returns where the application has its replicated files. For a volume, that is not where the engine has them. */
export const replicatedDirsOf = ({ rfs }: Pick<ModuleConfig, 'rfs'>): string[] =>
  rfs?.directories.map(({ dir, volume }) => volume?.dir ?? dir) ?? [];

/** Also returns the stores of the volumes. */
export const replicatedPathsOf = ({ rfs }: ModuleConfig): string[] =>
  rfs?.directories.flatMap(pathsOf) ?? [];

/** Finds mirrors that replicate the same files or use the same replication port. */
function sharedReplicas(modules: readonly ModuleConfig[]): HoldfastError[] {
  const errors: HoldfastError[] = [];
  const seen: { readonly name: string; readonly dir: string }[] = [];
  const ports = new Map<number, string>();
  for (const { name: other, rfs } of modules) {
    for (const dir of rfs?.directories.flatMap(pathsOf) ?? []) {
      const clash = seen.find((entry) => entry.name !== other && nested(entry.dir, dir));
      if (clash === undefined) seen.push({ name: other, dir });
      else {
        const reason = `replicate nested directories: ${clash.dir}, ${dir}`;
        errors.push(new HoldfastError('HF-CONFIG-078', { name: clash.name, other, reason }));
      }
    }
    const journal = rfs?.journalDir;
    const owner =
      journal && modules.find((one) => replicatedPathsOf(one).some((dir) => nested(dir, journal)));
    if (owner) {
      const reason = `use ${journal} both for a journal and for replicated files`;
      errors.push(new HoldfastError('HF-CONFIG-078', { name: owner.name, other, reason }));
    }
    const port = rfs?.port ?? null;
    const name = port === null ? undefined : ports.get(port);
    if (name !== undefined) {
      const reason = `both use replication port ${port}`;
      errors.push(new HoldfastError('HF-CONFIG-078', { name, other, reason }));
    } else if (port !== null) ports.set(port, other);
  }
  return errors;
}

function sharedHealthPorts(modules: readonly ModuleConfig[]): HoldfastError[] {
  const all = modules.flatMap(({ name, balancer }) => (balancer ? [{ ...balancer, name }] : []));
  return all.flatMap(({ name: other, port, addr }, at) => {
    const clash = all
      .slice(0, at)
      .find((one) => one.port === port && (one.addr === addr || [one.addr, addr].includes(null)));
    const reason = `both have the health port ${port}`;
    return clash ? [new HoldfastError('HF-CONFIG-078', { name: clash.name, other, reason })] : [];
  });
}

function sharedAddresses(
  modules: readonly ModuleConfig[],
  files: ReadonlyMap<string, string>,
): HoldfastError[] {
  const owners = new Map<string, string>();
  const errors: HoldfastError[] = [];
  for (const module of modules) {
    for (const { addr, line } of vipsOf(module, null)) {
      const owner = owners.get(addr);
      // One module may have a link-local address on several devices.
      if (owner === undefined || owner === module.name) owners.set(addr, module.name);
      else {
        const reason = `both have the virtual IP ${addr}`;
        const values = { name: owner, other: module.name, reason };
        const file = files.get(module.name);
        const place = file === undefined ? null : { file, line };
        errors.push(new HoldfastError('HF-CONFIG-078', values, place));
      }
    }
  }
  return errors;
}

/**
 * Finds devices that would have too many virtual IPs, groups or rules. Interfaces without a name
 * count as one device, because they all use the network of the farm's first lan.
 */
function crowdedDevices(all: readonly ModuleConfig[]): HoldfastError[] {
  const errors: HoldfastError[] = [];
  // The addresses of light modules need no filter.
  const modules = all.filter(({ service }) => service.mode !== 'light');
  const devices = new Set(modules.flatMap((module) => devicesOf(module)));
  for (const device of devices) {
    const on = modules.filter((module) => devicesOf(module).includes(device));
    const groups = on.flatMap((module) => module.vip?.groups ?? []);
    const mirrors = on.filter(({ service, float }) => service.mode === 'mirror' || float).length;
    // Each health port at a balancer's address takes a rule, and all share one table.
    const ports = on.filter(({ balancer }) => balancer?.mode === 'passthrough').length;
    const rules = groups.flatMap((group) => group.rules).length;
    const counts = [
      ['virtual IPs', vipsMax, on.flatMap((module) => vipsOf(module, device)).length],
      ['groups', groupsMax, groups.length + mirrors * mirrorGroups + Math.sign(ports)],
      ['rules', rulesMax, rules + mirrors * mirrorRules + ports],
    ] as const;
    for (const [what, limit, count] of counts) {
      if (count <= limit) continue;
      const names = on.map((module) => module.name).join(', ');
      const place = device === '' ? 'one device' : device;
      errors.push(new HoldfastError('HF-CONFIG-104', { names, what, limit, count, place }));
    }
  }
  return errors;
}

function devicesOf(module: ModuleConfig): string[] {
  return (module.vip?.interfaces ?? []).map((one) => one.name ?? '');
}

/** Returns whether an address of a device is one of a module's. The same link-local one on another device is not. */
export function isVipOf(
  module: ModuleConfig,
  { device, addr }: { readonly device: string; readonly addr: string },
): boolean {
  return vipsOf(module, isLinkLocal(addr) ? device : null).some((vip) => vip.addr === addr);
}

/** Returns a module's virtual IPs on one device, or on all devices if `device` is null. */
export function vipsOf(module: ModuleConfig, device: string | null): readonly VirtualAddr[] {
  return (module.vip?.interfaces ?? [])
    .filter((one) => device === null || (one.name ?? '') === device)
    .flatMap((one) => one.virtualInterface?.addrs ?? []);
}
