import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, describe, test } from 'node:test';
import { connectAgent } from '../../../src/client/client.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { type Imported, importKeepalived } from '../../../src/float/keepalived/merge.ts';
import { type Float, floatFiles, userconfig } from '../../../src/float/module.ts';
import { cli } from '../../support/cli/fake.ts';
import { fc } from '../../support/random.ts';

const root = mkdtempSync(join(tmpdir(), 'holdfast-import-'));
after(() => rmSync(root, { recursive: true }));

function put(name: string, text: string | Buffer): string {
  const file = join(root, name);
  mkdirSync(dirname(file), { recursive: true });
  rmSync(file, { force: true });
  writeFileSync(file, text);
  return file;
}

/** Imports the files of the servers a and b, which by default share one. */
function read(text: string | Buffer, other?: string): Imported {
  const file = put('a.conf', text);
  return importKeepalived(
    [
      { server: 'a', file },
      { server: 'b', file: other === undefined ? file : put('b.conf', other) },
    ],
    { user: 'root', addresses: [{ addr: '10.1.0.1', prefix: 24 }] },
  );
}

function only({ modules }: Imported): Float {
  assert.equal(modules.length, 1);
  return modules[0]?.float ?? assert.fail();
}

const open = ({ findings }: Imported) =>
  findings
    .filter(({ outcome }) => outcome === 'open')
    .map(({ line, directive }) => `${line} ${directive}`);

/** The body begins on line 2. */
const instance = (body = '', name = 'web', addr = '10.0.0.9') =>
  `vrrp_instance ${name} {\n${body}\ninterface eth0\nvirtual_ipaddress { ${addr} }\n}\n`;

/** Returns `<float>` as the agent reads it. */
function configOf(float: Float) {
  const nodes = '<node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/>';
  const cluster =
    parseClusterConfig(`<cluster><lans><lan name="net">${nodes}</lan></lans></cluster>`).config ??
    assert.fail();
  const { config, errors } = parseModuleConfig(floatFiles(float, 'A test.')[userconfig], {
    name: 'web',
    cluster,
  });
  assert.deepEqual(errors, []);
  return config?.float ?? assert.fail();
}

function notified(float: Float, node: string, state: string): string {
  const env = { ...process.env, HOLDFAST_NODE: node };
  return execFileSync('sh', ['-c', float.notify.join('\n'), 'notify', state], {
    env,
    encoding: 'utf8',
  });
}

describe('the translation', () => {
  test('preemption is on by default, and "state MASTER" overrides its settings', () => {
    for (const [body, preemptMs, left] of [
      ['', 0, []],
      ['nopreempt', null, []],
      ['nopreempt\npreempt', 0, []],
      ['preempt_delay 2.5', 2500, []],
      ['state MASTER\nnopreempt\npreempt_delay 9', 0, ['3 nopreempt', '4 preempt_delay']],
    ] as const) {
      const result = read(instance(body));
      assert.deepEqual([only(result).preemptMs, open(result)], [preemptMs, left], body);
    }
  });

  test('a check keeps its settings and its user, and the list may change its weight', () => {
    const text = `${instance('track_script { up weight -20 }')}global_defs { script_user nobody }
      vrrp_script up { script "/bin/up now"\ninterval 3\nweight 5\nrise 2\nfall 4 }`;
    assert.deepEqual(configOf(only(read(text))).tracks, [
      {
        name: 'up',
        kind: 'exec',
        target: '/bin/up now',
        intervalMs: 3000,
        timeoutMs: 3000,
        rise: 2,
        fall: 4,
        weight: -20,
        user: 'nobody',
      },
    ]);
  });

  test('the arguments of a script pass through XML, macros and the shell unchanged', () => {
    const text = String.raw`vrrp_script up { script "printf [%s] /?a=%HOME%&b=$x 'two <words>' #!{}" }`;
    const [track] = configOf(only(read(instance('track_script { up }') + text))).tracks;
    assert.equal(
      execFileSync('sh', ['-c', track?.target ?? '']).toString(),
      '[/?a=%HOME%&b=$x][two <words>][#!{}]',
    );
  });

  test('a tracked process that is absent fails, and succeeds in reverse', () => {
    const text = `${instance('track_process { p\np weight 7 reverse }')}vrrp_track_process p { process no.*such }`;
    const seen = configOf(only(read(text))).tracks.map(({ target, weight }) => [
      spawnSync('sh', ['-c', target]).status,
      weight,
    ]);
    assert.deepEqual(seen, [
      [1, 0],
      [0, -7],
    ]);
  });

  test('a sync group is one module, which ignores weighted scripts of its members', () => {
    const result =
      read(`${instance('track_script { up }\nnotify echo')}${instance('', 'in', '10.1.0.9/24 dev eth1')}
      vrrp_script up { script true\nweight 2 }
      vrrp_sync_group both { group { web in }\nnotify echo }`);
    const float = only(result);
    assert.deepEqual(
      float.addresses.map(({ device }) => device),
      ['eth0', 'eth1'],
    );
    assert.deepEqual(
      float.tracks.map(({ kind }) => kind),
      ['interface'],
    );
    assert.deepEqual(open(result), ['2 up']);
    assert.equal(notified(float, 'a', 'FAULT'), 'INSTANCE web FAULT 100\nGROUP both FAULT 0\n');
  });

  test('two servers keep their priorities and scripts in one module, and a conflict is reported', () => {
    const own = (priority: number, peer: string) =>
      `priority ${priority}\nnotify echo\nnotify_backup "echo follow ${peer}"`;
    const result = read(
      instance(`${own(90, 'b')}\nnopreempt`, 'second'),
      instance(own(120, 'a'), 'first'),
    );
    const float = only(result);
    assert.deepEqual(configOf(float).priorities, { 0: 90, 1: 120 });
    assert.equal(notified(float, 'a', 'BACKUP'), 'follow b\nINSTANCE second BACKUP 90\n');
    assert.equal(notified(float, 'b', 'MASTER'), 'INSTANCE first MASTER 120\n');
    assert.deepEqual([float.preemptMs, open(result)], [0, ['1 vrrp_instance']]);
  });

  test('a weight that cannot move the address is named', () => {
    for (const [weight, body, isNamed] of [
      ['2', '@a priority 110', true],
      ['-10', '@a priority 110', true],
      ['-11', '@a priority 110', false],
      ['11 reverse', '@a priority 110', false],
      ['2', '', false],
      ['-50', 'nopreempt', true],
      ['-200', '@b priority 1', true],
    ] as const) {
      const text = `vrrp_script up { script true\nweight ${weight} }\n${instance(`${body}\ntrack_script { up }`)}`;
      assert.deepEqual(open(read(text)), isNamed ? ['1 vrrp_script'] : [], `${weight} ${body}`);
    }
  });

  test('a check that keepalived ignores is named', () => {
    const up = 'vrrp_script up { script true }\n';
    const tracking = instance('track_script { up }');
    for (const [text, cause] of [
      [tracking + up, /defined after/],
      [up + instance('track_script { up\nup }'), /a second time/],
      [up + instance('Track_script { up }'), /lower case/],
      [`global_defs { enable_script_security }\n${up}${tracking}`, /no user keepalived_script/],
      [`global_defs { enable_script_security\nscript_user root }\n${up}${tracking}`, /^$/],
    ] as const) {
      const tasks = read(text).findings.filter(({ outcome }) => outcome === 'open');
      assert.match(tasks.map((one) => one.text).join(), cause);
    }
  });

  test('mail is a task only if keepalived sends any', () => {
    const mail = 'global_defs { notification_email { root\na@example.org }\nsmtp_server ::1 }';
    assert.deepEqual(open(read(instance('smtp_alert off') + mail)), []);
    assert.deepEqual(open(read(instance('smtp_alert') + mail)), ['2 smtp_alert']);
  });

  test('routes may differ between servers, and their devices are tracked', () => {
    const routes = '@a src 10.0.0.1 to 10.2.0.0/16 gw 10.0.0.5\n@b default via fe80::1 dev eth2';
    const result = read(
      instance(`virtual_routes { 10.3.0.0/16 via\n${routes}\n0.0.0.0/0 dev eth2 }`),
    );
    const float = configOf(only(result));
    assert.deepEqual(
      float.routes?.map(({ host, to }) => `${host}: ${to}`),
      [
        'a: 10.2.0.0/16 src 10.0.0.1 via 10.0.0.5',
        'a: 0.0.0.0/0 dev eth2',
        'b: ::/0 via fe80::1 dev eth2',
        'b: 0.0.0.0/0 dev eth2',
      ],
    );
    assert.deepEqual(
      [float.tracks.map(({ target }) => target), open(result)],
      [['eth2'], ['2 10.3.0.0/16']],
    );
  });

  test('what is malformed, misplaced or crowded is left for the user', () => {
    for (const line of [
      'priority high',
      'priority',
      'priorty 5',
      'state BACKUP priority 5',
      'advert_int 1 nopreempt',
      'authentication { priority 5 }',
      'track_script { absent }',
      'virtual_ipaddress { 10.0.0.300 }',
      'virtual_ipaddress { 10.0.0.7 10.0.0.8 }',
      'virtual_ipaddress { 10.0.0.7 label eth0:1 }',
      'notify "a | b"',
      '@main priority 5',
      'virtual_ipaddress { 10.9.0.7/24 }',
      'include absent/*',
      '~SEQ(n, 3) $more',
      'use_vmac',
    ]) {
      assert.match(open(read(instance(line))).join(), /^2 \S+$/, line);
    }
  });
});

describe('the syntax', () => {
  test('includes, parameters and conditional lines are followed', () => {
    put('conf.d/1.conf', 'include ../{one,none}.inc');
    put('conf.d/.hidden.conf', '}');
    put('one.inc', '$BODY= \\\n@a priority 150 \\\n@^a priority ${LOW}0\n$LOW=5');
    const result = read(`include /etc/keepalived/conf.d/*.conf\n${instance('$BODY')}`);
    assert.deepEqual(
      [only(result).priorities, open(result)],
      [
        [
          ['a', 150],
          ['b', 50],
        ],
        [],
      ],
    );
  });

  test('comments may have any encoding', () => {
    for (const encoding of ['latin1', 'utf16le'] as const) {
      assert.deepEqual(
        only(read(Buffer.from(instance('! für später'), encoding))),
        only(read(instance())),
      );
    }
  });

  test('a broken or endless file is refused with its cause and line', () => {
    for (const [text, message, line] of [
      ['\na {\nb', /never closed/, 2],
      ['a\n}', /closes no block/, 2],
      ['a "b', /quote is never/, 1],
      ['a “b”', /typographic/, 1],
      ['include a.conf', /16 levels/, 1],
      ['a {\n'.repeat(17), /16 levels/, 17],
      ['$A=$A $A $A\n$A', /4096 characters/, 2],
      ['a\n'.repeat(10_001), /10000 directives/, 10_001],
      ['\n'.repeat(1024 ** 2 + 1), /bytes/, 1],
    ] as const) {
      assert.throws(() => read(text), { message, place: { file: join(root, 'a.conf'), line } });
    }
  });
});

describe('properties', () => {
  const parts = `global_defs|{|router_id one|smtp_server 10.0.0.25|script_user nobody|}
    |vrrp_script up|{|script "/bin/up -q"|interval 4|timeout 2|rise 2|fall 3|weight -9|}
    |vrrp_instance web|{|interface eth3|priority 120|preempt_delay 7|advert_int 1|use_vmac
    |authentication|{|auth_type PASS|}|unicast_peer|{|10.0.0.2|}|track_script|{|up|}|track_interface|{|eth4|}
    |virtual_ipaddress|{|10.0.0.9/24|fd00::9 dev eth5|}|notify /bin/tell|notify_stop "/bin/tell end"|}`.split(
    /\s*\|/,
  );
  const isBrace = (part = '') => part === '{' || part === '}';

  test('braces, comments and line ends may be anywhere', async () => {
    const expected = read(parts.join('\n')).modules;
    const gap = fc.constantFrom('', ' ', '\t', '\n', '\r\n', " ! it's {\n\n", '# "}\r\n\t');
    const gaps = fc.array(gap, { minLength: parts.length, maxLength: parts.length });
    await fc.assert(
      fc.property(gaps, (chosen) => {
        const text = parts.map(
          (part, at) =>
            `${part}${chosen[at]}${isBrace(part) || isBrace(parts[at + 1]) ? '' : '\n'}`,
        );
        assert.deepEqual(read(`\ufeff${text.join('')}`).modules, expected);
      }),
    );
  });

  test('no directive is dropped silently: wherever it is, it changes a module or is reported', async () => {
    const known = fc.constantFrom(
      'priority 7',
      'nopreempt',
      'state MASTER',
      'state other',
      'weight 3',
      'user daemon',
      'init_fail',
      'interface eth9',
      '10.0.0.77',
      'notify_fault /bin/x',
      'track_interface { eth8 }',
      'virtual_routes { 10.2.0.0/16 }',
      'vrrp_script idle { script x }',
      'vrrp_instance empty { }',
      'vrrp_sync_group g { group { web } }',
    );
    const added = fc.oneof(known, known, fc.stringMatching(/^[a-z_]{1,12}( [a-z0-9]{1,4}){0,2}$/));
    const before = JSON.stringify(read(parts.join('\n')).modules);
    await fc.assert(
      fc.property(added, fc.nat(parts.length), (directive, at) => {
        fc.pre(parts[at] !== '{');
        const lines = parts.toSpliced(at, 0, directive);
        const { modules, findings } = read(lines.join('\n'));
        const about = (index: number) =>
          findings.filter(({ line, lastLine }) => line <= index + 1 && index < lastLine);
        for (const [index, line] of lines.entries())
          assert.ok(isBrace(line) || about(index).length > 0, line);
        assert.ok(JSON.stringify(modules) !== before || about(at).some(({ text }) => text !== ''));
      }),
      { numRuns: 300 },
    );
  });

  test('a password is never repeated, whatever it contains and wherever it is', async () => {
    const secret = fc.stringMatching(/^[{}"'#!$\\a]{0,3}SECRET[{}"'#!$\\a]{0,3}SECRET$/);
    const form = fc.constantFrom(
      'auth_pass %',
      'AUTH_PASS\t%',
      'authentication { auth_type PASS auth_pass %}',
    );
    await fc.assert(
      fc.property(secret, form, fc.nat(parts.length), (word, line, at) => {
        fc.pre(parts[at] !== '{');
        const text = parts
          .toSpliced(
            at,
            0,
            line.replace('%', () => word),
          )
          .join('\n');
        assert.doesNotMatch(JSON.stringify(read(text)), /SECRET/);
      }),
      { numRuns: 300 },
    );
  });

  test('a damaged file gives a result, or an error with a line', async () => {
    const text = parts.join('\n');
    await fc.assert(
      fc.property(
        fc.nat(text.length),
        fc.nat(20),
        fc.string({ unit: 'binary-ascii', maxLength: 4 }),
        (at, cut, junk) => {
          try {
            read(text.slice(0, at) + junk + text.slice(at + cut));
          } catch (error) {
            assert.ok(error instanceof HoldfastError && error.place !== null, String(error));
          }
        },
      ),
      { numRuns: 300 },
    );
  });
});

describe('the command', () => {
  const run = (...args: readonly string[]) =>
    cli(connectAgent({ socketPath: join(root, 'no-agent') }), [
      'import',
      'keepalived',
      '-o',
      join(root, 'out'),
      ...args,
    ]);

  test('it needs no cluster, can be repeated, and overwrites only on request', async () => {
    const [a, b] = [
      `a=${put('1.conf', instance('priority 101'))}`,
      `b=${put('2.conf', instance('priority 99'))}`,
    ];
    const file = join(root, 'out/web', userconfig);
    assert.match(
      (await run(a, '--dry-run')).out,
      /1\.conf:1: vrrp_instance: Only the priority of a/,
    );
    assert.ok(!existsSync(file));
    assert.equal((await run(a)).code, 0);
    assert.match((await run(b)).err, /HF-IMPORT-005.*\n.*all in one command/);
    assert.match((await run(a, b, '--replace')).out, /two holders[^]*holdfast start web -H a,b/);
    assert.match(readFileSync(file, 'utf8'), /"a" priority="101"[^]*"b" priority="99"/);
    assert.match((await run(b, a, '--json')).out, /"changed": false,\s+"complete": true/);
    assert.match((await run(a, a)).err, /HF-IMPORT-004/);
  });

  test('it fails without an instance, and if the module would be refused', async () => {
    for (const [text, error] of [
      ['', /HF-IMPORT-003/],
      [instance('', 'bad', '10.0.0.0/24'), /HF-CONFIG-083/],
    ] as const) {
      const { code, err } = await run(`a=${put('3.conf', text)}`);
      assert.equal(code, 2);
      assert.match(err, error);
    }
  });
});

test('the link-local address of VRRP version 3 is named, and left out', () => {
  const found = read(
    'vrrp_instance a {\ninterface eth0\nvirtual_ipaddress {\nFE80::6/64\nfd00::6/64\n}\n}',
  );
  assert.deepEqual(
    only(found).addresses.map(({ addr }) => addr),
    ['fd00::6'],
  );
  assert.match(JSON.stringify(found.findings), /link-local address is left out/);
});
