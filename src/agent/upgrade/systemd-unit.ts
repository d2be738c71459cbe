/** Has systemd restart the unit in which this agent runs, and no other. */
import { existsSync } from 'node:fs';
import { execute } from '../../system/spawn.ts';
import { readProperty } from '../../system/units.ts';
import { daemonPid } from '../../machine/running-release.ts';

const unit = 'holdfast.service';
const answerMs = 30_000;

export interface OwnUnit {
  /** Returns the pid of holdfastd, or null if it is not the main process of the unit. */
  daemon(): Promise<number | null>;
  /** Resolves when systemd has accepted the job. */
  restart(): Promise<void>;
}

export function ownUnit(): OwnUnit {
  let known: number | null = null;
  return {
    async daemon() {
      if (known !== null || !existsSync('/run/systemd/system')) return known;
      const pid = await daemonPid();
      const main = await readProperty(unit, 'MainPID', answerMs).catch(() => '');
      if (main === String(pid)) known = pid;
      return known;
    },
    async restart() {
      const args = ['restart', '--no-block', unit];
      const { error, stderr } = await execute('systemctl', args, { timeout: answerMs });
      if (error !== null) throw new Error(`systemctl failed: ${stderr.trim() || error.message}`);
    },
  };
}
