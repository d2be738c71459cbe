/**
 * Defines what is measured per packet: the paths and hooks of the filter, minimal programs, and the
 * same decision made by other software.
 */
import { packConfig } from '../../src/native/filter-abi.ts';
import {
  bucketFlag,
  type FilterAddon,
  filterObjectPath,
  type Hook,
  type NativeFilter,
} from '../../src/native/filter.ts';
import { builtFile } from '../../src/native/load.ts';
import { configWith, farmMac, frameOf, vip } from './frames.ts';
import { command, receiver, type Rig } from './rig.ts';

const pinDir = '/sys/fs/bpf/holdfast-bench';
const forever = 0xffff_ffff_ffffn * 1000n;

export interface Contestant {
  readonly name: string;
  readonly frame: Uint8Array;
  /** Sets up the contestant and returns a function that removes it. */
  readonly start: () => () => void;
}

/**
 * Drops packets after a program that accepts them, so that both sides of a comparison have the same
 * costs.
 */
const dropBehind =
  'nft add table netdev after && ' +
  `nft 'add chain netdev after in { type filter hook ingress device ${receiver} priority 100; policy drop; }'`;

/** Attaches a single program of native/filter/bench.bpf.c. */
export function bare(addon: FilterAddon, program: string, behind = false): () => () => void {
  return () => {
    if (behind) command(dropBehind);
    const loaded = addon.loadProgram(builtFile('filter_bench.bpf.o'), program);
    const link = addon.attachProgram(loaded, receiver, true);
    return () => {
      link.close();
      loaded.close();
      if (behind) command('nft delete table netdev after');
    };
  };
}

/** A program at tc has this qdisc only if the kernel has no tcx. It would slow down the other rows. */
function removeQdisc(): void {
  const hasQdisc = command(`tc qdisc show dev ${receiver}`).includes('clsact');
  if (hasQdisc) command(`tc qdisc del dev ${receiver} clsact`);
}

function bareAtTc(addon: FilterAddon): () => void {
  const loaded = addon.loadProgram(builtFile('filter_bench.bpf.o'), 'bench_tc_drop');
  const link = addon.attachAtTc(loaded, receiver);
  return () => {
    link.close();
    loaded.close();
    removeQdisc();
  };
}

export function filterOn(addon: FilterAddon, hook: Hook): NativeFilter {
  return new addon.NativeFilter({
    device: receiver,
    pinDir,
    hook,
    objectPath: filterObjectPath(),
  });
}

function nft(family: string, hook: string): () => () => void {
  const match = `ip daddr ${vip} udp dport 80 jhash ip saddr . udp sport mod 3 seed 0x7 != 0 drop`;
  return () => {
    command(
      `nft add table ${family} rival && ` +
        `nft 'add chain ${family} rival in { type filter hook ${hook}; policy drop; }' && ` +
        `nft 'add rule ${family} rival in ${match}'`,
    );
    return () => command(`nft delete table ${family} rival`);
  };
}

/**
 * All three "nodes" are local, so that every packet goes through the whole match and is dropped.
 */
function cluster(): () => void {
  const rule =
    `PREROUTING -d ${vip} -m cluster --cluster-total-nodes 3 --cluster-local-nodemask 7 ` +
    '--cluster-hash-seed 0x7 -j DROP';
  command(`iptables -t mangle -A ${rule}`);
  return () => command(`iptables -t mangle -D ${rule}`);
}

/** Returns all contestants. The others are compared with the first one. */
export function contestantsOf(addon: FilterAddon, rig: Rig): readonly Contestant[] {
  const { own, hold, quiet } = bucketFlag;
  const udp = frameOf(farmMac, 'udp');
  const tcp = frameOf(farmMac, 'tcp');
  const toHost = frameOf(rig.mac, 'udp');
  const filter =
    (flags: number, hook: Hook, behind = false) =>
    () => {
      if (behind) command(dropBehind);
      const loaded = filterOn(addon, hook);
      loaded.commit(packConfig(configWith(rig.mac, flags)));
      loaded.setLease(0, forever);
      return () => {
        loaded.detach();
        removeQdisc();
        if (behind) command('nft delete table netdev after');
      };
    };
  const ingress = `ingress device ${receiver} priority 0`;
  return [
    { name: 'XDP_DROP, bare', frame: udp, start: bare(addon, 'bench_drop') },
    { name: 'foreign, XDP native', frame: udp, start: filter(0, 'xdp-native') },
    { name: 'HOLD, no socket', frame: tcp, start: filter(hold, 'xdp-native') },
    { name: 'QUIET, no socket', frame: tcp, start: filter(own | quiet, 'xdp-native') },
    { name: 'foreign, XDP generic', frame: udp, start: filter(0, 'xdp-generic') },
    { name: 'drop at tc, bare', frame: udp, start: () => bareAtTc(addon) },
    { name: 'foreign, tc', frame: udp, start: filter(0, 'tc') },
    { name: 'nft jhash, netdev', frame: toHost, start: nft('netdev', ingress) },
    { name: 'nft jhash, prerouting', frame: toHost, start: nft('ip', 'prerouting priority raw') },
    { name: 'iptables xt_cluster', frame: toHost, start: cluster },
    { name: 'XDP_PASS, bare, + drop', frame: udp, start: bare(addon, 'bench_pass', true) },
    { name: 'own, XDP native, + drop', frame: udp, start: filter(own, 'xdp-native', true) },
  ];
}
