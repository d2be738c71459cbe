/** Tells the notify script of a module about each change of this server's role, one call at a time. */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { alertId } from '../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { messageOf } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import { endGroup, notedProcess, noteProcess } from '../../module/process.ts';
import { scriptTimeoutMs } from '../../module/scripts.ts';
import { boundFile, openUserlog } from '../../module/userlog.ts';
import { keepForNext, Kept } from '../state/runtime.ts';
import { endOf, failureOf, startProgram } from './programs.ts';
import type { TrackPorts } from './tracks.ts';

const wordSchema = z.enum(['MASTER', 'BACKUP', 'FAULT', 'STOP']);
export type NotifyWord = z.infer<typeof wordSchema>;

/** If a script hangs while the role keeps changing, the oldest calls that wait are dropped. */
const dueMax = 8;
const lookMs = 100;

export class Notify {
  readonly #ports: Omit<TrackPorts, 'links'>;
  /** The last call, or null while one is under way, so that the next agent repeats only what may be incomplete. */
  readonly #told: Kept<NotifyWord | null>;
  readonly #processNote: string;
  readonly #due: (readonly [ModuleConfig, NotifyWord])[] = [];
  readonly #prepared: () => Promise<void>;
  #last: NotifyWord | null = null;
  #done = Promise.resolve();

  /** Each call waits for `prepared`, because a script may need the routes of its role. */
  constructor(
    module: string,
    ports: Omit<TrackPorts, 'links'>,
    prepared = () => Promise.resolve(),
  ) {
    const base = join(ports.paths.run, 'modules', module);
    this.#ports = ports;
    this.#prepared = prepared;
    this.#told = new Kept(`${base}.notified`, wordSchema.nullable());
    this.#processNote = `${base}.notifying`;
  }

  tell(config: ModuleConfig, word: NotifyWord): void {
    this.#last ??= this.#told.read();
    if (word === this.#last || !config.float?.notify) return;
    this.#last = word;
    const count = this.#due.push([config, word]);
    if (count > dueMax) this.#due.splice(1, 1);
    if (count === 1) this.#done = this.#work();
  }

  /** Resolves when no call is due any more. */
  get done(): Promise<void> {
    return this.#done;
  }

  async #work(): Promise<void> {
    const { alert, record } = this.#ports;
    for (let next = this.#due[0]; next !== undefined; next = this.#due[0]) {
      const [config, word] = next;
      keepForNext(config.name, alert, () => this.#told.write(null));
      const failure = await this.#call(config, word).catch(messageOf);
      keepForNext(config.name, alert, () => this.#told.write(word));
      const outcome = failure === null ? 'has succeeded' : `has failed: ${failure}`;
      const text = `the script "${config.float?.notify} ${word}" of ${config.name} ${outcome}`;
      record('script', text, { notify: word, failure });
      alert(
        alertId('notify', { module: config.name }),
        failure !== null && word !== 'STOP',
        'warning',
        text,
      );
      this.#due.shift();
    }
  }

  async #call(config: ModuleConfig, word: NotifyWord): Promise<string | null> {
    const { name, user, float } = config;
    const limitMs = scriptTimeoutMs(user, false);
    await this.#awaitFormer(limitMs);
    await this.#prepared();
    const dirs = moduleDirs(this.#ports.paths, name);
    const log = user?.logging === 'none' ? null : await openUserlog(dirs.log, 'notify', new Date());
    const words = [join(dirs.bin, float?.notify ?? ''), word] as const;
    const group = startProgram(config, this.#ports, words, { output: log?.fd ?? null });
    log?.close();
    if (group.pid !== null) noteProcess(this.#processNote, word, group.pid);
    const end = await endOf(group, limitMs);
    if (log !== null) boundFile(log.path, (user?.userlogKib ?? 2048) * 1024);
    return failureOf(end);
  }

  /** Waits for a call that the previous agent has left running. */
  async #awaitFormer(limitMs: number): Promise<void> {
    for (let ms = 0; ms < limitMs && notedProcess(this.#processNote); ms += lookMs) {
      await delay(lookMs);
    }
    const left = notedProcess(this.#processNote);
    if (left !== null) await endGroup(left.pid, 0);
  }
}
