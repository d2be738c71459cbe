/** Points the routes of an AWS VPC for the virtual IPs to a network interface of this server. */
import { isIPv4 } from 'node:net';
import { ParseOption, XmlDocument, type XmlNode } from 'libxml2-wasm';
import type { ProviderConfig } from '../config/provider-model.ts';
import { HoldfastError } from '../errors.ts';
import { AwsClient } from '../system/aws.ts';
import type { HttpClient } from '../system/http-client.ts';
import { type Call, type ProviderApi, requestLimitMs, type Transport } from './api.ts';
import type { Purpose } from './budget.ts';
import { providerNames } from './credentials.ts';
import { type CloudOptions, type Mover, type Target, tryEach } from './mover.ts';

interface NetworkInterface {
  readonly id: string;
  readonly vpc: string;
  readonly checksSource: boolean;
}

interface Route {
  readonly table: string;
  /** The id of a network interface, or empty for any other kind of target. */
  readonly via: string;
}

type Fields = Readonly<Record<string, string>>;
type AwsOptions = CloudOptions & Pick<ProviderConfig, 'routeTables'>;

const families = {
  ipv4: {
    prefix: 32,
    field: 'CidrBlock',
    route: 'route.destination-cidr-block',
    own: 'addresses.private-ip-address',
  },
  ipv6: {
    prefix: 128,
    field: 'Ipv6CidrBlock',
    route: 'route.destination-ipv6-cidr-block',
    own: 'ipv6-addresses.ipv6-address',
  },
};
/** CloudTrail records a dry run like a change, so frequent ones would keep alarms for routes ringing. */
const dryRunValidMs = 86_400_000;
const familyOf = (addr: string) => (isIPv4(addr) ? families.ipv4 : families.ipv6);
const destinationOf = (addr: string): string => `${addr}/${familyOf(addr).prefix}`;

export function awsTransport(
  http: HttpClient,
  { endpoint, region }: Pick<ProviderConfig, 'endpoint' | 'region'>,
  secret: string,
): Transport {
  const client = new AwsClient(http, { service: 'ec2', region, secret: () => secret });
  const headers = { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' };
  const post = {
    method: 'POST',
    url: new URL(endpoint),
    headers,
    limitMs: requestLimitMs,
  } as const;
  return async ({ body }, signal) => {
    const answer = await client.send({ ...post, body, signal });
    const { status, code, summary: reason } = answer;
    // A dry run reports its success as an error.
    if (status === 200 || code === 'DryRunOperation') return { ...answer, outcome: 'done', reason };
    if (status === 429 || code === 'RequestLimitExceeded')
      return { ...answer, outcome: 'throttled', reason };
    return { ...answer, outcome: status >= 500 ? 'busy' : 'refused', reason };
  };
}

export class AwsMover implements Mover {
  readonly subject = 'replacing the route';
  readonly #api: ProviderApi;
  readonly #options: AwsOptions;
  /** By MAC address, as the last validation has found them. */
  readonly #interfaces = new Map<string, NetworkInterface>();
  /** When each route has last been replaced, be it in a dry run. */
  readonly #allowedMs = new Map<string, number>();

  constructor(api: ProviderApi, options: AwsOptions) {
    this.#api = api;
    this.#options = options;
  }

  move(signal: AbortSignal): Promise<void> {
    return this.#replaceAll({ purpose: 'move', signal }, false);
  }

  async check(signal: AbortSignal, purpose: Purpose = 'routine'): Promise<string | null> {
    const call = { purpose, signal };
    for (const target of this.#options.targets()) {
      const { id, routes, lack } = await this.#survey(target, call);
      const wrong = routes.find(({ via }) => via !== id);
      if (wrong) return `${wrong.table} routes ${target.addr} to ${wrong.via || 'another target'}`;
      if (lack !== null) return lack.message;
    }
    return null;
  }

  async validate(signal: AbortSignal): Promise<void> {
    const call = { purpose: 'routine', signal } as const;
    const devices = new Map(this.#options.targets().map((target) => [target.device, target]));
    for (const target of devices.values()) {
      const { id, checksSource } = await this.#findInterface(target, call);
      if (checksSource) throw new HoldfastError('HF-PROVIDER-006', { id });
    }
    await this.#replaceAll(call, true);
  }

  doubt(): void {
    this.#allowedMs.clear();
  }

  #replaceAll(call: Call, isDry: boolean): Promise<void> {
    return tryEach(this.#options.targets(), async (target) => {
      const { id, routes, lack } = await this.#survey(target, call);
      const fields = {
        [`Destination${familyOf(target.addr).field}`]: destinationOf(target.addr),
        NetworkInterfaceId: id,
        ...(isDry && { DryRun: 'true' }),
      };
      // EC2 may describe an outdated state, so a route that seems right is replaced as well.
      await tryEach(routes, ({ table }) => this.#replace({ ...fields, RouteTableId: table }, call));
      if (lack !== null) throw lack;
    });
  }

  async #replace({ DryRun, ...route }: Fields, call: Call): Promise<void> {
    const key = JSON.stringify(route);
    const ageMs = performance.now() - (this.#allowedMs.get(key) ?? -Infinity);
    if (DryRun && ageMs < dryRunValidMs) return;
    this.#allowedMs.delete(key);
    const confirmation = DryRun ? '<Code>DryRunOperation<' : '<ReplaceRouteResponse';
    await this.#ask('ReplaceRoute', { ...route, ...(DryRun && { DryRun }) }, call, (text) => {
      if (!text.includes(confirmation)) throw new Error('no confirmation');
    });
    this.#allowedMs.set(key, performance.now());
  }

  /** Finds this server's interface and the routes for an address, and says if any is missing. */
  async #survey(target: Target, call: Call) {
    const { id, vpc } =
      this.#interfaces.get(target.mac) ?? (await this.#findInterface(target, call));
    const [family, destination] = [familyOf(target.addr), destinationOf(target.addr)];
    const fields = filters({ 'vpc-id': [vpc], [family.route]: [destination] });
    const all = await this.#ask('DescribeRouteTables', fields, call, (text) =>
      readItems(text, 'routeTableSet', (table): Route[] =>
        table.find(`routeSet/item[destination${family.field}="${destination}"]`).map((route) => ({
          table: textOf(table, 'routeTableId'),
          via: textOf(route, 'networkInterfaceId'),
        })),
      ).flat(),
    );
    const listed = this.#options.routeTables;
    const routes = all.filter(({ table }) => listed.length === 0 || listed.includes(table));
    const missing = listed.filter((one) => !routes.some(({ table }) => table === one));
    if (routes.length > 0 && missing.length === 0) return { id, routes, lack: null };
    const place = missing.join(', ') || `any route table of ${vpc}`;
    return { id, routes, lack: new HoldfastError('HF-PROVIDER-005', { destination, place }) };
  }

  async #findInterface({ device, mac, own }: Target, call: Call): Promise<NetworkInterface> {
    const { id } = this.#options;
    const family = own.some(isIPv4) ? families.ipv4 : families.ipv6;
    const addrs = own.filter((addr) => familyOf(addr) === family);
    if (id === undefined && addrs.length === 0) throw unidentified(`${device} has no address`);
    const fields = filters(
      id === undefined ? { [family.own]: addrs } : { 'network-interface-id': [id] },
    );
    const all = await this.#ask('DescribeNetworkInterfaces', fields, call, (text) =>
      readItems(text, 'networkInterfaceSet', (item) => ({
        id: textOf(item, 'networkInterfaceId'),
        vpc: textOf(item, 'vpcId'),
        mac: textOf(item, 'macAddress'),
        checksSource: textOf(item, 'sourceDestCheck') !== 'false',
      })),
    );
    // Other VPCs may use the same private addresses, and a configured id may be another server's.
    const found = all.find((one) => one.mac === mac);
    if (found === undefined) {
      const what = id === undefined ? 'the IP address' : `the id ${id}`;
      throw unidentified(`no network interface has both ${what} and the MAC address of ${device}`);
    }
    this.#interfaces.set(mac, found);
    return found;
  }

  #ask<T>(name: string, fields: Fields, call: Call, parse: (text: string) => T): Promise<T> {
    const body = new URLSearchParams({ Action: name, Version: '2016-11-15', ...fields }).toString();
    return this.#api.ask({ name, body }, call, parse);
  }
}

const unidentified = (reason: string): HoldfastError =>
  new HoldfastError('HF-PROVIDER-004', { provider: providerNames.aws, reason });

function filters(all: Readonly<Record<string, readonly string[]>>): Fields {
  const fields: Record<string, string> = {};
  for (const [at, [name, values]] of Object.entries(all).entries()) {
    fields[`Filter.${at + 1}.Name`] = name;
    for (const [index, value] of values.entries())
      fields[`Filter.${at + 1}.Value.${index + 1}`] = value;
  }
  return fields;
}

const textOf = (node: XmlNode, name: string): string => node.get(name)?.content.trim() ?? '';

/** Reads a list of an answer. Without MaxResults in the request, it has no further pages. */
function readItems<T>(text: string, list: string, read: (item: XmlNode) => T): T[] {
  const option = ParseOption.XML_PARSE_NO_XXE | ParseOption.XML_PARSE_NONET;
  // Without the namespace, paths need no prefixes.
  const document = XmlDocument.fromString(text.replace(/\sxmlns="[^"]*"/, ''), { option });
  try {
    const items = document.root.get(list)?.find('item');
    if (items === undefined) throw new Error(`no ${list}`);
    return items.map(read);
  } finally {
    document.dispose();
  }
}
