/** Runs keepalived in one lab and the module imported from its files in another, and does the same to both. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { eventually } from './support.ts';

/** The check fails while its server is sick, and the notify script records its arguments. */
export const scripts = { check: '/run/check', notify: '/run/tell' } as const;

type Event =
  | 'sickens'
  | 'recovers'
  | 'loses power'
  | 'returns'
  | 'is unplugged'
  | 'is cut off'
  | 'is reconnected';
export type Step = readonly [server: string, event: Event, holders: string];

export interface Comparison {
  /** Returns the keepalived.conf of a server. It must describe one module, with `lab.vip()`. */
  readonly config: (host: Host) => string;
  /** At first, s1 is the holder. */
  readonly steps: readonly Step[];
  /** The holders must stay the same for this long, which must exceed the time that an event needs to have an effect. */
  readonly steadyMs: number;
}

/** Returns the servers that have the address, separated by commas. */
export async function holdersOf(lab: Lab, addr: string): Promise<string> {
  const hosts = lab.hosts.filter(({ isOn }) => isOn);
  const seen = await Promise.all(
    hosts.map((host) => host.exec(['ip', '-o', 'addr', 'show', 'to', addr])),
  );
  return hosts
    .filter((_, at) => seen[at]?.stdout !== '')
    .map(({ name }) => name)
    .join();
}

function writeScripts(host: Host): void {
  host.writeFile(scripts.check, '#!/bin/sh\ntest ! -s /run/sick\n', 0o755);
  host.writeFile(scripts.notify, '#!/bin/sh\necho "$*" >>/run/told\n', 0o755);
  host.writeFile('/run/told', '');
}

async function perform(
  lab: Lab,
  [name, event]: Step,
  start: (host: Host) => Promise<void>,
): Promise<void> {
  const host = lab.host(name);
  if (event === 'loses power') await host.power();
  else if (event === 'is unplugged') await lab.unplug(name, 0);
  else if (event === 'is cut off') await lab.partition(['s1'], ['s2']);
  else if (event === 'is reconnected') await lab.heal();
  else if (event === 'returns') {
    await host.boot();
    writeScripts(host);
    await start(host);
  } else host.writeFile('/run/sick', event === 'sickens' ? 'yes' : '');
}

/** Asserts that both have the expected holders after each step. Returns the distinct notifications of s2 in each lab. */
export async function compare({
  config,
  steps,
  steadyMs,
}: Comparison): Promise<readonly (readonly string[])[]> {
  const labs: Lab[] = [];
  const startKeepalived = async (host: Host): Promise<void> => {
    host.writeFile('/run/keepalived.conf', config(host));
    await host.spawn([
      'keepalived',
      '--dont-fork',
      '--no-syslog',
      '--vrrp',
      '-f',
      '/run/keepalived.conf',
    ]);
  };
  const expect = async (what: string, holders: string): Promise<void> => {
    let since = performance.now();
    let seen: readonly string[] = [];
    const look = async () => {
      await delay(300);
      seen = await Promise.all(labs.map((lab) => holdersOf(lab, lab.vip())));
      if (seen.some((one) => one !== holders)) since = performance.now();
      return performance.now() - since > steadyMs || null;
    };
    await eventually(what, look, 30_000 + 2 * steadyMs).catch((cause: unknown) => {
      throw new Error(`${what}: keepalived has "${seen[0]}", and Holdfast "${seen[1]}"`, { cause });
    });
  };
  try {
    while (labs.length < 2) labs.push(await Lab.up({ hosts: 2, lans: 2, clientAddresses: 1 }));
    const [theirs = assert.fail(), ours = assert.fail()] = labs;
    for (const host of [...theirs.hosts, ...ours.hosts]) writeScripts(host);
    const cluster = await LabCluster.start(ours, { heartbeatMs: 200, leaseMs: 600 });
    const first = ours.host('s1');
    for (const host of ours.hosts) first.writeFile(`/run/${host.name}.conf`, config(host));
    const said = await cluster.cli(first, [
      'import',
      'keepalived',
      '/run/s1.conf',
      's2=/run/s2.conf',
      '-o',
      '/run/imported',
    ]);
    assert.deepEqual(await cluster.client(first).modules(), []);
    // The commands that the import recommends must work as they are printed.
    for (const [, line = ''] of said.matchAll(/^ {2}holdfast (.*)/gm))
      await cluster.cli(first, line.split(' '));
    await startKeepalived(theirs.host('s1'));
    await eventually('a first master', async () => (await holdersOf(theirs, theirs.vip())) || null);
    await startKeepalived(theirs.host('s2'));
    await expect('the start', 's1');
    for (const step of steps) {
      await Promise.all([
        perform(theirs, step, startKeepalived),
        perform(ours, step, (host) => cluster.startAgent(host)),
      ]);
      await expect(`${step[0]} ${step[1]}`, step[2]);
    }
    return labs.map((lab) =>
      [...new Set(lab.host('s2').readFile('/run/told').match(/.+/g))].sort(),
    );
  } finally {
    await Promise.all(labs.map((lab) => lab.down()));
  }
}
