/** Tests which files and accounts `sync` changes, and which it leaves alone. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { describe, test } from 'node:test';
import { type Account, planAccounts } from '../../../src/sync/accounts.ts';
import {
  agreements,
  type Baseline,
  type Choices,
  compare,
  type Side,
} from '../../../src/sync/compare.ts';
import { sha256 } from '../../../src/sync/entry.ts';
import { NameExchange } from '../../../src/sync/mentions.ts';
import { valueText } from '../../../src/core/protection/traits.ts';
import { tidied } from '../../../src/operations/sync/service.ts';

class Server {
  readonly names;
  readonly files: Record<string, string>;
  readonly baseline: Baseline = {};
  modifiedMs = 0;
  inUse: string[] = [];

  constructor(host: string, number: number, files: Record<string, string>) {
    this.names = { host, lan: `10.0.0.${number}` };
    this.files = { ...files };
  }

  #side(other: Server): Side {
    const exchange = new NameExchange(this.names, other.names);
    const usual = {
      kind: 'file',
      mode: 0o644,
      user: 'root',
      group: 'root',
      modifiedMs: this.modifiedMs,
    } as const;
    const entries = Object.entries(this.files).map(([name, text]) => {
      const role = name.endsWith('.db') ? 'compiled' : undefined;
      return [
        `/${name}`,
        { ...usual, role, content: sha256(text), ...exchange.mentionsIn(Buffer.from(text)) },
      ] as const;
    });
    return {
      files: Object.fromEntries(entries),
      excluded: [],
      baseline: this.baseline,
      inUse: this.inUse,
    };
  }

  /** Returns what is held back. */
  syncTo(other: Server, choices: Choices = {}): string {
    const [source, target] = [this.#side(other), other.#side(this)];
    const { changes, held, agreed } = compare({ ...source, roots: ['/'] }, target, choices);
    const exchange = new NameExchange(this.names, other.names);
    for (const { path, isAdapted } of changes) {
      const text = this.files[path.slice(1)];
      if (text === undefined) delete other.files[path.slice(1)];
      else
        other.files[path.slice(1)] = isAdapted
          ? exchange.adapted(Buffer.from(text)).toString()
          : text;
    }
    const next = agreements(source, target, agreed, changes);
    Object.assign(this.baseline, next.source);
    Object.assign(other.baseline, next.target);
    return held.map(({ path, cause }) => `${path} ${cause}`).join();
  }

  edit(files: Record<string, string>): void {
    Object.assign(this.files, files);
  }
}

function pair(ours: Record<string, string>, theirs = ours) {
  const [a, b] = [new Server('a', 1, ours), new Server('b', 2, theirs)];
  return { a, b, held: a.syncTo(b) };
}

function certificate(name: string) {
  const args = `req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=${name}`.split(' ');
  const both = execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' });
  const [key = '', crt = ''] = both.split(/(?=-----BEGIN CERT)/);
  return { key, crt };
}

describe('who has edited', () => {
  test("the primary's edits, new files and deletions arrive, whatever the clocks say", () => {
    const { a, b } = pair({ x: '1', y: '1' });
    b.modifiedMs = 1000;
    a.edit({ x: '2', z: '1' });
    delete a.files['y'];
    assert.equal(a.syncTo(b), '');
    assert.deepEqual(b.files, { x: '2', z: '1' });
  });

  test('after an edit on both sides, nothing is overwritten', () => {
    const { a, b } = pair({ x: '1', y: '1' });
    a.edit({ x: '2', y: '2' });
    b.edit({ x: '3' });
    assert.equal(a.syncTo(b), '/x bothEdited');
    assert.deepEqual(b.files, { x: '3', y: '1' }, 'the standby must stay as it is');
    a.syncTo(b, { overwrite: true });
    assert.deepEqual(b.files, a.files);
  });

  test('an edit that never got across survives a takeover, and follows after the next', () => {
    const { a, b } = pair({ x: '1', y: '1' });
    a.edit({ x: '2', z: '1' });
    delete a.files['y'];
    assert.equal(b.syncTo(a), '/x targetEdited,/y targetEdited,/z targetEdited');
    assert.equal(a.syncTo(b), '');
    assert.deepEqual(b.files, { x: '2', z: '1' });
  });

  test('the same edit on both sides is a new agreement', () => {
    const { a, b } = pair({ x: '1' });
    for (const one of [a, b]) one.edit({ x: '2' });
    a.syncTo(b);
    a.edit({ x: '3' });
    assert.equal(a.syncTo(b), '');
  });

  test('a member of a farm that has missed a change does not take it back', () => {
    const { a, b } = pair({ x: '1' });
    const c = new Server('c', 3, {});
    a.syncTo(c);
    a.edit({ x: '2' });
    a.syncTo(b);
    assert.equal(c.syncTo(a), '/x targetEdited');
    assert.equal(b.syncTo(c) + c.files['x'], '2');
  });

  test('without a baseline, a newer file stays', () => {
    const [a, b] = [new Server('a', 1, { x: '1' }), new Server('b', 2, { x: '2' })];
    b.modifiedMs = 1;
    assert.equal(a.syncTo(b), '/x targetEdited');
  });

  test('a compiled table is copied only when it or its source changes', () => {
    const { a, b } = pair({ map: '1', 'map.db': 'ours' }, { map: '1', 'map.db': 'theirs' });
    assert.equal(b.files['map.db'], 'theirs');
    a.edit({ map: '2' });
    a.syncTo(b);
    a.edit({ 'map.db': 'compiled later' });
    a.syncTo(b);
    assert.deepEqual(b.files, a.files);
  });

  test('the verdict says which file is newer', () => {
    const [one, other] = [
      { value: 'checksum 1', modifiedWallMs: 2 },
      { value: 'checksum 2', modifiedWallMs: 1 },
    ];
    assert.deepEqual([valueText(one, other), valueText(other, one)], ['newer', 'older']);
    assert.equal(valueText(one, { value: 'checksum 2' }), 'checksum 1');
  });
});

describe("a server's own name", () => {
  test('a file that contains it needs an answer', () => {
    for (const x of ['bind 10.0.0.1:80', 'myhostname = a\r\n', 'NODE=rabbit@A', '{"host": "a"}'])
      assert.equal(pair({ x }, {}).held, '/x namesServer', x);
    assert.equal(pair({ x: 'bind *' }, { x: 'bind 10.0.0.2' }).held, '/x namesServer');
  });

  test('words, comments and other addresses are not mistaken for it', () => {
    for (const x of [
      'this is a test',
      '# host a',
      '10.0.0.100 110.0.0.1',
      'host a.shop.example',
      '<a href>',
    ])
      assert.deepEqual(pair({ x }, {}).b.files, { x });
  });

  test('an answer holds until the lines with the name change', () => {
    const { a, b } = pair({ x: 'host a\npeer 10.0.0.2\n', y: 'allow 10.0.0.1\n' }, {});
    assert.equal(a.syncTo(b, { adapt: ['/x'], copy: ['/y'] }), '');
    a.edit({ x: `${a.files['x']}more`, y: `${a.files['y']}more` });
    assert.equal(a.syncTo(b), '');
    assert.deepEqual(b.files, { x: 'host b\npeer 10.0.0.1\nmore', y: 'allow 10.0.0.1\nmore' });
    a.edit({ y: `${a.files['y']}\nbind 10.0.0.1` });
    assert.equal(a.syncTo(b), '/y namesServer');
  });

  test('generated certificates stay with their keys, until a real one replaces them', () => {
    const [ours, theirs] = [certificate('a'), certificate('b')];
    const { a, b, held } = pair(ours, theirs);
    assert.ok(held === '' && b.files['key'] === theirs.key, 'the key must stay');
    a.edit(certificate('shop.example'));
    a.syncTo(b);
    assert.deepEqual(b.files, a.files);
    const bare = pair(ours, {});
    assert.deepEqual([bare.held, bare.b.files], ['/crt madeForServer', {}]);
    bare.a.syncTo(bare.b, { copy: ['/crt'] });
    assert.deepEqual(bare.b.files, ours);
  });
});

describe('accounts', () => {
  const users = (numbers: Record<string, number>, isLocal = true): Account[] =>
    Object.entries(numbers).map(([name, number]) => ({
      kind: 'user',
      name,
      number,
      isLocal,
      gid: 0,
      home: '/',
      shell: '',
      members: [],
    }));
  const planned = (source: Account[], target: Account[], isExact = true): string[] => {
    const plan = planAccounts(
      source.map((one) => ({ ...one, isExact })),
      source,
      target,
    );
    return [
      ...plan.renumberings.map(({ name, to }) => `${name} ${to}`),
      ...plan.additions.users.map(({ name, number }) => `new ${name} ${number}`),
      ...plan.refusals.map(({ name }) => `not ${name}`),
    ];
  };

  test('whoever has the wanted number makes way', () => {
    const db = users({ db: 101 });
    assert.deepEqual(planned(db, users({ db: 102, mon: 101, x: 500 })), ['mon 501', 'db 101']);
    assert.deepEqual(planned(db, users({ mon: 101 })), ['mon 500', 'new db 101']);
    assert.deepEqual(planned(users({ db: 1, web: 2 }), users({ db: 2, web: 1 })), [
      'db 1',
      'web 2',
    ]);
    assert.ok(planned(db, users({ ldap: 101 }, false)).includes('not ldap'));
  });

  test('nobody is renumbered for files that are not replicated', () => {
    assert.deepEqual(planned(users({ db: 101, web: 102 }), users({ db: 102 }), false), [
      'new web 500',
    ]);
  });
});

test('an order is accepted as people write it', () => {
  const { from, to, copy } = tidied({ from: ' A', to: ['b, C', 'b'], copy: ['/etc//x/'] }, [
    'a',
    'b',
    'c',
  ]);
  assert.deepEqual([from, to, copy], ['a', ['b', 'c'], ['/etc/x']]);
  for (const order of [
    { to: [','] },
    { from: 'z' },
    { copy: ['x'] },
    { copy: ['/x'], adapt: ['/x'] },
  ])
    assert.throws(() => tidied(order, ['a']), { code: 'HF-SYNC-002' });
});

test('a file with which another module serves stays as it is', () => {
  const { a, b } = pair({ shared: '1', own: '1' });
  b.inUse = ['/shared'];
  a.edit({ shared: '2', own: '2' });
  assert.equal(a.syncTo(b), '/shared inUse');
  assert.deepEqual(b.files, { shared: '1', own: '2' });
});
