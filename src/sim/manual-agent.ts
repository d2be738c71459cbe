/**
 * A simulated agent. It runs the real machine of a manual mirror, and performs its effects as
 * src/agent/mirror/manual/runner.ts and `MirrorEngine` do. It can die before each effect, and in the middle of one.
 */
import { manualShown } from '../core/manual/status.ts';
import type {
  ManualEffect,
  ManualEvent,
  ManualFacts,
  ManualOrder,
  ManualOther,
  ManualRole,
  ManualWay,
} from '../core/manual/types.ts';
import { manualDeadline, manualStart, manualStep, mayWaitToOpen } from '../core/manual/machine.ts';
import type { Given, ManualChecks } from './manual-checks.ts';
import { noView } from './manual-engine.ts';
import type { ManualServer } from './manual-server.ts';
import type { ManualWorld } from './manual-world.ts';

/** A peer that does not answer within this time counts as unreachable. */
const askMs = 3000;
/** An engine that refuses connections for this long is gone. */
const goneMs = 2000;
const port = 5600;
const settings = {
  maxloop: 6,
  loopIntervalMs: 3600_000,
  hasHealth: false,
  healthAction: 'noaction',
  startMs: 0,
} as const;

export class ManualAgent {
  readonly #world: ManualWorld;
  readonly #checks: ManualChecks;
  readonly #server: ManualServer;
  /** The orders that have not been answered, by their id. */
  readonly orders = new Map<number, Given & { readonly next: () => void }>();
  state = manualStart;
  /** The order with which this agent started the module. */
  #startedBy: Given | null = null;
  #lastId = 0;
  /** The highest epoch that it knows, which may not be durable yet. */
  #epoch: number;
  #diskFreeMs = 0;
  /** Stands for the connection to the engine. */
  #connection: object | null = null;
  #view = noView;
  /** The role in which the engine was last opened or looked for. */
  #engineRole: ManualRole = 'prim';
  #waits = false;
  #wakeMs: number | null = null;
  #isDead = false;

  constructor(world: ManualWorld, checks: ManualChecks, server: ManualServer) {
    this.#world = world;
    this.#checks = checks;
    this.#server = server;
    this.#epoch = server.stored;
  }

  begin(): void {
    const { saved } = this.#server;
    this.#take({ kind: 'found', saved });
    if (saved !== null) this.#later(this.#soon(), () => this.#take({ kind: 'adopt' }));
  }

  /** The operator sees that the connection has ended, and goes on. */
  end(): void {
    this.#isDead = true;
    for (const { next } of this.orders.values()) this.#world.after(3000, next);
  }

  /** `next` is called after the answer. */
  order(order: ManualOrder, next: () => void): void {
    const id = ++this.#lastId;
    const given = { ...this.#checks.given(this.#server, order), next };
    this.orders.set(id, given);
    this.#take({ kind: 'order', id, order });
    if (!this.#isDead && this.orders.has(id)) this.#checks.accepted(this.#server, given);
  }

  /** A monitor reports. It may do so at any time, because its result can be under way while the phase changes. */
  onMonitor(event: Extract<ManualEvent, { kind: 'fault' | 'hold' | 'veto' }>): void {
    if (this.state.busy !== 'former') this.#take(event);
  }

  onStatus(): void {
    const connection = this.#connection;
    if (connection === null) return;
    this.#later(this.#world.takes(5, 'statusLate', 1000), () => {
      if (connection === this.#connection) this.#refresh();
    });
  }

  onEngineDeath(): void {
    const connection = this.#connection;
    this.#later(goneMs, () => {
      if (connection !== null && connection === this.#connection) this.#take({ kind: 'gone' });
    });
  }

  get facts(): ManualFacts {
    const { nowMs } = this.#world;
    const { connected, peerConnected, ready, alone } = this.#view;
    const [epoch, waits] = [this.#epoch, this.#waits];
    const [isDistant, failed] = [false, false];
    return {
      nowMs,
      settings,
      stalled: false,
      isDistant,
      port,
      epoch,
      connected,
      peerConnected,
      ready,
      alone,
      failed,
      waits,
    };
  }

  #take(event: ManualEvent): void {
    if (this.#isDead) return;
    const world = this.#world;
    world.steps++;
    const [state, effects] = manualStep(this.state, event, this.facts, world.rules);
    if (event.kind === 'answers' && this.state.phase === 'stopped' && state.phase !== 'stopped') {
      this.#startedBy = this.#given(event.id);
      this.#checks.starts(this.#server, this.#startedBy);
    }
    this.state = state;
    for (const effect of effects) {
      if (this.#dies()) return;
      this.#perform(effect);
    }
    const wakeMs = manualDeadline(state, world.nowMs);
    if (wakeMs === null || wakeMs === this.#wakeMs) return;
    this.#wakeMs = wakeMs;
    this.#later(wakeMs - world.nowMs + 1, () => this.#take({ kind: 'tick' }));
  }

  #perform(effect: ManualEffect): void {
    const server = this.#server;
    switch (effect.kind) {
      case 'save':
        server.saved = effect.saved;
        if (effect.saved === null) this.#checks.stopped(server);
        return;
      case 'record':
        this.#world.note(server.id, effect.message);
        if (effect.record !== 'check') return;
        return this.#checks.acts(server, effect.data, this.facts.ready);
      case 'repair':
      case 'warn':
      case 'follow':
        return;
      case 'answer': {
        const given = this.#given(effect.id);
        this.orders.delete(effect.id);
        this.#world.note(server.id, `${given.order.verb}: ${effect.refusal?.reason ?? 'done'}`);
        if (effect.refusal === null) this.#checks.succeeded(server, given, this.state);
        return this.#world.after(this.#soon(), given.next);
      }
      case 'cancel':
        return server.cancelScript();
      case 'settle':
        if (server.script === null) this.#answer({ kind: 'settled' });
        else server.script.ended = () => this.#answer({ kind: 'settled' });
        return;
      case 'attach':
        this.#engineRole = effect.role;
        return this.#later(this.#soon(), () => {
          const isThere = server.engine.role !== null;
          if (isThere) this.#connect();
          this.#take({ kind: 'attached', isThere });
        });
      case 'address':
        return this.#later(this.#world.takes(2, 'addressLate', 5000), () =>
          this.#take({ kind: 'addressed' }),
        );
      case 'run':
        return server.runScript(effect, (why) => this.#answer({ kind: 'ran', why }));
      case 'open':
        this.#engineRole = effect.role;
        return this.#later(this.#soon(), () => this.#prepare(effect.role, effect.way));
      case 'close':
        return this.#close();
      case 'ask':
        return this.#ask(effect.id);
      case 'store':
        return this.#raise(effect.epoch, (why) => this.#take(outcome(effect.id, why)));
      case 'alone':
        return this.#goAlone(effect.id, effect.epoch);
    }
  }

  #ask(id: number): void {
    const world = this.#world;
    const given = this.#given(id);
    let isOver = false;
    const hear = (heard: Given['heard'], others: readonly ManualOther[]): void => {
      if (isOver) return;
      isOver = true;
      given.heard = heard;
      this.#take({ kind: 'answers', id, others });
    };
    given.stops = this.#checks.stops(this.#server);
    this.#later(askMs, () => hear(null, []));
    world.send(() => {
      const { agent } = this.#server.peer;
      if (agent === null) return;
      const others = agent.#report();
      const role = agent.state.phase === 'stopped' ? null : agent.state.role;
      world.send(() => hear({ role, epoch: others[0]?.epoch ?? 0 }, others));
    });
  }

  #report(): readonly ManualOther[] {
    if (this.state.phase === 'stopped') return [];
    const { id } = this.#server;
    const { state } = manualShown(this.state, this.facts);
    const role = this.#world.rules.answerNamesOrderedRole ? this.state.role : this.#engineRole;
    return [{ id, name: `s${id}`, isDistant: false, state, role, port, epoch: this.#epoch }];
  }

  /** The part of `open` before the engine is asked: the directories, the address and the epoch. */
  #prepare(role: ManualRole, way: ManualWay): void {
    const world = this.#world;
    const fail = (why: string): void => this.#take({ kind: 'opened', why });
    const isGivenUp = this.#waits && !mayWaitToOpen(this.state);
    this.#waits = false;
    if (isGivenUp) return fail('the address is missing');
    if (world.strikes('engineFails')) return fail('a directory is missing');
    if (role === 'second' && world.strikes('addressLate')) {
      this.#waits = true;
      this.#later(500, () => this.#prepare(role, way));
      return this.#take({ kind: 'changed' });
    }
    const known = Math.max(this.#epoch, this.#server.engine.epoch);
    const epoch = role === 'prim' ? Math.max(known, way.heard.epoch) + 1 : Math.max(1, known);
    this.#raise(epoch, (why) => (why === null ? this.#open(role, epoch, way) : fail(why)));
  }

  #open(role: ManualRole, epoch: number, { order }: ManualWay): void {
    const server = this.#server;
    const { engine } = server;
    const isOpen = engine.role === role;
    this.#connect();
    if (isOpen) return this.#take({ kind: 'opened', why: null });
    const given = this.#startedBy;
    this.#request(
      () => {
        const why = engine.refusal(role, order);
        if (why !== null) return why;
        this.#checks.opens(server, role, epoch, given);
        engine.open(role, epoch, order);
        return null;
      },
      (why) => this.#take({ kind: 'opened', why }),
    );
  }

  #goAlone(id: number, epoch: number): void {
    const server = this.#server;
    const { engine } = server;
    const given = this.#given(id);
    this.#checks.ordersAlone(server, given);
    if (this.#connection === null) return this.#answer(outcome(id, 'the engine does not answer'));
    this.#request(
      () => {
        if (engine.role !== 'prim') return 'it is not primary';
        this.#checks.goesAlone(server, epoch, given);
        engine.goAlone(epoch);
        return null;
      },
      (why) => this.#take(outcome(id, why)),
    );
  }

  /** Like the host, it ends only an engine that this agent has started or found. */
  #close(): void {
    const server = this.#server;
    const closed = (): void => {
      this.#view = noView;
      this.#take({ kind: 'closed', why: null });
    };
    this.#checks.closes(server);
    if (this.#connection === null) return this.#later(this.#soon(), closed);
    this.#connection = null;
    server.request(() => {
      server.engine.end();
      this.#later(this.#soon(), closed);
    });
  }

  /** `handle` runs in the engine, and returns why it refuses. The status is read before `done`. */
  #request(handle: () => string | null, done: (why: string | null) => void): void {
    this.#server.request(() => {
      const why = this.#world.strikes('engineFails') ? 'the engine refuses' : handle();
      this.#later(this.#soon(), () => {
        if (this.#connection !== null) this.#refresh();
        if (!this.#isDead) done(why);
      });
    });
  }

  #connect(): void {
    this.#connection = {};
    this.#refresh();
  }

  #refresh(): void {
    const { engine } = this.#server;
    this.#view = engine.role === null ? noView : engine.view;
    if (this.#view.epoch > this.#epoch) this.#raise(this.#view.epoch, () => undefined);
    this.#take({ kind: 'changed' });
  }

  /** Stores an epoch as `MirrorRecord` does: it is known at once, and durable later or never. */
  #raise(epoch: number, done: (why: string | null) => void): void {
    const world = this.#world;
    if (epoch <= this.#epoch) return this.#later(0, () => done(null));
    this.#epoch = epoch;
    this.#diskFreeMs = Math.max(this.#diskFreeMs, world.nowMs) + world.takes(10, 'diskSlow', 3000);
    this.#later(this.#diskFreeMs - world.nowMs, () => {
      if (world.strikes('diskFails')) return done('the disk has failed');
      this.#server.stored = epoch;
      if (!this.#dies()) done(null);
    });
  }

  #given(id: number): Given & { readonly next: () => void } {
    const given = this.orders.get(id);
    if (given === undefined) throw new Error(`the order ${id} has already been answered`);
    return given;
  }

  #answer(event: ManualEvent): void {
    this.#later(this.#soon(), () => this.#take(event));
  }

  #soon(): number {
    return this.#world.chance.between(0.1, 10);
  }

  #later(ms: number, act: () => void): void {
    this.#world.after(ms, () => {
      if (!this.#dies()) act();
    });
  }

  /** Gives the agent an opportunity to die. Returns whether it is dead. */
  #dies(): boolean {
    if (this.#isDead) return true;
    if (this.#world.strikes('agentKill')) this.#server.killAgent();
    else if (this.#world.strikes('power')) this.#server.losePower();
    return this.#isDead;
  }
}

function outcome(id: number, why: string | null): ManualEvent {
  return why === null ? { kind: 'done', id } : { kind: 'failed', id, cause: why };
}
