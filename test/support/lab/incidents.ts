/** Two servers with PostgreSQL, an nginx farm and a second mirror, whose alerts reach a chat and a program. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeStatus } from '../../../src/contract/agent.ts';
import type { AlertList } from '../../../src/contract/alert-delivery.ts';
import type { Host } from '../../../src/lab/host.ts';
import { type Received, receiveAlerts } from './alerts-support.ts';
import { onDisk, ProtectWorld, said } from './protect.ts';
import { sh } from './spoiled/world.ts';
import { lacksForSystemd } from './systemd-host.ts';

export const skip = lacksForSystemd('postgresql', 'nginx', 'busybox-static');
/** The slowest consequence is a failed path probe, which is an alert after 20 s and a message 10 s later. */
export const consequencesMs = 40_000;
const calmMs = 15_000;

export class IncidentWorld extends ProtectWorld {
  /** What people have read, one message each. */
  readonly chat: string[] = [];
  hook: Received[] = [];

  async open(): Promise<void> {
    await this.up({ front: true, clients: 1 });
    this.hook = await receiveAlerts(this.cluster, `calm="${calmMs}ms"`, undefined, this.chat);
    await this.onBoth(`${onDisk('/var/lib/postgresql')}
      pg_conftool set listen_addresses '*'; systemctl enable postgresql nginx; systemctl restart postgresql nginx`);
    assert.match(await this.protect('postgresql -m db', 1), /db is protected/);
    assert.match(await this.protect('nginx -m web', 2), /web is protected/);
    await this.webServer('shop', 8080);
    assert.match(await this.protect('shop', 3), /shop is protected/);
    await this.whole();
  }

  status(host: Host = this.primary): Promise<NodeStatus> {
    return this.cluster.client(host).status();
  }

  /** Waits until no server has an alert, and finds out which one is the primary. */
  async whole(): Promise<void> {
    await this.until(async () => {
      for (const host of [this.primary, this.standby]) {
        const { alerts, modules } = await this.status(host);
        assert.deepEqual(alerts, []);
        assert.ok(modules.every(({ readiness }) => readiness === 'Ready'));
      }
    }, 180_000);
    if ((await this.cluster.client(this.primary).module('db')).state === 'SECOND')
      [this.primary, this.standby] = [this.standby, this.primary];
  }

  /** Waits until everything is whole and every end has been sent, and returns what people have read since the last call. */
  async settled(t: TestContext): Promise<string[]> {
    await this.whole();
    // A chat collects the messages of 10 s.
    await sleep(calmMs + 12_000);
    t.diagnostic(this.chat.join('\n\n'));
    t.diagnostic(this.hook.map(({ kind, key, node }) => `${kind} ${key} by ${node}`).join('\n'));
    return this.chat.splice(0);
  }

  /** Boots a server that has lost its power. */
  async boot(host: Host): Promise<void> {
    await host.boot();
    await sh(host, 'mount -a');
    await host.startAgent();
  }

  async assertOneIncident(host: Host, headline: RegExp): Promise<void> {
    const status = await said(host, 'status');
    assert.equal((await this.status(host)).incidents?.length, 1, status);
    assert.match(status.split('\n')[2] ?? '', headline);
    await this.assertNoneIsLost(host);
  }

  /** Asserts that each alert of a server is in an incident, and that the program has got it with its cause. */
  async assertNoneIsLost(host: Host): Promise<void> {
    const { incidents = [] } = await this.status(host);
    const { alerts } = await this.cluster
      .client(host)
      .ask<AlertList>({ method: 'GET', path: '/alerts' });
    for (const { key, cause, sinceWallMs, delivery } of alerts) {
      const incident = incidents.find((one) => one.key === (cause ?? key));
      assert.ok(incident, `${key} must be in an incident`);
      assert.ok(cause === null || incident.consequences.some((one) => one.key === key), key);
      // What follows from a lost server is a part of the message about it, for programs too.
      const isPart = delivery === 'part of another' && /\/(silent|hung)$/.test(cause ?? '');
      if (isPart || Date.now() - sinceWallMs < 15_000) continue;
      await this.until(async () => {
        const begin = this.hook.find((one) => one.key === key && one.kind === 'begin');
        assert.equal(begin?.cause, cause, key);
      }, 40_000);
    }
  }
}

export interface Fault {
  readonly name: string;
  /** The server that it hits. */
  readonly on: 'primary' | 'standby';
  readonly begin: (world: IncidentWorld, host: Host) => Promise<unknown>;
  readonly end: (world: IncidentWorld, host: Host) => Promise<unknown>;
  /** True if Holdfast repairs it before the slowest consequence would show. */
  readonly isBrief?: true;
  /** The first line of the message, in which HOST stands for the name of that server. */
  readonly cause: RegExp;
  /** What the rest of the message must say. */
  readonly says: RegExp;
}

/** Defines a suite in which people must get one message for each of these faults, and one at its end. */
export function testIncidents(
  faults: readonly Fault[],
  more?: (world: IncidentWorld) => void,
): void {
  describe('one fault is one incident', { skip, timeout: 1_500_000 }, () => {
    const world = new IncidentWorld();
    before(() => world.open());
    after(() => world.down());

    for (const { name, on, begin, end, isBrief, cause, says } of faults) {
      test(name, async (t) => {
        const host = world[on];
        const other = on === 'primary' ? world.standby : world.primary;
        const headline = new RegExp(cause.source.replaceAll('HOST', host.name));
        world.hook.length = 0;
        let messages: string[];
        await begin(world, host);
        try {
          await sleep(consequencesMs);
          await world.until(async () => assert.notEqual(world.chat.length, 0), 200_000);
          if (!isBrief) await world.assertOneIncident(other, headline);
        } finally {
          await end(world, host);
          messages = await world.settled(t);
        }
        const [first = '', last = ''] = messages;
        assert.equal(messages.length, 2, messages.join('\n\n'));
        assert.match(first.split('\n')[0] ?? '', headline);
        assert.match(first, /\n.*lients of .*\.\nWhat to do: /);
        assert.match(first, says);
        assert.match(last, /^\S+ Resolved: /);
        assert.equal(/Key: .*/.exec(last)?.[0], /Key: .*/.exec(first)?.[0]);
      });
    }
    more?.(world);
  });
}
