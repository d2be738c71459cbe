/** A stand-in for the floating IPs of Hetzner Cloud, after its API reference. */
import { isIPv4, isIPv6 } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { networkOf } from '../../../src/config/reach.ts';
import { type Machine, type Reply, type Request, StandIn } from './stand-in.ts';

const netOf = (addr: string): string => (isIPv4(addr) ? addr : `${networkOf(addr, 64)}/64`);
const json = (value: object, status = 200): Reply => ({ status, body: JSON.stringify(value) });
const firstServer = 101;

export class HetznerStandIn extends StandIn {
  secret = 'notARealToken'.padEnd(64, '7');
  readonly moving = /actions\/assign/;
  readonly ips;
  /** How long an action runs. Its floating IP is locked meanwhile. */
  actionMs = 0;
  actionsToFail = 0;
  readonly #addrs: readonly string[];
  readonly #actions: { id: number; ip: number; status: string; error: object | null }[] = [];

  constructor(machines: readonly Machine[], addrs: readonly string[]) {
    super(machines, { burst: 3600, perS: 1 });
    this.#addrs = addrs;
    this.ips = [...new Set(addrs.map(netOf))].map((ip, at) => ({
      ...{ id: at + 1, ip, server: null as number | null, blocked: false },
      home_location: { network_zone: 'eu-central' },
    }));
  }

  holderOf(addr: string): string | null {
    const server = this.ips.find(({ ip }) => ip === netOf(addr))?.server ?? 0;
    return this.machines[server - firstServer]?.name ?? null;
  }

  error(status: number, code: string, message = 'the request has failed'): Reply {
    return json({ error: { code, message, details: null } }, status);
  }

  protected async answer(request: Request, isThrottled: boolean): Promise<Reply> {
    const headers = {
      'ratelimit-limit': this.limit.burst,
      'ratelimit-remaining': Math.floor(this.remaining),
      'ratelimit-reset': Math.ceil(Date.now() / 1000 + this.limit.burst - this.remaining),
    };
    const reply = isThrottled ? this.error(429, 'rate_limit_exceeded') : await this.#route(request);
    return { ...reply, headers };
  }

  async #route({ method, url, headers, body }: Request): Promise<Reply> {
    if (headers.authorization !== `Bearer ${this.secret}`) return this.error(401, 'unauthorized');
    if (method !== 'GET' && !this.mayWrite) return this.error(403, 'token_readonly');
    const route = `${method} ${url.pathname.replace(/\/\d+/, '/ID')}`;
    const id = Number(/\/(\d+)/.exec(url.pathname)?.[1]);
    const [ip, action] = [this.ips.find((one) => one.id === id), this.#actions[id - 1]];
    if (route === 'GET /v1/servers') return pageOf('servers', this.machines.map(serverOf), url);
    if (route === 'GET /v1/floating_ips') return pageOf('floating_ips', this.ips, url);
    if (route === 'GET /v1/actions/ID' && action) return json({ action });
    if (route === 'PUT /v1/floating_ips/ID' && ip) return json({ floating_ip: ip });
    if (route !== 'POST /v1/floating_ips/ID/actions/assign' || !ip)
      return this.error(404, 'not_found');
    return this.#assign(ip, (JSON.parse(body) as { server: unknown }).server);
  }

  async #assign(ip: HetznerStandIn['ips'][number], server: unknown): Promise<Reply> {
    const machine = typeof server === 'number' && this.machines[server - firstServer];
    if (!machine) return this.error(422, 'invalid_input');
    if (this.#actions.some((one) => one.ip === ip.id && one.status === 'running'))
      return this.error(423, 'locked');
    const action = { id: this.#actions.length + 1, ip: ip.id, status: 'running', error: null };
    this.#actions.push(action);
    const finish = async (): Promise<void> => {
      if (this.actionsToFail > 0) {
        this.actionsToFail--;
        const error = { code: 'action_failed', message: 'the action has failed' };
        return void Object.assign(action, { status: 'error', error });
      }
      for (const addr of this.#addrs)
        if (netOf(addr) === ip.ip) await this.onMove(addr, machine.name);
      ip.server = server;
      action.status = 'success';
    };
    if (this.actionMs === 0) await finish();
    else
      delay(this.actionMs)
        .then(finish)
        .catch(() => (action.status = 'error'));
    return json({ action }, 201);
  }
}

function serverOf({ name, addrs }: Machine, at: number): object {
  const [ipv4, ipv6] = [addrs.find(isIPv4), addrs.find(isIPv6)].map((addr) =>
    addr ? { ip: netOf(addr) } : null,
  );
  const datacenter = { location: { network_zone: 'eu-central' } };
  return { id: firstServer + at, name, public_net: { ipv4, ipv6 }, datacenter };
}

function pageOf(kind: string, all: readonly object[], { searchParams }: URL): Reply {
  const page = Number(searchParams.get('page') ?? 1);
  const size = Math.min(50, Number(searchParams.get('per_page') ?? 25));
  const pagination = { page, next_page: page * size < all.length ? page + 1 : null };
  return json({ [kind]: all.slice((page - 1) * size, page * size), meta: { pagination } });
}
