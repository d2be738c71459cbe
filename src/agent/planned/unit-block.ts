/**
 * Keeps systemd from starting the services of a module while its server is offline. Each gets a condition, under which a
 * start succeeds without doing anything. A mask would make maintainer scripts fail, and policy-rc.d does not bind systemctl.
 */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { hostSystemd, showUnit, whyNoSystemd } from '../../checkers/systemctl.ts';
import { writeDurable } from '../../system/durable.ts';
import { execute } from '../../system/spawn.ts';
import { readProperty } from '../../system/units.ts';
import { Kept } from '../state/runtime.ts';

const answerMs = 120_000;
const noteSchema = z.array(z.object({ unit: z.string(), wasEnabled: z.boolean() }));

async function systemctl(...words: readonly string[]): Promise<string> {
  const { error, stdout, stderr } = await execute('systemctl', [...words], { timeout: answerMs });
  if (error === null) return stdout.trim();
  throw new Error(`\`systemctl ${words.join(' ')}\` has failed: ${stderr.trim() || error.message}`);
}

const isEnabled = async (unit: string): Promise<boolean> =>
  (await readProperty(unit, 'UnitFileState', answerMs)) === 'enabled';

export class UnitBlock {
  readonly #module: string;
  /** The conditions look at this file. Like them, it outlasts a reboot. */
  readonly #marker: string;
  /** What has to be undone. */
  readonly #noteFile: string;

  /** @param folder the folder of the module's state */
  constructor(module: string, folder: string) {
    this.#module = module;
    this.#marker = join(folder, 'offline');
    this.#noteFile = join(folder, 'offline-units.json');
  }

  /** Blocks these units, and those that do their work, such as the instances of postfix. */
  async impose(listed: readonly string[]): Promise<void> {
    if (listed.length === 0 || whyNoSystemd(hostSystemd) !== null) return;
    // After an interruption, the first note is the true one.
    const note = this.#note();
    for (const name of listed) {
      const { id, workers } = await showUnit(name, hostSystemd, new AbortController().signal);
      for (const unit of [id, ...workers]) {
        if (!note.some((one) => one.unit === unit))
          note.push({ unit, wasEnabled: await isEnabled(unit) });
      }
    }
    writeDurable(this.#noteFile, JSON.stringify(note));
    writeDurable(this.#marker, '');
    const text = `# \`holdfast evacuate --undo\` removes this file.\n[Unit]\nConditionPathExists=!${this.#marker}\n`;
    for (const { unit } of note) {
      mkdirSync(dirname(this.#dropIn(unit)), { recursive: true, mode: 0o755 });
      writeDurable(this.#dropIn(unit), text, 0o644);
    }
    await systemctl('daemon-reload');
  }

  /** The units can start as soon as this has been called. It then disables those that were enabled meanwhile. */
  async lift(): Promise<void> {
    if (!existsSync(this.#noteFile)) return;
    rmSync(this.#marker, { force: true });
    const note = this.#note();
    for (const { unit } of note) {
      await rm(this.#dropIn(unit), { force: true });
      // The folder stays if it has other files.
      await rmdir(dirname(this.#dropIn(unit))).catch(() => undefined);
    }
    await systemctl('daemon-reload');
    for (const { unit, wasEnabled } of note) {
      if (!wasEnabled && (await isEnabled(unit))) await systemctl('disable', '--', unit);
    }
    await rm(this.#noteFile, { force: true });
  }

  #note(): z.infer<typeof noteSchema> {
    return new Kept(this.#noteFile, noteSchema).read() ?? [];
  }

  #dropIn(unit: string): string {
    return `/etc/systemd/system/${unit}.d/zz-holdfast-offline-${this.#module}.conf`;
  }
}
