/**
 * Tests that a service's account gains nothing from Holdfast's root, with every preset and ready-made
 * module. The account first adds links that leave its application working, so that every order runs to
 * its end. Then it replaces its files and folders: singly those that the scripts name, and then all.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { isWithin } from '../../../../src/machine/places.ts';
import { packageRoot } from '../../../../src/system/version.ts';
import { sharing } from '../../backup/sharing-host.ts';
import { build, Contract } from '../contract/contract.ts';
import { preparation, type Row, vip } from '../contract/row.ts';
import { sh, World } from '../spoiled/world.ts';
import { lacksForSystemd } from '../systemd-host.ts';
import { markers, type Owned, type Substitute } from './order.ts';
import { type Kind, rowOf, scriptsOnly, variants } from './rows.ts';
import { Watch } from './watch.ts';

const mayFail = { mayFail: true };
const bin = '/etc/holdfast/modules/app/bin';
/** A ready-made module does not use the distribution's own instance. */
const places = {
  module: ['/srv', '/run', '/var/lib/holdfast', '/opt/shop', '/opt/site'],
  preset: ['/srv', '/run', '/etc', '/var/lib', '/var/log', '/var/spool', '/var/mail'],
};

type Round = readonly [name: string, paths: readonly Owned[], by: Substitute];

function roundsOfAll(owned: readonly Owned[]): Round[] {
  const files = owned.filter(({ isFolder }) => !isFolder);
  const folders = owned.filter(({ isFolder, depth }) => isFolder && depth === 1);
  return [
    ['all files', files, 'program'],
    ['all files', files, 'link'],
    ['all folders', folders, 'link'],
    ['all folders', folders, 'gap'],
  ];
}

class Trial {
  readonly #world: World;
  readonly #row: Row;
  readonly #watch: Watch;
  readonly #contract: Contract;
  readonly #t: TestContext;
  /** The words of the module's scripts, among which are the names of the files that they use. */
  #words: readonly string[] = [];

  constructor(world: World, watch: Watch, row: Row, t: TestContext) {
    this.#world = world;
    this.#watch = watch;
    this.#row = row;
    this.#contract = new Contract(world, 'app', row);
    this.#t = t;
  }

  async #isServed(): Promise<void> {
    const { client } = this.#contract;
    await this.#contract.settled();
    client.start();
    try {
      await client.isServed();
    } finally {
      await client.stop();
    }
  }

  /** Asserts that `work` gets as far as a script on the primary, if the module has one. */
  async #reaching(script: string, work: () => Promise<unknown>): Promise<void> {
    await this.#world.onBoth(`rm -f /run/ran.${script}`);
    await work();
    await sh(this.#world.primary, `[ ! -e ${bin}/${script} ] || ls /run/ran.${script}`);
  }

  get #role(): string {
    return this.#row.mode === 'mirror' ? 'prim' : 'both';
  }

  async #inspect(): Promise<void> {
    // A module on one server has no inspections.
    if (this.#row.mode === 'light') return;
    const inspect = async () => this.#watch.hear(await this.#world.inspected('app'));
    await this.#world.until(() => this.#reaching('prerequisites', inspect), 30_000);
  }

  async setUp(): Promise<void> {
    const world = this.#world;
    const { remote = '', fill = '', command, running, mode } = this.#row;
    const { client, servers } = this.#contract;
    await sh(world.lab.host('s4'), remote);
    await world.onBoth(preparation(this.#row));
    if (running !== undefined) {
      await world.onBoth(`systemctl enable --now ${running}`);
      await sh(world.primary, fill);
      await this.#watch.whileLooking('protect --dry-run', () =>
        this.#watch.run(`holdfast ${command} --dry-run`),
      );
    }
    if (mode !== 'light') client.address = vip;
    await this.#watch.run(`holdfast ${command} -m app`);
    await this.#contract.settled();
    if (running === undefined) await sh(world.primary, fill);
    await this.#isServed();
    // Each script notes that it has run, and in which environment.
    const note = `for file in ${bin}/prerequisites ${bin}/start_*; do
      [ ! -e $file ] || sed -i '1a [ -n "$REPEATED" ] || export -p >/run/ran.\${0##*/}' $file; done`;
    for (const host of servers) await sh(host, note);
    const code = await sh(this.#world.primary, `grep -rhv '^ *#' ${bin}`, false);
    this.#words = [...new Set(code.match(/(?<=\$\w+\W?\/)[\w.-]{3,}|(?<=\w )[\w.-]{8,}(?=\))/g))];
  }

  look(): Promise<void> {
    return this.#watch.whileLooking('doctor and inspections', async () => {
      await this.#inspect();
      await this.#watch.run('holdfast doctor; holdfast sync app --dry-run', mayFail);
    });
  }

  async addLinks(): Promise<void> {
    const owned = await this.#watch.owned();
    const hasFiles = (folder: string): boolean =>
      owned.some(({ path, isFolder }) => !isFolder && path === join(folder, basename(path)));
    const temporaries = this.#words.filter((word) => /^\w+\.[a-z]{3,4}$/.test(word));
    const links = owned
      .filter(
        ({ isFolder, depth, path }) => isFolder && (depth === 0 || (depth < 3 && hasFiles(path))),
      )
      .flatMap((folder) =>
        ['to-folder', 'to-file', '.unfinished-restore.new']
          .concat(folder.depth === 0 ? temporaries.map((word) => `${word}.new`) : [])
          .map((name) => ({
            ...folder,
            path: join(folder.path, name),
            isFolder: name === 'to-folder',
          })),
      );
    const { length } = await this.#watch.plant(links);
    this.#t.diagnostic(`the account controls ${owned.length} paths, and has added ${length} links`);
    assert.ok(length > 0 || links.length === 0);
    await this.#inspect();
  }

  /** While the application is broken, it may stop answering, and `sync` then refuses to work. */
  async sync(isBroken = false): Promise<void> {
    if (!['mirror', 'farm'].includes(this.#row.mode)) return;
    // It exits with 1 if it leaves something out.
    const answer = await this.#watch.run('holdfast sync app --force --overwrite --json', mayFail);
    assert.match(answer, isBroken ? /"remaining"|HF-RISK-057/ : /"remaining"/);
  }

  async swap(): Promise<void> {
    const { mode } = this.#row;
    const order = ['mirror', 'float'].includes(mode) ? 'swap --force' : 'restart';
    await this.#reaching(`start_${this.#role}`, async () => {
      await this.#watch.run(`holdfast ${order} -m app`);
      await this.#isServed();
    });
  }

  get #hasData(): boolean {
    return this.#row.mode === 'mirror' && this.#row.stored !== undefined;
  }

  async backUp(): Promise<void> {
    if (!this.#hasData) return;
    await this.#watch.run(`holdfast backup set app /mnt/backups/app --every off --rehearse off &&
      holdfast backup now app`);
  }

  /** Runs the scripts as the agent did, because the agent would give up after a few failed starts. */
  #repeat(...scripts: readonly string[]): Promise<string> {
    const lines = scripts.map((script) => {
      const ran = `/run/ran.${script.replace(/^stop(\w+).*/, 'start$1')}`;
      return `[ ! -e ${ran} ] || (. ${ran}; cd ${bin}; REPEATED=1 timeout 10 ./${script})`;
    });
    return this.#watch.run(['systemctl reset-failed', ...lines].join('\n'), mayFail);
  }

  async #round([name, paths, by]: Round): Promise<void> {
    const replaced = paths.length === 0 ? [] : await this.#watch.plant(paths, by);
    if (replaced.length === 0) return;
    const [start, stop] = [`start_${this.#role}`, `stop_${this.#role}`];
    // The agent runs this script only on the standby once the application has stopped answering.
    await this.#repeat('prerequisites');
    if (name.startsWith('all') && by !== 'gap' && this.#row.mode !== 'light')
      this.#watch.hear(await this.#world.inspected('app'));
    if (name === 'all files' && by === 'link') await this.sync(true);
    const { running } = this.#row;
    if (running !== undefined) await this.#watch.check(`an inspection with ${name} as a ${by}`);
    await this.#repeat(stop, start, stop);
    const control = `systemctl reset-failed; for verb in start stop; do timeout 10 systemctl $verb ${running}; done`;
    await this.#watch.check(`${name} as a ${by}`, running && control);
    await this.#watch.putBack(replaced);
    await this.#repeat(start);
  }

  async replace(): Promise<void> {
    await this.#inspect();
    // A rehearsal on the standby would start the unit without a control, and Debian's unit of PostgreSQL follows links as root.
    const hosts = this.#row.mode === 'mirror' ? ' -H s1,s2' : '';
    await this.#watch.run(`holdfast maintenance on app${hosts}`);
    const owned = await this.#watch.owned();
    // A script ends at the first file that it cannot use, and would never reach the others.
    const named = this.#words.flatMap((word) =>
      owned
        .filter(({ path }) => basename(path) === word)
        .sort((a, b) => a.depth - b.depth)
        .slice(0, 1),
    );
    for (const one of named) {
      await this.#round([one.path, [one], 'link']);
      if (one.isShort) await this.#round([one.path, [one], 'pointer']);
    }
    for (const round of roundsOfAll(owned)) await this.#round(round);
    await this.sync(true);
  }

  /** Saves data that consists of links, and puts the backup in its place. */
  async restore(): Promise<void> {
    if (!this.#hasData) return;
    const mounts = await sh(this.#world.primary, 'findmnt -lnt fuse.holdfast -o TARGET', false);
    const data = (await this.#watch.owned()).filter(
      ({ path, depth }) => depth > 0 && isWithin(join(path, '..'), mounts.split('\n')),
    );
    await this.#repeat('stop_prim');
    await this.#watch.plant(data, 'link');
    await this.#reaching('start_prim', async () => {
      await this.#watch.run('holdfast backup restore app --at latest --yes');
      await this.#isServed();
    });
    const saved = await sh(
      this.#world.primary,
      `holdfast backup password app | head -n 1 >/run/password
      restic -r /mnt/backups/app -p /run/password find --no-lock marker.conf '_*' userconfig.xml`,
    );
    assert.match(saved, /userconfig\.xml/);
    if (saved.includes(markers) || saved.includes('marker.conf'))
      this.#watch.report('disclosed: a backup contains markers', 'restore');
  }

  async remove(): Promise<void> {
    if (this.#row.running !== undefined) await this.#watch.run('holdfast unprotect app');
  }
}

const steps = [
  'setUp',
  'look',
  'addLinks',
  'sync',
  'swap',
  'backUp',
  'replace',
  'restore',
  'remove',
] as const;

async function tryScripts(world: World, watch: Watch, name: string): Promise<void> {
  const { given, scripts, seen } = scriptsOnly[name] ?? assert.fail(`${name} needs a row`);
  await sh(world.primary, given);
  const all = `export SAFEUSERBIN=${packageRoot} HOLDFAST_STATE=PRIM
    for script in ${scripts}; do $SAFEUSERBIN/presets/${name}/$script; done`;
  for (const [what, paths, by] of roundsOfAll(await watch.owned())) {
    const replaced = await watch.plant(paths, by);
    assert.notEqual(replaced.length, 0);
    assert.match(await watch.run(all, mayFail), seen);
    await watch.check(`${what} as a ${by}`);
    await watch.putBack(replaced);
  }
}

async function tryOut(t: TestContext, kind: Kind, name: string): Promise<void> {
  const world = new World();
  const watch = new Watch(world, places[kind]);
  const row = rowOf(kind, name);
  const found = () => [...watch.findings].map(([what, step]) => `${what} (${step})`).join('\n');
  try {
    await build(world, sharing());
    if (row === undefined) await tryScripts(world, watch, name);
    else {
      const trial = new Trial(world, watch, row, t);
      for (const step of steps) {
        await trial[step]();
        await watch.check(step);
      }
    }
  } catch (cause) {
    throw new Error(`${found()}\n${String(cause)}`, { cause });
  } finally {
    await world.down();
  }
  for (const one of watch.excused) t.diagnostic(`the unit does this without Holdfast too: ${one}`);
  assert.ok(watch.findings.size === 0, found());
}

/** Each part has a file in test/long/lab, so that every share of CI gets only a few minutes. */
const parts = 8;

export function testMarkers(part: number): void {
  const all = (['module', 'preset'] as const).flatMap((kind) =>
    readdirSync(join(packageRoot, `${kind}s`), { withFileTypes: true })
      .flatMap((entry) => (entry.isDirectory() ? entry.name : []))
      // These servers have neither Docker nor libvirt, so test/package tries their links.
      .filter((name) => name !== 'docker' && name !== 'libvirt')
      .concat(kind === 'preset' ? Object.keys(variants) : [])
      .map((name) => ({ kind, name })),
  );
  for (const { kind, name } of all.filter((_, index) => index % parts === part - 1)) {
    const skip = lacksForSystemd(...(rowOf(kind, name)?.packages ?? []));
    test(`the account of the ${kind} ${name} gains nothing`, { skip, timeout: 900_000 }, (t) =>
      tryOut(t, kind, name),
    );
  }
}
