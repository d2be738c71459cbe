import { createHash } from 'node:crypto';
import { readInputFile } from '../system/input-file.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { readAlerts, tidyAlerts } from './alerts.ts';
import { alertsAttributes, alertsChildren } from './alerts-text.ts';
import { arbiterAttributes, readArbiter } from './arbiter.ts';
import { checkForm } from './check-form.ts';
import { consoleAttributes, readConsole } from './console.ts';
import { childOf, childrenOf, Fields } from './fields.ts';
import type { ArbiterConfig, ClusterConfig, ClusterNode, Lan, LanNode } from './model.ts';
import { Problems } from './problems.ts';
import { schemaOf } from './schema.ts';
import { defaultLeaseMs, shortestSuspectMs } from './silence.ts';
import { decodeText } from './text.ts';
import * as writer from './xml-writer.ts';
import { type Family, formatDuration, isLoopback } from './values.ts';
import { type Element, plainValues, withXml } from './xml.ts';

/** The result of reading a file. `config` is null if there are errors. */
export interface Parsed<T> {
  readonly config: T | null;
  readonly errors: readonly HoldfastError[];
  readonly warnings: readonly HoldfastError[];
}

/** Node ids are bit numbers in a 64-bit mask. */
export const nodesMax = 64;
/** One thread with fixed tables handles the heartbeats of all networks. */
export const lansMax = 8;

/**
 * Reads cluster.xml. `file` is the name shown in errors. Never throws because of the content: all
 * errors are returned together, sorted by line.
 */
export function parseClusterConfig(
  xml: string,
  options: { readonly file?: string } = {},
): Parsed<ClusterConfig> {
  const problems = new Problems(options.file ?? 'cluster.xml');
  const config = withXml(xml, 'cluster', problems, (file) => {
    const schema = schemaOf('cluster');
    plainValues(file);
    tidyAlerts(file, schema);
    const form = checkForm(schema, file, problems, new Set());
    if (form.broken) return null;
    const fields = new Fields(schema, problems, form.bad);
    fields.preset(file.root);
    const lans = childOf(file.root, 'lans');
    if (lans === undefined) return null;
    return withSignature(new ClusterReader(fields).read(file.root, lans));
  });
  return {
    config: problems.failed ? null : config,
    errors: problems.errors(),
    warnings: problems.warnings(),
  };
}

/**
 * Adds the signature. It is the same for files with the same meaning, however they are written.
 * A file without an arbiter, a console or alerts has the same signature as in versions that do not
 * know these elements.
 */
function withSignature(config: Omit<ClusterConfig, 'signature'>): ClusterConfig {
  const { arbiter, console, alerts } = config;
  const meaning = {
    ...config,
    arbiter: arbiter ?? undefined,
    console: console ?? undefined,
    alerts: alerts ?? undefined,
  };
  const signature = createHash('sha256').update(JSON.stringify(meaning)).digest('hex');
  return { ...config, signature };
}

/** Reads a file as text. Throws HoldfastError if the file cannot be read or is not text. */
export function readConfigText(path: string): string {
  let bytes: Buffer;
  try {
    bytes = readInputFile(path);
  } catch (error) {
    throw new HoldfastError('HF-CONFIG-001', { file: path, reason: messageOf(error) }, null, error);
  }
  const text = decodeText(bytes);
  if (text !== null) return text;
  throw new HoldfastError('HF-CONFIG-003', {}, { file: path, line: lineOfBadByte(bytes) });
}

function lineOfBadByte(bytes: Buffer): number {
  const good = bytes.toString('utf8');
  return good.slice(0, Math.max(0, good.indexOf('\ufffd'))).split('\n').length;
}

/**
 * Reads cluster.xml from a file. A file that cannot be read is reported as an error in the result.
 */
export function readClusterConfig(path: string): Parsed<ClusterConfig> {
  try {
    return parseClusterConfig(readConfigText(path), { file: path });
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return { config: null, errors: [error], warnings: [] };
  }
}

interface Mention {
  readonly node: string;
  readonly line: number;
}

class ClusterReader {
  readonly #fields: Fields;
  readonly #problems: Problems;
  /** Nodes by name, in the order in which the file first mentions them. */
  readonly #nodes = new Map<string, ClusterNode>();
  readonly #ids = new Map<string, number>();
  readonly #addresses = new Map<string, Mention>();

  constructor(fields: Fields) {
    this.#fields = fields;
    this.#problems = fields.problems;
  }

  read(root: Element, lans: Element): Omit<ClusterConfig, 'signature'> {
    const arbiter = childOf(root, 'arbiter');
    const console = childOf(root, 'console');
    const alerts = childOf(root, 'alerts');
    const elements = childrenOf(lans, 'lan');
    this.#givenIds(elements);
    this.#ignored(lans, 'mlost_count', 'the reachable node with the lowest id leads');
    if (elements.length > lansMax) {
      this.#problems.error('HF-CONFIG-041', elements[lansMax]?.line ?? lans.line, {
        limit: lansMax,
      });
    }
    const read = elements.map((element) => ({ element, nodes: this.#lanNodes(element) }));
    this.#names(elements, 'lan', 'HF-CONFIG-033');
    const command = this.#commandLan(lans, read);
    const nodes = [...this.#nodes.values()].toSorted((a, b) => a.id - b.id);
    return {
      nodes,
      lans: read.map(({ element, nodes }, index): Lan => {
        return { name: this.#fields.text(element, 'name'), command: index === command, nodes };
      }),
      ...this.#timing(lans),
      arbiter: arbiter === undefined ? null : this.#arbiter(arbiter, nodes),
      console: console === undefined ? null : readConsole(console, this.#fields),
      alerts: alerts === undefined ? null : readAlerts(alerts, this.#fields),
    };
  }

  #arbiter(element: Element, nodes: readonly ClusterNode[]): ArbiterConfig | null {
    return readArbiter(element, this.#fields, nodes, (addr) => this.#addresses.get(addr)?.node);
  }

  #ignored(element: Element, attribute: string, reason: string) {
    if (!this.#fields.given(element, attribute)) return;
    const values = { attribute, element: element.name, reason };
    this.#problems.warning('HF-CONFIG-049', this.#fields.line(element, attribute), values);
  }

  #lanNodes(lan: Element): LanNode[] {
    const lanName = this.#fields.text(lan, 'name');
    this.#ignored(lan, 'console', 'it is obsolete');
    this.#ignored(lan, 'framework', 'it is obsolete');
    const first = new Map<string, Element>();
    const nodes: LanNode[] = [];
    let family: Family | null = null;
    for (const element of childrenOf(lan, 'node')) {
      const name = this.#fields.text(element, 'name');
      const twin = first.get(name);
      if (twin !== undefined) {
        const values = { name, lan: lanName, first: twin.line };
        this.#problems.error('HF-CONFIG-032', element.line, values);
        continue;
      }
      first.set(name, element);
      const id = this.#nodeId(name, element);
      const addr = this.#address(element, 'addr', name);
      const local = this.#fields.given(element, 'laddr');
      const laddr = local ? this.#address(element, 'laddr', name) : addr;
      for (const [attribute, address] of [
        ['addr', addr],
        ['laddr', laddr],
      ] as const) {
        if (address === null || (attribute === 'laddr' && !local)) continue;
        family ??= address.family;
        if (address.family !== family) {
          const names = { ipv4: 'IPv4', ipv6: 'IPv6' };
          this.#problems.error('HF-CONFIG-047', this.#fields.line(element, attribute), {
            attribute,
            value: address.text,
            node: name,
            lan: lanName,
            family: names[address.family],
            other: names[family],
          });
        }
      }
      if (addr !== null && laddr !== null) {
        nodes.push({ node: id, addr: addr.text, laddr: laddr.text });
      }
    }
    return nodes;
  }

  /** Reserves the ids given in the file before any others are assigned. */
  #givenIds(lans: readonly Element[]) {
    for (const element of lans.flatMap((lan) => childrenOf(lan, 'node'))) {
      if (!this.#fields.given(element, 'id') || this.#fields.bad(element)) continue;
      const name = this.#fields.text(element, 'name');
      const id = this.#fields.int(element, 'id');
      const clash = [...this.#ids].find(([other, its]) => (other === name) !== (its === id));
      if (clash === undefined) this.#ids.set(name, id);
      else {
        const values = { name, id, other: clash[0], its: clash[1] };
        this.#problems.error('HF-CONFIG-052', this.#fields.line(element, 'id'), values);
      }
    }
  }

  /** Returns the id given in the file, or the lowest free one. */
  #freeId(name: string): number {
    const given = this.#ids.get(name);
    if (given !== undefined) return given;
    const taken = new Set(this.#ids.values());
    let id = 0;
    while (taken.has(id)) id++;
    this.#ids.set(name, id);
    return id;
  }

  #nodeId(name: string, element: Element): number {
    const known = this.#nodes.get(name);
    if (known !== undefined) return known.id;
    for (const other of this.#nodes.values()) {
      if (other.name.toLowerCase() !== name.toLowerCase()) continue;
      const values = { name, other: other.name, kind: 'nodes' };
      this.#problems.error('HF-CONFIG-051', this.#fields.line(element, 'name'), values);
      return other.id;
    }
    const id = this.#freeId(name);
    if (this.#nodes.size === nodesMax)
      this.#problems.error('HF-CONFIG-040', element.line, { limit: nodesMax });
    this.#nodes.set(name, { id, name });
    return id;
  }

  #address(element: Element, attribute: 'addr' | 'laddr', node: string) {
    const address = this.#fields.address(element, attribute);
    if (address === null) return null;
    const line = this.#fields.line(element, attribute);
    // Behind address translation, several nodes may have the same local address, but one node may
    // not use it twice.
    const key = attribute === 'addr' ? address.text : `${node} ${address.text}`;
    const first = this.#addresses.get(key);
    if (first !== undefined) {
      const values = { addr: address.text, node: first.node, first: first.line };
      this.#problems.error('HF-CONFIG-034', line, values);
    } else this.#addresses.set(key, { node, line });
    if (attribute === 'addr' && isLoopback(address)) {
      this.#problems.warning('HF-CONFIG-048', line, { node, addr: address.text });
    }
    return address;
  }

  #names(elements: readonly Element[], kind: string, code: 'HF-CONFIG-033') {
    const first = new Map<string, Element>();
    for (const element of elements) {
      const name = this.#fields.text(element, 'name');
      const twin = first.get(name.toLowerCase());
      if (twin === undefined) first.set(name.toLowerCase(), element);
      else if (this.#fields.text(twin, 'name') === name) {
        this.#problems.error(code, element.line, { name, first: twin.line });
      } else {
        const values = { name, other: this.#fields.text(twin, 'name'), kind: `${kind}s` };
        this.#problems.error('HF-CONFIG-051', element.line, values);
      }
    }
  }

  /** Returns the index of the command network, after checking which nodes each network contains. */
  #commandLan(
    lans: Element,
    read: readonly { readonly element: Element; readonly nodes: readonly LanNode[] }[],
  ): number {
    let command = -1;
    let full = -1;
    let chosen: Element | null = null;
    const least: string[][] = [];
    for (const [index, { element }] of read.entries()) {
      const lan = this.#fields.text(element, 'name');
      const present = new Set(childrenOf(element, 'node').map((n) => this.#fields.text(n, 'name')));
      const missing = [...this.#nodes.keys()].filter((name) => !present.has(name));
      least.push(missing);
      const names = missing.join(', ');
      if (missing.length === 0 && full === -1) full = index;
      if (this.#nodes.size > 1 && present.size === 1) {
        const node = [...present][0] ?? '';
        this.#problems.error('HF-CONFIG-036', element.line, { lan, node });
      } else if (missing.length > 0) {
        this.#problems.warning('HF-CONFIG-037', element.line, { lan, missing: names });
      }
      if (!this.#fields.on(element, 'command')) continue;
      const line = this.#fields.line(element, 'command');
      if (chosen !== null) {
        const other = this.#fields.text(chosen, 'name');
        this.#problems.error('HF-CONFIG-038', line, { lan, other });
      } else if (missing.length > 0) {
        this.#problems.error('HF-CONFIG-039', line, { lan, missing: names });
      }
      chosen = element;
      command = index;
    }
    if (full === -1) {
      const [missing = []] = least.toSorted((a, b) => a.length - b.length);
      const values = { missing: `the largest one lacks ${missing.join(', ')}` };
      this.#problems.error('HF-CONFIG-035', lans.line, values);
    }
    return command === -1 ? full : command;
  }

  #timing(lans: Element) {
    const fields = this.#fields;
    const heartbeatMs = fields.ms(lans, 'pulse');
    const lostCount = fields.int(lans, 'slost_count');
    const agentDeadlineMs = fields.ms(lans, 'agent_deadline');
    // Without the attribute, the signature stays that of versions that do not know it.
    const asking = fields.given(lans, 'ask') ? { askMs: fields.ms(lans, 'ask') } : {};
    const suspectMs = shortestSuspectMs({ heartbeatMs, lostCount, ...asking });
    const leaseMs = fields.given(lans, 'lease')
      ? fields.ms(lans, 'lease')
      : defaultLeaseMs(suspectMs);
    const timing = { heartbeatMs, lostCount, suspectMs, leaseMs, agentDeadlineMs, ...asking };
    if (!fields.bad(lans)) this.#checkTiming(lans, timing);
    return {
      port: fields.int(lans, 'port'),
      heartbeatMs,
      lostCount,
      ...asking,
      leaseMs,
      agentDeadlineMs,
    };
  }

  #checkTiming(
    lans: Element,
    timing: {
      readonly heartbeatMs: number;
      readonly lostCount: number;
      readonly askMs?: number;
      readonly suspectMs: number;
      readonly leaseMs: number;
      readonly agentDeadlineMs: number;
    },
  ) {
    const { heartbeatMs, lostCount, askMs, suspectMs, leaseMs, agentDeadlineMs } = timing;
    const bad = (code: Parameters<Problems['error']>[0], name: string, values = {}) => {
      const value = this.#fields.text(lans, name);
      this.#problems.error(code, this.#fields.line(lans, name), { value, ...values });
    };
    const pulseBad = heartbeatMs < 10 || heartbeatMs > 10_000;
    const countBad = lostCount < 2 || lostCount > 1000;
    if (pulseBad) bad('HF-CONFIG-042', 'pulse');
    if (countBad) bad('HF-CONFIG-043', 'slost_count');
    if (agentDeadlineMs < 500 || agentDeadlineMs > 600_000) bad('HF-CONFIG-046', 'agent_deadline');
    if (pulseBad || countBad) return;
    const least = Math.floor(heartbeatMs * 1.5);
    const countedMs = heartbeatMs * lostCount;
    if (countedMs > 300_000) bad('HF-CONFIG-050', 'slost_count', { suspect: countedMs });
    else if (askMs !== undefined && askMs < heartbeatMs) {
      bad('HF-CONFIG-053', 'ask', { pulse: heartbeatMs });
    } else if (suspectMs > countedMs) {
      bad('HF-CONFIG-054', 'ask', { suspect: suspectMs, counted: countedMs });
    } else if (leaseMs >= suspectMs) {
      const code = askMs === undefined ? 'HF-CONFIG-044' : 'HF-CONFIG-055';
      bad(code, 'lease', { lease: leaseMs, suspect: suspectMs });
    } else if (leaseMs < least) bad('HF-CONFIG-045', 'lease', { lease: leaseMs, least });
  }
}

/**
 * What `renderClusterXml` needs of a configuration. Timings that are not given keep their defaults.
 */
export type ClusterSource = Pick<ClusterConfig, 'nodes' | 'lans'> &
  Partial<
    Pick<
      ClusterConfig,
      | 'port'
      | 'heartbeatMs'
      | 'lostCount'
      | 'askMs'
      | 'leaseMs'
      | 'agentDeadlineMs'
      | 'arbiter'
      | 'console'
      | 'alerts'
    >
  >;

/** The default lease is not written, so that it follows when an operator changes the other times. */
function leaseText({
  heartbeatMs,
  lostCount,
  leaseMs,
  ...rest
}: ClusterSource): string | undefined {
  if (leaseMs === undefined) return undefined;
  const isDefault =
    heartbeatMs !== undefined &&
    lostCount !== undefined &&
    leaseMs === defaultLeaseMs(shortestSuspectMs({ ...rest, heartbeatMs, lostCount }));
  return isDefault ? undefined : formatDuration(leaseMs);
}

/**
 * Writes a cluster.xml that `parseClusterConfig` reads back as the same configuration. Ids are
 * written only if the order of the nodes would give other ones, because older versions refuse a
 * file with ids.
 */
export function renderClusterXml(source: ClusterSource): string {
  const names = new Map(source.nodes.map((node) => [node.id, node.name]));
  const mentioned = new Set(source.lans.flatMap((lan) => lan.nodes.map((at) => at.node)));
  const isNumbered = [...mentioned].some((id, index) => id !== index);
  const { element, clusterFile } = writer;
  const time = (ms: number | undefined) => (ms === undefined ? null : formatDuration(ms));
  const timing = {
    port: source.port,
    pulse: time(source.heartbeatMs),
    slost_count: source.lostCount,
    ask: time(source.askMs),
    lease: leaseText(source),
    agent_deadline: time(source.agentDeadlineMs),
  };
  const lans = source.lans.map((lan) => {
    const nodes = lan.nodes.map(({ node, addr, laddr }) =>
      element('node', {
        name: names.get(node),
        addr,
        laddr: laddr === addr ? null : laddr,
        id: isNumbered && mentioned.delete(node) ? node : null,
      }),
    );
    return element('lan', { name: lan.name, command: lan.command ? 'on' : null }, ...nodes);
  });
  const { arbiter, console, alerts } = source;
  const entries = (alerts ? alertsChildren(alerts) : []).map(([name, pairs]) =>
    element(name, Object.fromEntries(pairs)),
  );
  return clusterFile(
    element('lans', timing, ...lans),
    arbiter ? element('arbiter', Object.fromEntries(arbiterAttributes(arbiter, source.nodes))) : [],
    console ? element('console', Object.fromEntries(consoleAttributes(console))) : [],
    alerts ? element('alerts', Object.fromEntries(alertsAttributes(alerts)), ...entries) : [],
  );
}
