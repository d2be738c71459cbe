/** Tests the decision about dead switch ports, alone and as the source of a mirror's links. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorProfiles, mirrorRules } from '../../../src/core/mirror/machine.ts';
import { allLinked } from '../../../src/core/mirror/messages.ts';
import { portInit, portRules, type PortRules } from '../../../src/core/network/switch-port.ts';
import { Chance } from '../../../src/sim/kit.ts';
import { wholeMirror } from '../../../src/sim/mirror-run.ts';
import { type SwitchOptions, SwitchWorld } from '../../../src/sim/switch-ports.ts';
import { seedSetting } from '../../support/seeds.ts';

type Story = (world: SwitchWorld) => void;

const seeds = Array.from({ length: seedSetting('PORT_SEEDS') ?? 1 }, (_, at) => at + 1);
const withRouter = [{}, { hasHeartbeats: false }, { servers: 3 }];
const withThirdParty = [...withRouter, { servers: 3, hasRouter: false }];

function play(layouts: readonly SwitchOptions[], story: Story, rules = portRules): void {
  for (const [at, layout] of layouts.entries()) {
    for (const seed of seeds) {
      const world = new SwitchWorld(10 * seed + at, { ...layout, rules });
      world.pass(1000);
      try {
        story(world);
      } catch (cause) {
        throw new Error(`seed ${seed}, ${JSON.stringify(layout)}: ${String(cause)}`, { cause });
      }
    }
  }
}

const moved = ({ moves }: SwitchWorld, count: number) => assert.equal(moves, count, 'wrong moves');
const allAre = ({ verdicts }: SwitchWorld, verdict: string) =>
  assert.deepEqual([...new Set(verdicts)], [verdict]);

function firstIsDead(world: SwitchWorld, withinMs = 2200): void {
  world.pass(withinMs);
  assert.equal(world.verdicts[0], 'dead');
  world.pass(3000);
  assert.deepEqual([...new Set(world.verdicts.slice(1))], ['ok']);
  moved(world, 1);
}

const blindProber: Story = (world) => {
  for (const blindness of [1, 0.5, 0]) {
    world.server(0).blindness = blindness;
    world.pass(5000);
  }
  moved(world, 0);
};

const deadRouter: Story = (world) => {
  world.router.forward(false);
  world.pass(8000);
  moved(world, 0);
  allAre(world, 'suspect');
  world.router.forward(true);
  world.pass(1000);
  allAre(world, 'ok');
};

const switchRestarts: Story = (world) => {
  for (const one of [...world.servers, world.router]) {
    one.forward(false);
    world.pass(world.chance.between(0, 150));
  }
  world.pass(5000);
  allAre(world, 'suspect');
  for (const one of [world.router, ...world.servers.slice(1)]) one.forward(true);
  world.pass(2000);
  world.server(0).forward(true);
  world.pass(2000);
  moved(world, 0);
  allAre(world, 'ok');
};

/** The last word of the stalled agents is that the router answers. */
const stalledPeers: Story = (world) => {
  for (const one of world.servers.slice(1)) one.isStalled = true;
  world.router.forward(false);
  world.pass(5000);
  for (const one of world.servers) one.isStalled = false;
  world.pass(2000);
  moved(world, 0);
};

/** After a short failure, the agent stalls before it has evaluated its last unanswered questions. */
const stalledSurvey: Story = (world) => {
  const server = world.server(0);
  for (let turn = 0; turn < 20; turn++) {
    server.forward(false);
    world.pass(500);
    server.isStalled = true;
    server.forward(true);
    world.pass(1000);
    server.isStalled = false;
    world.pass(1000);
  }
  moved(world, 0);
};

const flapping: Story = (world) => {
  for (let turn = 0; turn < 8; turn++) {
    world.server(0).forward(turn % 2 === 1);
    world.pass(turn === 0 ? 3000 : world.chance.between(1000, 6000));
  }
  moved(world, 1);
};

describe('a server finds its own port dead', () => {
  for (const way of ['sends', 'receives'] as const) {
    it(`if it no longer ${way}`, () =>
      play(withThirdParty, (world) => {
        world.server(0)[way] = false;
        firstIsDead(world);
      }));
  }

  it('if its firewall passes nothing but ARP', () =>
    play([{}], (world) => {
      world.server(0).passesIp = false;
      firstIsDead(world);
    }));

  it('if it alone has lost the router', () =>
    play(withRouter, (world) => {
      world.server(0).cutFrom.add(world.router);
      firstIsDead(world, 4200);
    }));

  it('if it boots with a dead port', () =>
    play(withThirdParty, (world) => {
      world.server(0).forward(false);
      world.server(0).state = portInit;
      firstIsDead(world, 2800);
    }));

  it('and trusts it again later each time', () =>
    play([{}], (world) => {
      for (const holdMs of [10_000, 20_000]) {
        world.server(0).forward(false);
        world.pass(3000);
        world.server(0).forward(true);
        world.pass(holdMs - 1000);
        assert.equal(world.verdicts[0], 'dead');
        world.pass(2000);
        allAre(world, 'ok');
      }
    }));

  it('and trusts it again at once if the other port dies', () =>
    play([{}], (world) => {
      world.server(0).forward(false);
      firstIsDead(world);
      world.server(0).forward(true);
      world.pass(1000);
      world.server(1).forward(false);
      world.pass(2200);
      assert.deepEqual(world.verdicts, ['ok', 'dead']);
    }));

  it('and trusts it again although the router has died meanwhile', () =>
    play([{}], (world) => {
      world.server(0).forward(false);
      firstIsDead(world);
      world.router.forward(false);
      world.server(0).forward(true);
      world.pass(11_000);
      allAre(world, 'suspect');
    }));

  it('but without a third party, there is a partition', () =>
    play([{ hasRouter: false }], (world) => {
      world.server(0).forward(false);
      world.pass(2200);
      allAre(world, 'partition');
      world.server(0).forward(true);
      world.pass(500);
      allAre(world, 'ok');
    }));
});

describe('there is no needless move', () => {
  const stories: Record<keyof PortRules, readonly [string, Story, readonly SwitchOptions[]]> = {
    needsSecondOpinion: ['a prober fails', blindProber, [...withThirdParty, { hasRouter: false }]],
    needsThirdParty: ['the router dies', deadRouter, withRouter],
    needsFreshReport: ['the router dies while agents stall', stalledPeers, withRouter],
    discountsStalls: ['an agent stalls after a short failure', stalledSurvey, withThirdParty],
    waitsAfterCommonOutage: ['the switch restarts', switchRestarts, withRouter],
    holdsDown: ['a port flaps', flapping, withThirdParty],
  };
  for (const [rule, [title, story, layouts]] of Object.entries(stories)) {
    it(`if ${title}`, () => play(layouts, story));
    it(`planted bug: without ${rule}, there is`, () => {
      assert.throws(() => play(layouts, story, { ...portRules, [rule]: false }), /wrong moves/);
    });
  }

  it('if agents stall at random, and ports fail for moments', () =>
    play(withThirdParty, (world) => {
      for (let turn = 0; turn < 6; turn++) {
        const victim = world.chance.pick(world.servers);
        victim.forward(false);
        world.pass(world.chance.between(0, 500));
        world.chance.pick(world.servers).isStalled = true;
        victim.forward(true);
        world.pass(world.chance.between(0, 3000));
        for (const one of world.servers) one.isStalled = false;
        world.pass(1000);
      }
      moved(world, 0);
    }));

  for (const what of ['passesPings', 'passesHeartbeats'] as const) {
    it(`and no alert, if only ${what} ends`, () =>
      play(withRouter, (world) => {
        world.server(0)[what] = false;
        world.pass(4000);
        allAre(world, 'ok');
      }));
  }

  it('and no alert, if the ports have always been isolated', () => {
    for (const layout of [{}, { hasRouter: false }]) {
      const world = new SwitchWorld(1, layout);
      world.server(0).cutFrom.add(world.server(1));
      world.pass(500);
      for (const one of world.servers) one.state = portInit;
      world.pass(5000);
      allAre(world, 'ok');
    }
  });
});

describe('a mirror with a dead port', () => {
  const whole = (seed: number) => wholeMirror(seed, mirrorProfiles.default, mirrorRules);
  const dead = (cutsStream: boolean) => ({
    ...allLinked,
    down: ['eth0'],
    dead: ['eth0'],
    cutsStream,
  });

  for (const cutsStream of [false, true]) {
    it(`moves only through the arbiter, with${cutsStream ? 'out' : ''} replication`, () => {
      const world = whole(1);
      const movesWithin = (ms: number) => world.run(world.nowMs + ms, () => world.node(1).answers);
      world.register.down = true;
      world.node(0).take({ kind: 'links', links: dead(cutsStream) });
      assert.ok(!movesWithin(5000));
      world.register.down = false;
      assert.ok(movesWithin(5000));
    });
  }

  it('does not let writes wait for a secondary whose port carried the replication', () => {
    for (const cutsStream of [false, true]) {
      const world = whole(1);
      world.node(1).take({ kind: 'links', links: dead(cutsStream) });
      assert.equal(
        world.run(world.nowMs + 500, () => world.node(0).state.engine.alone),
        cutsStream,
      );
    }
  });

  it('keeps every write and a single primary, even if the verdicts are random', () => {
    for (const seed of seeds) {
      const [world, chance] = [whole(seed), new Chance(seed)];
      for (let turn = 0; turn < 20; turn++) {
        const links = chance.pick([allLinked, dead(false), dead(true)]);
        chance.pick(world.nodes).take({ kind: 'links', links });
        world.run(world.nowMs + chance.between(0, 2000), null);
      }
      for (const node of world.nodes) node.take({ kind: 'links', links: allLinked });
      assert.ok(
        world.run(world.nowMs + 60_000, () => world.checks.unsettled() === null),
        `${seed}`,
      );
    }
  });
});
