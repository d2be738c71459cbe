/**
 * The program behind presets/libvirt. `guest.js VERB [GUEST]` is run by the scripts of a module,
 * whose variables describe the guest, and by the guest's unit, which names it.
 */
import { existsSync } from 'node:fs';
import { HoldfastError, messageOf } from '../errors.ts';
import { guestOf, libvirtFilesOf } from './names.ts';
import { Permit } from './permit.ts';
import { wakeLibvirt } from './virsh.ts';

const { env } = process;
const [verb = '', guest = guestOf(env['SERVICES'] ?? '') ?? ''] = process.argv.slice(2);
const folder = env['GUEST_FOLDER'] ?? '';
const permit = new Permit(guest);
const rebootS = Number(env['GUEST_REBOOT_SECONDS'] ?? 600);
const move = env['GUEST_MOVE']?.trim().toLowerCase() ?? 'restore';
const keepsMemory = move !== 'boot';

async function start(): Promise<void> {
  const isRunning = !permit.terms().isRehearsal && existsSync(libvirtFilesOf(guest).status);
  permit.mark('attended');
  if (!isRunning) await (await import('./service.ts')).startGuest(guest);
}

/** Each verb loads only its own code, because the health check runs every few seconds. */
const verbs: Readonly<Record<string, () => Promise<void>>> = {
  async before_start() {
    const isRehearsal = env['HOLDFAST_DRILL'] === '1';
    if (isRehearsal) (await import('./rehearsal.ts')).prepareSandbox();
    permit.grant({ module: env['SAFEMODULE'] ?? '', folder, isRehearsal });
    // When the server shuts down, systemd may stop the unit before the next script has run.
    if (!keepsMemory) permit.mark('boot');
    // From here, the reason for a failure reaches `holdfast why`. From the unit, only systemd's words would.
    if (!isRehearsal) await wakeLibvirt().then(start);
  },
  async before_stop() {
    if (env['HOLDFAST_ACTION'] === 'restart' || !keepsMemory) permit.mark('boot');
    if (env['HOLDFAST_ACTION'] === 'stopwait') permit.mark('kill');
    else if (existsSync(libvirtFilesOf(guest).status)) await wakeLibvirt();
  },
  async after_stop() {
    permit.revoke();
    const { definition, status } = libvirtFilesOf(guest);
    if ([definition, status].some(existsSync))
      await (await import('./power.ts')).evict(guest, folder);
  },
  async ready() {
    const check = { health: env['GUEST_HEALTH'], command: env['GUEST_CHECK'] };
    // A value that is no number never runs out, and the inspection names it.
    const rebootMs = 1000 * rebootS;
    const why = await (await import('./health.ts')).checkGuest(guest, permit, check, rebootMs);
    if (why === null) return;
    process.stdout.write(`${why}\n`);
    process.exitCode = 1;
  },
  async inspect() {
    const { inspectGuest } = await import('./inspection.ts');
    const lines = await inspectGuest(guest, folder, env['HOLDFAST_STATE'] ?? '', keepsMemory);
    if (!(rebootS > 0))
      lines.push('risk GUEST_REBOOT_SECONDS must be a number of seconds, such as 600.');
    if (keepsMemory && move !== 'restore')
      lines.push('risk GUEST_MOVE must be "restore" or "boot".');
    process.stdout.write(`${lines.join('\n')}\n`);
  },
  start,
  attend: async () => (await import('./service.ts')).attendGuest(guest),
  stop: async () => (await import('./service.ts')).stopGuest(guest),
};

try {
  const run = verbs[verb];
  if (run === undefined || guest === '') {
    const expected = 'meant for units; protect a virtual machine with --vm';
    throw new HoldfastError('HF-PROTECT-006', { value: 'libvirt', expected });
  }
  await run();
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exit(1);
}
