/** Tests what follows a mirror, with real scripts and Debian's named: `transition`, `move_clients` and `<dns>`. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { parseClusterConfig } from '../../../../../src/config/index.ts';
import type { ModuleConfig } from '../../../../../src/config/model.ts';
import { pointNames } from '../../../../../src/dns/update.ts';
import { followRole } from '../../../../../src/agent/mirror/automatic/status.ts';
import type { Moment } from '../../../../../src/agent/mirror/hooks/state.ts';
import { Followers, type FollowRole } from '../../../../../src/agent/mirror/hooks/hooks.ts';
import { groupLives, signalGroup } from '../../../../../src/module/process.ts';
import { config } from '../../../../support/config/fixtures.ts';
import { runningPair } from '../../../../support/core/mirror-pair.ts';
import { line } from '../../../../support/dns/line.ts';
import { type Named, startNamed, zone } from '../../../../support/dns/named.ts';
import { automaticWorld } from '../../../../support/agent/automatic-world.ts';
import { eventually, type World, world } from '../../../../support/agent/mirror-world.ts';

const pauses = { firstMs: 10, lastMs: 20 };

function followers(t: TestContext, w: World, module: ModuleConfig = w.config): Followers {
  const made = new Followers(() => module, w.ports(), {
    scripts: pauses,
    names: pauses,
    recheckMs: 50,
    slowHookMs: 100,
  });
  t.after(() => made.abandon());
  return made;
}

const at = (state: Moment['state'], change: Partial<Moment> = {}): Moment => ({
  ...{ state, readiness: 'Transient', action: 'failover', incarnation: 1, epoch: 5 },
  ...change,
});

/** A file by which a test and a script talk to each other. */
function flag(w: World, name: string) {
  mkdirSync(w.paths.state, { recursive: true });
  const path = join(w.paths.state, name);
  const lines = (): string[] =>
    existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
  return { path, lines, set: () => writeFileSync(path, '') };
}

/** The body of a script that waits for a flag. It also ends with the test's folder. */
const waitFor = (path: string): string =>
  `while [ ! -e ${path} ] && [ -d "$SAFEUSERBIN" ]; do sleep 0.02; done`;

const callsOf = (w: World, script: string): string[] =>
  w
    .calls()
    .flatMap((call) => (call.startsWith(`${script} `) ? [call.slice(script.length + 1)] : []));

const alerted = (w: World, id: string, text: RegExp): Promise<void> =>
  eventually(() => assert.match(w.alerts.get(`module.db.${id}`) ?? '', text));

const calm = (w: World, id: string): Promise<void> =>
  eventually(() => assert.equal(w.alerts.get(`module.db.${id}`), undefined));

describe('transition', () => {
  const variables = '$HOLDFAST_ACTION $HOLDFAST_EPOCH $HOLDFAST_INCARNATION $HOLDFAST_ADDRESS';

  test('is told the action, the epoch and the address, again at Ready, and delays nothing', async (t) => {
    const made = automaticWorld(t);
    const w = made.world;
    const [go, told, started] = [flag(w, 'go'), flag(w, 'told'), flag(w, 'started')];
    const say = `echo "$1 $2 $HOLDFAST_READINESS ${variables}" >>${told.path}`;
    w.script('transition', `${waitFor(go.path)}; ${say}`);
    w.script('start_prim', `echo "${variables}" >>${started.path}`);
    const pair = await made.agent();
    await pair.command('start');
    await pair.prim(false);
    await pair.command('stop');
    assert.deepEqual(started.lines(), ['start 1 1 10.0.0.1']);
    assert.deepEqual(told.lines(), []);
    go.set();
    await eventually(() =>
      assert.deepEqual(told.lines(), [
        'STOP WAIT Transient start 0 0 10.0.0.1',
        'WAIT ALONE Transient start 1 1 10.0.0.1',
        'ALONE ALONE Ready start 1 1 10.0.0.1',
        'ALONE STOP Transient stop 1 1 10.0.0.1',
      ]),
    );
    assert.equal(callsOf(w, 'transition').at(-1), 'ALONE STOP stop');
  });

  test('runs in a manual mirror, too', async (t) => {
    const w = world(t);
    w.script('transition');
    const mirror = await w.agent();
    await mirror.prim(true);
    await mirror.command('stop');
    const calls = ['STOP WAIT start', 'WAIT PRIM start', 'PRIM ALONE start', 'ALONE ALONE start'];
    await eventually(() =>
      assert.deepEqual(callsOf(w, 'transition'), [...calls, 'ALONE STOP stop']),
    );
  });

  test('a failed call is repeated with an alert, by the next agent too, until a newer one replaces it', async (t) => {
    const w = world(t);
    w.script('transition', '[ "$2" = PRIM ] || exit 3');
    const first = followers(t, w);
    first.follow(at('SECOND'), 'none');
    first.follow(at('ALONE'), 'primary');
    await alerted(w, 'transition', /"transition SECOND ALONE failover" has failed.*exit status 3/);
    await eventually(() => assert.ok(callsOf(w, 'transition').length > 2));
    first.abandon();
    w.alerts.clear();
    const next = followers(t, w);
    next.follow(at('ALONE'), 'primary');
    await alerted(w, 'transition', /SECOND ALONE/);
    next.follow(at('PRIM'), 'primary');
    await calm(w, 'transition');
    assert.equal(callsOf(w, 'transition').at(-1), 'ALONE PRIM failover');
  });
});

describe('move_clients', () => {
  test('is repeated until it succeeds, and then runs no more in this term', async (t) => {
    const w = world(t);
    const [go, done] = [flag(w, 'go'), flag(w, 'done')];
    w.script('move_clients', `[ -e ${go.path} ] && echo $HOLDFAST_EPOCH >>${done.path}`);
    const first = followers(t, w);
    first.follow(at('ALONE'), 'primary');
    await alerted(w, 'hook', /move_clients has failed.*exit status 1/);
    go.set();
    await calm(w, 'hook');
    first.follow(at('PRIM', { epoch: 6 }), 'primary');
    first.abandon();
    const next = followers(t, w);
    next.follow(at('PRIM', { epoch: 6 }), 'primary');
    next.follow(at('SECOND', { epoch: 7 }), 'none');
    next.follow(at('ALONE', { epoch: 8 }), 'primary');
    await eventually(() => assert.deepEqual(done.lines(), ['5', '8']));
  });

  /** Starts a hook that does not end by itself, and returns the ids of its runs. */
  async function hanging(t: TestContext) {
    const w = world(t);
    const pids = flag(w, 'pids');
    w.script('move_clients', `trap '' TERM; echo $$ >>${pids.path}; ${waitFor('/never')}`);
    const first = followers(t, w);
    first.follow(at('ALONE'), 'primary');
    await eventually(() => assert.equal(pids.lines().length, 1));
    const pid = Number(pids.lines()[0]);
    return { w, first, pids, pid, ends: () => eventually(() => assert.ok(!groupLives(pid))) };
  }

  for (const role of ['none', 'unsure'] satisfies FollowRole[]) {
    test(`is ended when the role becomes "${role}", and never overlaps its next run`, async (t) => {
      const { w, first, pids, pid } = await hanging(t);
      await alerted(w, 'hook', /has been running for more than 0.1 s/);
      first.limit(role);
      assert.deepEqual([...w.alerts], []);
      first.follow(at('ALONE'), 'primary');
      await eventually(() => assert.equal(pids.lines().length, 2));
      assert.ok(!groupLives(pid));
      signalGroup(Number(pids.lines()[1]), 'SIGKILL');
    });
  }

  test('a run that a killed agent left is ended by the next one', async (t) => {
    const { w, first, ends } = await hanging(t);
    // The first agent does nothing about the run, as if it were dead.
    w.script('move_clients');
    followers(t, w).follow(at('WAIT'), 'none');
    await ends();
    first.abandon();
  });

  test('a server counts as primary only while the record names it and it is not leaving', () => {
    const state = runningPair().at(0).state;
    const { record } = state.durable;
    assert.ok(record !== null);
    const replaced = { ...state.durable, record: { ...record, primary: state.config.peer } };
    const changes = [
      {},
      { phase: 'primStopping', after: 'restart' },
      { lapsed: true },
      { phase: 'primStopping', after: 'wait' },
      { phase: 'primStarting', durable: replaced },
    ] as const;
    assert.deepEqual(
      changes.map((change) => followRole({ ...state, ...change })),
      ['primary', 'primary', 'unsure', 'none', 'none'],
    );
  });
});

describe('<dns>', () => {
  let named: Named;
  before(async () => {
    named = await startNamed();
  });
  after(() => named.end());

  const atDb1 = ['7 A 192.0.2.1', '7 AAAA 2001:db8::1'];
  const updates = (w: World): string[] => w.records.filter((text) => text.startsWith('DNS server'));
  const updated = (w: World, count: number): Promise<void> =>
    eventually(() => assert.equal(updates(w).length, count));
  const other = { cluster: '0123456789abcdef', module: 'db', node: 'db2', incarnation: 1 };
  const takeAsDb2 = (label: string, epoch: number) =>
    pointNames(
      named.config(label),
      { ...other, epoch, sinceS: 0, forced: false },
      new AbortController().signal,
    );

  test('the application does not wait for a DNS server that is away, and the next agent finishes the update', async (t) => {
    const made = automaticWorld(t);
    const w = made.world;
    let isAway = true;
    const port = await line(t, named.port, async (_request, pass) => (isAway ? null : pass()));
    const module = { ...w.config, dns: named.config('auto', { port }) };
    const first = await made.agent(module);
    await first.command('start');
    await first.prim(false);
    assert.equal(first.status().readiness, 'Ready');
    await alerted(w, 'dns', /not confirmed that clients of auto.example.test .*HF-DNS-002/);
    first.abandon();
    w.alerts.clear();
    (await made.agent(module)).adopt();
    await alerted(w, 'dns', /HF-DNS-002/);
    isAway = false;
    await calm(w, 'dns');
    assert.deepEqual(await named.records('auto'), atDb1);
  });

  test('a primary repairs a name that was changed by hand, but not one that its successor has taken', async (t) => {
    const w = world(t);
    followers(t, w, { ...w.config, dns: named.config('kept') }).follow(at('ALONE'), 'primary');
    await updated(w, 1);
    named.byHand(`update add kept.${zone} 7 A 192.0.2.77`);
    await updated(w, 2);
    assert.deepEqual(await named.records('kept'), atDb1);
    await takeAsDb2('kept', 6);
    await alerted(
      w,
      'dns',
      /stays with db2, which claimed it under epoch 6; this server has epoch 5/,
    );
    assert.deepEqual(await named.records('kept'), ['7 A 198.51.100.2']);
  });

  test('a secondary finds out before a takeover that it lacks the key, and changes nothing', async (t) => {
    const w = world(t);
    const keyFile = join(w.paths.etc, 'dns.key');
    const module = { ...w.config, dns: named.config('standby', { keyFile }) };
    followers(t, w, module).follow(at('SECOND'), 'none');
    await alerted(w, 'dns', /not be able to move standby.example.test at a takeover: .*HF-DNS-001/);
    writeFileSync(keyFile, readFileSync(join(named.dir, 'holdfast.key')));
    await calm(w, 'dns');
    assert.deepEqual(await named.records('standby'), []);
  });

  test('a distant copy that is forced to be primary takes the name, although it has missed epochs', async (t) => {
    const cluster = config(
      parseClusterConfig(`<cluster><lans>
 <lan name="wan"><node name="db1" addr="10.1.0.1"/><node name="db2" addr="10.1.0.2"/>
  <node name="dr1" addr="10.1.0.3"/></lan>
 <lan name="net"><node name="db1" addr="10.0.0.1"/><node name="db2" addr="10.0.0.2"/></lan>
</lans></cluster>`),
    );
    const w = world(t, '', { cluster, node: 'dr1', distant: '<distant node="dr1" lan="wan"/>' });
    await takeAsDb2('far', 9);
    const mirror = await w.agent();
    mirror.setConfig({ ...w.config, dns: named.config('far') });
    await mirror.prim(false, true);
    await updated(w, 1);
    assert.deepEqual(await named.records('far'), ['7 A 203.0.113.3']);
    mirror.setConfig({ ...w.config, dns: named.config('far added') });
    await updated(w, 2);
  });
});
