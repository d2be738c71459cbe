/**
 * Chooses how the ports of a service are checked. A check that fails at present would restart an application that
 * works, so each one is tried first.
 */
import { probeGreeting } from '../../checkers/greetings.ts';
import { Alive } from '../../checkers/poll.ts';
import { errnoOf } from '../../system/durable.ts';
import { probeHttp, probeTcp } from '../../checkers/probes.ts';
import { type GreetingProtocol, greetingPorts } from '../../config/model.ts';
import type { ServicePort } from '../../core/checks/services.ts';
import { HoldfastError } from '../../errors.ts';
import type { RunningService } from '../../contract/agent.ts';
import { presetOf, readPresets } from '../../presets/catalogue.ts';
import type { Request } from '../../presets/preset.ts';
import { isEphemeral } from '../../system/sockets.ts';
import type { PortCheck } from '../templates/service-module.ts';

export interface PortWishes {
  /** Only these ports; null means all. */
  readonly ports: readonly number[] | null;
  /** Path of a request to each port, or null. */
  readonly http: string | null;
  readonly greeting: GreetingProtocol | null;
}

const answerMs = 5000;
const checksMax = 8;

/** These tell what an application without a preset probably speaks. */
const webServers = /^(httpd|caddy|lighttpd|traefik|varnishd|envoy|h2o)$/;
const webPorts = new Set([
  80, 443, 3000, 5000, 8000, 8008, 8080, 8081, 8086, 8443, 8888, 9090, 9200,
]);

type Place = Pick<PortCheck, 'port' | 'addr'>;

/**
 * Returns a check that succeeds at present for each port that accepts connections. Throws HF-CLI-034, -035.
 */
export async function choosePortChecks(
  service: RunningService & { readonly unit: string },
  wishes: PortWishes,
): Promise<readonly PortCheck[]> {
  const open = service.ports.filter(({ protocol }) => protocol === 'tcp');
  for (const port of wishes.ports ?? []) {
    if (open.some((one) => one.port === port)) continue;
    const ports = open.map((one) => one.port).join(', ') || 'none';
    throw new HoldfastError('HF-CLI-034', { unit: service.unit, port, ports });
  }
  const wanted =
    wishes.ports === null
      ? open.filter(({ port }) => !isEphemeral(port)).slice(0, checksMax)
      : open.filter(({ port }) => wishes.ports?.includes(port));
  const wish = wishedRequest(wishes);
  const requests = wish ?? presetOf(await readPresets(), service.unit, service.main.name)?.checks;
  const chosen = wanted.map(async (one): Promise<PortCheck[]> => {
    const addr = await addressFor(one);
    if (addr === undefined) return [];
    const place = { port: one.port, addr };
    const found = await chooseRequest(place, service.main.name, requests);
    if (typeof found !== 'string') return [found];
    if (wish !== null) throw new HoldfastError('HF-CLI-035', { unit: service.unit, reason: found });
    return [{ ...place, kind: 'tcp' }];
  });
  return (await Promise.all(chosen)).flat();
}

function wishedRequest({ http, greeting }: PortWishes): Request[] | null {
  if (greeting !== null) return [{ kind: 'greeting', protocol: greeting }];
  return http === null ? null : [{ kind: 'http', path: http }];
}

function guessedRequest(program: string, port: number): Request[] {
  const known = Object.entries(greetingPorts).find(([, usual]) => usual === port);
  const protocol = port === 587 ? 'smtp' : (known?.[0] as GreetingProtocol | undefined);
  if (protocol !== undefined) return [{ kind: 'greeting', protocol }];
  return webServers.test(program) || webPorts.has(port) ? [{ kind: 'http' }] : [];
}

/** An API may have nothing at `/`, or ask for a password. */
const noServerError = '200-499';

/** Returns the checks that may stand for a request, the most telling one first. */
function waysOf(request: Request, place: Place): PortCheck[] {
  if (request.kind === 'tcp' || (request.port ?? place.port) !== place.port) return [];
  if (request.kind === 'greeting')
    return [{ ...place, kind: 'greeting', protocol: request.protocol }];
  const { path = '/', host, status: given = null } = request;
  const isOpen = request.path === undefined && given === null;
  const first = place.port === 443 || place.port === 8443;
  const way = (tls: boolean, status: string | null): PortCheck => ({
    ...{ ...place, kind: 'http', path, tls, status },
    ...(host !== undefined && { host }),
  });
  // A port for TLS answers a plain request with 400, which says nothing about the site.
  const lenient = isOpen ? [way(true, noServerError), way(false, noServerError)] : [];
  return [way(first, given), way(!first, given), ...lenient];
}

/**
 * Returns the first of these requests that a port answers, or else why the first one has failed.
 * Without any, they are guessed. With `isLenient`, a page that nobody has named may later be removed
 * or get a password.
 */
export async function chooseRequest(
  place: Place,
  program: string,
  requests: readonly Request[] = guessedRequest(program, place.port),
  isLenient = false,
): Promise<PortCheck | string> {
  const whys: string[] = [];
  // A port that was silent is not asked in the same protocol again, which would take as long.
  const silent = new Set<unknown>();
  for (const request of requests) {
    for (const way of waysOf(request, place)) {
      const protocol = way.kind === 'http' ? way.tls : way.kind === 'greeting' && way.protocol;
      if (silent.has(protocol)) continue;
      const signal = AbortSignal.timeout(answerMs);
      const why = await failureOf(way, signal);
      if (why === null) {
        const isWidened = isLenient && way.kind === 'http' && !('path' in request);
        return isWidened ? { ...way, status: way.status ?? noServerError } : way;
      }
      if (signal.aborted) silent.add(protocol);
      whys.push(
        signal.aborted ? `port ${place.port} gives no answer in ${answerMs / 1000} s` : why,
      );
    }
  }
  return whys[0] ?? '';
}

/**
 * Returns the address at which a port accepts connections from this server: null for 127.0.0.1, which is the default of
 * every check, or undefined if there is none.
 */
export async function addressFor({ addrs, port }: ServicePort): Promise<string | null | undefined> {
  const isAny = addrs.some((addr) => ['0.0.0.0', '::', '127.0.0.1'].includes(addr));
  const others = addrs.map((addr) => (addr === '::' ? '::1' : addr));
  for (const addr of [...(isAny ? [null] : []), ...others]) {
    if ((await failureOf({ kind: 'tcp', port, addr })) === null) return addr;
  }
  return undefined;
}

/** Looks once, as the check will. Returns null if it succeeds. */
export function failureOf(
  check: PortCheck,
  signal = AbortSignal.timeout(answerMs),
): Promise<string | null> {
  const { port } = check;
  const addr = check.addr ?? '127.0.0.1';
  switch (check.kind) {
    case 'tcp':
      return probeTcp(addr, port, signal);
    case 'greeting':
      return probeGreeting(check.protocol, { addr, port }, signal).catch((error: unknown) =>
        error instanceof Alive ? null : errnoOf(error),
      );
    case 'http': {
      const { path, tls, host: site = null } = check;
      const [low = 200, high = low] = (check.status ?? '200-399').split('-').map(Number);
      const target = { addr, port, path, tls, site, ca: null, status: [[low, high]] as const };
      return probeHttp(target, signal).catch(errnoOf);
    }
  }
}
