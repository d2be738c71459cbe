import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, describe, test } from 'node:test';
import type { FileReport } from '../../../src/cli/confcheck.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { cli, FakeNode } from '../../support/cli/fake.ts';

const cluster = `<?xml version="1.0"?>
<!-- two <servers> -->
<cluster>
  <lans>
    <lan name="blue">
      <node name="n1" addr="10.0.0.1"/>
      <node name="n2" addr="10.0.0.2"/>
    </lan>
  </lans>
</cluster>
`;

function farm(addr = '10.0.0.100'): string {
  return `<safe>
  <service mode="farm">
    <farm><lan name="blue"/></farm>
    <vip>
      <interface_list>
        <interface name="eth0">
          <virtual_interface type="vmac_invisible">
            <virtual_addr addr="${addr}" where="alias"/>
          </virtual_interface>
        </interface>
      </interface_list>
      <loadbalancing_list>
        <group name="web">
          <rule port="80" proto="tcp" filter="on_port"/>
        </group>
      </loadbalancing_list>
    </vip>
    <user/>
  </service>
</safe>
`;
}

describe('confcheck', () => {
  let root = '';
  /** Only commands with -H may use the agent. */
  let agent = new FakeNode('n1');
  const at = (name: string): string => join(root, name);
  const install = async (name: string, xml: string): Promise<void> => {
    await mkdir(at(`etc/holdfast/modules/${name}/conf`), { recursive: true });
    await writeFile(at(`etc/holdfast/modules/${name}/conf/userconfig.xml`), xml);
  };

  before(async () => {
    root = await mkdtemp(join(tmpdir(), 'holdfast-confcheck-'));
  });
  after(() => rm(root, { recursive: true }));
  beforeEach(async () => {
    await rm(root, { recursive: true });
    await mkdir(at('etc/holdfast'), { recursive: true });
    await writeFile(at('etc/holdfast/cluster.xml'), cluster);
    agent = new FakeNode('n1');
    agent.failure = new HoldfastError('HF-API-010', { where: 'socket', reason: 'ENOENT' });
  });

  test('good installed files', async () => {
    await install('web', farm());
    const { code, out, err } = await cli(agent, ['confcheck'], { root });
    assert.equal(err, '');
    assert.equal(
      out,
      `${at('etc/holdfast/cluster.xml')}: ok\n` +
        `${at('etc/holdfast/modules/web/conf/userconfig.xml')}: ok\n`,
    );
    assert.equal(code, 0);
    assert.deepEqual(agent.asked, []);
  });

  test('scripts that could not be started when they are needed', async () => {
    await install('web', farm());
    const bin = at('etc/holdfast/modules/web/bin');
    await mkdir(bin);
    const write = (name: string, text: string, mode = 0o755) =>
      writeFile(join(bin, name), text, { mode });
    await write('start_both', '#!/bin/sh\nexit 0\n');
    await write('stop_both', '#!/usr/bin/env bash\r\nexit 0\r\n');
    await write('prestart', '#!/bin/sh\n', 0o644);
    await write('poststop', '#! /usr/bin/no-such-shell -e\n');
    await write('common.sh', 'x=1\r\n', 0o644);
    const { code, err } = await cli(agent, ['confcheck', 'web'], { root });
    const said = [...err.matchAll(/^warning\[HF-MODULE-031\] script (\w+) .*?started: (.*)$/gm)];
    assert.deepEqual(
      said.map(([, script, why = '']) => `${script} ${why.slice(0, 27)}`),
      [
        'prestart it is not executable (EACCE',
        'poststop its first line names /usr/b',
        'stop_both its lines end with CR LF, a',
      ],
    );
    assert.equal(code, 0);
  });

  test('start scripts that the mode does not run', async () => {
    await install('web', farm());
    const bin = at('etc/holdfast/modules/web/bin');
    await rm(bin, { recursive: true, force: true });
    await mkdir(bin);
    await writeFile(join(bin, 'start_prim'), '#!/bin/sh\n', { mode: 0o755 });
    const { code, err } = await cli(agent, ['confcheck', 'web'], { root });
    assert.match(err, /warning\[HF-MODULE-035\] .*mode="farm" does not run its start_prim/);
    assert.equal(code, 0);
    await rm(bin, { recursive: true });
  });

  test('a virtual IP that another module has, with its line', async () => {
    await install('web', farm());
    await install('wiki', farm());
    const all = await cli(agent, ['confcheck'], { root });
    assert.match(all.err, /error\[HF-CONFIG-078\] \S+wiki\S+:8: .*both have the virtual IP/);
    // `config` would refuse the file, so confcheck must do so as well, however the module is named.
    await writeFile(at('new.xml'), farm());
    const refused = /error\[HF-CONFIG-078\] \S+:8: .*"web" and "wiki", both have the virtual IP/;
    const installed = at('etc/holdfast/modules/wiki/conf/userconfig.xml');
    for (const words of [[at('new.xml'), '-m', 'wiki'], ['-m', 'wiki'], ['wiki'], [installed]]) {
      const { code, err } = await cli(agent, ['confcheck', ...words], { root });
      assert.match(err, refused, words.join(' '));
      assert.equal(code, 2);
    }
    // A file that belongs to no particular module may replace any of them.
    const draft = await cli(agent, ['confcheck', at('new.xml')], { root });
    assert.match(
      draft.err,
      /warning\[HF-CONFIG-142\] \S+new\.xml:8: virtual IP 10\.0\.0\.100 already belongs to module web/,
    );
    assert.equal(draft.code, 0);
  });

  test('a virtual IP that clients of this server would not find', async () => {
    const here = cluster.replace('10.0.0.1', '127.0.0.1').replace('10.0.0.2', '127.0.0.2');
    await writeFile(at('etc/holdfast/cluster.xml'), here);
    // 192.0.2.0/24 is TEST-NET-1 of RFC 5737, which no machine uses.
    await install('web', farm('192.0.2.100').replace(' name="eth0"', ''));
    const { code, err } = await cli(agent, ['confcheck', 'web'], { root });
    assert.match(err, /^warning\[HF-CONFIG-141\] \S+userconfig\.xml:8: virtual IP 192\.0\.2\.100 /);
    assert.equal(code, 0);
    await install('web', farm('127.0.0.1'));
    const refused = await cli(agent, ['confcheck', 'web'], { root });
    assert.match(refused.err, /^error\[HF-CONFIG-\d+\] \S+userconfig\.xml:8: /);
    assert.equal(refused.code, 2);
  });

  test('drafts of two modules that exchange their virtual IPs', async () => {
    const addrs = { web: '10.0.0.101', wiki: '10.0.0.100' };
    await install('web', farm(addrs.wiki));
    await install('wiki', farm(addrs.web));
    const files: string[] = [];
    for (const [name, addr] of Object.entries(addrs)) {
      await mkdir(at(`new/${name}/conf`), { recursive: true });
      files.push(at(`new/${name}/conf/userconfig.xml`));
      await writeFile(files.at(-1) ?? '', farm(addr));
    }
    assert.equal((await cli(agent, ['confcheck', ...files], { root })).code, 0);
    assert.equal((await cli(agent, ['confcheck', ...files.slice(1)], { root })).code, 2);
  });

  test('two modules whose applications are asked at one place', async () => {
    const asked = (addr: string, at: string): string =>
      farm(addr).replace('</farm>', `<ready kind="tcp" addr="${at}" port="80"/></farm>`);
    await install('web', asked('10.0.0.100', '127.0.0.1'));
    await install('wiki', asked('10.0.0.101', '127.0.0.1'));
    const warning =
      /warning\[HF-CONFIG-143\] \S+wiki\S+: the applications of "web" and "wiki" are both checked at 127\.0\.0\.1, port 80/;
    for (const words of [[], ['wiki']]) {
      const { code, err } = await cli(agent, ['confcheck', ...words], { root });
      assert.match(err, warning);
      assert.equal(code, 0);
    }
    await install('wiki', asked('10.0.0.101', '10.0.0.101'));
    assert.equal((await cli(agent, ['confcheck'], { root })).err, '');
  });

  test('a farm that takes the port which a mirror needs for a takeover', async () => {
    const template = async (name: string, vip: string): Promise<string> => {
      const file = new URL(`../../../../modules/${name}/conf/userconfig.xml`, import.meta.url);
      return (await readFile(file, 'utf8')).replace('192.168.1.100', vip).replace('net1', 'blue');
    };
    const web = await template('nginx_farm', '10.0.0.101');
    await install('notes', await template('nginx_sqlite', '10.0.0.100'));
    await install('web', web);
    for (const words of [[], ['web'], ['notes']]) {
      const { code, err } = await cli(agent, ['confcheck', ...words], { root });
      assert.match(err, /warning\[HF-CONFIG-146\] .*"notes" .* port 80 .*"web"/);
      assert.equal(code, 0);
    }
    await install('web', web.replace('value="80"', 'value="8080"'));
    assert.doesNotMatch((await cli(agent, ['confcheck'], { root })).err, /HF-CONFIG-146/);
  });

  test('every error of a file, with code, file, line and hint; exit code 2', async () => {
    const bad = farm()
      .replace('addr="10.0.0.100"', 'adress="10.0.0.100"')
      .replace('proto="tcp"', 'proto="tpc"');
    await writeFile(at('bad.xml'), bad);
    const { code, out, err } = await cli(agent, ['confcheck', at('bad.xml')], { root });
    assert.equal(code, 2);
    const lines = err.trimEnd().split('\n');
    const errors = lines.filter((line) => line.startsWith('error['));
    const form = /^error\[HF-CONFIG-\d{3}\] (.*):(\d+): ./;
    for (const error of errors) assert.equal(form.exec(error)?.[1], at('bad.xml'), error);
    const places = new Set(errors.map((error) => form.exec(error)?.[2]));
    assert.ok(places.has('8') && places.has('14'), err);
    assert.equal(lines.filter((line) => line.startsWith('hint: ')).length, errors.length);
    assert.equal(out, `${at('bad.xml')}: ${errors.length} errors\n`);
  });

  test('--json: a report per file', async () => {
    await writeFile(at('good.xml'), farm());
    await writeFile(at('bad.xml'), farm('10.0.0.300'));
    const files = [at('good.xml'), at('bad.xml')];
    const { code, out, err } = await cli(agent, ['confcheck', '--json', ...files], { root });
    const reports = JSON.parse(out) as FileReport[];
    assert.deepEqual(
      reports.map(({ file, ok }) => [file, ok]),
      [
        [files[0], true],
        [files[1], false],
      ],
    );
    const [error] = reports[1]?.errors ?? [];
    assert.equal(error?.file, files[1]);
    assert.equal(error?.line, 8);
    assert.match(error?.code ?? '', /^HF-CONFIG-\d{3}$/);
    assert.equal(err, '');
    assert.equal(code, 2);
  });

  test('a cluster.xml among the files, or named by --cluster, is the one to check against', async () => {
    await rm(at('etc/holdfast/cluster.xml'));
    await writeFile(at('cluster.xml'), cluster);
    await writeFile(at('user.xml'), farm());
    const both = await cli(agent, ['confcheck', at('user.xml'), at('cluster.xml')], { root });
    assert.equal(both.code, 0, both.err);
    const named = ['confcheck', at('user.xml'), '--cluster', at('cluster.xml')];
    assert.equal((await cli(agent, named, { root })).code, 0);
    const without = await cli(agent, ['confcheck', at('user.xml')], { root });
    assert.match(
      without.err,
      /^error\[HF-CLI-010\] cannot check .*user\.xml without a cluster\.xml/,
    );
    assert.equal(without.code, 2);
  });

  test('a module is checked against the networks of the cluster', async () => {
    await writeFile(at('user.xml'), farm().replace('lan name="blue"', 'lan name="red"'));
    const { code, err } = await cli(agent, ['confcheck', at('user.xml')], { root });
    assert.match(err, /user\.xml:3: .*red/);
    assert.equal(code, 2);
  });

  test('-m checks one installed module', async () => {
    await install('web', farm());
    await install('broken', '<safe>');
    const good = await cli(agent, ['confcheck', '-m', 'web'], { root });
    assert.equal(good.code, 0, good.err);
    assert.equal((await cli(agent, ['confcheck', '-m', 'broken'], { root })).code, 2);
    assert.equal((await cli(agent, ['confcheck', 'web'], { root })).out, good.out);
    assert.equal((await cli(agent, ['confcheck', '-m', '../web'], { root })).code, 1);
    assert.equal((await cli(agent, ['confcheck', '-m', 'nope'], { root })).code, 2);
  });

  test('a directory is a module to install, unless a module of that name is installed', async (t) => {
    await mkdir(at('shop/conf'), { recursive: true });
    await writeFile(at('shop/conf/userconfig.xml'), farm());
    const draft = await cli(agent, ['confcheck', at('shop')], { root });
    assert.equal(draft.out, `${at('shop/conf/userconfig.xml')}: ok\n`);
    await install('shop', farm());
    const cwd = process.cwd();
    t.after(() => process.chdir(cwd));
    process.chdir(root);
    const own = await cli(agent, ['confcheck', 'shop'], { root });
    assert.equal(own.out, `${at('etc/holdfast/modules/shop/conf/userconfig.xml')}: ok\n`);
  });

  test('installed modules that exclude each other', async () => {
    await install('web', farm());
    await install('shop', farm());
    const { code, err } = await cli(agent, ['confcheck'], { root });
    assert.match(err, /error\[HF-CONFIG-\d{3}\] .*10\.0\.0\.100/);
    assert.equal(code, 2);
  });

  test('files that are no configuration', async () => {
    await writeFile(at('page.xml'), '<html/>');
    await writeFile(at('empty.xml'), '');
    await writeFile(at('bytes.xml'), Buffer.from([0x3c, 0xff, 0xfe]));
    for (const [name, code] of [
      ['page.xml', 'HF-CLI-006'],
      ['empty.xml', 'HF-CONFIG-'],
      ['bytes.xml', 'HF-CONFIG-'],
      ['none.xml', 'HF-CONFIG-'],
    ] as const) {
      const result = await cli(agent, ['confcheck', at(name)], { root });
      assert.ok(result.err.startsWith(`error[${code}`), `${name}: ${result.err}`);
      assert.equal(result.code, 2, name);
    }
  });

  test('-H asks the agent of that node', async () => {
    const there = new FakeNode('n2', agent.cluster);
    agent.failure = null;
    const good = await cli(agent, ['confcheck', '-m', 'web', '-H', 'n2'], { root });
    assert.equal(good.out, 'web: ok\n');
    assert.deepEqual(there.asked.at(-1), ['check', 'web', null]);
  });
});

describe('config', () => {
  const records = [3, 9].map((line) => ({
    code: 'HF-CONFIG-012',
    message: `wrong ${line}`,
    hint: 'do this',
    file: 'userconfig.xml',
    line,
  }));

  test('applies the installed file, or one that is given', async () => {
    const node = new FakeNode('n1');
    const { out } = await cli(node, ['config', 'web']);
    assert.equal(out, 'web  UP (Ready)\n');
    const folder = await mkdtemp(join(tmpdir(), 'holdfast-config-'));
    await writeFile(join(folder, 'new.xml'), '<safe/>');
    await cli(node, ['config', '-m', 'web', '-f', join(folder, 'new.xml')]);
    await rm(folder, { recursive: true });
    assert.deepEqual(
      node.asked.filter(([what]) => what === 'apply'),
      [
        ['apply', 'web', null],
        ['apply', 'web', '<safe/>'],
      ],
    );
  });

  test('a configuration with errors is not applied; all of them are told', async () => {
    const node = new FakeNode('n1');
    node.configErrors = records;
    const { code, err } = await cli(node, ['config', 'web']);
    assert.equal(
      err,
      'error[HF-CONFIG-012] userconfig.xml:3: wrong 3\nhint: do this\n' +
        'error[HF-CONFIG-012] userconfig.xml:9: wrong 9\nhint: do this\n',
    );
    assert.equal(code, 2);
    assert.deepEqual(
      node.asked.filter(([what]) => what === 'apply'),
      [],
    );
    const json = await cli(node, ['config', 'web', '--json']);
    assert.deepEqual(JSON.parse(json.err), { error: records[0], errors: records });
  });

  test('warnings are told, and change nothing', async () => {
    const node = new FakeNode('n1');
    node.configWarnings = records.slice(0, 1);
    const { code, out } = await cli(node, ['config', 'web']);
    assert.equal(
      out,
      'web  UP (Ready)\nwarning[HF-CONFIG-012] userconfig.xml:3: wrong 3\nhint: do this\n',
    );
    assert.equal(code, 0);
    const json = JSON.parse((await cli(node, ['config', 'web', '--json'])).out);
    assert.deepEqual([json.name, json.warnings], ['web', records.slice(0, 1)]);
    const { out: there } = await cli(node, ['confcheck', 'web', '-H', 'n1']);
    assert.match(there, /^warning\[HF-CONFIG-012\][^]*\nweb: ok\n$/);
  });

  describe('on several servers: on all, or on none', () => {
    const all = ['config', 'web', '-H', '*'];
    const three = (): readonly [FakeNode, FakeNode, FakeNode] => {
      const first = new FakeNode('n1');
      return [first, new FakeNode('n2', first.cluster), new FakeNode('n3', first.cluster)];
    };
    const applied = (nodes: readonly FakeNode[]): readonly string[] =>
      nodes.filter(({ asked }) => asked.some(([what]) => what === 'apply')).map(({ node }) => node);

    test('all take it', async () => {
      const nodes = three();
      const { code, out } = await cli(nodes[0], all);
      assert.equal(out, ['n1', 'n2', 'n3'].map((n) => `${n}:\n  web  UP (Ready)\n`).join(''));
      assert.equal(code, 0);
      assert.deepEqual(applied(nodes), ['n1', 'n2', 'n3']);
    });

    test('one refuses it', async () => {
      const nodes = three();
      nodes[1].configErrors = records.slice(0, 1);
      for (const words of [all, [...all, '--force']]) {
        const { code, out } = await cli(nodes[0], words);
        const [first, second, third] = out.split(/^n\d:\n/m).slice(1);
        assert.match(first ?? '', /error\[HF-CLI-014\] module web .* because n2 refused/);
        assert.match(second ?? '', /error\[HF-CONFIG-012\] userconfig\.xml:3: wrong 3/);
        assert.equal(third, first);
        assert.equal(code, 2);
      }
      assert.deepEqual(applied(nodes), []);
    });

    test('one does not answer: it is named first; --force goes on with the others', async () => {
      const nodes = three();
      nodes[2].failure = new HoldfastError('HF-PEER-001', { node: 'n3', reason: 'x', port: 1 });
      const { code, err } = await cli(nodes[0], all);
      assert.match(err, /^error\[HF-CLI-015\] n3 did not answer .* module web /);
      assert.equal(code, 69);
      assert.deepEqual(applied(nodes), []);
      const forced = await cli(nodes[0], [...all, '--force']);
      assert.match(forced.out, /n2:\n {2}web {2}UP \(Ready\)\nn3:\n {2}error\[HF-PEER-001\]/);
      assert.equal(forced.code, 69);
      assert.deepEqual(applied(nodes), ['n1', 'n2']);
    });

    test('a server without the module has no part in it', async () => {
      const nodes = three();
      nodes[2].failure = new HoldfastError('HF-AGENT-003', { module: 'web', node: 'n3' });
      const { code, out } = await cli(nodes[0], all);
      assert.match(out, /n3:\n {2}error\[HF-AGENT-003\]/);
      assert.equal(code, 1);
      assert.deepEqual(applied(nodes), ['n1', 'n2']);
    });
  });

  test('a file that is not there', async () => {
    const node = new FakeNode('n1');
    const { code, err } = await cli(node, ['config', 'web', '-f', '/no/such/file']);
    assert.match(err, /^error\[HF-CLI-003\] cannot read \/no\/such\/file/);
    assert.equal(code, 1);
    assert.deepEqual(node.asked, []);
  });
});
