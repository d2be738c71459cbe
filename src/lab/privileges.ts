/**
 * Finds out whether this process may do what a lab needs, by trying it. The user ID does not tell, because root in an
 * ordinary container may do none of it.
 */
import { spawnSync } from 'node:child_process';
import { builtFile } from '../native/load.ts';
import { fuseProbe } from '../system/fuse-probe.ts';

export const privileges = ['namespaces', 'BPF', 'FUSE'] as const;
export type Privilege = (typeof privileges)[number];

/** It hands the result on to child processes, so that a whole run of tests probes only once. */
const variable = 'HOLDFAST_MISSING_PRIVILEGES';

const succeeds = (program: string, ...args: readonly string[]): boolean =>
  spawnSync(program, args, { stdio: 'ignore' }).status === 0;

/** Each probe runs in a process of its own, and what it creates ends with that process. */
const probes: Record<Privilege, () => boolean> = {
  namespaces() {
    const script = 'mount -t tmpfs probe /tmp && echo 1 >/proc/sys/net/ipv4/ip_forward';
    return succeeds('unshare', '--net', '--pid', '--fork', '--mount-proc', 'sh', '-c', script);
  },
  BPF() {
    // The program is a trivial one, so that a fault in the real filter cannot pass for a missing privilege.
    const script = 'require(process.argv[1]).loadProgram(process.argv[2], "bench_pass")';
    const files = [builtFile('filter.node'), builtFile('filter_bench.bpf.o')];
    return succeeds(process.execPath, '-e', script, ...files);
  },
  FUSE: () => succeeds('unshare', ...fuseProbe),
};

/** Returns what this process may not use. The native code must have been built. */
export function missingPrivileges(): readonly Privilege[] {
  const missing = (process.env[variable] ??= privileges.filter((name) => !probes[name]()).join());
  return privileges.filter((name) => missing.split(',').includes(name));
}
