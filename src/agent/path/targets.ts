/** Chooses the ports of a virtual IP that are probed, and the request for each. */
import type { CheckConfig, ModuleConfig, ReadyConfig } from '../../config/model.ts';
import type { Service, ServicePort, Socket } from '../../core/checks/services.ts';
import { fullUnitName } from '../../core/checks/unit-properties.ts';
import { pingPort } from '../../core/path/types.ts';
import { isEphemeral } from '../../system/sockets.ts';
import { listedUnits } from '../../checkers/listed-units.ts';
import type { ProbeRequest } from './orders.ts';

export interface Target {
  readonly port: number;
  readonly request: ProbeRequest | null;
  readonly timeoutMs: number;
  /** True if clients are known to need it. Any other port counts once it has answered. */
  readonly isRequired: boolean;
}

type Check = ReadyConfig | Extract<CheckConfig, { kind: 'tcp' | 'http' | 'greeting' }>;

/** These servers count connections without a login, and block their senders. */
const resentful: readonly string[] = ['mysql', 'ssh'];
/** The services that a module which names no port is assumed to offer, if they listen. */
const usualPorts = [
  80, 443, 25, 53, 389, 445, 636, 993, 1883, 2049, 3306, 5432, 5672, 6379, 6443, 8080, 8443,
];
const localHost = String.raw`(?:localhost|127\.0\.0\.1|\[::1\])`;
const localUrl = new RegExp(String.raw`\b(https?)://${localHost}(?::(\d+))?(/[\w./~%=?-]*)?`);

const isLocal = (addr: string): boolean => /^(localhost$|127\.|::1$)/.test(addr);

export interface PortFacts {
  /** The TCP sockets that listen on this server. */
  readonly listeners: readonly Socket[];
  /** The ports of the services that the module starts or tracks, if it names none itself. */
  readonly application: readonly ServicePort[];
  /** The ports that have answered before. */
  readonly proven: ReadonlySet<number>;
  /** The other modules of this server. The ports of a mirror come and go with its role. */
  readonly others: readonly ModuleConfig[];
}

const mainPort = ({ user }: ModuleConfig): number => Number(user?.vars['PORT']);
const isOpenAt = (addr: string) => (one: Socket) => ['0.0.0.0', '::', addr].includes(one.addr);

export function targetsOf(config: ModuleConfig, addr: string, facts: PortFacts): readonly Target[] {
  const isHere = (one: Check): boolean => isLocal(one.addr) || one.addr === addr;
  const gate = config.ready === null || config.ready.kind === 'script' ? [] : [config.ready];
  const checks = [...gate, ...config.checks.flatMap(asCheck)].filter(isHere);
  const urls = (config.float?.tracks ?? []).flatMap(({ target }) => urlIn(target));
  const target = (port: number, isRequired: boolean): Target => {
    const own = checks.find((one) => one.port === port && one.kind !== 'tcp');
    const url = urls.find((one) => one.port === port) ?? webPort(port);
    const request = own === undefined ? url && anyAnswer(url) : requestOf(own);
    return { port, request, timeoutMs: own?.timeoutMs ?? 0, isRequired };
  };
  if (config.probe?.ports.length) return config.probe.ports.map((port) => target(port, true));

  const at = (port: number) => facts.listeners.filter((one) => one.port === port);
  const listens = (port: number): boolean => at(port).some(isOpenAt(addr));
  // Nothing listens at the published port of a container.
  const isPossible = (port: number): boolean =>
    listens(port) || at(port).length === 0 || facts.proven.has(port);
  const main = [mainPort(config)].filter((port) => at(port).length > 0 || facts.proven.has(port));
  const named = [...portsOf(gate.filter(isHere)), ...rulePorts(config, addr)].filter(isPossible);
  const required = [...main, ...[...named, ...portsOf(urls)].filter(listens)];
  const checked = portsOf([...checks, ...urls]).filter(isPossible);
  const guessed = main.length + named.length > 0 ? [] : guessedPorts(addr, facts);
  const ports = new Set([...required, ...named, ...checked, ...guessed]);
  return [...ports].map((port) => target(port, required.includes(port)));
}

const portsOf = (all: readonly { readonly port: number }[]): number[] =>
  all.map(({ port }) => port);

/** Returns the words that may name the services of a module whose configuration has no port. */
export function serviceNames(config: ModuleConfig): readonly string[] {
  const { probe, ready, float } = config;
  if (probe?.ports.length || (ready !== null && ready.kind !== 'script')) return [];
  const words = (float?.tracks ?? []).flatMap(({ target }) => target.split(/[^\w.@-]+/));
  return mainPort(config) > 0 ? [] : [...words, ...listedUnits(config)];
}

export function applicationPorts(names: readonly string[], services: readonly Service[]) {
  const isNamed = ({ unit, aliases, main }: Service): boolean =>
    names.some((name) => name === main.name || [unit, ...aliases].includes(fullUnitName(name)));
  return services
    .filter(isNamed)
    .flatMap(({ ports }) => ports)
    .filter(({ port, addrs }) => !isEphemeral(port) && !addrs.every(isLocal));
}

/** Returns whether several servers have the addresses of a module at once. */
export const isShared = ({ service, float }: ModuleConfig): boolean =>
  service.mode === 'farm' && float === undefined;

/** Returns whether clients are known to use UDP. */
export const usesUdp = ({ vip }: ModuleConfig, { application }: PortFacts): boolean =>
  application.some(({ protocol }) => protocol === 'udp') ||
  (vip?.groups ?? []).some(({ rules }) => rules.some(({ proto }) => proto === 'udp'));

function guessedPorts(addr: string, facts: PortFacts): readonly number[] {
  const { listeners, application, proven, others } = facts;
  if (application.length > 0)
    return portsOf(application.filter(({ protocol }) => protocol === 'tcp'));
  const foreign = others
    .filter(({ service }) => service.mode === 'mirror')
    .flatMap((one) => [mainPort(one), one.ready?.port, ...portsOf(one.checks.flatMap(asCheck))]);
  const open = portsOf(listeners.filter(isOpenAt(addr)));
  const present = [
    ...usualPorts.filter((port) => open.includes(port) && !foreign.includes(port)),
    ...portsOf(listeners.filter((one) => one.addr === addr)),
  ];
  // A service that has ended is missed if it was the only one, or a web server.
  const missed = [...proven].filter((port) => present.length === 0 || webPort(port) !== null);
  return [...present, ...missed].filter((port) => port !== pingPort && !foreign.includes(port));
}

function asCheck(check: CheckConfig): Check[] {
  const hasPort = check.kind === 'tcp' || check.kind === 'http' || check.kind === 'greeting';
  return hasPort && (check.when === 'prim' || check.when === 'both') ? [check] : [];
}

function rulePorts({ vip }: ModuleConfig, addr: string): readonly number[] {
  return (vip?.groups ?? [])
    .flatMap(({ rules }) => rules)
    .filter(({ proto, virtualAddr }) => proto === 'tcp' && (virtualAddr ?? addr) === addr)
    .flatMap(({ portLow, portHigh }) => (portLow === portHigh ? portLow : []));
}

function requestOf(check: Check): ProbeRequest | null {
  if (check.kind === 'http') {
    const { path, tls = false, host, addr, status = [[200, 399]] } = check;
    const text = 'text' in check ? check.text : null;
    // The same name leads to the same virtual host as in the local check.
    return {
      kind: 'http',
      path,
      tls,
      site: host ?? (addr.includes(':') ? null : addr),
      status,
      text,
    };
  }
  const protocol = check.kind === 'greeting' ? check.protocol : undefined;
  return protocol === undefined || resentful.includes(protocol)
    ? null
    : { kind: 'greeting', protocol };
}

interface Url {
  readonly port: number;
  readonly path: string;
  readonly tls: boolean;
}

/** Finds the page that a command such as `curl -f http://localhost/health` asks for. */
function urlIn(command: string): Url[] {
  const [, scheme, port, path = '/'] = localUrl.exec(command) ?? [];
  const tls = scheme === 'https';
  const number = Number(port ?? (tls ? 443 : 80));
  return scheme === undefined || number > 65_535 ? [] : [{ port: number, path, tls }];
}

const webPort = (port: number): Url | null =>
  port === 80 || port === 443 ? { port, path: '/', tls: port === 443 } : null;

/** Nobody has said what this page should answer, so anything but a server error will do. */
function anyAnswer({ path, tls }: Url): ProbeRequest {
  return { kind: 'http', path, tls, site: null, status: [[100, 499]], text: null };
}
