/** `<arbiter type="fence">`: the register of two servers that can switch each other off. */
import { readFileSync, writeFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import * as z from 'zod';
import type { ArbiterConfig } from '../config/index.ts';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import { type PowerSwitch, powerOff, powerOn, switchesOf } from './fence-agent.ts';
import { FenceMember, type MemberState } from './fence-member.ts';
import { FenceStatus } from './fence-status.ts';
import { moduleForm, recordForm, type RegisterQuestion, whyNotAsked } from './record.ts';
import type { Register, RegisterPorts } from './register.ts';
import { replaceFile } from '../system/durable.ts';
import { messageOf } from '../errors.ts';

type FenceConfig = Extract<ArbiterConfig, { type: 'fence' }>;

/** Time limit for a question to the other server, which may itself ask back within it. */
const askMs = 1500;
/** How long a server may take whose heartbeats are heard, but whose agent does not answer. */
const agentMs = 10_000;
/** A power switch that has failed is not tried again before this time. */
const againMs = 5000;
/** How often a server that was started tries to contact the other one. */
const meetMs = 1000;
/** How often the file of the other server's power switches is compared with the one that was last tried. */
const fileMs = 15_000;
const bootIdFile = '/proc/sys/kernel/random/boot_id';

const fileForm = z.strictObject({
  kind: z.literal('holdfast fence register'),
  version: z.literal(1),
  cluster: z.string(),
  crc32: z.int(),
  state: z.strictObject({ solo: z.boolean(), records: z.record(moduleForm, recordForm) }),
});

export class FenceRegister implements Register {
  readonly text: string;
  readonly limitMs: number;
  readonly #config: FenceConfig;
  readonly #ports: RegisterPorts;
  readonly #peer: number;
  readonly #file: string;
  readonly #marker: string;
  readonly #status: FenceStatus;
  #member: FenceMember | null = null;
  #failed: { readonly atMs: number; readonly why: string } | null = null;
  #isClosed = false;
  readonly #meeting: NodeJS.Timeout;
  readonly #following: NodeJS.Timeout;

  constructor(config: FenceConfig, ports: RegisterPorts) {
    this.#config = config;
    this.#ports = ports;
    this.#peer = config.nodes[0] === ports.me ? config.nodes[1] : config.nodes[0];
    this.#file = join(ports.stateFolder, 'fence-register.json');
    this.#marker = join(ports.runFolder, 'fence-spoken');
    this.limitMs = config.delayMs + config.timeoutMs;
    this.text = `fencing of ${ports.nameOf(this.#peer)}`;
    this.#status = new FenceStatus({
      node: this.#name,
      timeoutMs: config.timeoutMs,
      switches: () => this.#switches(),
      isSilent: () => ports.isSilent(this.#peer),
    });
    this.#meeting = setInterval(() => this.#meet(), meetMs);
    this.#meeting.unref();
    this.#following = setInterval(() => this.#status.followFile(), fileMs).unref();
  }

  read(module: string): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'read', module }, this.#ports.timeLimitMs);
  }

  swap(module: string, from: ArbiterRecord | null, to: ArbiterRecord): Promise<ArbiterAnswer> {
    return this.#ask({ kind: 'swap', module, from, to }, this.limitMs);
  }

  inspect(): Promise<string | null> {
    return this.#isClosed ? Promise.resolve(null) : this.#status.check();
  }

  /** See Register.fault. */
  get fault(): string | null {
    const isNeeded = this.#ports.isSilent(this.#peer) && this.#member?.solo !== true;
    return isNeeded ? (this.#failed?.why ?? this.#status.fault) : this.#status.fault;
  }

  /** See Register.serve. */
  async serve(message: unknown): Promise<unknown> {
    if (this.#isClosed) return { outcome: 'unreachable', why: 'it is closed' };
    return this.#open().serve(message, performance.now() + askMs);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#meeting);
    clearInterval(this.#following);
    this.#status.end();
    this.#ports.staysOff?.(this.#peer, null);
    return Promise.resolve();
  }

  /** Contacts the other server. A file that cannot be read is reported when a question is asked. */
  #meet(): void {
    if (!this.#ports.isSilent(this.#peer)) {
      this.#ports.staysOff?.(this.#peer, null);
      if (performance.now() - (this.#failed?.atMs ?? 0) >= againMs) this.#failed = null;
    }
    try {
      void this.#open().meet(performance.now() + meetMs);
    } catch {
      return;
    }
  }

  async #ask(question: RegisterQuestion, limitMs: number): Promise<ArbiterAnswer> {
    const bad = this.#isClosed ? 'it is closed' : whyNotAsked(question);
    if (bad !== null) return { outcome: 'unreachable', why: bad };
    let member: FenceMember;
    try {
      member = this.#open();
    } catch (error) {
      return { outcome: 'unreachable', why: messageOf(error) };
    }
    const answered = member.answer(question, performance.now() + limitMs);
    // A disk that hangs must not block the caller.
    const cancel = new AbortController();
    const outcome = question.kind === 'read' ? 'unreachable' : 'unknown';
    const late = pause(limitMs + againMs, null, { signal: cancel.signal })
      .catch(() => null)
      .then((): ArbiterAnswer => ({ outcome, why: `no answer within ${limitMs} ms` }));
    const answer = await Promise.race([answered, late]);
    cancel.abort();
    return answer;
  }

  /** Throws if the file cannot be read. Its content is never guessed. */
  #open(): FenceMember {
    if (this.#member !== null) return this.#member;
    const { me } = this.#ports;
    this.#member = new FenceMember(this.#load(), {
      isHead: me < this.#peer,
      save: (state) => this.#save(state),
      ask: (question) => this.#ports.ask(this.#peer, question, askMs),
      fence: () => this.#fence(),
      fenced: () => void this.#switchOn(),
      whyNotYet: (isIncumbent, waitedMs) => {
        if (this.#isClosed) return 'it is closed';
        const isSilent = this.#ports.isSilent(this.#peer);
        const dueMs = (isIncumbent ? 0 : this.#config.delayMs) + (isSilent ? 0 : agentMs);
        const left = Math.ceil((dueMs - waitedMs) / 1000);
        return waitedMs >= dueMs ? null : `${this.#name} is fenced in ${left} s`;
      },
      spoke: { get: () => this.#spoke(), set: () => this.#note() },
      nowMs: () => performance.now(),
      pause: (ms) => pause(ms),
    });
    return this.#member;
  }

  get #name(): string {
    return this.#ports.nameOf(this.#peer);
  }

  #switches(): readonly PowerSwitch[] {
    return switchesOf(this.#config.path, this.#name, this.#ports.nameOf(this.#ports.me));
  }

  async #fence(): Promise<string | null> {
    const failed = this.#failed;
    if (failed !== null && performance.now() - failed.atMs < againMs) return failed.why;
    let why: string | null;
    try {
      why = await this.#status.yieldTo(() => powerOff(this.#switches(), this.#config.timeoutMs));
    } catch (error) {
      why = messageOf(error);
    }
    if (why === null) {
      this.#failed = null;
      return null;
    }
    const said = `${this.#name} is not confirmed off: ${why}`.slice(0, 900);
    this.#failed = { atMs: performance.now(), why: said };
    return said;
  }

  /**
   * Switches the other server on again. This is safe, because that server does nothing until it has communicated
   * with this one.
   */
  async #switchOn(): Promise<void> {
    let why: string | null;
    try {
      why = await this.#status.yieldTo(() => powerOn(this.#switches(), this.#config.timeoutMs));
    } catch (error) {
      why = messageOf(error);
    }
    if (!this.#isClosed) this.#ports.staysOff?.(this.#peer, why);
  }

  #load(): MemberState {
    let text: string;
    try {
      text = readFileSync(this.#file, 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { solo: false, records: {} };
      throw error;
    }
    const bad = (reason: string): Error => new Error(`${this.#file} ${reason}`);
    let file: z.infer<typeof fileForm>;
    try {
      file = fileForm.parse(JSON.parse(text));
    } catch {
      throw bad('is damaged: remove it on this server only, and it is copied from the other one');
    }
    if (file.crc32 !== crc32(JSON.stringify(file.state))) throw bad('has a wrong checksum');
    // The disk comes from a server of another cluster.
    if (file.cluster !== this.#ports.clusterId) return { solo: false, records: {} };
    return file.state;
  }

  async #save(state: MemberState): Promise<void> {
    // Under a new configuration, another register may already use the same file.
    if (this.#isClosed) throw new Error('it is closed');
    const text = JSON.stringify({
      kind: 'holdfast fence register',
      version: 1,
      cluster: this.#ports.clusterId,
      crc32: crc32(JSON.stringify(state)),
      state,
    });
    await mkdir(dirname(this.#file), { recursive: true });
    await replaceFile(this.#file, text, 0o600, { temporary: `${this.#file}.tmp` });
  }

  /** Returns true if the marker was written during this boot. This is right even if nothing clears /run. */
  #spoke(): boolean {
    try {
      return readFileSync(this.#marker, 'utf8') === readFileSync(bootIdFile, 'utf8');
    } catch {
      return false;
    }
  }

  #note(): void {
    if (this.#spoke()) return;
    try {
      writeFileSync(this.#marker, readFileSync(bootIdFile, 'utf8'), { mode: 0o600 });
    } catch {
      // Without the marker, an agent that restarts waits for the other server, which is safe.
    }
  }
}
