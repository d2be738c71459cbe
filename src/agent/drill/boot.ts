/**
 * Boots systemd in the sandbox of a rehearsal, without the server's other units. This only keeps
 * the boot short and free of jobs: it is the sandbox that protects the server.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { answerOf } from '../../system/answer.ts';
import { execute } from '../../system/spawn.ts';
import { orNull, textOf } from '../../machine/places.ts';
import { imitateNetwork } from './network.ts';
import { bootTarget, networkDevice, type Surroundings } from './surroundings.ts';

const runtime = '/run/systemd';
/** What lies here takes precedence over /etc. */
const overrides = `${runtime}/system.control`;
const roots = ['/etc', '/run', '/usr/local/lib', '/usr/lib', '/lib'].map((one) => `${one}/systemd`);
/** The rest of /run/systemd is the state of the server's own systemd. */
const kept = /^(?:system|resolve|.*\.conf\.d)$/;
const machineGenerator = /^(?:systemd-(?!sysv)|cloud-init|netplan|zfs|lvm|snapd)/;
const journal = ['systemd-journald.service', 'systemd-journald-dev-log.socket'];

const neverRuns = '[Unit]\nConditionPathExists=!/\n';
/** A user namespace refuses real-time priorities, and ignores the capability to lock memory. */
const modest = `[Service]
CPUSchedulingPolicy=
IOSchedulingClass=
OOMScoreAdjust=1000
LimitMEMLOCK=infinity
LimitCORE=0
`;

const namesIn = (folder: string): string[] => orNull(() => readdirSync(folder)) ?? [];

function dropIn(owner: string, text: string): void {
  mkdirSync(`${owner}.d`, { recursive: true });
  writeFileSync(`${owner}.d/zz-rehearsal.conf`, text);
}

function mask(path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  if (!existsSync(path)) symlinkSync('/dev/null', path);
}

function forgetServer(): void {
  for (const folder of [runtime, '/run/credentials', '/run/log/journal', '/var/log/journal']) {
    for (const name of namesIn(folder).filter((one) => !kept.test(one)))
      orNull(() => rmSync(join(folder, name), { recursive: true }));
  }
}

function emptyBoot(): void {
  for (const root of roots) {
    for (const name of namesIn(`${root}/system-generators`))
      if (machineGenerator.test(name)) mask(`${runtime}/system-generators/${name}`);
    for (const folder of namesIn(`${root}/system`)) {
      if (!bootTarget.test(folder.replace(/\.(?:wants|requires|upholds)$/, ''))) continue;
      for (const name of namesIn(`${root}/system/${folder}`)) mask(join(overrides, folder, name));
    }
  }
}

/** There are no device units without udev, and a drop-in cannot remove a dependency. */
function withoutDeviceUnits(file: string): void {
  const text = textOf(file);
  const rest = text.replace(networkDevice, '');
  if (rest !== text) orNull(() => writeFileSync(file, rest));
}

export async function bootSystemd(around: Surroundings): Promise<void> {
  // On a server, the steps below would destroy its systemd.
  if (process.pid !== 2) throw new Error('this is not the sandbox of a rehearsal');
  await imitateNetwork(around.network);
  forgetServer();
  emptyBoot();
  for (const unit of ['timer', ...around.skipped]) dropIn(join(overrides, unit), neverRuns);
  dropIn(join(overrides, 'service'), modest);
  dropIn(
    `${runtime}/journald.conf`,
    '[Journal]\nStorage=volatile\nRuntimeMaxUse=16M\nReadKMsg=no\n',
  );
  for (const file of around.unitFiles) withoutDeviceUnits(file);
  if (textOf('/etc/hostname').trim() !== around.hostname)
    orNull(() => writeFileSync('/etc/hostname', `${around.hostname}\n`));
  process.kill(1, 'SIGUSR1');
  while (!existsSync(`${runtime}/private`)) await delay(20);
  await answerOf('systemctl', ['start', 'basic.target', ...journal], { timeout: 180_000 });
  // If the application needs one that fails, its start says so.
  if (around.started.length > 0) await execute('systemctl', ['start', '--', ...around.started], {});
}
