/** Installs the archive of `npm pack` outside the checkout, without a compiler and without a registry, and uses it. */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setMacros } from '../../src/lab/cluster.ts';
import { Lab } from '../../src/lab/lab.ts';
import { eventually } from '../support/lab/support.ts';
import { pack, run } from './npm-support.ts';
import { DebianLab, type DebianServer, skip, thisVersion } from './servers.ts';

const offline = ['--offline', '--no-audit', '--no-fund'];

describe('the archive of npm', { skip, timeout: 600_000 }, () => {
  let folder = '';
  let archive = '';
  before(async () => {
    folder = mkdtempSync('/tmp/holdfast-npm-');
    chmodSync(folder, 0o755);
    archive = await pack(folder);
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  test('installed into a project, it runs a lab with a farm and a mirror', async (t) => {
    const project = join(folder, 'project');
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{}');
    await run(project, 'npm', 'install', ...offline, '--omit=optional', join(folder, archive));
    const holdfast = (...words: string[]) => run(project, 'node_modules/.bin/holdfast', ...words);
    const name = `npm${process.pid}`;
    t.after(() => holdfast('lab', 'down', name));
    await holdfast('lab', 'up', '--name', name, '--hosts', '2');
    const sh = (host: string, line: string) =>
      holdfast('lab', 'exec', '--lab', name, host, '--', 'sh', '-ec', line);
    const lab = Lab.named(name);
    const installed = join(project, 'node_modules/holdfast');
    assert.equal(await sh('s1', 'command -v holdfast'), join(installed, 'bin/holdfast'));

    await sh('s1', `holdfast module install nginx_farm -m web -H '*'`);
    const file = '/etc/holdfast/modules/web/conf/userconfig.xml';
    const [s1, s2] = [lab.host('s1'), lab.host('s2')];
    s1.writeFile(file, setMacros(s1.readFile(file), { VIP: lab.vip(1) }));
    await sh('s1', `holdfast config web -f ${file} -H '*'; holdfast start web -H '*'`);
    const ask = ['curl', '-sI', '--max-time', '2', `http://${lab.vip(1)}/`];
    await eventually('the farm to answer', async () => {
      const { stdout } = await lab.host('clients').exec(ask, { check: false });
      return stdout.startsWith('HTTP/1.1 200') ? true : null;
    });

    const module = join(installed, 'test/fixtures/modules/lab_mirror');
    for (const host of [s1, s2]) await host.exec(['mkdir', '/run/data']);
    await sh('s1', `holdfast module install ${module} -m db -H '*'; holdfast config db -H '*'`);
    await sh('s1', 'holdfast second db -H s2; holdfast prim db');
    await eventually('the mirror to be in sync', async () => {
      const { state, readiness } = JSON.parse(await sh('s2', 'holdfast status db --json')) as {
        state: string;
        readiness: string;
      };
      return `${state} ${readiness}` === 'SECOND Ready' ? true : null;
    });
    await sh('s1', 'echo kept > /run/data/note; sync /run/data/note');
    // It fails if the two copies differ.
    await sh('s1', 'holdfast verify db');
  });

  describe('installed globally on a bare server', () => {
    const installed = '/opt/my tools/lib/node_modules/holdfast';
    let world: DebianLab;
    let server: DebianServer;
    let witness: DebianServer;
    before(async () => {
      const npm = realpathSync(await run('/', 'sh', '-c', 'command -v npm'));
      const mounts = {
        '/usr/local/bin/node': process.execPath,
        '/opt/npm': dirname(dirname(npm)),
        '/archive': folder,
      };
      world = await DebianLab.up([{ mounts }, {}], { clients: 0 });
      [server, witness] = [world.server(0), world.server(1)];
      const words = `install -g --prefix '/opt/my tools' ${offline.join(' ')} /archive/${archive}`;
      await server.sh(`node /opt/npm/bin/npm-cli.js ${words}`);
      await server.sh(`ln -s '/opt/my tools/bin/holdfast' /usr/local/bin/`);
    });
    after(() => world?.down());

    const init = () => `holdfast cluster init --lan net=${server.address()}`;

    test('with another Node.js, the command and the agent say one sentence and end', async () => {
      // This is how an archive that was built for Node.js 16 looks to the Node.js of the server.
      const addons = `'${installed}/dist/addons'`;
      await server.sh(`cp -a ${addons} /tmp/addons; cd ${addons}
        echo 16.0.0 > node-version; : > fs-ext/build/Release/fs_ext.node`);
      const agent = `'${installed}/build/Release/holdfastd' -- node '${installed}/dist/programs/agent.js'`;
      for (const line of [init(), 'holdfast status', 'holdfast lab up', agent]) {
        const { code, said } = await server.attempt(line);
        assert.match(said, /^error\[HF-SETUP-004\] this Holdfast was built for Node.js 16, /m);
        // A command that needs the agent keeps the code for an agent that does not answer.
        assert.equal(code, line === 'holdfast status' ? 69 : 64, line);
      }
      assert.ok(!server.exists('/etc/holdfast/cluster.xml'));
      await server.sh(`cp -a /tmp/addons/. ${addons}`);
    });

    test('a cluster below other paths, or --no-start, leaves systemd alone', async () => {
      for (const line of [`HOLDFAST_ROOT=/tmp/other ${init()}`, `${init()} --no-start`]) {
        assert.match(await server.sh(line), /next: start the agent here/);
        assert.equal(await server.property('holdfast', 'LoadState'), 'not-found');
      }
      await server.sh('rm -r /etc/holdfast/cluster.xml /etc/holdfast/pki');
    });

    test('cluster init writes the unit and starts it, and former scripts still work', async () => {
      assert.match(await server.sh(init()), /the agent is running, and starts with the server/);
      await server.holdfast('status');
      assert.equal(await server.property('holdfast', 'UnitFileState'), 'enabled');
      const pid = await server.property('holdfast', 'MainPID');
      await server.sh('systemctl enable --now holdfast');
      assert.equal(await server.property('holdfast', 'MainPID'), pid);
    });

    test('cluster init does not start a unit that is there but not enabled', async () => {
      await server.sh('systemctl disable --now holdfast; rm -r /etc/holdfast /var/lib/holdfast');
      assert.match(await server.sh(init()), /next: start the agent here/);
      assert.equal(await server.property('holdfast', 'ActiveState'), 'inactive');
      await server.sh('systemctl enable --now holdfast');
    });

    test('a machine without Node.js becomes its witness with the line of cluster token', async () => {
      const joinAs = async (name: string): Promise<string> => {
        const { said } = await server.attempt('holdfast cluster token');
        return witness.sh(`${/^holdfast-witness join .*/m.exec(said)?.[0]} --name ${name}`);
      };
      await witness.install(thisVersion, 'holdfast-witness');
      await witness.sh('systemctl disable --now holdfast-witness');
      const said = await joinAs('w1');
      assert.ok(said.includes(`<arbiter type="witness" name="w1" addr="${witness.address()}"/>`));
      assert.equal(await witness.property('holdfast-witness', 'UnitFileState'), 'enabled');
      await server.exec(['bash', '-c', `: </dev/tcp/${witness.address()}/9530`]);
      const pid = await witness.property('holdfast-witness', 'MainPID');
      await joinAs('w2');
      const now = await witness.property('holdfast-witness', 'MainPID');
      assert.notEqual(now, pid, 'it reads its new certificate');
      assert.match(await witness.sh('holdfast-witness list'), /^no records\n/);
    });
  });
});
