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
import type { PortCheck } from './service-module.ts';

export interface PortWishes {
  /** Only these ports; null means all. */
  readonly ports: readonly number[] | null;
  /** Path of a request to each port, or null. */
  readonly http: string | null;
  readonly greeting: GreetingProtocol | null;
}

const answerMs = 5000;
/** From this port on, the kernel chooses ports; they differ after each start. */
const chosenFrom = 32_768;
const checksMax = 8;

const webServers = /^(nginx|apache2|httpd|caddy|lighttpd|haproxy|traefik|varnishd|envoy|h2o)$/;
const webPorts = new Set([80, 443, 3000, 5000, 8000, 8008, 8080, 8081, 8443, 8888]);
const programs: readonly (readonly [RegExp, GreetingProtocol])[] = [
  [/^(postgres|postmaster)$/, 'postgresql'],
  [/^(redis|valkey)-server$/, 'redis'],
  [/^(mysqld|mariadbd)$/, 'mysql'],
];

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
      ? open.filter(({ port }) => port < chosenFrom).slice(0, checksMax)
      : open.filter(({ port }) => wishes.ports?.includes(port));
  const chosen = await Promise.all(wanted.map((port) => choose(service, port, wishes)));
  return chosen.filter((check) => check !== null);
}

async function choose(
  service: RunningService & { readonly unit: string },
  open: ServicePort,
  wishes: PortWishes,
): Promise<PortCheck | null> {
  const addr = await addressFor(open);
  if (addr === undefined) return null;
  const place = { port: open.port, addr };
  const http = (path: string, tls: boolean, status: string | null): PortCheck => ({
    ...place,
    kind: 'http',
    path,
    tls,
    status,
  });
  const first = open.port === 443 || open.port === 8443;
  if (wishes.http !== null || wishes.greeting !== null) {
    const path = wishes.http ?? '/';
    const ways: readonly PortCheck[] =
      wishes.greeting === null
        ? [http(path, first, null), http(path, !first, null)]
        : [{ ...place, kind: 'greeting', protocol: wishes.greeting }];
    const whys: string[] = [];
    for (const way of ways) {
      const why = await failureOf(way);
      if (why === null) return way;
      whys.push(why);
    }
    throw new HoldfastError('HF-CLI-035', { unit: service.unit, reason: whys[0] ?? '' });
  }
  const protocol = greetingFor(service.main.name, open.port);
  const isWeb = webServers.test(service.main.name) || webPorts.has(open.port);
  const ways: readonly PortCheck[] =
    protocol !== null
      ? [{ ...place, kind: 'greeting', protocol }]
      : isWeb
        ? [
            http('/', first, null),
            http('/', !first, null),
            // An API may have nothing at `/`, or ask for a password.
            http('/', first, '200-499'),
          ]
        : [];
  for (const way of ways) if ((await failureOf(way)) === null) return way;
  return { ...place, kind: 'tcp' };
}

function greetingFor(program: string, port: number): GreetingProtocol | null {
  const own = programs.find(([name]) => name.test(program))?.[1];
  if (own !== undefined) return own;
  if (port === 587) return 'smtp';
  const known = Object.entries(greetingPorts).find(([, usual]) => usual === port);
  return (known?.[0] as GreetingProtocol | undefined) ?? null;
}

/**
 * Returns the address at which a port accepts connections from this server: null for 127.0.0.1, which is the default of
 * every check, or undefined if there is none.
 */
async function addressFor({ addrs, port }: ServicePort): Promise<string | null | undefined> {
  const isAny = addrs.some((addr) => ['0.0.0.0', '::', '127.0.0.1'].includes(addr));
  const others = addrs.map((addr) => (addr === '::' ? '::1' : addr));
  for (const addr of [...(isAny ? [null] : []), ...others]) {
    if ((await failureOf({ kind: 'tcp', port, addr })) === null) return addr;
  }
  return undefined;
}

/** Looks once, as the check will. Returns null if it succeeds. */
function failureOf(check: PortCheck): Promise<string | null> {
  const { port } = check;
  const addr = check.addr ?? '127.0.0.1';
  const signal = AbortSignal.timeout(answerMs);
  switch (check.kind) {
    case 'tcp':
      return probeTcp(addr, port, signal);
    case 'greeting':
      return probeGreeting(check.protocol, { addr, port }, signal).catch((error: unknown) =>
        error instanceof Alive ? null : errnoOf(error),
      );
    case 'http': {
      const { path, tls } = check;
      const status = check.status === null ? {} : { status: [[200, 499]] as const };
      return probeHttp({ addr, port, path, tls, ca: null, ...status }, signal).catch(errnoOf);
    }
  }
}
