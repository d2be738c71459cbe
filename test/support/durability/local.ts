/** Runs a trial on two engines of this machine. Each has a file system of its own, which loses its page cache at the power cut. */
import { execFileSync, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Chance } from '../../../src/sim/kit.ts';
import { replicaProgram } from '../../../src/native/replica.ts';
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
  /** The programs run on a volume, whose image lies in the replicated directory. */
  readonly isOnVolume?: boolean;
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
const volumeMib = 384;

function withJitter(ground: Ground): string[] {
  const source = join(packageRoot, 'test/fixtures/disk/jitter.cc');
  const library = join(ground.folder, 'jitter.so');
  if (!existsSync(library)) execFileSync('g++', ['-shared', '-fPIC', '-o', library, source]);
  return ['env', `LD_PRELOAD=${library}`];
}

const volumeOf = ({ pair }: Duo): string => join(pair.folder, 'volume');

async function onVolume(duo: Duo, verb: 'prepare' | 'mount'): Promise<void> {
  const line = `${verb} store=${duo.prim.dir} dir=${volumeOf(duo)} bytes=${volumeMib << 20}`;
  await runIn(duo.prim.space, replicaProgram, ['--volume', line]);
}

/** Mounts the volume of a server that serves alone, and checks its file system afterwards. */
async function surveyVolume(duo: Duo): Promise<string> {
  const { space, dir } = duo.prim;
  await onVolume(duo, 'mount');
  const survey = await runIn(space, tool, ['survey', volumeOf(duo)]);
  await runIn(space, 'umount', [volumeOf(duo)]);
  await runIn(space, 'e2fsck', ['-fn', join(dir, 'volume.img')]);
  return survey;
}

async function start(ground: Ground, duo: Duo, setting: Setting): Promise<void> {
  await duo.prim.launch(setting.hasJitter === true ? withJitter(ground) : []);
  if (setting.hasImmutable === true) await duo.sh(duo.prim, 'touch immutable; chattr +i immutable');
  await duo.secondReturns();
  await duo.openPrim();
  await duo.inSync();
  if (setting.isOnVolume !== true) return;
  await onVolume(duo, 'prepare');
  await onVolume(duo, 'mount');
}

async function cutPower(duo: Duo, isOnVolume: boolean): Promise<Record<string, string>> {
  const survey = () =>
    isOnVolume ? surveyVolume(duo) : runIn(duo.prim.space, tool, ['survey', duo.prim.dir]);
  // The secondary must not run again before its disk and the primary are dead.
  if (!duo.second.standsStill) await duo.second.pause();
  await duo.disk(duo.second).pull();
  await duo.crash(duo.prim, 'pull');
  await duo.crash(duo.second, 'pull');
  if (isOnVolume) await runIn(duo.prim.space, 'umount', ['-l', volumeOf(duo)]);
  await duo.primReturns();
  // Even a mount writes, and would wait for the other server.
  if (isOnVolume) await duo.alone();
  const primary = await survey();
  await duo.crash(duo.prim);
  await duo.secondReturns();
  await duo.takeOver();
  return { primary, secondary: await survey() };
}

function rigOf(duo: Duo, { seed, killsWorkers = false, isOnVolume = false }: Setting): Rig {
  const chance = new Chance(seed);
  const dir = isOnVolume ? duo.prim.space.seen(volumeOf(duo)) : duo.prim.seen;
  const application = spawn(tool, ['steps', dir], { stdio: ['pipe', 'pipe', 'inherit'] });
  return {
    application,
    quietMs: 20,
    isOnVolume,
    hold: () => duo.second.pause(),
    async disturb() {
      if (killsWorkers && chance.is(0.3)) await duo.prim.kill('worker');
    },
    release: async () => duo.second.goOn(),
    cutPower: () => cutPower(duo, isOnVolume).finally(() => application.kill('SIGKILL')),
  };
}

export async function withTrial(
  ground: Ground,
  setting: Setting,
  tally: Tally,
  work: (trial: Trial) => Promise<void>,
): Promise<void> {
  const mib = setting.isOnVolume === true ? volumeMib + 256 : 256;
  const open = { ...setting.open, ...(setting.isOnVolume === true && { reserved: 1 }) };
  const duo = await Duo.make(ground, { disksMib: [mib, mib], ...setting, open });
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
  options: DuoOptions & Pick<Setting, 'isOnVolume'> = {},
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
