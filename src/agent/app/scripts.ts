/** Runs the scripts of a module, one at a time. Those that run alongside them belong to agent/mirror/hooks/hooks.ts. */
import type { ModuleConfig } from '../../config/model.ts';
import {
  failure,
  runScript,
  scriptTimeoutMs,
  settleScript,
  succeeded,
} from '../../module/scripts.ts';
import { readOutput } from '../../module/userlog.ts';
import type { Paths } from '../../system/paths.ts';
import type { NewEvent } from '../../contract/agent.ts';
import type { HoldfastEvent } from '../../messages/events.ts';

type Options = Parameters<typeof runScript>[0];
export type ScriptRun = Omit<Options, 'paths' | 'module' | 'timeoutMs' | 'log'>;

export interface ScriptPorts {
  readonly paths: Paths;
  readonly node: string;
  readonly record: (...event: NewEvent) => void;
}

export type ScriptNews = ScriptOutcome & { readonly kind: 'scriptDone' };

/** Why a script must not run. It counts as a failure of that script. */
export type StartObstacle = Pick<ScriptOutcome, 'why' | 'isRefusal'>;

export interface StartSignals {
  readonly cancelled: AbortSignal;
  /** Aborts when the mirror is to stop or to give up its role as soon as the start has ended. */
  readonly leaving: AbortSignal;
}

/** What a mirror must pass before its application may start on the replicated data. */
export interface StartGate {
  /** Never rejects. */
  pass(config: ModuleConfig, signals: StartSignals): Promise<StartObstacle | null>;
  /** Returns what the start of a module waits for. */
  why(module: string): readonly string[];
}

export class ModuleScripts {
  readonly #config: () => ModuleConfig;
  readonly #ports: ScriptPorts;
  readonly #news: (event: ScriptNews) => void;
  #running: AbortController | null = null;
  readonly #former = new AbortController();
  /** Resolves when the scripts started so far have ended. */
  #end: Promise<void> = Promise.resolve();

  constructor(config: () => ModuleConfig, ports: ScriptPorts, news: (event: ScriptNews) => void) {
    this.#config = config;
    this.#ports = ports;
    this.#news = news;
  }

  /**
   * Waits for a script that the previous agent may have left running, because the next one must not
   * run at the same time.
   */
  settle(): Promise<void> {
    const { name, user } = this.#config();
    const { signal } = this.#former;
    const settling = settleScript(this.#ports.paths, name, scriptTimeoutMs(user, false), signal);
    this.#end = settling.then((settled) => {
      if (settled === null) return;
      const { script, ended } = settled;
      this.#ports.record('script', `${script} of the previous agent ended`, { ended });
    });
    return this.#end;
  }

  /** @param before what the script waits for */
  run(effect: ScriptRun, before?: (signal: AbortSignal) => Promise<StartObstacle | void>): void {
    const abort = new AbortController();
    this.#running = abort;
    this.#end = this.#end.then(async () => {
      const obstacle = before && (await before(abort.signal));
      if (obstacle) {
        return this.#news({ kind: 'scriptDone', script: effect.script, ok: false, ...obstacle });
      }
      const run = { ...effect, signal: abort.signal };
      const outcome = await executeScript(this.#config(), this.#ports, run);
      this.#news({ kind: 'scriptDone', ...outcome });
    });
  }

  /**
   * Ends the running script, including one of the previous agent. A running script still reports
   * how it ended.
   */
  cancel(): void {
    this.#former.abort();
    this.#running?.abort();
  }
}

export interface ScriptOutcome {
  /** The script that ran, which may be a substitute for the requested one. */
  readonly script: string;
  readonly ok: boolean;
  /** Empty if it succeeded. For a start script, it ends with the last lines of its output. */
  readonly why: string;
  /** A start script has said what an operator must do before another attempt. */
  readonly isRefusal?: boolean;
}

/** EX_CONFIG of sysexits.h. */
export const refusalExit = 78;
const linesMax = 3;
const bytesMax = 900;

/** Returns the end of a script's output as a single line. */
async function lastLines(log: string): Promise<string> {
  const lines = (await readOutput(log, bytesMax)).split(/[\r\n]/).map((line) => line.trim());
  return lines
    .filter((line) => line !== '')
    .slice(-linesMax)
    .join(' | ');
}

/** Runs a script with the settings of its module, and records how it has ended. */
export async function executeScript(
  { name, user, service }: ModuleConfig,
  ports: ScriptPorts,
  run: ScriptRun,
): Promise<ScriptOutcome> {
  const { force } = run;
  const result = await runScript({
    ...run,
    paths: ports.paths,
    isLight: service.mode === 'light',
    module: { name, node: ports.node, vars: user?.vars ?? {} },
    timeoutMs: scriptTimeoutMs(user, force),
    log: { logging: user?.logging ?? 'userlog', userlogKib: user?.userlogKib ?? 2048 },
  });
  const ok = succeeded(result);
  const why = ok ? '' : failure(result);
  const { script, durationMs: ms } = result;
  if (!result.missing) {
    const outcome = ok ? 'done' : `failed: ${why}`;
    const text = `${script}${force ? ' force' : ''} ${outcome} after ${ms} ms`;
    const event: HoldfastEvent = { event: 'script', script, force, ms, failure: ok ? null : why };
    ports.record('script', text, { ...event, exit: result.exit, log: result.log });
  }
  if (ok || !script.includes('start')) return { script, ok, why };
  const said = result.log === null ? '' : await lastLines(result.log);
  // A script that names no remedy may merely have passed on the exit status of some program.
  const isRefusal = result.exit === refusalExit && (said !== '' || user?.logging === 'none');
  return { script, ok, why: said === '' ? why : `${why}: ${said}`, isRefusal };
}
