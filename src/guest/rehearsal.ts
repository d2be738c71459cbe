/** Adapts libvirt and a guest to the sandbox of a rehearsal, in which all changes are discarded. */
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { orNull, textOf } from '../machine/places.ts';
import { answerOf } from '../system/answer.ts';
import { elementsAt, textAt, withDocument } from './domain.ts';
import type { GuestStore } from './store.ts';
import { virsh, virshWith } from './virsh.ts';

/** The sandbox confines the guest, and does not let libvirt do so once more. */
const settings = {
  security_driver: '"none"',
  security_default_confined: 0,
  security_require_confined: 0,
  namespaces: '[]',
  cgroup_controllers: '[]',
  remember_owner: 0,
  lock_manager: '"nop"',
};

const ip = (...words: readonly string[]): Promise<string> => answerOf('ip', words);

/** Hides the server's own guests and networks from a libvirt that has not started yet. */
export function prepareSandbox(): void {
  if (textOf('/run/systemd/container').trim() !== 'holdfast')
    throw new Error('this is not the sandbox of a rehearsal');
  for (const folder of [
    '/run/libvirt/qemu',
    '/run/libvirt/network',
    '/etc/libvirt/qemu/autostart',
    '/etc/libvirt/qemu/networks/autostart',
    '/etc/libvirt/storage/autostart',
  ]) {
    for (const name of orNull(() => readdirSync(folder)) ?? [])
      orNull(() => rmSync(join(folder, name), { recursive: true }));
  }
  const file = '/etc/libvirt/qemu.conf';
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}\n`);
  // The first line with a name counts.
  writeFileSync(file, lines.join('') + textOf(file));
}

/**
 * The sandbox imitates each device of the server by a veth that leads nowhere. A bridge at its far
 * end lets the checks reach the guest. Returns the name of that bridge.
 */
async function bridgeFor(source: string, bridges: Map<string, string>): Promise<string> {
  const known = bridges.get(source);
  if (known !== undefined) return known;
  const bridge = `rehearsal${bridges.size}`;
  bridges.set(source, bridge);
  await ip('link', 'add', bridge, 'up', 'type', 'bridge');
  const shown = await ip('-json', 'link', 'show', 'dev', source).catch(() => '[]');
  const farEnd = (JSON.parse(shown) as { link?: string }[])[0]?.link;
  if (farEnd !== undefined) await ip('link', 'set', farEnd, 'master', bridge);
  return bridge;
}

async function deviceOfNetwork(network: string): Promise<string> {
  const xml = await virsh('net-dumpxml', '--network', network);
  return withDocument(xml, (root) => textAt(root, 'bridge/@name | forward/interface/@dev'));
}

/** Boots the guest on thin overlays of its disks, which would otherwise be copied as a whole. */
export async function bootInSandbox(guest: string, store: GuestStore): Promise<void> {
  const definition = await store.definition();
  const sources = withDocument(definition, (root) =>
    root.find('devices/interface').map((card) => ({
      network: textAt(card, 'source/@network'),
      device: textAt(card, 'source/@bridge | source/@dev'),
    })),
  );
  const [bridges, chosen] = [new Map<string, string>(), [] as string[]];
  for (const { network, device } of sources)
    chosen.push(await bridgeFor(network === '' ? device : await deviceOfNetwork(network), bridges));
  const xml = withDocument(definition, (root) => {
    const needless = [
      ...['seclabel', 'memoryBacking', 'cputune', 'numatune', 'blkiotune', 'memtune', 'resource'],
      ...['devices/graphics/listen', 'devices/disk/driver/@cache', 'devices/disk/driver/@io'],
      "devices/interface/*[name()!='mac' and name()!='model' and name()!='address' and name()!='boot']",
    ];
    for (const path of needless) for (const node of root.find(path)) node.remove();
    for (const screen of elementsAt(root, 'devices/graphics')) screen.attr('listen')?.remove();
    for (const disk of elementsAt(root, 'devices/disk[source][not(readonly)]'))
      disk.addElement('transient');
    for (const [at, card] of elementsAt(root, 'devices/interface').entries()) {
      card.setAttr('type', 'bridge');
      card.addElement('source').setAttr('bridge', chosen[at] ?? '');
    }
    return root.toString();
  });
  await virshWith(xml, 'define');
  await virsh('start', '--domain', guest, '--force-boot');
  // A rehearsal gives up on units that do no work, so the guest's work must count for this one.
  const group = /^0::(.*)/m.exec(textOf('/proc/self/cgroup'))?.[1] ?? '';
  const pid = readFileSync(`/run/libvirt/qemu/${guest}.pid`, 'utf8');
  appendFileSync(`/sys/fs/cgroup${group}/cgroup.procs`, pid);
}
