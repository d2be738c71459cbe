/** A strict TypeScript project outside the checkout installs Holdfast, and compiles and runs the examples. */
import assert from 'node:assert/strict';
import { chmodSync, cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { addWitness, type Host, Lab, LabCluster } from 'holdfast/lab';
import { textOf } from '../../src/lab/tool.ts';
import { packageRoot } from '../../src/system/version.ts';
import { importableModules } from '../support/house/released.ts';
import { agentCommand, eventually, skip } from '../support/lab/support.ts';
import { pack, run } from './npm-support.ts';

/** Each of these prepares a source in a folder, and returns the arguments for `npm install`. */
const sources = {
  async 'the archive'(folder: string) {
    return ['--offline', '--omit=optional', join(folder, await pack(folder))];
  },
  async 'a git URL'(folder: string) {
    // A new repository also has the changes that are not committed yet.
    const repository = join(folder, 'holdfast.git');
    const git = (...words: string[]) =>
      run(packageRoot, 'git', `--git-dir=${repository}`, '--work-tree=.', ...words);
    await run(folder, 'git', 'init', '--bare', repository);
    await git('add', '--all');
    await git('-c', 'user.name=Test', '-c', 'user.email=test@example.org', 'commit', '-qm', 'Test');
    return ['--prefer-offline', `git+file://${repository}`];
  },
};

const compilerOptions = {
  module: 'nodenext',
  target: 'es2022',
  lib: ['es2022'],
  types: ['node'],
  strict: true,
  noUncheckedIndexedAccess: true,
  skipLibCheck: false,
};

/** This compiles only if the declarations are found behind each spelling of a released path. */
const releasedPaths = `export { type AgentClient } from 'holdfast/dist/src/api/client.js';
export { parseClusterConfig } from 'holdfast/dist/src/config';
export { version } from 'holdfast/dist/src/system/version';`;

async function threeHosts(t: TestContext): Promise<[Host, Host, Host]> {
  const lab = await Lab.up({ hosts: 3, clients: 0 });
  t.after(() => lab.down());
  return [lab.host('s1'), lab.host('s2'), lab.host('s3')];
}

/** Starts a program, and offers to wait for its output. */
async function start(host: Host, argv: readonly string[]) {
  const program = await host.spawn(argv);
  const [output, errors] = [textOf(program.child.stdout), textOf(program.child.stderr)];
  const says = (line: string) =>
    eventually(`${host.name} to say "${line}"`, async () => {
      assert.equal(program.child.exitCode, null, errors());
      return output().includes(line) || null;
    });
  return { ...program, output, errors, says };
}

const answersPing = async (from: Host, address: string): Promise<boolean> =>
  (await from.exec(['ping', '-c1', '-w3', address], { check: false })).code === 0;

for (const [source, prepare] of Object.entries(sources)) {
  describe(`the library, installed from ${source}`, { skip }, () => {
    let folder = '';
    let project = '';
    const command = (name: string, ...words: string[]) => [
      process.execPath,
      join(project, `${name}.js`),
      ...words,
    ];
    const copy = (from: string, to = '') => cpSync(from, join(project, to), { recursive: true });

    before(async () => {
      folder = mkdtempSync('/tmp/holdfast-library-');
      chmodSync(folder, 0o755);
      project = join(folder, 'project');
      mkdirSync(project);
      writeFileSync(join(project, 'package.json'), '{ "type": "module" }');
      writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
      await run(project, 'npm', 'install', '--no-audit', '--no-fund', ...(await prepare(folder)));
      for (const types of ['node_modules/@types/node', 'node_modules/undici-types']) {
        copy(join(packageRoot, types), types);
      }
      copy(join(project, 'node_modules/holdfast/examples'));
      copy(join(packageRoot, 'test/fixtures/library'));
      writeFileSync(join(project, 'released-paths.ts'), releasedPaths);
    });
    after(() => rmSync(folder, { recursive: true, force: true }));

    test('the examples and the declarations compile', async () => {
      const tsc = join(packageRoot, 'node_modules/.bin/tsc');
      await run(project, tsc).catch(({ stdout }: { stdout: string }) => assert.fail(stdout));
    });

    test('a former path leads to the same client', async () => {
      const program = `import { connectAgent } from 'holdfast';
        import { connectAgent as former } from 'holdfast/dist/src/api/client.js';
        console.log(connectAgent === former);`;
      const words = ['--no-addons', '--input-type=module', '--eval', program];
      assert.equal(await run(project, process.execPath, ...words), 'true');
    });

    test('every released module that is not a program loads', async () => {
      const program = `for (const path of process.argv.slice(1))
        await import(\`holdfast/dist/\${path}.js\`).catch((error) => console.log(path, error.message));`;
      const words = ['--input-type=module', '--eval', program, ...importableModules];
      assert.equal(await run(project, process.execPath, ...words), '');
    });

    test("the project's own module survives a power failure", async () => {
      copy(join(project, 'node_modules/holdfast/modules/nginx_sqlite'), 'own');
      const said = await run(project, process.execPath, 'pull-the-power.js', 'own');
      assert.match(said, /s2 has taken over, and has the note$/);
    });

    test('a takeover is reported once, even after a restart of the agent', async (t) => {
      const [s1, s2, s3] = await threeHosts(t);
      const cluster = await LabCluster.start(s1.lab, {}, ['s1', 's2']);
      const inSync = () =>
        cluster.until('the mirror to be in sync', (statuses) => {
          const states = statuses.map(({ modules: [one] }) => `${one?.state} ${one?.readiness}`);
          return states.join() === 'PRIM Ready,SECOND Ready';
        });
      await addWitness(cluster, s3);
      for (const host of cluster.hosts) await host.keep('/srv/notes');
      await cluster.install('notes', 'modules/nginx_sqlite', { VIP: s1.lab.vip() });
      await cluster.startModule('notes');
      await cluster.client(s1).prim('notes', false);
      await inSync();
      const watcher = await start(s2, command('react-to-takeovers', 'notes'));
      await watcher.says('notes is SECOND');
      assert.equal(s2.kill(agentCommand), 1);
      await cluster.connected();
      await inSync();
      await s1.power();
      await watcher.says('now serves');
      assert.equal(
        watcher.output(),
        'notes is SECOND and Ready\ns2 takes over from s1\ns2 now serves notes',
      );
    });

    test('an address is refused while it is in use, and neighbours learn of its move', async (t) => {
      const [s1, s2, neighbour] = await threeHosts(t);
      const vip = s1.lab.vip();
      const announce = command('announce-an-address', 'eth0', `${vip}/16`);
      await s1.exec(announce);
      assert.ok(await answersPing(neighbour, vip));
      await assert.rejects(s2.exec(announce), new RegExp(`is in use at ${s1.mac()}`));
      await s1.power();
      await s2.exec(announce);
      await eventually('the neighbour to learn it without asking', async () => {
        const { stdout } = await neighbour.exec(['ip', 'neigh', 'show', vip]);
        return stdout.includes(s2.mac()) || null;
      });
    });

    test('the filter lets an address answer only while its lease lasts', async (t) => {
      const [server, client] = await threeHosts(t);
      const vip = server.lab.vip();
      await server.exec(['ip', 'addr', 'add', `${vip}/16`, 'dev', 'eth0']);
      await server.exec(command('answer-pings', vip, server.mac(), '600000'));
      assert.ok(await answersPing(client, vip));
      await server.exec(command('answer-pings', vip, server.mac(), '500'));
      await eventually('the lease to end', async () => !(await answersPing(client, vip)) || null);
    });

    test('a directory is replicated, and again after both programs were interrupted', async (t) => {
      const [s1, s2] = await threeHosts(t);
      const [dir, home] = ['/srv/data', '/srv/engine'];
      for (const host of [s1, s2]) for (const kept of [dir, home]) await host.keep(kept);
      const example = s1.readFile(join(project, 'replicate-a-directory.ts'));
      await s1.exec(['sh', '-c', /openssl req .*/.exec(example)?.[0] ?? 'false'], { cwd: home });
      for (const file of [`${home}/key.pem`, `${home}/cert.pem`])
        s2.writeFile(file, s1.readFile(file), 0o600);
      const as = (role: string) =>
        command('replicate-a-directory', role, dir, `${s2.address()}:5600`, home);
      for (const note of ['one', 'two']) {
        const programs = [await start(s1, as('prim')), await start(s2, as('second'))];
        for (const { says } of programs) await Promise.all([says('is open'), says('connected')]);
        await s1.exec(['sh', '-ec', `echo ${note} > ${dir}/note; sync ${dir}/note`]);
        for (const program of programs) {
          program.kill('SIGINT');
          assert.equal(await program.ended, 0, program.errors());
        }
        assert.equal(s2.readFile(`${dir}/note`), `${note}\n`);
      }
    });
  });
}
