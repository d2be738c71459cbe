/** The steps that every preset and ready-made module must survive without losing what it has confirmed. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Inconclusive } from '../../inconclusive.ts';
import { sh, World } from '../spoiled/world.ts';
import { lacksForSystemd, type System, SystemdHost } from '../systemd-host.ts';
import { Client } from './client.ts';
import { clientAddresses, preparation, type Row, vip } from './row.ts';

/** Drops the replication, but not the heartbeats, so that the primary does not continue alone. */
const stall = `nft 'table inet stall { chain in { type filter hook input priority 0; tcp dport 5600-5699 drop; tcp sport 5600-5699 drop; }; }'`;

export class Contract {
  readonly #world: World;
  readonly #name: string;
  readonly #row: Row;
  readonly client: Client;

  constructor(world: World, name: string, row: Row) {
    this.#world = world;
    this.#name = name;
    this.#row = row;
    this.client = new Client(world, row, world.primary.address());
  }

  get servers(): SystemdHost[] {
    const { primary, standby } = this.#world;
    return this.#row.mode === 'light' ? [primary] : [primary, standby];
  }

  /** Waits until the module is ready on all its servers, and notes which is the primary or the holder. */
  async settled(): Promise<void> {
    const world = this.#world;
    await world.until(async () => {
      const all = await Promise.all(
        this.servers.map((host) => world.cluster.client(host).module(this.#name)),
      );
      assert.match(
        all
          .map(({ state, readiness }) => `${state} ${readiness};`)
          .toSorted()
          .join(''),
        /^(PRIM Ready;SECOND Ready;|(UP Ready;)+)$/,
      );
      if (this.#row.mode === 'float') {
        assert.deepEqual(all.map(({ float }) => float?.role ?? '').toSorted(), [
          'holder',
          'standby',
        ]);
      }
      if (all[1]?.state === 'PRIM' || all[1]?.float?.role === 'holder') {
        [world.primary, world.standby] = [world.standby, world.primary];
      }
    });
  }

  async setUp(): Promise<void> {
    const world = this.#world;
    const { remote = '', fill = '', running, command, stored, mode } = this.#row;
    await sh(world.lab.host('s4'), remote);
    await world.onBoth(preparation(this.#row));
    this.client.start();
    if (running !== undefined) {
      await world.onBoth(`systemctl enable --now ${running}`);
      await sh(world.primary, fill);
      if (stored !== undefined) await this.client.isServed();
    }
    if (mode !== 'light') this.client.address = vip;
    await sh(world.primary, `holdfast ${command} -m ${this.#name} >&2`);
    await this.settled();
    if (running === undefined) await sh(world.primary, fill);
    await this.client.isServed();
    if (this.#row.isUnconfinable === true) {
      const onlyRisk = /^.* is not yet proven, and the application cannot be confined.*$/;
      await world.until(async () => assert.match(await world.inspected(this.#name), onlyRisk));
    } else if (mode !== 'light') await world.untilProtected(this.#name);
    await sh(world.witness, this.#row.transfer?.begin ?? '');
  }

  async powerCut(): Promise<void> {
    await this.settled();
    const { primary, standby } = this.#world;
    await sh(standby, stall);
    await sleep(2000);
    await primary.power();
    await sh(standby, 'nft delete table inet stall');
    if (this.#row.mode !== 'light') await this.client.isServed();
  }

  async comeBack(): Promise<void> {
    await this.#world.primary.boot();
    await this.#world.primary.startAgent();
    await this.settled();
    await this.client.isServed();
  }

  /** Gives all clients to the server that has come back. */
  async swap(): Promise<void> {
    const world = this.#world;
    const { primary, standby } = world;
    if (this.#row.mode === 'mirror' || this.#row.mode === 'float') {
      await sh(primary, `holdfast swap ${this.#name}`);
      await this.settled();
      assert.equal(world.primary.name, standby.name);
      await world.until(async () =>
        assert.doesNotMatch(await world.inspected(this.#name), /proven|the data that|drill/),
      );
    } else if (this.#row.mode === 'farm') {
      await sh(standby, `holdfast stop ${this.#name}`);
      await this.client.isServed();
      await sh(standby, `holdfast start ${this.#name}`);
      await this.settled();
    }
    await this.client.isServed();
    await world.until(() => sh(world.witness, this.#row.transfer?.verify ?? ''));
  }

  async kill(): Promise<void> {
    const world = this.#world;
    const { processes } = this.#row;
    const ids = () =>
      world.primary
        .processes()
        .filter(({ command }) => processes.test(command))
        .map(({ id }) => id);
    const former = ids();
    assert.ok(world.primary.kill(processes) > 0, 'nothing was killed');
    await world.until(async () => {
      await this.settled();
      assert.ok(
        ids().some((id) => !former.includes(id)),
        'it was not started again',
      );
    });
    await this.client.isServed();
  }

  /** The kernel still accepts connections for a frozen process, so only a request can find it. */
  async freeze(): Promise<void> {
    const { processes, frozen = processes, frozenRisk } = this.#row;
    if (frozen === null) return;
    await this.settled();
    const { primary } = this.#world;
    // Until a check has succeeded once, it allows the application minutes for its start.
    await this.#world.until(async () =>
      assert.doesNotMatch(await sh(primary, `holdfast why ${this.#name}`), /starting or stopping/),
    );
    // Unlike the lab's list, that of ps includes the processes in containers.
    const ids = async () =>
      [...(await sh(primary, 'ps -eww -o pid=,args=')).matchAll(/^ *(\d+) (.*)/gm)]
        .filter(([, , command = '']) => frozen.test(command))
        .map(([, pid]) => pid);
    const former = await ids();
    assert.ok(former.length > 0, 'nothing was frozen');
    // A worker may have ended meanwhile.
    await sh(primary, `kill -STOP ${former.join(' ')}`, false);
    if (frozenRisk !== undefined) {
      await this.#world.until(async () =>
        assert.match(await this.#world.inspected(this.#name), frozenRisk),
      );
      await this.client.isServed();
      primary.kill(frozen, 'SIGCONT');
      return this.#world.untilProtected(this.#name);
    }
    const isReplaced = async () =>
      assert.ok(!(await ids()).some((id) => former.includes(id)), 'it is still frozen');
    await this.#world.until(isReplaced, 150_000).catch(async (error: unknown) => {
      const { alerts } = await this.#world.cluster.client(primary).status();
      if (alerts.every(({ id }) => id !== 'server.overloaded')) throw error;
      throw new Inconclusive('an overloaded server restarts nothing', 'it is still frozen');
    });
    await this.settled();
    await this.client.isServed();
  }

  async remove(): Promise<void> {
    await this.settled();
    const world = this.#world;
    const { running, transfer } = this.#row;
    if (running === undefined) {
      for (const host of this.servers.toReversed()) {
        await sh(host, `holdfast stop ${this.#name}; holdfast module remove ${this.#name}`);
      }
    } else {
      await sh(world.primary, `holdfast unprotect ${this.#name} >&2`);
      await sh(
        world.primary,
        `for unit in ${running}; do systemctl is-enabled $unit; systemctl is-active $unit; done`,
      );
      this.client.address = world.primary.address();
      // A gateway translates to its virtual IP, which is gone.
      if (transfer === undefined) await this.client.isServed();
      await world.onBoth(`systemctl disable --now ${running}`);
    }
    const leftovers = `ip -o addr show to ${vip}; grep fuse.holdfast /proc/mounts || true; ls /etc/holdfast/modules
      find /etc -path /etc/holdfast -prune -o -name '*holdfast*' ! -name holdfast.service -newer /etc/machine-id -print`;
    for (const host of this.servers) assert.equal(await sh(host, leftovers), '');
  }
}

export async function build(world: World, system: System): Promise<void> {
  await world.up({ hosts: 4, front: true, system });
  await world.onBoth('echo "127.0.1.1 $(hostname)" >>/etc/hosts');
  await sh(world.witness, `for one in ${clientAddresses}; do ip addr add $one/16 dev eth0; done`);
  // Ready-made modules have the default timing, which stretches to this, so that a busy machine causes no takeover.
  await sh(
    world.primary,
    `holdfast cluster config | sed 's|<lans[^>]*>|<lans pulse="100ms" slost_count="9">|' >/run/cluster.xml
    holdfast cluster config /run/cluster.xml`,
  );
}

/** Defines a test for each row. They share one lab, which is built again after a failure. */
export function contract(
  kind: 'preset' | 'module',
  rows: Readonly<Record<string, Row>>,
  system: System = SystemdHost,
): void {
  let world: World | undefined;
  after(() => world?.down());
  for (const [name, row] of Object.entries(rows)) {
    const options = { skip: lacksForSystemd(...row.packages), timeout: 600_000 };
    test(`the ${kind} ${name} keeps the contract`, options, async (t) => {
      if (world === undefined) await build((world = new World()), system);
      const steps = new Contract(world, name, row);
      try {
        for (const step of [
          'setUp',
          'powerCut',
          'comeBack',
          'swap',
          'kill',
          'freeze',
          'remove',
        ] as const) {
          await steps[step]();
          t.diagnostic(`${step}: ${steps.client.confirmed.length} requests confirmed so far`);
        }
        await steps.client.stop();
      } catch (error) {
        await steps.client.stop();
        for (const host of [world.primary, world.standby].filter(({ isOn }) => isOn)) {
          t.diagnostic(
            await sh(host, `journalctl -n 25; holdfast log ${name} | tail -n 25`, false),
          );
        }
        await world.down();
        world = undefined;
        throw error;
      }
    });
  }
}
