import { isIP } from 'node:net';
import type { CheckConfig, ReadyConfig } from '../config/model.ts';
import { delayOf } from '../core/checks/polling.ts';
import { initialStarting, judgeStart } from '../core/checks/startup.ts';
import { errnoOf } from '../system/durable.ts';
import type { ScriptModule, ScriptState } from '../module/environment.ts';
import type { Paths } from '../system/paths.ts';
import { type LinkView, whyNoAddress, whyNoDevice } from './address.ts';
import { startCustom } from './custom.ts';
import { FailOpen, type FailOpenPorts, type Health } from './fail-open.ts';
import { probeGreeting } from './greetings.ts';
import { type Load, systemLoad } from './load.ts';
import { type Names, probeHost, systemNames, unresolved } from '../system/names.ts';
import type { Pinger } from './ping.ts';
import { pingHosts, pingWitnesses } from './pings.ts';
import type { ProcessTable } from './processes.ts';
import { Alive, type LoadMonitor, type Probe, startPolling, type Timers, Unsure } from './poll.ts';
import { startServerCheck } from './server-checks.ts';
import type { UnitCare } from './units.ts';
import type { LastStart } from './last-start.ts';
import { probeHttp, probeScript, probeTcp } from './probes.ts';
import { startDependency, type Whereabouts } from './dependency.ts';

export interface CheckReport {
  /** `class.ident`, as `holdfast status` shows it: `tcp.web`, `ping.gateway`, `farm.ready`. */
  readonly resource: string;
  /** `init` means that the state is not known yet; `reason` then says why. */
  readonly state: 'init' | 'up' | 'down';
  readonly reason: string;
}

/** What the health gate needs from the agent. */
export interface GateDeps {
  readonly paths: Paths;
  readonly module: ScriptModule;
  /** Returns the current state of the module, for the environment of check scripts. */
  readonly state: () => ScriptState;
  readonly timers: Timers;
  /** The interval of the checks while the gate is closed, if it is not the usual one. */
  readonly eagerMs?: number;
  /**
   * Virtual IPs that other servers also answer for. The gate counts only answers from this server.
   */
  readonly sharedAddrs?: readonly string[];
  /**
   * Tells a dead application from an overloaded server; by default the instance that the process shares. With null, a
   * missing answer is always a failure.
   */
  readonly load?: Load | null;
  /** Called after each success of a health gate, with the time at which that check began. */
  readonly onSuccess?: (begunMs: number) => void;
  /** Without it, a health gate never fails open. */
  readonly failOpen?: FailOpenPorts;
  /** Resolves host names; by default with the resolver of this server. */
  readonly names?: Names;
  /**
   * Called only when the state changes, and never after `stop`. Until the first call the resource
   * is `init`.
   */
  report(report: CheckReport): void;
  /** Called with the reason when the application is alive but not ready, and with null when that ends. */
  alive?(resource: string, reason: string | null): void;
}

export interface CheckerDeps extends GateDeps {
  readonly links: LinkView;
  readonly pinger: Pick<Pinger, 'ping'>;
  readonly processes: ProcessTable;
  /**
   * Raises an alert about a resource without changing its state; null clears it. It is also cleared when the checker
   * stops.
   */
  warn(resource: string, text: string | null): void;
  /** The cluster's CA certificates, which sign the certificates of the nodes' APIs. */
  readonly clusterCa: string;
  /** The starts of the application. Until it answers, the failures of the checks that ask it mean nothing for a while. */
  readonly starts?: LastStart;
  /** Returns how the monitor of a unit treats it at present. */
  care?(resource: string): UnitCare;
  readonly whereabouts?: Whereabouts;
  /** Returns whether the application of the module runs on this server. */
  isRunning?(): boolean;
  /** The directories that the module replicates. */
  readonly replicatedDirs?: readonly string[];
  /** The mount points on which each directory has been found. They outlast a change of roles. */
  readonly mountPoints?: Map<string, Set<string>>;
}

export interface Checker {
  readonly resource: string;
  /**
   * Sets the state of a custom monitor's resource, for `holdfast set`. Returns false if this
   * resource cannot be set from outside.
   */
  set(state: 'up' | 'down', reason: string): boolean;
  /**
   * Stops the checker. Resolves when nothing of it is running any more; `report` is not called
   * after `stop`.
   */
  stop(): Promise<void>;
}

/** The resource that the health gate sets. */
export const readyResource = 'farm.ready';
/**
 * Interval of the health gate while the application is not ready, so that the virtual IP opens soon
 * after it is.
 */
const eagerMs = 250;
/**
 * Changes of links and addresses arrive as events; this check finds a change whose event was
 * missed.
 */
const linkIntervalMs = 10_000;
const linkTimeoutMs = 1000;
/**
 * Port of the API, which always uses TLS. Other ports are checked over plain HTTP, as load
 * balancers do.
 */
const apiPort = 9453;
/**
 * The configuration has no timing for the witness of a mirror. Its state must be known before it is
 * needed, one second after the primary falls silent. These values leave time to repeat a lost ping
 * before that.
 */
const witness = { intervalMs: 1000, timeoutMs: 500, eagerMs: 250, promptly: true };

/** Returns the name of the resource that a `<check>` sets. */
export function checkResource(config: CheckConfig): string {
  return `${config.kind}.${config.ident}`;
}

/** Starts the checker of one `<check>` of a module, after its delay. */
export function startChecker(config: CheckConfig, deps: CheckerDeps): Checker {
  const delayMs = delayOf(config);
  if (delayMs === 0) return beginChecker(config, deps);
  // A new agent does not know when the application started, so it waits for the whole delay again.
  let begun: Checker | null = null;
  const cancel = deps.timers.after(delayMs, () => {
    begun = beginChecker(config, deps);
  });
  return {
    resource: checkResource(config),
    set: (state, reason) => begun?.set(state, reason) ?? false,
    stop: async () => {
      cancel();
      await begun?.stop();
    },
  };
}

function beginChecker(config: CheckConfig, deps: CheckerDeps): Checker {
  const { pinger, links } = deps;
  switch (config.kind) {
    case 'tcp': {
      const { addr, port } = config;
      const probe = (one: string, signal: AbortSignal) =>
        probeTcp(one, port, signal, sourceFor(deps, one));
      return polled(config, deps, config, atVirtual(deps, addr, ofHost(config, deps, addr, probe)));
    }
    case 'http': {
      const { addr, host } = config;
      // Without `host`, a name in `addr` is also the name of the site.
      const target = { ...config, ca: null, site: host ?? (isIP(addr) === 0 ? addr : null) };
      const probe = (one: string, signal: AbortSignal) =>
        probeHttp({ ...target, addr: one, from: sourceFor(deps, one) }, signal);
      return polled(config, deps, config, atVirtual(deps, addr, ofHost(config, deps, addr, probe)));
    }
    case 'greeting': {
      const { protocol, addr, port } = config;
      const probe = (one: string, signal: AbortSignal) =>
        probeGreeting(protocol, { addr: one, port, from: sourceFor(deps, one) }, signal);
      return polled(config, deps, config, atVirtual(deps, addr, ofHost(config, deps, addr, probe)));
    }
    case 'script': {
      const { paths, module } = deps;
      const args = config.arg.split(/\s+/).filter((part) => part !== '');
      let warning: string | null = null;
      // The script's own warning returns when that about a missing answer ends.
      const warn: CheckerDeps['warn'] = (name, text) => deps.warn(name, text ?? warning);
      const onWarning = (text: string | null): void => {
        if (text !== warning) deps.warn(checkResource(config), text);
        warning = text;
      };
      const target = { paths, module, file: config.exec, args, onWarning };
      return polled(config, { ...deps, warn }, config, (signal) =>
        probeScript({ ...target, state: deps.state() }, signal),
      );
    }
    case 'ping': {
      if (config.addr.includes(' ')) {
        return polled(config, deps, config, (signal) => pingHosts(deps, config, signal));
      }
      const probe = (one: string, signal: AbortSignal) => pinger.ping(one, signal);
      return polled(config, deps, config, ofHost(config, deps, config.addr, probe));
    }
    case 'module': {
      if (config.run !== undefined)
        return startDependency(checkResource(config), config.name, config.run, deps);
      const addr = config.addr ?? '127.0.0.1';
      const ca = config.port === apiPort ? deps.clusterCa : null;
      const path = `/var/modules/${config.name}/ready.txt?running`;
      const target = { port: config.port, path, ca };
      // It is an agent that answers here, and a busy agent does not show that the module runs.
      const probe = (one: string, signal: AbortSignal) =>
        probeHttp({ ...target, addr: one }, signal).catch(errnoOf);
      return polled(config, deps, config, ofHost(config, deps, addr, probe));
    }
    case 'intf': {
      const timing = { intervalMs: linkIntervalMs, timeoutMs: linkTimeoutMs };
      return onLinks(config, deps, timing, () => whyNoDevice(links, config));
    }
    case 'ip': {
      const timing = { intervalMs: config.intervalMs, timeoutMs: linkTimeoutMs };
      return onLinks(config, deps, timing, () => whyNoAddress(links, config.addr));
    }
    case 'custom':
      return custom(config, deps);
    case 'splitbrain':
      if (config.exec !== 'ping') return custom(config, deps);
      return polled(config, deps, witness, (signal) => pingWitnesses(deps, config.arg, signal));
    default:
      return startServerCheck(config, deps);
  }
}

/**
 * Starts the health gate of a farm. It checks at once, then often until the application is ready,
 * and from then on at the configured interval. It reports `down` after the configured number of
 * consecutive failures, and `init` while the application asks its clients to wait.
 */
export function startReadyGate(
  config: ReadyConfig,
  deps: GateDeps,
): Checker & { readonly health?: () => Promise<Health> } {
  const { kind, timeoutMs, failures } = config;
  const { load = systemLoad } = deps;
  const check = readyCheck(config, deps);
  const failOpen: FailOpen | undefined =
    config.failOpen === true && deps.failOpen !== undefined
      ? new FailOpen({
          ...deps.failOpen,
          ...{ timeoutMs, failures, check },
          poke: () => poll.poke(),
          nowMs: () => deps.timers.nowMs(),
        })
      : undefined;
  const poll = startPolling({
    intervalMs: config.intervalMs,
    timeoutMs: failOpen?.limitMs ?? timeoutMs,
    failures,
    eagerMs: deps.eagerMs ?? eagerMs,
    promptly: true,
    load: load?.monitor(deps.module.name, 'ready', kind !== 'tcp') ?? null,
    timers: deps.timers,
    probe: async (signal) => {
      const begunMs = deps.timers.nowMs();
      const why = await (failOpen?.probe(signal) ?? check(signal));
      if (why === null) deps.onSuccess?.(begunMs);
      return why;
    },
    onState: (state, reason) => deps.report({ resource: readyResource, state, reason }),
    onAlive: (reason) => deps.alive?.(readyResource, reason),
  });
  return {
    resource: readyResource,
    set: () => false,
    stop: () => poll.stop(),
    ...(failOpen && { health: () => failOpen.health() }),
  };
}

/** `onAnswer` is called if the application is there, whether or not it passes the check. */
type ReadyCheck = (signal: AbortSignal, onAnswer?: () => void) => ReturnType<Probe>;

function readyCheck(config: ReadyConfig, deps: GateDeps): ReadyCheck {
  const { kind, addr, port, path, protocol } = config;
  const { names = systemNames, sharedAddrs = [], paths, module } = deps;
  const askHost: ReadyCheck = async (signal, onAnswer) => {
    const found = await probeHost(names, addr, (one) => {
      const target = { addr: one, port, from: sourceFor(deps, one) };
      if (protocol !== undefined) return probeGreeting(protocol, target, signal);
      if (kind !== 'http') return probeTcp(one, port, signal, target.from);
      const request = { ...config, ...target, ca: null, site: config.host ?? null };
      return probeHttp({ ...request, ...(onAnswer && { onAnswer }) }, signal);
    });
    return found === undefined ? unresolved(addr) : found;
  };
  const askScript: ReadyCheck = async (signal, onAnswer) => {
    // The exit code of a script does not tell a failed backend from a closed port.
    const closed = config.failOpen === true && port > 0 ? await askHost(signal) : null;
    if (closed !== null) return closed;
    onAnswer?.();
    return probeScript({ paths, module, file: path, state: deps.state() }, signal);
  };
  const ask = kind === 'script' ? askScript : askHost;
  if (!sharedAddrs.includes(addr)) return ask;
  return whileThere(`the virtual IP ${addr} is not on this server yet`, ask);
}

/**
 * Returns the address from which to connect. If a virtual IP is on several servers, a connection that comes from it
 * stays on this one, so no other server can answer.
 */
function sourceFor({ sharedAddrs = [] }: GateDeps, addr: string): string | undefined {
  return sharedAddrs.includes(addr) ? addr : undefined;
}

/** At a virtual IP that other servers have as well, only answers from this server count. */
function atVirtual({ sharedAddrs = [] }: GateDeps, addr: string, ask: Probe): Probe {
  return sharedAddrs.includes(addr) ? whileThere(undefined, ask) : ask;
}

/**
 * A virtual IP that is missing on this server, for example while its network is being reconfigured,
 * says nothing about the application. The last result stays valid in that case; `first` is valid before there is
 * any.
 */
function whileThere(first: string | undefined, ask: ReadyCheck): ReadyCheck {
  let last: string | null | undefined = first;
  return async (signal, onAnswer) => {
    const found = await ask(signal, onAnswer);
    if (found === undefined) return last;
    if (found === null || !/ (EADDRNOTAVAIL|EINVAL)$/.test(found)) last = found;
    return last;
  };
}

/**
 * Probes a host given by address or name. Until the name has been resolved for the first time, the
 * checker reports that and makes no other statement.
 */
function ofHost(
  config: CheckConfig,
  deps: CheckerDeps,
  host: string,
  ask: (addr: string, signal: AbortSignal) => Promise<string | null>,
): Probe {
  let isTold = false;
  return async (signal) => {
    const found = await probeHost(deps.names ?? systemNames, host, (addr) => ask(addr, signal));
    if (found === undefined && !isTold && !signal.aborted) {
      isTold = true;
      deps.report({ resource: checkResource(config), state: 'init', reason: unresolved(host) });
    }
    return found;
  };
}

interface Timing {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly eagerMs?: number;
  readonly promptly?: boolean;
}

/** Checks that ask the application itself. */
const questions: readonly CheckConfig['kind'][] = ['tcp', 'http', 'greeting', 'script'];

function polled(config: CheckConfig, deps: CheckerDeps, timing: Timing, ask: Probe): Checker {
  const resource = checkResource(config);
  const { intervalMs, timeoutMs, eagerMs, promptly } = timing;
  const load = deps.load ?? systemLoad;
  // What must be there before the application starts is not the application.
  const starts = questions.includes(config.kind) && config.when !== 'pre' ? deps.starts : undefined;
  let starting = initialStarting;
  const isStarting = async (): Promise<boolean> => {
    if (starts === undefined) return false;
    const start = await starts.last();
    if (start === null) return true;
    const time = { nowMs: deps.timers.nowMs(), delayMs: config.delayMs };
    const [next, isPart] = judgeStart(starting, start, time);
    starting = next;
    return isPart;
  };
  const probe: Probe = async (signal) => {
    const begunMs = deps.timers.nowMs();
    const why = await ask(signal).catch((error: unknown) => {
      const isBusy = error instanceof Alive && error.kind === 'busy';
      if (isBusy) starting = { ...starting, wellMs: begunMs };
      throw error;
    });
    if (why === null) starting = { ...starting, wellMs: begunMs };
    if (typeof why !== 'string' || signal.aborted || !(await isStarting())) return why;
    throw new Unsure(`the application is starting or stopping: ${why}`);
  };
  const monitor = load.monitor(deps.module.name, resource, isProof(config, deps));
  const late: LoadMonitor['late'] = async (begunMs, limitMs) =>
    (await isStarting()) ? 'excused' : monitor.late(begunMs, limitMs);
  const poll = startPolling({
    intervalMs,
    timeoutMs,
    eagerMs,
    promptly,
    failures: config.failures,
    onTimeout: config.onTimeout,
    // A mirror needs the result of <splitbrain> in time, whatever the load.
    load: config.kind === 'splitbrain' ? null : { ...monitor, late },
    timers: deps.timers,
    probe,
    onState: (state, reason) => deps.report({ resource, state, reason }),
    onWarn: (reason) => deps.warn(resource, reason),
    onAlive: (reason) => deps.alive?.(resource, reason),
  });
  return { resource, set: () => false, stop: () => poll.stop() };
}

/** Whether an answer proves that processes of this server get to run. */
function isProof(config: CheckConfig, { links }: CheckerDeps): boolean {
  if (config.kind === 'script') return true;
  if (config.kind !== 'http' && config.kind !== 'greeting') return false;
  const { addr } = config;
  const isLoopback = addr === 'localhost' || addr === '::1' || addr.startsWith('127.');
  return isLoopback || links.addresses().some((one) => one.addr === addr);
}

/** Checks on each change of links or addresses, and at the interval. */
function onLinks(
  config: CheckConfig,
  deps: CheckerDeps,
  timing: Timing,
  look: () => string | null,
): Checker {
  const resource = checkResource(config);
  const poll = startPolling({
    ...timing,
    failures: config.failures,
    promptly: true,
    timers: deps.timers,
    probe: () => Promise.resolve(look()),
    onState: (state, reason) => {
      deps.report({ resource, state, reason: state === 'up' ? 'is there' : reason });
    },
  });
  const unsubscribe = deps.links.subscribe(() => poll.poke());
  return {
    resource,
    set: () => false,
    stop: () => {
      unsubscribe();
      return poll.stop();
    },
  };
}

function custom(
  config: Extract<CheckConfig, { kind: 'custom' | 'splitbrain' }>,
  deps: CheckerDeps,
): Checker {
  const resource = checkResource(config);
  let stopped = false;
  let last: 'up' | 'down' | null = null;
  const report = (state: 'up' | 'down', reason: string): void => {
    if (stopped || state === last) return;
    last = state;
    deps.report({ resource, state, reason });
  };
  const running = startCustom({
    paths: deps.paths,
    module: deps.module,
    ident: config.ident,
    exec: config.exec,
    arg: config.arg,
    timers: deps.timers,
    state: deps.state,
    onBroken: (reason) => report('down', reason),
  });
  return {
    resource,
    set(state, reason) {
      running.heard();
      report(state, reason);
      return true;
    },
    stop() {
      stopped = true;
      return running.stop();
    },
  };
}

/** @deprecated Import from ./procs.ts. */
export { procResource, startProc } from './procs.ts';
