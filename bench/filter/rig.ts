/** Provides a veth pair for the benchmark, and sends packets that really arrive. */
import { execFileSync } from 'node:child_process';
import type { FilterAddon } from '../../src/native/filter.ts';
import { builtFile } from '../../src/native/load.ts';

const sender = 'hfbench0';
export const receiver = 'hfbench1';
/** A veth pair that only the generator uses. */
const seed = ['hfseed0', 'hfseed1'] as const;

export function command(line: string): string {
  return execFileSync('sh', ['-c', line], { stdio: ['ignore', 'pipe', 'pipe'] }).toString();
}

export interface Rig {
  readonly mac: string;
  /**
   * Returns the ns per packet, as the mean over `count` packets. The time for generating them is
   * measured immediately afterwards and subtracted. A run that lost packets is repeated.
   */
  send(frame: Uint8Array, count: number): number;
}

function received(): number {
  const [link] = JSON.parse(command(`ip -j -s link show ${receiver}`)) as {
    stats64: { rx: { packets: number } };
  }[];
  return link?.stats64.rx.packets ?? 0;
}

/**
 * Returns the same frame for port 9, which the generator creates but does not send on
 * (bench.bpf.c).
 */
function discarded(frame: Uint8Array): Uint8Array {
  const other = Uint8Array.from(frame);
  new DataView(other.buffer).setUint16(36, 9);
  return other;
}

/** Creates the veth pair. Must be called in separate namespaces. */
export function makeRig(addon: FilterAddon): Rig {
  command(`ip link add ${sender} type veth peer name ${receiver}`);
  command(`ip addr add 10.9.0.1/24 dev ${receiver}`);
  command(`ip link set ${sender} up; ip link set ${receiver} up`);
  addon.setGro(receiver, true);
  addon.setGro(sender, true);
  const [link] = JSON.parse(command(`ip -j link show ${receiver}`)) as { address: string }[];
  return { mac: link?.address ?? '', send: makeSender(addon, sender, received) };
}

/** Sends from a veth whose other end has GRO on. `arrived` counts the packets at their goal. */
export function makeSender(addon: FilterAddon, device: string, arrived: () => number): Rig['send'] {
  command(`ip link add ${seed[0]} type veth peer name ${seed[1]}`);
  command(`ip link set ${seed[0]} up; ip link set ${seed[1]} up`);
  const generator = new addon.Generator(builtFile('filter_bench.bpf.o'), ...seed, device);
  return (frame, count) => {
    for (let attempt = 0; attempt < 20; attempt++) {
      const before = arrived();
      const ns = generator.send(frame, count);
      if (arrived() - before < count * 0.98) continue;
      return ns - generator.send(discarded(frame), count);
    }
    throw new Error('packets are lost between the ends of the veth pair, run after run');
  };
}
