/** A stand-in for the routes of EC2, after its API reference. It checks signatures without aws4. */
import { createHash, createHmac } from 'node:crypto';
import { isIPv4, isIPv6 } from 'node:net';
import { type Machine, type Reply, type Request, StandIn } from './stand-in.ts';

export const region = 'eu-test-1';
const keyId = 'NOTAREALKEYID0000000';
const tags = (all: Readonly<Record<string, unknown>>): string =>
  Object.entries(all)
    .map(([name, value]) => `<${name}>${String(value)}</${name}>`)
    .join('\n');
const items = (all: readonly Record<string, unknown>[]): string =>
  all.map((one) => tags({ item: tags(one) })).join('');
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');
const cidrOf = (addr: string): string => `${addr}/${isIPv4(addr) ? 32 : 128}`;
const fieldOf = (cidr: string): string => (cidr.includes(':') ? 'Ipv6CidrBlock' : 'CidrBlock');

interface Table {
  readonly id: string;
  readonly vpc: string;
  /** The id of an interface for each destination. */
  readonly routes: Map<string, string>;
}

export class AwsStandIn extends StandIn {
  secret = `${keyId} not/a+real/key/0123456789abcdefghijklmnop`;
  readonly moving = /Action=ReplaceRoute(?!.*DryRun)/;
  readonly interfaces;
  /** The clients use the last one. */
  readonly tables: Table[];
  /** EC2 is eventually consistent: while this is set, it is described instead of the tables. */
  stale: readonly Table[] | null = null;

  constructor(machines: readonly Machine[], addrs: readonly string[]) {
    super(machines, { burst: 50, perS: 5 });
    this.interfaces = machines.map((one, at) => ({
      ...one,
      id: `eni-${at + 1}`,
      vpc: 'vpc-1',
      checksSource: false,
    }));
    const routes = ['0.0.0.0/0', ...addrs.map(cidrOf)].map((cidr) => [cidr, 'eni-0'] as const);
    this.tables = ['rtb-a', 'rtb-b'].map((id) => ({ id, vpc: 'vpc-1', routes: new Map(routes) }));
  }

  holderOf(addr: string): string | null {
    const via = this.tables.at(-1)?.routes.get(cidrOf(addr));
    return this.interfaces.find(({ id }) => id === via)?.name ?? null;
  }

  error(status: number, Code: string, Message = 'The request has failed.'): Reply {
    const Errors = tags({ Error: tags({ Code, Message }) });
    return { status, body: tags({ Response: tags({ Errors, RequestID: this.requests.length }) }) };
  }

  protected async answer(request: Request, isThrottled: boolean): Promise<Reply> {
    if (isThrottled) return this.error(503, 'RequestLimitExceeded');
    if (!this.#isSigned(request)) return this.error(401, 'AuthFailure');
    const query = new URLSearchParams(request.body);
    switch (query.get('Action')) {
      case 'DescribeNetworkInterfaces':
        return success(query, { networkInterfaceSet: items(this.#describeInterfaces(query)) });
      case 'DescribeRouteTables':
        return success(query, { routeTableSet: items(this.#describeTables(query)) });
      case 'ReplaceRoute':
        return this.#replace(query);
      default:
        return this.error(400, 'InvalidAction');
    }
  }

  #describeInterfaces(query: URLSearchParams) {
    return this.interfaces
      .filter(({ id, addrs }) =>
        passes(query, {
          'network-interface-id': [id],
          'addresses.private-ip-address': addrs.filter(isIPv4),
          'ipv6-addresses.ipv6-address': addrs.filter(isIPv6),
        }),
      )
      .map((one) => ({
        networkInterfaceId: one.id,
        vpcId: one.vpc,
        macAddress: one.mac,
        sourceDestCheck: one.checksSource,
      }));
  }

  #describeTables(query: URLSearchParams) {
    return (this.stale ?? this.tables)
      .filter(({ vpc, routes }) =>
        passes(query, {
          'vpc-id': [vpc],
          'route.destination-cidr-block': [...routes.keys()].filter((one) => !one.includes(':')),
          'route.destination-ipv6-cidr-block': [...routes.keys()].filter((one) =>
            one.includes(':'),
          ),
        }),
      )
      .map(({ id, routes }) => ({
        routeTableId: id,
        routeSet: items(
          [...routes].map(([cidr, via]) => ({
            [`destination${fieldOf(cidr)}`]: cidr,
            networkInterfaceId: via,
          })),
        ),
      }));
  }

  async #replace(query: URLSearchParams): Promise<Reply> {
    if (!this.mayWrite) return this.error(403, 'UnauthorizedOperation');
    // A dry run checks only the permission.
    if (query.get('DryRun') === 'true') return this.error(412, 'DryRunOperation');
    const table = this.tables.find(({ id }) => id === query.get('RouteTableId'));
    const target = this.interfaces.find(({ id }) => id === query.get('NetworkInterfaceId'));
    const cidr = [...(table?.routes.keys() ?? [])].find(
      (one) => query.get(`Destination${fieldOf(one)}`) === one,
    );
    if (!table || !cidr || target?.vpc !== table.vpc)
      return this.error(400, 'InvalidParameterValue');
    if (table === this.tables.at(-1)) await this.onMove(cidr.replace(/\/.*/, ''), target.name);
    table.routes.set(cidr, target.id);
    return success(query, { return: true });
  }

  #isSigned({ method, url, headers, body }: Request): boolean {
    const [id, key] = this.secret.split(' ');
    const date = String(headers['x-amz-date']);
    const scope = [date.slice(0, 8), region, 'ec2', 'aws4_request'];
    const names = /SignedHeaders=([^,]*host[^,]*)/.exec(headers.authorization ?? '')?.[1] ?? '';
    const lines = names.split(';').map((name) => `${name}:${String(headers[name])}`);
    const canonical = [method, url.pathname, '', ...lines, '', names, sha256(body)].join('\n');
    const signed = ['AWS4-HMAC-SHA256', date, scope.join('/'), sha256(canonical)].join('\n');
    let mac: Buffer = Buffer.from(`AWS4${key}`);
    for (const part of [...scope, signed]) mac = createHmac('sha256', mac).update(part).digest();
    const fields = [
      `Credential=${id}/${scope.join('/')}`,
      `SignedHeaders=${names}`,
      `Signature=${mac.toString('hex')}`,
    ];
    return headers.authorization === `AWS4-HMAC-SHA256 ${fields.join(', ')}`;
  }
}

function success(query: URLSearchParams, content: Record<string, unknown>): Reply {
  const name = `${query.get('Action')}Response`;
  const root = `<${name} xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">`;
  return {
    status: 200,
    body: `<?xml version="1.0" encoding="UTF-8"?>\n${root}${tags(content)}</${name}>`,
  };
}

/** Every filter must match with one of its values. */
function passes(query: URLSearchParams, facts: Record<string, readonly string[]>): boolean {
  const all = [...query];
  return all
    .filter(([key]) => key.endsWith('.Name'))
    .every(([key, name]) =>
      all.some(
        ([other, value]) =>
          other.startsWith(key.replace('Name', 'Value')) && facts[name]?.includes(value),
      ),
    );
}
