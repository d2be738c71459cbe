/** Strikes a service with a fault, and measures how long it takes until the fault is known and healed. */
import assert from 'node:assert/strict';
import { uptime } from 'node:os';
import { checkResource } from '../../../../src/checkers/checker.ts';
import type { ModuleConfig } from '../../../../src/config/model.ts';
import { patienceFactor } from '../../../../src/core/checks/overload.ts';
import type { EventRecord } from '../../../../src/contract/agent.ts';
import type { Fault } from './rows.ts';
import type { Service } from './services.ts';
import type { Watched } from './world.ts';

/** What a fault cost. Times are in milliseconds since it began. */
export interface Healing {
  /** The monitor that noticed it first, such as `unit.nginx`. */
  readonly monitor: string;
  readonly foundMs: number;
  /** When clients got answers again, or null if no restart was to heal the fault. */
  readonly healedMs: number | null;
  /** The latest moment at which the settings of the monitor allow it to notice the fault. */
  readonly promisedMs: number;
}

/** What a busy machine may add to each time. */
const slackMs = 15_000;
/** A service ends, perhaps by force, and starts again. */
const restartMs = 180_000;
/** Intervals vary by a tenth. */
const jitter = 1.1;

/** Returns the resource that a record reports as down or alerts about, or null. */
function monitorOf({ kind, text, data }: EventRecord, module: string): string | null {
  if (kind === 'alert') {
    const [, name, resource] = String(data['id']).split('.');
    return data['raised'] === true && name === module ? (resource ?? '').replace(':', '.') : null;
  }
  if (data['state'] === 'down') return String(data['resource']);
  return text.includes('does not answer') ? 'ready' : null;
}

/**
 * Returns how long a monitor may take until it reports a fault: all its failures, each with its time limit.
 * @param patience how many times that limit a check may take
 */
function promiseMs({ ready, checks }: ModuleConfig, monitor: string, patience = 1): number {
  const found =
    monitor === 'ready' ? ready : checks.find((check) => checkResource(check) === monitor);
  const { intervalMs, timeoutMs, failures } = {
    intervalMs: 0,
    timeoutMs: 0,
    failures: 1,
    ...found,
  };
  return (intervalMs * jitter + patience * timeoutMs) * failures;
}

export async function strike(world: Watched, service: Service, fault: Fault): Promise<Healing> {
  const { name, ask } = service;
  const { client } = world;
  const config = await world.config(name);
  await world.until(`${name} to answer`, () => world.isWell(service), restartMs);
  // Until its first answer after a start, a service may take minutes.
  await world.until(`the monitors of ${name} to see it well`, async () => {
    const resources = Object.entries((await client.module(name)).resources);
    const own = resources.filter(([resource]) => isOneOf(fault.monitors, resource));
    return own.every(([, state]) => state === 'up');
  });
  // The order begins a new ladder, so that earlier faults add no pause.
  const restarts = (await client.command(name, 'start')).loopCount;
  const after = (await client.events({ limit: 1 }))[0]?.seq ?? 0;
  const longestMs = longestPromiseMs(config, fault.monitors);

  const beganMs = uptime() * 1000;
  await world.sh(fault.strike(service));
  let found: { monitor: string; foundMs: number } | undefined;
  await world.until(
    `${fault.monitors.join(' or ')} to notice that ${name} ${fault.name}`,
    async () => {
      const events = await client.events({ after, limit: 1000 });
      found = events
        .map((event) => ({ monitor: monitorOf(event, name), foundMs: event.bootMs - beganMs }))
        .find((one): one is typeof found & object => isOneOf(fault.monitors, one.monitor));
      return found !== undefined;
    },
    longestMs + slackMs,
  );
  assert.ok(found !== undefined);

  let healedMs: number | null = null;
  if (fault.result === 'healed' || fault.result === 'started') {
    await world.until(`${name} to answer again`, () => world.isWell(service), restartMs);
    healedMs = uptime() * 1000 - beganMs;
  } else {
    const alert = `module.${name}.${found.monitor.replaceAll('.', ':')}`;
    await world.until(`${name} to show ${fault.shows}`, async () =>
      fault.shows === 'WAIT'
        ? (await client.module(name)).state === 'WAIT'
        : (await client.status()).alerts.some(({ id }) => id === alert),
    );
    if (fault.result === 'reported')
      assert.ok(await world.succeeds(ask), `${name} does not answer`);
    if (fault.undo !== undefined) await world.sh(fault.undo(service));
    await world.until(`${name} to answer`, () => world.isWell(service), restartMs);
  }
  if (fault.result !== 'lasting') {
    const wanted = restarts + (fault.result === 'healed' ? 1 : 0);
    assert.equal((await client.module(name)).loopCount, wanted, 'number of restarts');
  }
  return { ...found, healedMs, promisedMs: promiseMs(config, found.monitor) };
}

function isOneOf(classes: readonly string[], monitor: string | null): boolean {
  return monitor !== null && classes.includes(monitor.split('.')[0] ?? '');
}

/**
 * Returns how long all monitors of these classes may take until they report a fault.
 * @param patience how many times their time limits each check may take; by default as on an overloaded server
 */
export function longestPromiseMs(
  config: ModuleConfig,
  classes: readonly string[],
  patience = patienceFactor,
): number {
  const resources = ['ready', ...config.checks.map(checkResource)];
  const own = resources.filter((resource) => isOneOf(classes, resource));
  assert.ok(own.length > 0, `the module has no monitor ${classes.join(' or ')}`);
  return Math.max(...own.map((resource) => promiseMs(config, resource, patience)));
}
