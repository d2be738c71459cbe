/** Tests `module update` on the ready-made modules of earlier commits, while their applications serve a client. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { ModuleUpdate } from '../../../src/contract/module-update.ts';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { addWitness } from '../../../src/lab/witness.ts';
import { templateFolder } from '../../../src/module/templates.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { disk, type LimitApp, limitApps } from '../../support/lab/limit-apps.ts';
import { agentCommand, eventually, onAll, skip as noLab } from '../../support/lab/support.ts';

const programs = [
  '/usr/lib/postgresql',
  '/usr/sbin/mariadbd',
  '/usr/bin/redis-server',
  '/usr/sbin/nginx',
];
const absent = programs.find((path) => !existsSync(path));
/** The modules for any application get scripts of the user's own here. */
const apps = limitApps.filter(({ mode }) => mode !== 'light');
const folder = (module: string): string => `/etc/holdfast/modules/${module}`;
const sh = (host: Host, script: string) => host.exec(['sh', '-ec', script], { cwd: '/' });
const until = (what: string, look: () => Promise<boolean>) =>
  eventually(what, async () => (await look()) || delay(500, null), 180_000);

function lacks(commit: string): string | false {
  if (absent !== undefined) return `needs ${absent}`;
  const { status } = spawnSync('git', ['cat-file', '-e', commit], { cwd: packageRoot });
  return status === 0 ? noLab : `the history of this clone lacks commit ${commit}`;
}

for (const commit of ['7e58bb78', '7f0991c']) {
  describe(`the modules of ${commit}`, { skip: lacks(commit), timeout: 600_000 }, () => {
    let lab: Lab;
    let cluster: LabCluster;
    let a: Host;
    let b: Host;
    let client: Host;

    const addressOf = (module: string): string =>
      lab.vip(apps.findIndex((app) => app.module === module) + 1);
    const filled = ({ module, port }: LimitApp, xml: string): string =>
      setMacros(xml, {
        VIP: addressOf(module),
        DIR: `${disk}/${module}`,
        PORT: `${port}`,
        PASSWORD: 'secret',
      }).replace('timing="default"', 'timing="vm"');
    async function ask(module: string, script: string): Promise<string> {
      const argv = ['bash', '-o', 'pipefail', '-c', `AT=${addressOf(module)}; i=7; ${script}`];
      return (await client.exec(argv, { timeoutMs: 300_000 })).stdout;
    }
    const redis = (words: string) =>
      ask('redis', `redis-cli -e --no-auth-warning -a secret -h $AT ${words}`);
    const modules = async () =>
      (await onAll(cluster.hosts, (host) => cluster.client(host).modules())).flat();
    const ready = () =>
      until('all modules to be ready', async () =>
        (await modules()).every(({ readiness }) => readiness === 'Ready'),
      );
    const update = (...words: string[]) => cluster.cli(a, ['module', 'update', ...words]);

    /** Asserts that no request fails during the work, that an open connection survives it, and that no module changes its state. */
    async function unnoticed(work: () => Promise<void>): Promise<void> {
      const moves = () =>
        onAll(cluster.hosts, async (host) => {
          const events = await cluster.client(host).events({ limit: 1000 });
          // With any new configuration, the servers of a farm agree on their leader again, which moves no client.
          return events.findLast(
            ({ kind, data }) => kind === 'script' || (kind === 'transition' && !('leader' in data)),
          );
        });
      const former = await moves();
      const held = redis('BLPOP done 0').catch(String);
      await until('the connection', async () => /blocked_clients:1/.test(await redis('INFO')));
      const failures: unknown[] = [];
      const end = new AbortController();
      const asking = onAll(apps, async ({ module, read }) => {
        while (!end.signal.aborted) {
          await ask(module, read).catch((error: unknown) => failures.push(error));
          await delay(1000);
        }
      });
      try {
        await work();
        // A health gate acts after three failures.
        await delay(4000);
      } finally {
        end.abort();
        await asking;
        await redis('RPUSH done yes');
      }
      assert.deepEqual([failures, await held, await moves()], [[], 'done\nyes\n', former]);
    }

    before(async () => {
      lab = await Lab.up({ hosts: ['s1', 's2', 'wit'] });
      execFileSync('tar', ['-x', '-C', lab.dir], {
        input: execFileSync('git', ['archive', commit, 'modules'], { cwd: packageRoot }),
      });
      cluster = await LabCluster.start(lab, { agentDeadlineMs: 60_000, lostCount: 40 }, [
        's1',
        's2',
      ]);
      await addWitness(cluster, lab.host('wit'));
      [a, b, client] = [...cluster.hosts, ...lab.clients] as [Host, Host, Host];
      await onAll(cluster.hosts, (host) =>
        sh(host, `mkdir -p ${disk}; mount -t tmpfs disk ${disk}`),
      );
      for (const app of apps) {
        const { module, edit = '' } = app;
        await cluster.install(
          module,
          relative(packageRoot, join(lab.dir, 'modules', module)),
          (xml) => filled(app, xml),
        );
        // That commit recorded nothing about the template.
        const forget = `rm -f /var/lib/holdfast/modules/${module}/template.json*`;
        await onAll(cluster.hosts, (host) =>
          sh(host, `${forget}; mkdir ${disk}/${module}; cd ${folder(module)}; ${edit}`),
        );
      }
      await onAll(apps, async ({ module, mode }) => {
        await cluster.startModule(module);
        if (mode === 'mirror') await cluster.client(a).prim(module, false);
      });
      await ready();
      for (const host of cluster.hosts) {
        const started = async () => (await cluster.client(host).status()).startedWallMs;
        const former = await started();
        host.kill(agentCommand);
        await until('the next agent', async () => (await started().catch(() => former)) !== former);
      }
      await cluster.connected();
      await ready();
      for (const { module, mode, prepare = '', write = '' } of apps) {
        if (mode === 'farm') await cluster.settled(module, cluster.hosts);
        await sh(a, prepare);
        await ask(module, write);
      }
      await until('the notices', async () => (await modules()).every((one) => one.updateAvailable));
    });
    after(async () => lab?.down());

    test('a dry run, a refusal by one server and a failed update change nothing', () =>
      unnoticed(async () => {
        const packages = () =>
          onAll(cluster.hosts, (host) => cluster.client(host).packageModule('redis'));
        const former = await packages();
        assert.match(await update('redis', '--dry-run'), /would be updated[^]*\n-maxclients 20\n/);
        const file = `${folder('redis')}/conf/userconfig.xml`;
        const xml = b.readFile(file);
        b.writeFile(file, `${xml}<`);
        await assert.rejects(update('redis', '-H', '*'));
        b.writeFile(file, xml);
        const conf = `${folder('redis')}/conf`;
        await sh(a, `mount -o bind,ro ${conf} ${conf}`);
        await assert.rejects(update('redis'), /HF-MODULE-020/);
        await sh(a, `umount ${conf}`);
        assert.deepEqual(await packages(), former);
      }));

    test(`a module installed by ${commit} has the mends after module update`, async () => {
      assert.match(await cluster.cli(a, ['status']), /an update is available for redis/);
      await unnoticed(async () => {
        for (const app of apps) {
          const { module, mode } = app;
          const answers = JSON.parse(await update(module, '-H', '*', '--json')) as {
            result: ModuleUpdate;
          }[];
          assert.deepEqual(
            answers.map(({ result }) => result.changed && result.template),
            [module, module],
          );
          const shipped = (path: string) =>
            readFileSync(join(templateFolder(module), path), 'utf8');
          for (const host of cluster.hosts) {
            for (const script of readdirSync(join(templateFolder(module), 'bin'))) {
              const isOwn = module === mode && /^(start|stop)_(prim|both)$/.test(script);
              assert.equal(
                host.readFile(`${folder(module)}/bin/${script}`) !== shipped(`bin/${script}`),
                isOwn,
                `${module}: ${script}`,
              );
            }
            assert.equal(
              host.readFile(`${folder(module)}/conf/userconfig.xml`),
              // An update does not make an existing farm fail open.
              filled(app, shipped('conf/userconfig.xml')).replace(' fail_open="on"', ''),
            );
            const { signature } = await cluster.client(host).module(module);
            assert.equal(
              (await cluster.client(host).applyConfig(module, null)).signature,
              signature,
              'it is in force',
            );
          }
        }
      });
      assert.doesNotMatch(await cluster.cli(a, ['status', '-H', '*']), /an update is available/);
      assert.match(await update('redis'), /^redis is up to date/);
      // The former scripts took a Redis at its limit for dead. The connection that sets the limit is the only one allowed.
      const commands =
        'echo CONFIG SET maxclients 1; echo BLPOP none 6; echo CONFIG SET maxclients 20';
      const run = async () => /run_id:\w+/.exec(await redis('INFO'))?.[0];
      const former = await run();
      await redis(`< <(${commands})`);
      assert.equal(await run(), former);
    });

    test('a script of a running module changes without a stop, unless the application fails with it', () =>
      unnoticed(async () => {
        await sh(a, `sed -i '1a touch /run/changed' ${folder('redis')}/bin/start_prim`);
        await cluster.cli(a, ['module', 'copy', 'redis', '--replace']);
        await sh(
          a,
          `cp -a ${folder('redis')} /run/redis-copy; sed -i '1a exit 1' /run/redis-copy/bin/ready`,
        );
        const install = () =>
          cluster.cli(a, ['module', 'install', '/run/redis-copy', '-m', 'redis', '--replace']);
        await assert.rejects(install(), /HF-MODULE-053/);
        await sh(a, `sed -i 's|${disk}/redis|/srv/other|' /run/redis-copy/conf/userconfig.xml`);
        await assert.rejects(install(), /HF-AGENT-006/);
      }));

    test('the new scripts stop what the former ones have started, and serve its data', async () => {
      await onAll(apps, async ({ module, mode, read, port }) => {
        if (mode === 'mirror') {
          await cluster.cli(a, ['swap', module]);
          assert.equal(await ask(module, read), '7\n', module);
        } else await cluster.client(a).command(module, 'stop');
        assert.equal((await sh(a, `ss -Hltn sport = :${port}`)).stdout, '', module);
        if (mode === 'farm') await cluster.startModule(module, [a]);
      });
      await ready();
      assert.ok(b.exists('/run/changed'));
    });

    test('a former primary takes new files without trying the application that has left it', async () => {
      await sh(a, `cp -a ${folder('redis')} /run/redis-next; echo true >/run/redis-next/bin/new`);
      await cluster.cli(a, ['module', 'install', '/run/redis-next', '-m', 'redis', '--replace']);
      assert.ok(a.exists(`${folder('redis')}/bin/new`));
    });
  });
}
