/** Assigns floating IPs of Hetzner Cloud to this server. */
import * as z from 'zod';
import { isNear } from '../config/reach.ts';
import { HoldfastError } from '../errors.ts';
import type { HttpClient, HttpRequest } from '../system/http-client.ts';
import { pause } from '../system/retry.ts';
import { type Call, type ProviderApi, requestLimitMs, type Transport } from './api.ts';
import type { Purpose } from './budget.ts';
import { providerNames, tokenIn } from './credentials.ts';
import { type CloudOptions, type Mover, type Target, tryEach } from './mover.ts';

const Fault = z.object({ code: z.string(), message: z.string() });
const Location = z.object({ network_zone: z.string() }).nullish();
const PublicIp = z.object({ ip: z.string() }).nullish();
const Server = z.object({
  id: z.number(),
  public_net: z.object({ ipv4: PublicIp, ipv6: PublicIp }),
  location: Location,
  datacenter: z.object({ location: Location }).nullish(),
});
const FloatingIp = z.object({
  id: z.number(),
  ip: z.string(),
  server: z.number().nullable(),
  blocked: z.boolean().optional(),
  home_location: Location,
});
const Action = z.object({
  action: z.object({ id: z.number(), status: z.string(), error: Fault.nullish() }),
});
const Page = z.looseObject({
  meta: z.object({ pagination: z.object({ next_page: z.number().nullable() }) }).optional(),
});
type Server = z.infer<typeof Server>;
type FloatingIp = z.infer<typeof FloatingIp>;

const pagesMax = 100;
/** The pauses between the looks at a running action. After the last one, the move has failed. */
const pollsMs = [500, 1000, 2000, 4000, 8000, 15_000];
/** The permission of a token never changes, so one successful write is enough for all modules. */
const writeTrials = new WeakMap<ProviderApi, Promise<unknown>>();

export function hetznerTransport(
  http: Pick<HttpClient, 'send'>,
  endpoint: string,
  secret: string,
): Transport {
  const headers = {
    authorization: `Bearer ${tokenIn(secret)}`,
    'content-type': 'application/json',
  };
  return async ({ name, body }, signal) => {
    const [method, path] = name.split(' ') as [HttpRequest['method'], string];
    const url = new URL(endpoint + path);
    const answer = await http.send({ method, url, headers, body, limitMs: requestLimitMs, signal });
    const { status, text } = answer;
    if (status < 300) return { ...answer, outcome: 'done', reason: '' };
    const reason = faultIn(text) ?? `HTTP status ${status}`;
    if (status === 429) return { ...answer, outcome: 'throttled', reason };
    // These two stand for `conflict` and `locked`.
    const isBusy = status === 409 || status === 423 || status >= 500;
    return { ...answer, outcome: isBusy ? 'busy' : 'refused', reason };
  };
}

function faultIn(text: string): string | null {
  try {
    return describe(z.object({ error: Fault }).parse(JSON.parse(text)).error);
  } catch {
    return null;
  }
}

const describe = ({ code, message }: z.infer<typeof Fault>): string => `${message} (${code})`;

export class HetznerMover implements Mover {
  readonly subject = 'assigning the floating IP';
  readonly #api: ProviderApi;
  readonly #options: CloudOptions;
  /** As the last validation has found it, so that a takeover need not list the servers. */
  #server: Server | undefined;

  constructor(api: ProviderApi, options: CloudOptions) {
    this.#api = api;
    this.#options = options;
  }

  async move(signal: AbortSignal): Promise<void> {
    const call = { purpose: 'move', signal } as const;
    const { id } = this.#server ?? (await this.#findServer(call));
    const all = await this.#list('floating_ips', FloatingIp, call);
    await tryEach(this.#options.targets(), async ({ addr }) => {
      const ip = floatingIpOf(all, addr);
      if (ip.server === id) return;
      await this.#assign(ip, id, call);
      // Further addresses may be in the same /64.
      ip.server = id;
    });
  }

  async check(signal: AbortSignal, purpose: Purpose = 'routine'): Promise<string | null> {
    const call = { purpose, signal };
    const { id } = this.#server ?? (await this.#findServer(call));
    const all = await this.#list('floating_ips', FloatingIp, call);
    for (const { addr } of this.#options.targets()) {
      const server = all.find(({ ip }) => covers(ip, addr))?.server ?? null;
      if (server === id) continue;
      return `${addr} is assigned to ${server === null ? 'no server' : `server ${server}`}`;
    }
    return null;
  }

  async validate(signal: AbortSignal): Promise<void> {
    const call = { purpose: 'routine', signal } as const;
    const { location, datacenter } = await this.#findServer(call);
    const zone = (location ?? datacenter?.location)?.network_zone;
    const all = await this.#list('floating_ips', FloatingIp, call);
    for (const { addr } of this.#options.targets()) {
      const ip = floatingIpOf(all, addr);
      const home = ip.home_location?.network_zone;
      if (ip.blocked === true) throw unusable(addr, 'it is blocked');
      if (zone !== undefined && home !== undefined && home !== zone) {
        throw unusable(addr, `it belongs to ${home}, but this server is in ${zone}`);
      }
      await this.#tryWriting(ip, call);
    }
  }

  /** The API has no dry run, but a read-only token is refused even an update without fields. */
  async #tryWriting({ id }: FloatingIp, call: Call): Promise<void> {
    const updated = z.object({ floating_ip: FloatingIp });
    const trial =
      writeTrials.get(this.#api) ?? this.#ask(`PUT /floating_ips/${id}`, updated, call, {});
    writeTrials.set(this.#api, trial);
    await trial.catch((error: unknown) => {
      writeTrials.delete(this.#api);
      throw error;
    });
  }

  async #assign({ id }: FloatingIp, server: number, call: Call): Promise<void> {
    const name = `POST /floating_ips/${id}/actions/assign`;
    let { action } = await this.#ask(name, Action, call, { server });
    for (const ms of pollsMs) {
      if (action.status !== 'running') break;
      await pause(ms, call.signal);
      ({ action } = await this.#ask(`GET /actions/${action.id}`, Action, call));
    }
    if (action.status === 'success') return;
    const { error, status } = action;
    throw this.#api.failure(
      name,
      error ? describe(error) : `the status of its action is ${status}`,
    );
  }

  /** Private addresses do not count: they repeat, and a floating IP arrives at the public device. */
  async #findServer(call: Call): Promise<Server> {
    const { id, targets } = this.#options;
    const all = await this.#list('servers', Server, call);
    const wanted = targets();
    const has = ({ public_net: { ipv4, ipv6 } }: Server, { own }: Target): boolean =>
      [ipv4, ipv6].some((net) => own.some((addr) => covers(net?.ip ?? '', addr)));
    const byAddress = all.find((server) => wanted.every((target) => has(server, target)));
    const found = id === undefined ? byAddress : all.find((server) => String(server.id) === id);
    const isAnother = byAddress !== undefined && byAddress !== found;
    this.#server = isAnother ? undefined : found;
    if (this.#server !== undefined) return this.#server;
    const devices = [...new Set(wanted.map(({ device }) => device))].join(' and ');
    const what = id === undefined ? `an address of ${devices} as its public one` : `the id ${id}`;
    const reason = isAnother
      ? `its id is ${byAddress.id}, not ${id}`
      : `no server of the project has ${what}`;
    throw new HoldfastError('HF-PROVIDER-004', { provider: providerNames.hetzner, reason });
  }

  /** Reads a whole list instead of single items, so that all modules can share the requests. */
  async #list<T>(kind: string, item: z.ZodType<T>, call: Call): Promise<T[]> {
    const schema = Page.transform((page) => ({
      items: z.array(item).parse(page[kind]),
      isLast: !page.meta?.pagination.next_page,
    }));
    const all: T[] = [];
    for (let page = 1; page <= pagesMax; page++) {
      const { items, isLast } = await this.#ask(
        `GET /${kind}?page=${page}&per_page=50`,
        schema,
        call,
      );
      all.push(...items);
      if (isLast) break;
    }
    return all;
  }

  #ask<T>(name: string, schema: z.ZodType<T>, call: Call, json?: object): Promise<T> {
    const body = json === undefined ? '' : JSON.stringify(json);
    return this.#api.ask({ name, body }, call, (text) => schema.parse(JSON.parse(text)));
  }
}

/** Hetzner writes an IPv4 address as such, and IPv6 addresses as a /64. */
function covers(net: string, other: string): boolean {
  const [addr = '', prefix] = net.split('/');
  return (
    addr === other || (prefix !== undefined && isNear({ addr, prefix: Number(prefix) }, other))
  );
}

function floatingIpOf(all: readonly FloatingIp[], addr: string): FloatingIp {
  const found = all.find(({ ip }) => covers(ip, addr));
  if (found === undefined) throw unusable(addr, 'the project has no such floating IP');
  return found;
}

const unusable = (addr: string, reason: string): HoldfastError =>
  new HoldfastError('HF-PROVIDER-007', { addr, reason });
