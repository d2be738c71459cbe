/** Judges whether a guest works. The evidence comes from the guest: its agent, a page or a command. */
import { messageOf } from '../errors.ts';
import { execute } from '../system/spawn.ts';
import type { Permit } from './permit.ts';
import { failureOf, runningXml, stateOf, virshWithin } from './virsh.ts';

/** The administrator's own check, which takes the place of the guest agent. */
export interface Check {
  readonly health?: string | undefined;
  readonly command?: string | undefined;
}

export interface Silence {
  /** What libvirt says, such as `running (booted)`. Null if it does not answer. */
  readonly state: string | null;
  /** The agent has its channel open but does not answer, so the guest is not just rebooting. */
  readonly isAgentMute: boolean;
  /** How long ago the guest last answered, or null if it has not since the module started. */
  readonly sinceMs: number | null;
}

const answerMs = 5000;
/** A single late answer is no risk. */
const silentMs = 20_000;
/** A guest that is only under heavy load answers again by then. */
const hangMs = 60_000;

async function whyPageFails(url: string): Promise<string | null> {
  const { probeHttp } = await import('../checkers/probes.ts');
  const { protocol, hostname, port, pathname, search } = new URL(url);
  const tls = protocol === 'https:';
  const addr = hostname.replace(/^\[|\]$/g, '');
  const target = { addr, port: Number(port || (tls ? 443 : 80)), path: pathname + search };
  const signal = AbortSignal.timeout(answerMs);
  const why = await probeHttp({ ...target, tls, ca: null }, signal).catch(messageOf);
  return signal.aborted && why !== null ? `${url} gives no answer` : why;
}

async function whyCommandFails(command: string): Promise<string | null> {
  // Unlike Node.js, `timeout` also ends the children of the shell.
  const words = [
    '-s',
    'KILL',
    `${answerMs / 1000}`,
    '/bin/sh',
    '-c',
    `exec </dev/null\n${command}`,
  ];
  const { error, stdout, stderr } = await execute('timeout', words, { cwd: '/' });
  return error && (`${stdout}\n${stderr}`.trim().split('\n').at(-1) || 'the command fails');
}

async function whyAgentFails(guest: string): Promise<string | null> {
  const why = await failureOf(virshWithin(answerMs, 'domtime', '--domain', guest));
  // A refusal is an answer too. The agent refuses most commands while the disks are frozen.
  const hasAnswered = why === null || why.includes('unable to execute QEMU agent command');
  return hasAnswered ? null : 'its guest agent does not answer';
}

/** Returns null if the guest answers. */
export function whySilent(guest: string, { health, command }: Check): Promise<string | null> {
  if (command) return whyCommandFails(command);
  return health ? whyPageFails(health) : whyAgentFails(guest);
}

const stoppedStates = [
  /^shut off \((?:shutdown|destroyed|saved|from snapshot)\)/,
  /^paused \((?:user|from snapshot)\)/,
  /^pmsuspended/,
];

/** Returns whether somebody has put the guest into this state. */
export const isStopped = (state: string): boolean => stoppedStates.some((one) => one.test(state));

/**
 * Tells a guest that has failed from one that its administrator is rebooting or has shut down.
 * `starting` is left to the module's limit for a start.
 */
export function judgeSilence(
  { state, isAgentMute, sinceMs }: Silence,
  rebootMs: number,
): 'starting' | 'rebooting' | 'stopped' | 'hung' | 'unhealthy' {
  if (isStopped(state ?? '')) return 'stopped';
  if (/^(?:shut off|crashed|paused \((?:crashed|I\/O error|watchdog))/.test(state ?? ''))
    return 'hung';
  if (sinceMs === null) return 'starting';
  if (isAgentMute && sinceMs > hangMs) return 'hung';
  return sinceMs > rebootMs ? 'unhealthy' : 'rebooting';
}

async function isAgentMute(guest: string, { health, command }: Check): Promise<boolean> {
  const xml = await runningXml(guest, answerMs).catch(() => '');
  if (!/name='org\.qemu\.guest_agent\.0' state='connected'/.test(xml)) return false;
  return !(health || command) || (await whyAgentFails(guest)) !== null;
}

/** Returns the last line of the check script if the guest does not answer, and otherwise null. */
export async function checkGuest(guest: string, permit: Permit, check: Check, rebootMs: number) {
  // Its agent would answer even so, and at its address, the former primary's guest might.
  if (!permit.has('leased') && !permit.terms().isRehearsal)
    return `${permit.has('answered') ? 'holdfast-alive: ' : ''}the network of ${guest} waits for the lease`;
  const why = await whySilent(guest, check);
  permit.unmark('hung');
  if (why === null) {
    permit.mark('answered');
    permit.unmark('silent');
    return null;
  }
  const state = await stateOf(guest, answerMs).catch((error: unknown) =>
    /failed to get domain/.test(messageOf(error)) ? 'shut off (undefined)' : null,
  );
  const sinceMs = permit.ageMs('answered');
  if ((sinceMs ?? 0) > silentMs) permit.mark('silent');
  const isMute = (sinceMs ?? 0) > hangMs && (await isAgentMute(guest, check));
  switch (judgeSilence({ state, sinceMs, isAgentMute: isMute }, rebootMs)) {
    case 'stopped':
      // The time for its next boot begins when somebody starts it.
      permit.mark('answered');
      // It stays at risk during that boot.
      permit.mark('silent');
      return `holdfast-alive: ${guest} is ${state}, and stays so until somebody starts or resumes it`;
    case 'rebooting':
      if (state === null) return `holdfast-alive: libvirt does not say how ${guest} is, and ${why}`;
      return `holdfast-alive: ${guest} may be rebooting: ${why}`;
    case 'hung':
      permit.mark('hung');
      return state?.startsWith('running') ? `${guest} hangs: ${why}` : `${guest} is ${state}`;
    default:
      return `${guest}: ${why}`;
  }
}
