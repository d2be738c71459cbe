/** Runs a trial on two engines of this machine. Each has a file system of its own, which loses its page cache at the power cut. */
import { execFileSync, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Chance } from '../../../src/sim/kit.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { runIn } from '../replica/disk.ts';
import { Duo, type DuoOptions } from '../replica/duo.ts';
import { type Ground, tool } from '../replica/pair.ts';
import { type Rig, type Tally, Trial } from './trial.ts';

interface Setting extends DuoOptions {
  readonly seed: number;
  /** With an immutable file, the kernel reports each open to the engine. */
  readonly hasImmutable?: boolean;
  /** The primary's threads are delayed at random. */
  readonly hasJitter?: boolean;
  /** The primary's worker is killed during some holds. */
  readonly killsWorkers?: boolean;
}

/** Successive seeds take these in turn. */
const variants = [
  {},
  { hasImmutable: true },
  { killsWorkers: true },
  { open: { ack: 'strict' } },
  {},
  { open: { export: 1 } },
];
export const variantCount = variants.length;

function withJitter(ground: Ground): string[] {
  const source = join(packageRoot, 'test/fixtures/disk/jitter.cc');
  const library = join(ground.folder, 'jitter.so');
  if (!existsSync(library)) execFileSync('g++', ['-shared', '-fPIC', '-o', library, source]);
  return ['env', `LD_PRELOAD=${library}`];
}

async function start(ground: Ground, duo: Duo, setting: Setting): Promise<void> {
  await duo.prim.launch(setting.hasJitter === true ? withJitter(ground) : []);
  if (setting.hasImmutable === true) await duo.sh(duo.prim, 'touch immutable; chattr +i immutable');
  await duo.secondReturns();
  await duo.openPrim();
  await duo.inSync();
}

async function cutPower(duo: Duo): Promise<Record<string, string>> {
  const survey = () => runIn(duo.prim.space, tool, ['survey', duo.prim.dir]);
  // The secondary must not run again before its disk and the primary are dead.
  if (!duo.second.standsStill) await duo.second.pause();
  await duo.disk(duo.second).pull();
  await duo.crash(duo.prim, 'pull');
  await duo.crash(duo.second, 'pull');
  await duo.primReturns();
  const primary = await survey();
  await duo.crash(duo.prim);
  await duo.secondReturns();
  await duo.takeOver();
  return { primary, secondary: await survey() };
}

function rigOf(duo: Duo, { seed, killsWorkers = false }: Setting): Rig {
  const chance = new Chance(seed);
  const application = spawn(tool, ['steps', duo.prim.seen], { stdio: ['pipe', 'pipe', 'inherit'] });
  return {
    application,
    quietMs: 20,
    hold: () => duo.second.pause(),
    async disturb() {
      if (killsWorkers && chance.is(0.3)) await duo.prim.kill('worker');
    },
    release: async () => duo.second.goOn(),
    cutPower: () => cutPower(duo).finally(() => application.kill('SIGKILL')),
  };
}

export async function withTrial(
  ground: Ground,
  setting: Setting,
  tally: Tally,
  work: (trial: Trial) => Promise<void>,
): Promise<void> {
  const duo = await Duo.make(ground, { disksMib: [256, 256], ...setting });
  try {
    await start(ground, duo, setting);
    const rig = rigOf(duo, setting);
    await work(new Trial(rig, setting.seed, tally)).finally(() => rig.application.kill('SIGKILL'));
  } finally {
    await duo.end();
  }
}

/** Runs the programs of a seed, up to a power cut. */
export function localTrial(
  ground: Ground,
  seed: number,
  tally: Tally,
  options: DuoOptions = {},
): Promise<void> {
  const chance = new Chance(~seed);
  const setting = {
    seed,
    hasJitter: chance.is(0.75),
    ...variants[seed % variantCount],
    ...options,
  };
  return withTrial(ground, setting, tally, async (trial) => {
    for (let sets = 1 + chance.below(3); sets > 0; sets--) await trial.runPrograms();
    await trial.cutPower();
  });
}
