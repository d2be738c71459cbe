import { resolve } from 'node:path';
import { withArrivals } from './arrival-checks.ts';
import { readBalancer } from './arrival.ts';
import { readBackup } from './backup.ts';
import { checkForm } from './check-form.ts';
import { readChecks, warnOfStops } from './checks.ts';
import type { Parsed } from './cluster.ts';
import { readDns } from './dns.ts';
import { readDrill } from './drill.ts';
import { readProbe } from './probe.ts';
import { readProvider } from './provider.ts';
import { readErrd, readFailover } from './errd.ts';
import { readProtocol, readStatus } from './monitors.ts';
import { actions, belowBin, childOf, childrenOf, Fields, signatureOf } from './fields.ts';
import { readFloat } from './float.ts';
import { hasArbiter, readDefaultPrim, readHeart } from './heart.ts';
import { expandMacros } from './macros.ts';
import type {
  ClusterConfig,
  Mode,
  ModuleConfig,
  ReadyConfig,
  ServiceConfig,
  UserConfig,
  VirtualHostname,
} from './model.ts';
import { Problems } from './problems.ts';
import { readNetwork, readRfs } from './rfs.ts';
import { checkReboots, readReboot } from './reboot.ts';
import { schemaOf } from './schema.ts';
import { suggestion } from './suggest.ts';
import { readVip } from './vip.ts';
import { type Element, plainValues, withXml, type XmlFile } from './xml.ts';

export interface ModuleOptions {
  /** The name shown in errors; userconfig.xml by default. */
  readonly file?: string;
  /** Name of the module. */
  readonly name: string;
  /** The configuration of the cluster in which the module will run. */
  readonly cluster: ClusterConfig;
  /** Variables that %NAME% may refer to in addition to the macros of the file; none by default. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/**
 * The module's name is used as a folder, a metric label and in shell variables. Must be the same as
 * in src/module/name.ts.
 */
const nameForm = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,31}$/;

/**
 * Reads userconfig.xml. Never throws because of the content: all errors are returned together,
 * sorted by line. A configuration with warnings can still be used.
 */
export function parseModuleConfig(xml: string, options: ModuleOptions): Parsed<ModuleConfig> {
  const problems = new Problems(options.file ?? 'userconfig.xml');
  if (!nameForm.test(options.name)) {
    problems.error('HF-CONFIG-062', 1, { name: options.name });
  }
  const config = withXml(xml, 'safe', problems, (file) => {
    const schema = schemaOf('userconfig');
    const fileSignature = signatureOf(file.root, false);
    unwrapChecks(file);
    const unexpanded = expandMacros(file, options.env ?? {}, problems);
    plainValues(file);
    const form = checkForm(schema, file, problems, unexpanded);
    if (form.broken || unexpanded.size > 0) return null;
    const signatures = { signature: signatureOf(file.root, true), fileSignature };
    const fields = new Fields(schema, problems, form.bad);
    fields.preset(file.root);
    const service = childOf(file.root, 'service');
    if (service === undefined) return null;
    const read = readService(service, fields, options, signatures);
    return read && withArrivals(read, service, fields);
  });
  return {
    config: problems.failed ? null : config,
    errors: problems.errors(),
    warnings: problems.warnings(),
  };
}

/** Merges every `<check>` into the first. People add one to that of a template, and SafeKit's guide nests them. */
function unwrapChecks(file: XmlFile): void {
  const service = childOf(file.root, 'service');
  const [outer, ...later] = service?.children.filter(({ name }) => name === 'check') ?? [];
  for (const one of later) if (one.attributes.size === 0) file.unwrap(one, outer);
  for (let inner = childOf(outer, 'check'); inner !== undefined; inner = childOf(outer, 'check')) {
    if (inner.attributes.size > 0) return;
    file.unwrap(inner);
  }
}

function readService(
  element: Element,
  fields: Fields,
  options: ModuleOptions,
  signatures: Pick<ModuleConfig, 'signature' | 'fileSignature'>,
): ModuleConfig | null {
  const problems = fields.problems;
  const mode = fields.oneOf(element, 'mode', ['farm', 'light', 'mirror']);
  const byHand = mode === 'mirror' && !hasArbiter(options.cluster);
  if (byHand) problems.warning('HF-CONFIG-060', fields.line(element, 'mode'));
  belongsElsewhere(element, mode, byHand, fields);
  notActedOn(element, mode, byHand, fields);
  const user = childOf(element, 'user');
  const errd = childOf(element, 'errd');
  const floats = mode === 'farm' && childOf(element, 'float') !== undefined;
  if (user === undefined && !floats) problems.warning('HF-CONFIG-065', element.line);
  if (errd !== undefined && user === undefined) problems.error('HF-CONFIG-066', errd.line);
  const { cluster } = options;
  const heart = mode === 'mirror' ? readHeart(element, fields, cluster) : null;
  const network = heart === null ? null : readNetwork(element, heart, fields, cluster);
  const servers = network?.servers ?? [];
  const rfs = network === null ? null : readRfs(element, network, fields, cluster);
  // A light module can already say what it will replicate as a mirror. Only errors matter here.
  if (mode === 'light' && childOf(element, 'rfs') !== undefined) {
    readRfs(element, { lan: '', servers: [] }, fields, cluster);
  }
  const service: ServiceConfig = {
    mode,
    boot: fields.oneOf(element, 'boot', ['ignore', 'on', 'off', 'auto']),
    bootDelayMs: fields.ms(element, 'boot_delay'),
    maxloop: fields.int(element, 'maxloop'),
    loopIntervalMs: fields.ms(element, 'loop_interval'),
    keepsTrying: keepsTrying(element, fields),
    automaticReboot: fields.on(element, 'automatic_reboot'),
    reboot: readReboot(element, fields),
    failover: fields.on(element, 'failover'),
    defaultPrim: mode === 'mirror' ? readDefaultPrim(element, servers, fields, cluster) : 'alone',
  };
  const failover = readFailover(
    childOf(element, 'failover'),
    mode !== 'mirror' ? 'other' : byHand ? 'manual' : 'automatic',
    fields,
  );
  // A manual mirror never reboots its server, and earlier versions accepted any rule in it.
  checkReboots(element, byHand ? null : failover, fields);
  const canSwap = mode === 'mirror' && !byHand;
  const checks = readChecks(childOf(element, 'check'), fields, canSwap);
  if (canSwap || mode === 'farm') warnOfStops(checks, failover?.rules ?? [], mode, fields);
  const copies = [...servers, ...(rfs?.distant ?? []).map(({ node }) => node)];
  return {
    name: options.name,
    service,
    ...readFarm(fields.child(element, 'farm'), mode, fields, cluster),
    ready: readGate(element, mode, fields),
    ...(floats
      ? readFloat(element, fields, cluster)
      : { vip: readVip(childOf(element, 'vip'), mode, fields, cluster) }),
    heart,
    servers,
    rfs,
    dns: mode === 'mirror' ? readDns(element, copies, fields, cluster) : null,
    ...(mode === 'mirror' && readDrill(element, fields)),
    ...(mode === 'mirror' && readBackup(element, fields)),
    ...readProbe(element, fields, cluster),
    ...readBalancer(childOf(element, 'balancer'), fields),
    ...readProvider(element, mode === 'mirror' || floats, fields, cluster),
    user: user === undefined ? null : readUser(user, fields),
    checks,
    errd: errd === undefined ? null : readErrd(errd, fields),
    failover,
    ...readInspect(childOf(element, 'inspect'), fields),
    virtualHostnames: readHostnames(childOf(element, 'vhost'), fields),
    ...signatures,
  };
}

/** Reports elements and attributes that belong to another mode. */
function belongsElsewhere(service: Element, mode: Mode, byHand: boolean, fields: Fields) {
  const wrong = (element: Element | undefined, other: string) => {
    if (element === undefined) return;
    const values = { element: element.name, mode: other, own: mode };
    fields.problems.error('HF-CONFIG-061', element.line, values);
  };
  if (mode === 'mirror') wrong(childOf(service, 'farm'), 'farm');
  else {
    wrong(childOf(service, 'heart'), 'mirror');
    wrong(childOf(service, 'dns'), 'mirror');
    wrong(childOf(service, 'backup'), 'mirror');
    if (mode !== 'light') wrong(childOf(service, 'rfs'), 'mirror');
    if (mode !== 'light') wrong(childOf(service, 'drill'), 'mirror');
    wrong(childOf(childOf(service, 'check'), 'splitbrain'), 'mirror');
  }
  if (mode === 'light') wrong(childOf(service, 'farm'), 'farm');
  if (mode !== 'farm') wrong(childOf(service, 'float'), 'farm');
  for (const attribute of ['failover', 'defaultprim']) {
    if (!fields.given(service, attribute)) continue;
    const line = fields.line(service, attribute);
    if (mode === 'mirror') {
      if (!byHand) continue;
      const reason = 'without <arbiter> in cluster.xml, an operator makes these decisions';
      fields.problems.warning('HF-CONFIG-049', line, { attribute, element: 'service', reason });
    } else {
      fields.problems.warning('HF-CONFIG-076', line, { attribute, element: 'service', mode });
    }
  }
}

/** Warns about elements that are accepted but have no effect, so that nobody relies on them. */
function notActedOn(service: Element, mode: Mode, byHand: boolean, fields: Fields) {
  const forArbiter = [childOf(childOf(service, 'check'), 'splitbrain'), childOf(service, 'vip')];
  for (const element of [childOf(service, 'vhost'), ...(byHand ? forArbiter : [])]) {
    if (element) fields.problems.warning('HF-CONFIG-067', element.line, { element: element.name });
  }
  const tcp = childOf(childOf(service, 'check'), 'tcp');
  if (mode !== 'farm' || tcp === undefined || gatesOf(service, mode).length > 0) return;
  const to = fields.child(tcp, 'to');
  const values = { addr: fields.text(to, 'addr'), port: fields.int(to, 'port') };
  fields.problems.warning('HF-CONFIG-145', tcp.line, values);
}

function readFarm(
  farm: Element,
  mode: Mode,
  fields: Fields,
  cluster: ClusterConfig,
): Pick<ModuleConfig, 'farmLans' | 'drainTimeoutMs' | 'udpSessions' | 'dynamicPorts'> {
  const known = cluster.lans.map((lan) => lan.name);
  const farmLans = mode === 'farm' ? known : [];
  const problems = fields.problems;
  for (const attribute of ['port', 'pulse', 'mlost_count', 'slost_count']) {
    if (!fields.given(farm, attribute)) continue;
    const values = { attribute, element: 'farm' };
    problems.warning('HF-CONFIG-063', fields.line(farm, attribute), values);
  }
  const named = new Map<string, Element>();
  for (const lan of childrenOf(farm, 'lan')) {
    const name = fields.text(lan, 'name');
    const first = named.get(name);
    if (first !== undefined) {
      problems.error('HF-CONFIG-068', lan.line, { element: 'lan', name, first: first.line });
    } else if (!known.includes(name)) {
      problems.error('HF-CONFIG-064', fields.line(lan, 'name'), {
        name,
        suggestion: suggestion(name, known),
        allowed: known.join(', '),
      });
    }
    named.set(name, lan);
  }
  return {
    farmLans: named.size > 0 ? [...named.keys()] : farmLans,
    drainTimeoutMs: fields.ms(farm, 'drain_timeout'),
    udpSessions: fields.on(farm, 'udp_sessions'),
    ...(fields.on(farm, 'dynamic_ports') && { dynamicPorts: true }),
  };
}

/** Every `<ready>` of a module, whether in `<service>` or where earlier versions expect it. */
function gatesOf(service: Element, mode: Mode): readonly Element[] {
  const own = mode === 'mirror' ? 'heart' : 'farm';
  return [service, childOf(service, own)].flatMap((parent) => childrenOf(parent, 'ready'));
}

/** Reads the health gate of a module. */
function readGate(service: Element, mode: Mode, fields: Fields): ReadyConfig | null {
  const [ready, second] = gatesOf(service, mode).toSorted((a, b) => a.line - b.line);
  if (ready !== undefined && second !== undefined) {
    const reason = `only one is allowed, and line ${ready.line} has one`;
    const parent = second.parent?.name ?? '';
    const values = { element: 'ready', parent, reason, allowed: 'one <ready>' };
    fields.problems.error('HF-CONFIG-011', second.line, values);
  }
  return ready === undefined ? null : readReady(ready, mode, fields);
}

function readReady(element: Element, mode: Mode, fields: Fields): ReadyConfig {
  const problems = fields.problems;
  const kind = fields.oneOf(element, 'kind', ['tcp', 'http', 'greeting', 'script']);
  const needs = (attribute: string) => {
    if (fields.given(element, attribute)) return;
    problems.error('HF-CONFIG-071', element.line, { kind, attribute });
  };
  const unused = (attribute: string) => {
    if (!fields.given(element, attribute)) return;
    const values = { kind, attribute };
    problems.warning('HF-CONFIG-077', fields.line(element, attribute), values);
  };
  if (element.parent?.name === 'farm' && fields.given(element, 'start_timeout')) {
    const reason =
      'a server of a farm whose application does not answer leaves its clients to the others';
    const values = { attribute: 'start_timeout', element: 'ready', reason };
    problems.warning('HF-CONFIG-049', fields.line(element, 'start_timeout'), values);
  }
  if (kind === 'greeting') needs('protocol');
  else unused('protocol');
  if (kind !== 'http') for (const attribute of ['tls', 'host', 'status']) unused(attribute);
  const mayFailOpen = kind !== 'greeting' && mode === 'farm';
  if (!mayFailOpen) unused('fail_open');
  const has = (attribute: string): boolean => fields.given(element, attribute);
  const connects = kind !== 'script' || (mayFailOpen && has('fail_open'));
  let path = fields.text(element, 'path');
  if (kind === 'script') {
    needs('path');
    if (!connects) for (const attribute of ['addr', 'port']) unused(attribute);
    belowBin(element, 'path', path, fields);
  } else {
    needs('port');
    if (kind !== 'http') unused('path');
    else if (path === '') path = '/';
    else if (!/^\/[!-~]*$/.test(path)) {
      problems.error('HF-CONFIG-073', fields.line(element, 'path'), { value: path });
    }
  }
  return {
    kind,
    addr: (connects ? fields.host(element, 'addr') : null) ?? '127.0.0.1',
    port: fields.int(element, 'port'),
    path: kind === 'tcp' || kind === 'greeting' ? '' : path,
    ...(has('tls') && { tls: fields.on(element, 'tls') }),
    ...(has('host') && { host: fields.host(element, 'host') }),
    ...(has('status') && { status: readStatus(element, fields) }),
    ...(has('fail_open') && mayFailOpen && { failOpen: fields.on(element, 'fail_open') }),
    ...(has('protocol') && kind === 'greeting' && { protocol: readProtocol(element, fields) }),
    intervalMs: fields.msWithin(element, 'interval', [100, '100ms'], [3_600_000, '1h']),
    timeoutMs: fields.msWithin(element, 'timeout', [10, '10ms'], [600_000, '10m']),
    failures: fields.int(element, 'failures'),
    startTimeoutMs: fields.msWithin(element, 'start_timeout', [0, '0'], [86_400_000, '1d']),
    action: fields.oneOf(element, 'action', actions),
  };
}

function readUser(element: Element, fields: Fields): UserConfig {
  const vars: Record<string, string> = {};
  const lines = new Map<string, number>();
  for (const child of childrenOf(element, 'var')) {
    const name = fields.text(child, 'name');
    const first = lines.get(name);
    const reserved = /^(SAFE|HOLDFAST_|LD_|PATH$|HOME$|LANG$)/.test(name);
    if (first !== undefined) {
      fields.problems.error('HF-CONFIG-068', child.line, { element: 'var', name, first });
    } else if (reserved) {
      const reason = 'Holdfast sets it, or the dynamic linker reads it';
      fields.problems.error('HF-CONFIG-069', fields.line(child, 'name'), { name, reason });
    } else {
      lines.set(name, child.line);
      // `vars[name] = …` would not work for a variable called `__proto__`.
      Object.defineProperty(vars, name, {
        value: fields.raw(child, 'value'),
        enumerable: true,
        writable: true,
        configurable: true,
      });
    }
  }
  return {
    stopTimeoutMs: fields.msWithin(element, 'nicestoptimeout', [1000, '1s'], [86_400_000, '1d']),
    forceStopTimeoutMs: fields.msWithin(
      element,
      'forcestoptimeout',
      [1000, '1s'],
      [86_400_000, '1d'],
    ),
    logging: fields.oneOf(element, 'logging', ['userlog', 'none']),
    userlogKib: fields.int(element, 'userlogsize'),
    vars,
  };
}

function readInspect(element: Element | undefined, fields: Fields): Pick<ModuleConfig, 'inspect'> {
  if (element === undefined) return {};
  const pathsOf = (name: string): string[] =>
    childrenOf(element, name).map((child) => resolve('/', fields.text(child, 'path')));
  return {
    inspect: {
      compared: pathsOf('compare'),
      ignored: pathsOf('ignore'),
      ...(fields.on(element, 'observe') && { observes: true }),
      ...(fields.on(element, 'follow') && { follows: true }),
    },
  };
}

function readHostnames(element: Element | undefined, fields: Fields): VirtualHostname[] {
  return childrenOf(element, 'virtualhostname').map((child) => ({
    name: fields.text(child, 'name'),
    envFile: fields.text(child, 'envfile'),
    when: fields.oneOf(child, 'when', ['prim', 'second', 'both']),
  }));
}

function keepsTrying(service: Element, fields: Fields): boolean {
  const isLimited = fields.given(service, 'maxloop') || fields.given(service, 'loop_interval');
  return !isLimited && !fields.on(service, 'automatic_reboot');
}
