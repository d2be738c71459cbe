/** Chooses the requests that prove an application healthy: one for each of its units. */
import { addressFor, chooseRequest } from '../agent/watch/port-checks.ts';
import type { HealthCheck, PortCheck } from '../agent/templates/service-module.ts';
import type { RunningService } from '../contract/agent.ts';
import type { ServicePort } from '../core/checks/services.ts';
import { HoldfastError } from '../errors.ts';
import { tryCommand, tryReadyScript } from '../presets/ask.ts';
import { presetOf } from '../presets/catalogue.ts';
import type { Preset, Request } from '../presets/preset.ts';
import { unique } from './commands.ts';
import { isFixed, isLoopback, isWildcard } from './ports.ts';

export interface Checks {
  /** Opens the virtual IP. Without one, it opens when a port accepts connections. */
  readonly gate: HealthCheck | null;
  readonly monitors: readonly HealthCheck[];
}

export interface Checked {
  readonly presets: readonly Preset[];
  readonly units: readonly string[];
  readonly ports: readonly ServicePort[];
  /** The port that the module's scripts receive. */
  readonly mainPort?: number | undefined;
  /** The port and the request that the user has chosen for the gate. */
  readonly port?: number | undefined;
  readonly health?: Request | undefined;
  /** The user's command, which takes the place of the gate. */
  readonly command?: string | undefined;
}

interface Part {
  readonly name: string;
  readonly program: string;
  readonly preset: Preset | undefined;
  readonly ports: readonly ServicePort[];
}

const triedMax = 8;
/** The limit of the gate. */
const commandMs = 5000;

const isLocal = (addr: string): boolean => isLoopback(addr) || isWildcard(addr);

/** Groups the ports by their units. Those of sockets and containers belong to none. */
function partsOf(app: Checked, services: readonly RunningService[]): Part[] {
  const open = app.ports.filter(
    (one) =>
      one.protocol === 'tcp' && one.addrs.some(isLocal) && (isFixed(one) || one.port === app.port),
  );
  const ownerOf = ({ port }: ServicePort) =>
    services.find(({ ports }) => ports.some((one) => one.protocol === 'tcp' && one.port === port));
  const parts = unique(open.map(ownerOf)).map((owner) => ({
    name: owner?.unit ?? app.units.join(', '),
    program: owner?.main.name ?? '',
    preset: presetOf(app.presets, owner?.unit ?? '', owner?.main.name),
    ports: open.filter((one) => ownerOf(one) === owner),
  }));
  // A preset that was named with --preset recognises no unit.
  const isNamed = parts.every(({ preset }) => preset === undefined);
  return parts.map((part, at) =>
    isNamed && at === 0 ? { ...part, preset: app.presets[0] } : part,
  );
}

/** Returns the ports of a part in the order of their worth: those of clients, and usual ones first. */
function portsToTry({ ports, preset }: Part, given: number | undefined): ServicePort[] {
  if (ports.some(({ port }) => port === given)) return ports.filter(({ port }) => port === given);
  const usual = (preset?.checks ?? []).flatMap((one) =>
    ports.filter(({ port }) => port === one.port),
  );
  const isHidden = ({ addrs }: ServicePort): number => Number(addrs.every(isLoopback));
  return unique([...usual, ...ports])
    .toSorted((a, b) => isHidden(a) - isHidden(b))
    .slice(0, triedMax);
}

/** Returns the first request that is answered, or else why the first one was not. */
async function requestFor(part: Part, given: number | undefined, health: Request | undefined) {
  let reason = '';
  for (const open of portsToTry(part, given)) {
    // IPv4 comes first, because it still answers if IPv6 is switched off later.
    const addr = await addressFor({ ...open, addrs: open.addrs.filter(isLocal) });
    const place = { port: open.port, addr: addr ?? null };
    const requests = health === undefined ? part.preset?.checks : [health];
    const found = await chooseRequest(place, part.program, requests, true);
    if (typeof found !== 'string') return found;
    reason ||= found;
  }
  return reason;
}

/** Tries each check on this server. `refusals` name those that should succeed, but do not. */
export async function chooseChecks(app: Checked, services: readonly RunningService[]) {
  const { presets, units, port, health, command } = app;
  const subject = { units, port: app.mainPort, isServing: true };
  const refusals: HoldfastError[] = [];
  const refuse = (unit: string, reason: string) =>
    refusals.push(new HoldfastError('HF-PROTECT-041', { unit, reason }));
  const scripts: HealthCheck[] = [];
  for (const preset of presets.filter((one) => 'ready' in one.scripts)) {
    const why = await tryReadyScript(preset, subject);
    if (why === null) scripts.push({ kind: 'script', preset: preset.name });
    else refuse(preset.name, why);
  }
  const reason = command === undefined ? null : await tryCommand(command, subject, commandMs);
  if (reason !== null) refusals.push(new HoldfastError('HF-PROTECT-049', { reason }));
  const parts = partsOf(app, services);
  const isForClients = (one: ServicePort): boolean =>
    port === undefined ? !one.addrs.every(isLoopback) : one.port === port;
  const front = parts.find(({ ports }) => ports.some(isForClients));
  if (health !== undefined && front === undefined)
    refuse(units.join(', '), 'no such TCP port answers at the loopback address');
  const requests = new Map<Part, PortCheck>();
  /** The units that would hang unnoticed. */
  const unchecked: string[] = [];
  const portsChange = presets.some((one) => one.portsChange);
  for (const part of parts) {
    if (portsChange && (part !== front || health === undefined)) continue;
    if (part === front && command !== undefined) continue;
    const wish = part === front ? health : undefined;
    const { checks = [], scripts: own = {} } = part.preset ?? {};
    if (wish === undefined && 'ready' in own) continue;
    const found = await requestFor(part, port, wish);
    const mustAnswer = checks.length > 0 && checks.every(({ kind }) => kind !== 'tcp');
    if (typeof found !== 'string') requests.set(part, found);
    else if (wish !== undefined || mustAnswer)
      refuse(part.name, found || 'no check fits its ports');
    else unchecked.push(part.name);
  }
  const script = scripts.find(
    (one) =>
      front === undefined || portsChange || ('preset' in one && one.preset === front.preset?.name),
  );
  const chosen = (front && requests.get(front)) ?? (port === undefined ? script : null) ?? null;
  const gate = command === undefined ? chosen : null;
  const monitors = [...requests.values(), ...scripts].filter((one) => one !== gate);
  return { gate, monitors, refusals, unchecked };
}

/** Reads `--health`, which is a path or a URL. Returns null if it is neither. */
export function parseHealth(text: string): Extract<Request, { kind: 'http' }> | null {
  const isPath = text.startsWith('/');
  const whole = isPath ? `http://localhost${text}` : text;
  if (!/^https?:\/\//i.test(whole) || !URL.canParse(whole)) return null;
  const { protocol, hostname, port, pathname, search, username } = new URL(whole);
  if (username !== '') return null;
  return {
    kind: 'http',
    path: pathname + search,
    ...(!isPath && {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: Number(port || (protocol === 'https:' ? 443 : 80)),
    }),
  };
}
