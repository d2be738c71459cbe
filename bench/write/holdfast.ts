/**
 * Provides the sides that use Holdfast: the mount alone, a replicated directory under each
 * policy, and a volume.
 */
import type { Backing } from '../../src/lab/backing.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { ReplicaPair, ReplicaProcess } from '../../src/lab/replica.ts';
import { replicaProgram } from '../../src/native/replica.ts';
import type { Side } from './side.ts';

const policies = [
  { title: 'fsync', ack: 'fsync', async: 'none' },
  { title: 'received', ack: 'fsync', async: 'second' },
  { title: 'strict', ack: 'strict', async: 'none' },
] as const;

async function mountSide(lab: Lab, backing: Backing): Promise<Side> {
  const host = lab.host('s1');
  const dir = `${backing.base}/mounted`;
  const state = `${backing.base}/state-mounted`;
  await host.exec(['mkdir', '-p', dir, state]);
  const process = await ReplicaProcess.start(host, `mounted-${backing.kind}`);
  await process.client.request('open', { role: 'mount', state, dir });
  return { title: 'mount', dir, stop: () => process.stop() };
}

async function volumeSide(lab: Lab, { base, kind }: Backing): Promise<Side> {
  const host = lab.host('s1');
  const [dir, store] = [`${base}/volume`, `${base}/store`];
  const options = { name: `volume-${kind}`, stateDir: `${base}/state-volume`, port: 5640 };
  const pair = await ReplicaPair.start(lab, { ...options, dir: store, isStore: true });
  await host.exec(['mkdir', '-p', dir]);
  await host.exec([replicaProgram, '--volume', `mount store=${store} dir=${dir} bytes=${2 ** 30}`]);
  const watch = [replicaProgram, '--volume', `watch dir=${dir}`];
  const flusher = await host.spawn(watch, { stdio: 'pipe' });
  flusher.child.stdout?.resume();
  const stop = async (): Promise<void> => {
    flusher.child.stdin?.end();
    await flusher.ended;
    await host.exec(['umount', dir]);
    await pair.stop();
  };
  return { title: 'volume', dir, stop, pair };
}

/** Returns the selected sides that use Holdfast. */
export async function holdfastSides(
  lab: Lab,
  backing: Backing,
  wanted: readonly string[],
): Promise<readonly Side[]> {
  const sides = wanted.includes('mount') ? [await mountSide(lab, backing)] : [];
  for (const [at, policy] of policies.entries()) {
    if (!wanted.includes(policy.title)) continue;
    const pair = await ReplicaPair.start(lab, {
      name: `${policy.title}-${backing.kind}`,
      dir: `${backing.base}/${policy.title}`,
      stateDir: `${backing.base}/state-${policy.title}`,
      port: 5600 + 4 * at,
      ack: policy.ack,
      async: policy.async,
    });
    sides.push({ title: policy.title, dir: pair.dir, stop: () => pair.stop(), pair });
  }
  // tmpfs cannot reserve the blocks of an image.
  if (wanted.includes('volume') && backing.kind !== 'tmpfs')
    sides.push(await volumeSide(lab, backing));
  return sides;
}
