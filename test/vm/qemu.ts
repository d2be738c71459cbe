/** What all guests have in common. They are emulated, so that the tests also run where there is no KVM. */
import { join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';

/** Where `npm run test:vm` keeps kernels and disks. */
export const vmFolder = join(packageRoot, 'build/vm');

/** A kind of guest. */
export interface Platform {
  /** The emulator, with the options for the processor. */
  readonly qemu: readonly string[];
  readonly console: string;
  /** The folder with the disk and the key, and the one with the kernel and its initrd. */
  readonly image: string;
  readonly boot: string;
  readonly memoryMib?: number;
}

export const amd64: Platform = {
  qemu: ['qemu-system-x86_64', '-cpu', 'Westmere'],
  console: 'ttyS0',
  image: join(vmFolder, 'image'),
  boot: join(vmFolder, 'image'),
};

/** Debian 13 with pages of this size. The kernel for 4 KiB is Linux 6.1 from Debian 12. */
export const arm64 = (pages: '4k' | '16k'): Platform => ({
  qemu: ['qemu-system-aarch64', '-machine', 'virt', '-cpu', 'neoverse-n1'],
  console: 'ttyAMA0',
  image: join(vmFolder, 'image-arm64'),
  boot: join(vmFolder, 'image-arm64', pages),
});

/** These only save time. With random addresses, for example, qemu translates a library again for each process. */
const faster =
  'quiet mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests no_timer_check tsc=reliable';

/** Returns the command for a machine without devices, whose console is the standard output. */
export function machine(
  kernel: string,
  initrd: string,
  parameters: string,
  platform = amd64,
): string[] {
  return [
    ...[...platform.qemu, '-accel', 'tcg', '-m', String(platform.memoryMib ?? 1536)],
    ...['-nodefaults', '-display', 'none', '-serial', 'stdio'],
    ...['-kernel', kernel, '-initrd', initrd],
    ...['-append', `console=${platform.console} ${faster} ${parameters}`],
  ];
}
