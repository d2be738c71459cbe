/** What all guests have in common. They are emulated, so that the tests also run where there is no KVM. */
import { join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';

/** Where `npm run test:vm` keeps kernels and disks. */
export const vmFolder = join(packageRoot, 'build/vm');

export const qemu = 'qemu-system-x86_64';

/** These only save time. With random addresses, for example, qemu translates a library again for each process. */
const faster =
  'quiet mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests no_timer_check tsc=reliable';

/** Returns qemu's options for a machine without devices, whose console is the standard output. */
export function machine(kernel: string, initrd: string, parameters: string): string[] {
  return [
    ...['-accel', 'tcg', '-cpu', 'Westmere', '-m', '1536'],
    ...['-nodefaults', '-display', 'none', '-serial', 'stdio'],
    ...['-kernel', kernel, '-initrd', initrd, '-append', `console=ttyS0 ${faster} ${parameters}`],
  ];
}
