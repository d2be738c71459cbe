/** Former calls of src/agent/mirror. */
import type { CheckPorts } from '../agent/app/checks.ts';
import type { Gate } from '../agent/app/health-gate.ts';
import * as automaticEngine from '../agent/mirror/automatic/engine.ts';
import * as loop from '../agent/mirror/automatic/loop.ts';
import * as automaticMirrors from '../agent/mirror/automatic/mirrors.ts';
import * as expiry from '../agent/mirror/automatic/refusal-expiry.ts';
import * as automatic from '../agent/mirror/automatic/runner.ts';
import * as state from '../agent/mirror/automatic/state.ts';
import { rests } from '../agent/mirror/automatic/status.ts';
import * as swap from '../agent/mirror/automatic/swap.ts';
import * as engine from '../agent/mirror/engine/engine.ts';
import * as manual from '../agent/mirror/manual/runner.ts';
import * as mirrors from '../agent/mirror/mirrors.ts';
import type { MirrorPorts } from '../agent/mirror/ports.ts';
import type { MirrorRecord } from '../agent/mirror/state.ts';
import type { DistantVip } from '../agent/mirror/vip/distant.ts';
import { systemTimers } from '../checkers/poll.ts';
import type { ModuleConfig } from '../config/model.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import type { MirrorEffect, MirrorState } from '../core/mirror/types.ts';
import type { HoldfastError } from '../errors.ts';
import { errorOf } from '../messages/explain.ts';
import { readSentence } from '../messages/legacy.ts';
import { adaptCheckPorts, adaptRunner } from './app.ts';
import { adaptDriver } from './core.ts';
import { type Former, fromFormer, toFormer } from './sentences.ts';

type Report = Extract<MirrorEffect, { kind: 'record' }>;
type SwapPorts = Omit<swap.SwapPorts, 'waiter'> & { readonly patience: swap.SwapPorts['waiter'] };

/** @deprecated Use `errorOf` of messages/explain. */
export function refusalOf(text: string, module: string): HoldfastError | null {
  return errorOf(readSentence(text), module);
}

/** @deprecated Use agent/mirror/automatic/status. */
export function say(
  { record, text, data }: Required<Former<Report>>,
  module: string,
  ports: Pick<MirrorPorts, 'record'>,
): void {
  const code = refusalOf(text, module)?.code;
  ports.record(record === 'arbiter' ? 'view' : record, text, { ...(code && { code }), ...data });
}

/** @deprecated Use agent/mirror/automatic/refusal-expiry. */
export function withoutOldRefusals(
  texts: readonly string[],
  module: string,
  sources: Parameters<typeof expiry.withoutOldRefusals>[2],
): readonly string[] {
  return texts.filter(
    (text) => expiry.withoutOldRefusals([readSentence(text)], module, sources).length > 0,
  );
}

/** @deprecated Use agent/mirror/automatic/swap. */
export function untilArbiterIsAsked(ports: SwapPorts): Promise<void> {
  return swap.untilArbiterIsAsked({ ...ports, waiter: ports.patience });
}

/** @deprecated Use `untilSwapped` of agent/mirror/automatic/swap. */
export function swapFailure(
  ports: SwapPorts,
  phase: MirrorState['phase'],
  limitMs: number,
): Promise<string | null> {
  const primary = () => ports.loop.state.durable.record?.primary;
  const before = primary();
  const hasMoved = () => primary() !== before && ports.loop.idle && rests(ports.loop.state);
  return swap.untilMoved({ ...ports, waiter: ports.patience }, phase, hasMoved, limitMs);
}

/** @deprecated Use agent/mirror/automatic/loop. */
export function automaticLoop(
  first: MirrorState,
  acts: Omit<loop.AutomaticActs, 'record'> & { record(effect: Former<Report>): void },
) {
  return adaptDriver(
    loop.automaticLoop(fromFormer(first), {
      ...acts,
      send: (effect) => acts.send(toFormer(effect)),
      recover: (effect) => acts.recover(toFormer(effect)),
      record: (effect) => acts.record(toFormer(effect)),
      keep: (next) => acts.keep(toFormer(next)),
    }),
  );
}

/** @deprecated Use agent/mirror/automatic/state. */
export class MemoryFile extends state.MemoryFile {
  override read(): ReturnType<state.MemoryFile['read']> {
    return toFormer(super.read());
  }

  override write(leaseSlot: number, memory: state.AutomaticMemory): void {
    super.write(leaseSlot, fromFormer(memory));
  }
}

/** An engine that the caller supplies may be unable to make directories read-only. They then stay as they are. */
function addGuard(access: Partial<MirrorPorts['engine']>): void {
  access.guard ??= async () => null;
}

/** @deprecated Use agent/mirror/engine/engine. */
export class MirrorEngine extends engine.MirrorEngine {
  override get obstacles(): readonly string[] {
    return toFormer(super.obstacles);
  }

  override async look(force: boolean, probe?: boolean): Promise<string | null> {
    return toFormer(await super.look(force, probe));
  }
}

/** @deprecated Use agent/mirror/automatic/engine. */
export class AutomaticEngine extends automaticEngine.AutomaticEngine {
  constructor(
    ...[config, record, ports, peer, hooks]: ConstructorParameters<
      typeof automaticEngine.AutomaticEngine
    >
  ) {
    super(config, record, ports, peer, { ...hooks, news: (event) => hooks.news(toFormer(event)) });
  }

  override async look(force: boolean, probe?: boolean): Promise<string | null> {
    return toFormer(await super.look(force, probe));
  }
}

const openGate: Gate = (_ready, _config, report) => {
  const soon = setImmediate(report, true, '');
  return { stop: () => clearImmediate(soon) };
};

/** @deprecated Use agent/mirror/manual/runner. This one runs neither monitors nor a health gate. */
export class ManualMirror extends manual.ManualMirror {
  constructor(
    config: ModuleConfig,
    record: MirrorRecord,
    ports: MirrorPorts,
    vip: DistantVip | null = null,
  ) {
    // Monitors only start when they hear of the module's state, so they need no other ports.
    const checks: Partial<CheckPorts> = { timers: systemTimers, alert: () => undefined };
    const untried = { read: () => [], write: () => undefined };
    super(config, record, ports, { checks: checks as CheckPorts, untried, watch: openGate }, vip);
    this.supervisor.follow = () => undefined;
    adaptRunner(this);
  }

  /** The mirrors that `Mirrors` makes count too. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof manual.ManualMirror;
  }

  override status(): ModuleStatus {
    return { ...super.status(), resources: {} };
  }
}

type Opening = Parameters<typeof automatic.AutomaticMirror.open>;

/** @deprecated Use agent/mirror/automatic/runner. */
export const AutomaticMirror = {
  [Symbol.hasInstance]: (value: unknown): boolean => value instanceof automatic.AutomaticMirror,

  async open(parts: Opening[0], ports: Omit<Opening[1], 'streamAddr'>) {
    addGuard(ports.mirror.engine);
    const mirror = await automatic.AutomaticMirror.open(parts, {
      streamAddr: () => null,
      ...ports,
      checks: adaptCheckPorts(ports.checks),
      send: (to, message) => ports.send(to, toFormer(message)),
    });
    return adaptRunner(mirror);
  },
};

/** Without a channel, the servers exchange no lists of connections. */
const channel: mirrors.MirrorsOptions['channel'] = {
  send: () => false,
  connected: () => false,
  onMessage: () => () => undefined,
};

/** @deprecated Use agent/mirror/automatic/mirrors. */
export class AutomaticMirrors extends automaticMirrors.AutomaticMirrors {
  constructor(options: Omit<automaticMirrors.AutomaticMirrorsOptions, 'channel'>) {
    super({ channel, ...options, checks: adaptCheckPorts(options.checks) });
  }

  override async host(...args: Parameters<automaticMirrors.AutomaticMirrors['host']>) {
    addGuard(args[1].engine);
    return adaptRunner(await super.host(...args));
  }
}

/** @deprecated Use agent/mirror/mirrors. */
export class Mirrors extends mirrors.Mirrors {
  readonly #hosted: mirrors.MirrorsOptions['hosted'];

  constructor(options: Omit<mirrors.MirrorsOptions, 'channel'>) {
    super({ channel, ...options, checks: adaptCheckPorts(options.checks) });
    addGuard(options.engine);
    this.#hosted = options.hosted;
  }

  override async host(...args: Parameters<mirrors.Mirrors['host']>) {
    return adaptRunner(await super.host(...args));
  }

  async setResource(
    module: string,
    resource: string,
    result: 'up' | 'down',
    why: string,
  ): Promise<ModuleStatus> {
    const mirror = this.#hosted(module);
    mirror.supervisor.setResource(resource, result, why);
    return mirror.status();
  }
}
