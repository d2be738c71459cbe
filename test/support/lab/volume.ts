/** An automatic mirror with one volume, whose image lies on a disk of each server's own. */
import assert from 'node:assert/strict';
import type { Host } from '../../../src/lab/host.ts';
import { dir as store, module, Pair, type Writer } from './pair-support.ts';
import { mountDisk } from './rows/disks.ts';
import { eventually } from './support.ts';

export const volume = '/run/volume';
export const image = `${store}/volume.img`;

/** Edits the userconfig.xml of the fixture `lab_pair`. */
export const withVolume = (xml: string, size: string): string =>
  xml
    .replace(/<replicated [^>]*>/, `<volume dir="${volume}" size="${size}" store="${store}"/>`)
    .replace('<var name="DIR" value="%DIR%"/>', `<var name="DIR" value="${volume}"/>`)
    .replace('"%TIMING%"', '"vm"');

export const volumePair = (): Promise<Pair> =>
  Pair.up({
    mount: (pair, host) => mountDisk(pair, host, '512M'),
    edit: (xml) => withVolume(xml, '128m'),
  });

/** Runs a script that must succeed, and returns what it prints. */
export const sh = async (host: Host, script: string): Promise<string> =>
  (await host.exec(['sh', '-ec', script], { timeoutMs: 60_000 })).stdout.trim();

/** Returns the primary and the secondary, once both are ready. */
export async function roles(pair: Pair): Promise<[Host, Host]> {
  await pair.settled();
  return (await pair.status(pair.a)).state === 'PRIM' ? [pair.a, pair.b] : [pair.b, pair.a];
}

export async function swap(pair: Pair): Promise<[Host, Host]> {
  await pair.cluster.client((await roles(pair))[0]).swap(module, true);
  return roles(pair);
}

/** Returns a script that kills both processes of a server's engine. Each would restart the other, so they are stopped first. */
export async function engineKiller(pair: Pair, host: Host): Promise<string> {
  const { worker, holder } = (await pair.status(host)).replica?.engine ?? {};
  return `kill -STOP ${worker} ${holder}; kill -KILL ${worker} ${holder}`;
}

/** Creates numbered files by renaming, and reports each after `syncfs` alone, which a directory cannot honour. */
export async function syncfsWriter(pair: Pair, host: Host, folder: string): Promise<Writer> {
  const script = `mkdir ${volume}/${folder} && cd ${volume}/${folder} || exit
    i=1; while echo $i >new && mv new $i && sync -f .; do echo $i; i=$((i+1)); sleep 0.01; done`;
  const process = await host.spawn(['sh', '-c', script]);
  let said = '';
  process.child.stdout?.on('data', (data: Buffer) => (said += data.toString()));
  const writer = { process, last: () => Number(said.split('\n').at(-2) ?? 0) };
  await pair.goesOn(writer);
  return writer;
}

export async function assertConfirmed(host: Host, folder: string, count: number): Promise<void> {
  const lost = `cd ${volume}/${folder}; for i in $(seq ${count}); do read got <$i && [ "$got" = $i ] || echo $i; done`;
  assert.equal(await sh(host, lost), '', 'confirmed files are lost');
}

/** Stops the module, and checks the image of each server. */
export async function assertSound(pair: Pair): Promise<void> {
  for (const host of (await roles(pair)).toReversed()) {
    await pair.cluster.client(host).command(module, 'stop');
    // A secondary's image is that of a mounted file system, so its journal is replayed in a copy.
    const check = `cp --sparse=always ${image} /run/check; e2fsck -p -E journal_only /run/check
      e2fsck -fn /run/check 2>&1; rm /run/check`;
    const { code, stdout } = await host.exec(['sh', '-ec', check], { check: false });
    assert.equal(code, 0, stdout);
  }
}

/** Waits until a server's alert about its volumes matches, or is gone. */
export function untilAlert(pair: Pair, host: Host, wanted: RegExp | null): Promise<true> {
  return eventually(`the alert ${wanted}`, async () => {
    const { alerts } = await pair.cluster.client(host).status();
    const text = alerts.find(({ id }) => id === `module.${module}.volume`)?.message;
    return (wanted === null ? text === undefined : wanted.test(text ?? '')) || null;
  });
}
