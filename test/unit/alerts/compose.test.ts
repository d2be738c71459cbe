/** Which messages the servers write, with a clock of the test's own. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { kindOf } from '../../../src/alerts/catalogue.ts';
import { Composer, type Other } from '../../../src/alerts/compose.ts';
import type { Envelope, Word } from '../../../src/alerts/forms.ts';
import { Ledger } from '../../../src/alerts/ledger.ts';
import type { Message, Severity } from '../../../src/alerts/message.ts';
import { Relay } from '../../../src/alerts/relay.ts';
import { canFit, fits } from '../../../src/alerts/routes.ts';
import type { AlertsConfig } from '../../../src/config/alerts-model.ts';
import { factOf } from '../../../src/agent/alerts/records.ts';

const second = 1000;
const minute = 60 * second;
const hour = 60 * minute;
const channel = (name: string) => ({ kind: 'journald', name, secret: null }) as const;
const usual: AlertsConfig = {
  ...{ cluster: null, holdDownMs: 10 * second, calmMs: minute, repeatMs: 4 * hour, flapCount: 5 },
  ...{ channels: [channel('mail')], routes: [], beat: null },
};

class Server {
  readonly ledger = new Ledger();
  readonly relay = new Relay();
  readonly texts = new Map<string, string>();
  readonly name: string;
  readonly id: number;
  readonly world: World;
  isBusy = false;
  isOn = true;
  work: Pick<Word, 'planned' | 'evacuated'> = {};
  /** True if nothing that it writes is delivered. */
  isBlocked = false;
  waiting: Envelope[] = [];
  word: Word = {
    isBusy: false,
    seen: [],
    sent: [],
    undelivered: [],
    parts: [],
    waiting: [],
    relayed: [],
  };

  constructor(world: World, id: number) {
    this.world = world;
    this.id = id;
    this.name = `s${id}`;
  }

  #fact(id: string, severity: Severity, text: string) {
    const around = { node: this.name, nameOf: (n: number) => `s${n}`, partnerOf: () => 's0' };
    return factOf({ id, severity, text, sinceWallMs: this.world.nowMs }, around);
  }

  raise(id: string, severity: Severity = 'critical', text = id): void {
    this.texts.set(id, text);
    this.ledger.raise(this.#fact(id, severity, text));
  }

  clear(id: string): void {
    this.texts.delete(id);
    this.ledger.end(id, this.world.nowMs);
  }

  notice(id: string, cause: string | null, severity: Severity = 'critical'): void {
    this.ledger.notice({ ...this.#fact(id, severity, `${id} on ${this.name}`), cause });
  }

  get others(): Other[] {
    const isLost = (id: number): boolean =>
      this.texts.has(`peer.${id}.silent`) || this.world.removed.includes(id);
    return this.world.servers
      .filter((other) => other !== this)
      .map(({ id, word }) => ({
        id,
        word,
        isLost: isLost(id),
        isRemoved: this.world.removed.includes(id),
      }));
  }

  step(): void {
    const { world, ledger } = this;
    const composer = new Composer(ledger, {
      ...{ wallMs: world.nowMs, config: world.config, me: this.id, isBusy: this.isBusy },
      sender: { cluster: 'c', clusterId: 'c1', node: this.name, link: null },
      others: this.others,
      textOf: (id) => this.texts.get(id) ?? null,
      isSilenced: (fact) => world.silences.some((pattern) => fits(pattern, fact)),
      newId: () => `m${++world.count}`,
      work: this.work,
      impactOf: () => ({ text: '', down: world.down }),
      isConfirmed: () => world.isConfirmed,
    });
    this.waiting.push(...this.relay.take(this.id, this.others, (key) => ledger.holds(key)));
    for (const envelope of composer.due()) {
      ledger.wrote(envelope);
      if (envelope.origin !== 'inherited') this.waiting.push(envelope);
    }
    for (const envelope of this.isBlocked ? [] : this.waiting.splice(0)) {
      world.arrived.push(envelope);
      for (const name of envelope.to) this.relay.delivered(name, envelope.message);
    }
    const all = [...ledger.tracked.values()];
    const seen = all.filter(({ ids, fact }) => ids.length > 0 && kindOf(fact.id).shared);
    this.word = {
      ...{ isBusy: this.isBusy, parts: composer.parts(), relayed: this.relay.done() },
      open: composer.open(),
      ...this.work,
      seen: seen.map(({ fact }) => fact.key),
      sent: all.flatMap(({ sent }) => sent ?? []),
      waiting: this.waiting.slice(0, 40),
      undelivered: this.waiting.map(({ message }) => message.id),
    };
  }
}

class World {
  nowMs = 1e12;
  count = 0;
  config: AlertsConfig;
  silences: string[] = [];
  removed: number[] = [];
  down: string[] = [];
  isConfirmed = true;
  readonly arrived: Envelope[] = [];
  readonly servers: readonly [Server, Server, Server];

  constructor(change: Partial<AlertsConfig> = {}) {
    this.config = { ...usual, ...change };
    this.servers = [new Server(this, 0), new Server(this, 1), new Server(this, 2)];
  }

  /** Lets time pass, and returns the messages that have arrived in it. */
  messages(ms: number): Message[] {
    const from = this.arrived.length;
    const stepMs = ms > 10 * minute ? minute : 250;
    for (let left = ms; left > 0; left -= stepMs) {
      this.nowMs += stepMs;
      for (const server of this.servers) if (server.isOn) server.step();
    }
    return this.arrived.slice(from).map(({ message }) => message);
  }

  pass(ms: number): string[] {
    return this.messages(ms).map(({ kind, key, node }) => `${kind} ${key} by ${node}`);
  }

  /** Switches a server off, and lets the others notice. */
  lose(lost: Server): void {
    lost.isOn = false;
    for (const server of this.servers) if (server.isOn) server.raise(`peer.${lost.id}.silent`);
  }
}

describe('an alert of one server', () => {
  test('is sent after the hold-down, and its end after the calm, with one key', () => {
    const world = new World();
    const [s0] = world.servers;
    s0.raise('journal');
    assert.deepEqual(world.pass(9 * second), []);
    const [begin] = world.messages(2 * second);
    s0.clear('journal');
    assert.deepEqual(world.pass(59 * second), []);
    const [end] = world.messages(2 * second);
    assert.deepEqual(
      [begin?.kind, begin?.key, begin?.code],
      ['begin', 's0/journal', 'HF-ALERT-121'],
    );
    assert.deepEqual([end?.kind, end?.key, end?.beginId], ['end', 's0/journal', begin?.id]);
    assert.equal((end?.wallMs ?? 0) - (end?.sinceWallMs ?? 0), 11 * second);
    assert.deepEqual(world.pass(hour), []);
    assert.equal(s0.ledger.tracked.size, 0);
  });

  test('is not sent if it ends within the hold-down, nor ended if it returns within the calm', () => {
    const world = new World();
    const [s0] = world.servers;
    s0.raise('log');
    world.pass(5 * second);
    s0.clear('log');
    assert.deepEqual(world.pass(2 * minute), []);
    s0.raise('log');
    assert.deepEqual(world.pass(11 * second), ['begin s0/log by s0']);
    s0.clear('log');
    world.pass(30 * second);
    s0.raise('log');
    assert.deepEqual(world.pass(5 * minute), []);
  });

  test('is sent with its end if it lasted long enough while nobody looked', () => {
    const world = new World({ calmMs: 0 });
    const [s0] = world.servers;
    s0.raise('log');
    world.nowMs += 20 * second;
    s0.clear('log');
    assert.deepEqual(world.pass(second), ['begin s0/log by s0', 'end s0/log by s0']);
  });

  test('is repeated every four hours if it is critical, and otherwise never', () => {
    const world = new World();
    world.servers[0].raise('journal');
    world.servers[0].raise('log', 'warning');
    assert.equal(world.pass(minute).length, 2);
    assert.deepEqual(world.pass(9 * hour), ['repeat s0/journal by s0', 'repeat s0/journal by s0']);
  });

  test('is sent again at once when it becomes critical', () => {
    const world = new World();
    const [s0] = world.servers;
    s0.raise('certificate.node', 'warning');
    world.pass(minute);
    s0.clear('certificate.node');
    s0.raise('certificate.node');
    const told = world.messages(hour).map(({ kind, severity }) => [kind, severity]);
    assert.deepEqual(told, [['repeat', 'critical']]);
  });

  test('that flaps gives one message an hour, and ends when it has been steady', () => {
    const world = new World();
    const [s0] = world.servers;
    const told: string[] = [];
    for (let round = 0; round < 150; round++) {
      s0.raise('log');
      told.push(...world.pass(12 * second));
      s0.clear('log');
      told.push(...world.pass(48 * second));
    }
    assert.deepEqual(told, ['begin s0/log by s0', ...Array(3).fill('flapping s0/log by s0')]);
    assert.deepEqual(world.pass(8 * minute), []);
    assert.deepEqual(world.pass(2 * minute), ['end s0/log by s0']);
  });

  test('does not flap by the moments for which every swap raises it', () => {
    const world = new World();
    for (let round = 0; round < 20; round++) {
      world.servers[1].raise('module.db.peer');
      assert.deepEqual(world.pass(250), []);
      world.servers[1].clear('module.db.peer');
      assert.deepEqual(world.pass(5 * second), []);
    }
  });

  test('waits for the end of a silence, but an end is sent during one', () => {
    const world = new World();
    const [s0] = world.servers;
    s0.raise('journal');
    world.pass(minute);
    world.silences = ['s0/*'];
    s0.raise('log');
    s0.notice('module.db.restarted', null);
    s0.clear('journal');
    assert.deepEqual(world.pass(5 * hour), ['end s0/journal by s0']);
    world.silences = [];
    assert.deepEqual(world.pass(second), ['begin s0/log by s0']);
  });

  test('is not held back when the clock is set back', () => {
    const world = new World();
    world.servers[0].raise('log');
    world.nowMs -= 24 * hour;
    assert.deepEqual(world.pass(11 * second), ['begin s0/log by s0']);
  });

  test('goes where the routes say, and its end where its begin went', () => {
    const world = new World({
      channels: ['pager', 'shop'].map(channel),
      routes: [
        { severity: 'critical', module: null, to: ['pager'] },
        { severity: 'info', module: 'shop', to: ['shop'] },
      ],
    });
    const [s0] = world.servers;
    s0.raise('log', 'warning');
    s0.raise('module.shop.firewall', 'warning');
    s0.raise('module.shop.link');
    s0.raise('channel.pager.failing');
    world.pass(minute);
    world.config = {
      ...world.config,
      routes: [{ severity: 'critical', module: 'x', to: ['pager'] }],
    };
    s0.clear('module.shop.firewall');
    world.pass(2 * minute);
    assert.deepEqual(
      world.arrived.map(({ message, to }) => `${message.kind} ${message.key}: ${to.join()}`),
      [
        'begin s0/module.shop.firewall: shop',
        'begin s0/module.shop.link: pager,shop',
        'begin s0/channel.pager.failing: shop',
        'end s0/module.shop.firewall: shop',
      ],
    );
  });
});

describe('a lost server', () => {
  test('gives one message, which waits for the takeover on another server and names it first', () => {
    const world = new World();
    const [s0, s1, s2] = world.servers;
    s2.isBusy = true;
    world.lose(s0);
    s1.notice('module.web.rebalanced', 's0', 'warning');
    s2.notice('module.web.rebalanced', 's0', 'warning');
    assert.deepEqual(world.pass(12 * second), []);
    s2.raise('module.db.alone');
    s2.notice('module.db.takeover', 's0');
    s2.isBusy = false;
    const [story, ...more] = [...world.messages(second), ...world.messages(hour)];
    assert.deepEqual(more, []);
    assert.deepEqual([story?.key, story?.node, story?.module], ['s0/silent', 's1', 'db']);
    assert.equal(story?.text, 'peer.0.silent');
    assert.deepEqual(story?.story, [
      'module.db.takeover on s2',
      'module.web.rebalanced on s2',
      'module.db.alone',
    ]);

    s0.isOn = true;
    for (const server of [s1, s2]) server.clear('peer.0.silent');
    // The mirror is still being brought up to date, which is now news of its own.
    assert.deepEqual(world.pass(2 * minute), [
      'end s0/silent by s1',
      'begin s2/module.db.alone by s2',
    ]);
  });

  test('does not hide a takeover or a refusal that comes after its message', () => {
    const world = new World();
    const [s0, s1] = world.servers;
    s1.isBusy = true;
    world.lose(s0);
    assert.deepEqual(world.pass(31 * second), ['begin s0/silent by s1']);
    s1.notice('module.db.takeover', 's0');
    s1.raise('module.crm.refused');
    assert.deepEqual(world.pass(minute), [
      'notice s1/module.db.takeover by s1',
      'begin s1/module.crm.refused by s1',
    ]);
  });

  test('does not hide a loss of redundancy that comes after its message', () => {
    const world = new World();
    const [s0, s1] = world.servers;
    world.lose(s0);
    assert.deepEqual(world.pass(5 * second), ['begin s0/silent by s1']);
    s1.raise('module.db.alone');
    assert.deepEqual(world.pass(minute), ['begin s1/module.db.alone by s1']);
  });

  test('with many modules has what needs an operator in its message, and the rest counted', () => {
    const world = new World();
    const [s0, s1] = world.servers;
    world.lose(s0);
    for (let at = 0; at < 30; at++) s1.notice(`module.web${at}.rebalanced`, 's0');
    s1.raise('module.db.alone');
    const story = world.messages(minute)[0]?.story ?? [];
    assert.deepEqual(
      [story[0], story.at(-1)],
      ['module.db.alone', '`holdfast events` shows 12 more.'],
    );
  });

  test('that is silenced causes no message, unless a service suffers', () => {
    const world = new World();
    const [s0, s1, s2] = world.servers;
    world.silences = ['s0/*'];
    world.lose(s0);
    s1.notice('module.db.takeover', 's0');
    s1.raise('module.db.alone');
    s1.raise('module.crm.refused');
    assert.deepEqual(world.pass(minute), ['begin s1/module.crm.refused by s1']);
    for (const server of [s1, s2]) server.clear('peer.0.silent');
    assert.deepEqual(world.pass(minute), []);
  });

  test('that returns at once is no news for a farm, but a takeover is', () => {
    const world = new World();
    const [, s1] = world.servers;
    s1.notice('module.web.rebalanced', 's0');
    s1.notice('module.db.takeover', 's0');
    assert.deepEqual(world.pass(minute), ['notice s1/module.db.takeover by s1']);
  });

  test('is reported by the next server if the first one cannot deliver', () => {
    const world = new World();
    const [s0, , s2] = world.servers;
    s0.isBlocked = true;
    for (let at = 0; at < 50; at++) s0.raise(`module.m${at}.local`);
    world.pass(second);
    world.lose(s2);
    assert.deepEqual(world.pass(30 * second), []);
    assert.deepEqual(world.pass(5 * second), ['begin s2/silent by s1']);
  });

  test('is not reported again when the sender is lost too, and its end is still sent', () => {
    const world = new World();
    const [s0, s1, s2] = world.servers;
    world.lose(s2);
    const [begin] = world.messages(minute);
    world.lose(s0);
    assert.deepEqual(world.pass(minute), ['begin s0/silent by s1']);
    s1.clear('peer.2.silent');
    const [end, ...more] = world.messages(hour);
    assert.deepEqual([end?.kind, end?.node, end?.beginId, more], ['end', 's1', begin?.id, []]);
  });

  test('cannot end with an old message what the survivor still sees', () => {
    const world = new World({ calmMs: 0 });
    const [s0, s1, s2] = world.servers;
    s0.isBlocked = true;
    world.lose(s2);
    world.pass(minute);
    for (const server of [s0, s1]) server.clear('peer.2.silent');
    world.pass(minute);
    world.lose(s2);
    assert.deepEqual(world.pass(minute), ['begin s2/silent by s1']);
    world.lose(s0);
    assert.deepEqual(world.pass(minute), ['begin s0/silent by s1']);
  });

  test('that is removed has its alerts ended, whoever has delivered their begins', () => {
    const world = new World();
    const [s0, s1, s2] = world.servers;
    s0.raise('module.a.local');
    world.pass(second);
    s0.isBlocked = true;
    s0.raise('module.b.local');
    world.pass(second);
    world.lose(s0);
    world.pass(minute);
    world.removed = [0];
    for (const server of [s1, s2]) server.clear('peer.0.silent');
    assert.deepEqual(world.pass(2 * minute).toSorted(), [
      'end s0/module.a.local by s1',
      'end s0/module.b.local by s1',
      'end s0/silent by s1',
    ]);
  });

  test('has its undelivered messages sent by one survivor, which repeats an end that it has overtaken', () => {
    const world = new World({ calmMs: 0 });
    const [s0, s1] = world.servers;
    s0.isBlocked = true;
    s0.raise('reboot.now');
    world.pass(second);
    world.lose(s0);
    assert.deepEqual(world.pass(minute), ['begin s0/reboot.now by s0', 'begin s0/silent by s1']);
    assert.deepEqual(s1.word.relayed, [s0.waiting[0]?.message.id]);

    s0.isBlocked = false;
    s0.clear('reboot.now');
    s0.step();
    const { ends } = s1.relay.giveBack(s1.others[0] as Other, world.nowMs);
    assert.deepEqual(
      ends.map(({ message, to }) => [message.kind, message.key, to]),
      [['end', 's0/reboot.now', ['mail']]],
    );
  });
});

test('a network that is down is one alert, however many servers see it', () => {
  const world = new World();
  const [s0, s1, s2] = world.servers;
  for (const server of [s0, s1]) server.raise('lan.back.2', 'warning');
  for (const id of ['lan.back.0', 'lan.back.1']) s2.raise(id, 'warning');
  assert.deepEqual(world.pass(hour), ['begin cluster/lan.back by s0']);
});

test('a pattern fits a key, a key without its server, or a code', () => {
  const fact = { key: 'db1/module.crm.alone', code: 'HF-ALERT-208' };
  for (const pattern of [
    '*',
    'DB1/*',
    'module.crm.*',
    '*/module.*.alone',
    'hf-alert-208',
    fact.key,
  ]) {
    assert.ok(fits(pattern, fact), pattern);
  }
  for (const pattern of ['db1', 'db2/*', 'module.crm', 'module?crm*', '*alone*alone']) {
    assert.ok(!fits(pattern, fact), pattern);
  }
});

test('a pattern with a typing error is recognised', () => {
  const can = (pattern: string): boolean => canFit(pattern, ['db1', 'DB2'], ['crm']);
  const right = [
    '*',
    'db*',
    'db2/*',
    'db1/silent',
    'module.crm.*',
    '*.alone',
    'HF-ALERT-126',
    'device.eth0.hook',
  ];
  assert.deepEqual(
    right.filter((one) => !can(one)),
    [],
  );
  assert.deepEqual(['bd1/*', 'bd1', 'db1/silnet', 'module.cmr.*', 'HF-ALERT-999'].filter(can), []);
});

test('an alert that lasts is sent to a renamed channel, and so is its end', () => {
  const world = new World();
  const [s0] = world.servers;
  s0.raise('log');
  world.pass(minute);
  world.config = { ...usual, channels: [channel('post')] };
  world.pass(second);
  s0.clear('log');
  world.pass(2 * minute);
  assert.deepEqual(
    world.arrived.map(({ message, to }) => `${message.kind} ${to.join()}`),
    ['begin mail', 'begin post', 'end post'],
  );
});

test('a refused takeover is the first consequence and gives the next step, whatever came first', () => {
  const world = new World();
  const [s0, s1] = world.servers;
  world.lose(s0);
  s1.raise('module.db.peer');
  s1.raise('module.db.refused');
  assert.deepEqual(
    world.messages(minute).map(({ text, story, hint }) => [text, story[0], hint]),
    [['peer.0.silent', 'module.db.refused', '`holdfast why db` has the reason and the next step.']],
  );
});

describe('people', () => {
  const chat = {
    kind: 'webhook',
    name: 'chat',
    format: 'slack',
    secret: 'url',
    isWrapped: true,
    ca: null,
  } as const;
  const withChat = (change: Partial<AlertsConfig> = {}) =>
    new World({ channels: [chat, channel('log')], ...change });
  const sentTo = (world: World, name: string): Message[] =>
    world.arrived.filter(({ to }) => to.includes(name)).map(({ message }) => message);
  const read = (world: World): string[] =>
    sentTo(world, 'chat').map(({ kind, key }) => `${kind} ${key}`);

  test('get one message for a pulled cable, and programs get each alert with its cause', () => {
    const world = withChat();
    const [s0, s1] = world.servers;
    const own = ['module.db.link', 'module.web.link', 'lan.front.1', 'module.db.arbiter'];
    for (const id of own) s0.raise(id);
    s1.raise('lan.front.0', 'warning');
    world.pass(3 * second);
    s0.notice('module.db.failed', null);
    world.pass(15 * second);
    assert.deepEqual(read(world), [], 'The message waits for the outcome of the move.');
    s1.notice('module.db.takeover', 's0');
    world.pass(minute);
    s0.raise('channel.log.failing');
    world.pass(minute);
    for (const server of [s0, s1]) for (const id of [...server.texts.keys()]) server.clear(id);
    world.pass(5 * minute);

    assert.deepEqual(read(world), ['begin s0/module.db.link', 'end s0/module.db.link']);
    const [begin, end] = sentTo(world, 'chat');
    assert.equal(begin?.story[0], 'module.db.takeover on s1');
    assert.equal(begin?.story.length, 5);
    assert.deepEqual(end?.story.slice(1), ['Meanwhile: channel.log.failing']);
    const causes = sentTo(world, 'log')
      .filter(({ kind }) => kind !== 'end')
      .map(({ key, cause }) => `${key} ${cause}`);
    assert.deepEqual(causes.toSorted(), [
      'cluster/lan.front s0/module.db.link',
      'cluster/module.db.arbiter s0/module.db.link',
      's0/module.db.failed s0/module.db.link',
      's0/module.db.link undefined',
      's0/module.web.link s0/module.db.link',
      's1/module.db.takeover s0/module.db.link',
    ]);
  });

  for (const [what, server, id, laterMs] of [
    ['another module', 0, 'module.web.failing', 0],
    ['the same module on another server', 1, 'module.db.failing', 0],
    ['a full disk', 0, 'journal', 0],
    ['the arbiter, as a healthy server sees it', 1, 'module.db.arbiter', 0],
    ['the arbiter, an hour later', 0, 'module.db.arbiter', hour],
  ] as const) {
    test(`get a second message for an unrelated fault: ${what}`, () => {
      const world = withChat();
      world.servers[0].raise('module.db.link');
      world.pass(laterMs);
      world.servers[server].raise(id);
      world.pass(minute);
      assert.equal(read(world).length, 2, read(world).join());
    });
  }

  test('get the end of a lost server when its mirror has caught up, or after ten minutes', () => {
    for (const minutes of [5, 15]) {
      const world = withChat();
      const [s0, s1, s2] = world.servers;
      world.lose(s0);
      s1.notice('module.shop.takeover', 's0');
      s1.raise('module.db.alone');
      world.pass(minute);
      s0.isOn = true;
      for (const server of [s1, s2]) server.clear('peer.0.silent');
      for (let at = 0; at < minutes; at++) world.pass(minute);
      s1.clear('module.db.alone');
      world.pass(500);
      // A primary may count as down for the moment in which its copy rejoins.
      world.down = ['db'];
      s1.notice('module.db.resynced', null, 'info');
      world.pass(5 * minute);
      const more =
        minutes < 10
          ? []
          : ['begin s1/module.db.alone', 'notice s1/module.db.resynced', 'end s1/module.db.alone'];
      assert.deepEqual(read(world), ['begin s0/silent', 'end s0/silent', ...more]);
    }
  });

  test('get one message for a risk that two modules share, and another for a different one', () => {
    const world = withChat();
    const [s0] = world.servers;
    for (const [name, risk] of [
      ['a', 's1 cannot use the arbiter'],
      ['b', 's1 cannot use the arbiter'],
      ['c', 'a file differs'],
    ] as const) {
      s0.raise(`module.${name}.risk`, 'warning', `${name} is at risk: ${risk}`);
      world.pass(minute);
    }
    assert.deepEqual(read(world), ['begin cluster/module.a.risk', 'begin cluster/module.c.risk']);
  });

  test('are not told that a dead witness follows from another network, nor that a cable is back when its server dies', () => {
    const world = withChat();
    const [s0, s1] = world.servers;
    s1.raise('lan.back.0', 'warning');
    world.pass(25 * second);
    s1.raise('module.db.arbiter');
    world.pass(minute);
    assert.equal(sentTo(world, 'log').at(-1)?.cause, undefined);
    s1.clear('lan.back.0');
    world.lose(s0);
    world.pass(5 * minute);
    assert.deepEqual(read(world), [
      'begin cluster/lan.back',
      'begin cluster/module.db.arbiter',
      'begin s0/silent',
    ]);
  });

  test('get one message if all servers of a farm report the same', () => {
    const world = withChat();
    for (const server of world.servers) server.raise('module.web.unhealthy');
    for (const server of world.servers) server.raise('module.shop.firewall', 'warning');
    world.pass(minute);
    assert.deepEqual(read(world), [
      'begin s0/module.web.unhealthy',
      'begin s0/module.shop.firewall',
    ]);
  });

  test('are told of a consequence that outlasts its cause, and of its end', () => {
    const world = withChat();
    const [s0] = world.servers;
    for (const id of ['module.db.link', 'module.db.arbiter']) s0.raise(id);
    world.pass(minute);
    s0.clear('module.db.link');
    world.pass(2 * minute);
    s0.clear('module.db.arbiter');
    world.pass(2 * minute);
    assert.deepEqual(read(world), [
      'begin s0/module.db.link',
      'end s0/module.db.link',
      'begin cluster/module.db.arbiter',
      'end cluster/module.db.arbiter',
    ]);
  });

  test('are told when a consequence takes a service down, but not again that it is down', () => {
    for (const isDownAtFirst of [false, true]) {
      const world = withChat();
      const [s0] = world.servers;
      world.down = isDownAtFirst ? ['db'] : [];
      s0.raise('module.db.failing');
      world.pass(minute);
      world.down = ['db'];
      s0.raise('module.db.delivery.10.0.0.1');
      world.pass(minute);
      assert.equal(read(world).length, isDownAtFirst ? 1 : 2);
    }
  });

  test('get a consequence whose cause is silenced, held back or not routed to them', () => {
    const routes = [{ severity: 'info', module: 'web', to: ['chat'] }] as const;
    for (const [change, silence] of [
      [{}, '*.db.link'],
      [{ holdDownMs: hour }, 'nothing'],
      [{ routes }, 'nothing'],
    ] as const) {
      const world = withChat(change);
      const [s0] = world.servers;
      world.silences = [silence];
      s0.raise('module.db.link');
      s0.raise('module.web.link');
      world.pass(15 * second);
      s0.notice('module.web.takeover', 's1');
      world.pass(minute);
      const texts = sentTo(world, 'chat').flatMap(({ text, story }) => [text, ...story]);
      assert.ok(texts.includes('module.web.takeover on s0'), JSON.stringify(change));
    }
  });

  test('hear nothing of a first copy or a swap, but of a copy that stays alone after the order', () => {
    const world = withChat();
    const [s0, s1] = world.servers;
    s0.work = { planned: ['db'] };
    s0.raise('module.db.alone');
    s1.notice('module.db.handover', null, 'info');
    assert.deepEqual(world.pass(5 * hour), ['notice s1/module.db.handover by s1']);
    assert.deepEqual(read(world), []);
    s0.work = {};
    world.pass(minute);
    assert.deepEqual(read(world), ['begin s0/module.db.alone']);
  });

  test('hear what a lost server means even during an order', () => {
    const world = withChat();
    const [s0, s1] = world.servers;
    s1.work = { planned: ['db'] };
    world.lose(s0);
    s1.raise('module.db.alone');
    assert.deepEqual(
      world.messages(minute).map(({ story }) => story),
      [['module.db.alone']],
    );
  });

  test('hear of an evacuated server only if it stays away for an hour', () => {
    const world = withChat();
    const [s0, s1] = world.servers;
    s0.work = { evacuated: { node: 's0', modules: ['db'], isIdle: true } };
    world.pass(second);
    s1.raise('module.db.alone');
    world.lose(s0);
    assert.deepEqual(world.pass(58 * minute), []);
    world.pass(5 * minute);
    assert.deepEqual(read(world), ['begin s0/silent']);
  });

  test('hear at once of an evacuated server on which something still runs, or that was removed', () => {
    for (const isRemoved of [false, true]) {
      const world = withChat();
      const [s0, s1] = world.servers;
      s0.work = { evacuated: { node: 's0', modules: ['db'], isIdle: isRemoved } };
      world.pass(second);
      s0.isOn = false;
      world.removed = isRemoved ? [0] : [];
      s1.raise(isRemoved ? 'module.db.alone' : 'peer.0.silent');
      world.pass(minute);
      assert.deepEqual(read(world), [isRemoved ? 'begin s1/module.db.alone' : 'begin s0/silent']);
    }
  });

  test('hear of a risk only if a new inspection still finds it', () => {
    const world = withChat();
    const [s0] = world.servers;
    world.isConfirmed = false;
    for (const name of ['db', 'web']) s0.raise(`module.${name}.risk`);
    assert.deepEqual(world.pass(minute), []);
    s0.clear('module.db.risk');
    world.isConfirmed = true;
    assert.deepEqual(world.pass(hour), ['begin cluster/module.web.risk by s0']);
  });
});
