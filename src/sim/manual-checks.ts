/**
 * The promises of a manual mirror (docs/internals/manual-mirror.md). The checks look at what the
 * operator has ordered and at what happens on the servers, not at the reasons of the machine.
 */
import type { ManualOrder, ManualRole, ManualState, RunEffect } from '../core/manual/types.ts';
import { manualStart } from '../core/manual/machine.ts';
import { isResting } from '../core/manual/phase.ts';
import { Violation } from './kit.ts';
import type { ManualServer } from './manual-server.ts';

export type ManualPromise =
  | 'onePrimary'
  | 'role'
  | 'alone'
  | 'epoch'
  | 'stale'
  | 'lost'
  | 'scripts'
  | 'stop'
  | 'keepsRole'
  | 'patience'
  | 'answer'
  | 'rest'
  | 'whole';

/** An order, and the truth about its last question to the other server. */
export interface Given {
  readonly order: ManualOrder;
  /** The role that the other server had when it answered. Null if no answer arrived in time. */
  heard: { readonly role: ManualRole | null; readonly epoch: number } | null;
  /** The number of stops that the server had accepted when it asked. */
  stops: number;
}

/** What is true of a server, whether its agent knows it or not. */
interface Truth {
  /** It was ordered to continue alone while the other server could not be asked. */
  isBlind: boolean;
  /** Since the engine was opened, synchronous writes have been answered at some time. */
  wasReady: boolean;
  isToStop: boolean;
  /** A monitor has acted, and no operator has ordered a restart since. */
  isRecovering: boolean;
  /** The starts that have failed in a row without an order in between, and when the last one began. */
  attempts: number;
  attemptMs: number;
  stops: number;
}

export class ManualChecks {
  readonly servers: ManualServer[] = [];
  readonly #truths = new Map<ManualServer, Truth>();
  /** The acknowledged writes that no operator has given up. */
  #owed: number[] = [];
  acknowledged = 0;
  /** Whether an operator has given any order that forces something. */
  wasForced = false;

  given(server: ManualServer, order: ManualOrder): Given {
    if (order.verb === 'prim' && (order.alone || order.force)) this.wasForced = true;
    if (order.verb === 'second' && order.way !== 'plain') this.wasForced = true;
    if (order.verb === 'restart' || order.verb === 'start') this.loseTrack(server);
    return { order, heard: null, stops: this.stops(server) };
  }

  stops(server: ManualServer): number {
    return this.#of(server).stops;
  }

  /** The agent has taken an order, and has not refused it. */
  accepted(server: ManualServer, { order }: Given): void {
    if (order.verb !== 'stop' && order.verb !== 'forcestop') return;
    this.#of(server).isToStop = true;
    this.#of(server).stops++;
  }

  succeeded(server: ManualServer, { order: { verb } }: Given, { phase, role }: ManualState): void {
    const hasRole = role === verb && !['stopped', 'unmounting', 'poststop'].includes(phase);
    const isTrue = verb === 'prim' || verb === 'second' ? hasRole : phase !== 'stopped';
    const isStop = verb === 'stop' || verb === 'forcestop';
    must(isStop ? phase === 'stopped' : isTrue, 'answer', server, `${verb} succeeds in ${phase}`);
  }

  starts(server: ManualServer, { order, heard }: Given): void {
    must(heard?.role !== order.verb, 'role', server, `becomes ${order.verb} like its peer`);
  }

  /** `given` is null if the order was given to a previous agent, and no longer counts. */
  opens(server: ManualServer, role: ManualRole, epoch: number, given: Given | null): void {
    const { engine, peer } = server;
    const order = given?.order;
    Object.assign(this.#of(server), { isBlind: false, wasReady: false });
    if (role === 'second') {
      const givesUp = order?.verb === 'second' && order.way !== 'plain';
      if (givesUp) this.#owed = this.#owed.filter((id) => peer.engine.has(id));
      return;
    }
    this.#newEpoch(server, epoch, given);
    if (!engine.isOutdated) return;
    const isForced = order?.verb === 'prim' && order.force;
    must(isForced, 'stale', server, 'an outdated copy becomes primary without force');
    this.#owed = this.#owed.filter((id) => engine.has(id));
  }

  ordersAlone(server: ManualServer, { order, stops }: Given): void {
    must(order.verb === 'prim' && order.alone, 'alone', server, 'continues alone without an order');
    must(stops === this.stops(server), 'alone', server, 'continues alone after an order to stop');
  }

  goesAlone(server: ManualServer, epoch: number, given: Given): void {
    this.#newEpoch(server, epoch, given);
    if (given.heard === null) this.#of(server).isBlind = true;
  }

  #newEpoch(server: ManualServer, epoch: number, given: Given | null): void {
    const known = Math.max(server.engine.epoch, given?.heard?.epoch ?? 0);
    must(epoch > known, 'epoch', server, `begins epoch ${epoch}, although ${known} is known`);
    must(epoch <= server.stored, 'epoch', server, `begins epoch ${epoch} before it is durable`);
  }

  engineChanged(server: ManualServer): void {
    if (server.engine.view.ready) this.#of(server).wasReady = true;
  }

  acts(server: ManualServer, { by }: Record<string, unknown>, isReady: boolean): void {
    const isExcused = server.application === 'prim' && !isReady && by !== 'start_prim';
    must(!isExcused, 'patience', server, 'stops an application whose writes wait for the peer');
    this.#of(server).isRecovering = true;
  }

  started(server: ManualServer): void {
    this.#of(server).attempts = 0;
  }

  /** After an order, or the death of an agent, the next start need not belong to an automatic action. */
  loseTrack(server: ManualServer): void {
    Object.assign(this.#of(server), { isRecovering: false, attempts: 0 });
  }

  scriptBegins(server: ManualServer, { script, next, action }: RunEffect, nowMs: number): void {
    const { isToStop, wasReady, isBlind } = this.#of(server);
    must(server.script === null, 'scripts', server, `${script} runs beside another script`);
    if (script.startsWith('stop_') && isToStop) {
      must(next === 'STOP' && action === 'stop', 'stop', server, `${script} is told of ${action}`);
    }
    if (!script.startsWith('start_')) return;
    must(!isToStop, 'stop', server, `${script} runs after an order to stop`);
    const truth = this.#of(server);
    const hasPaused = truth.attempts++ < 2 || nowMs - truth.attemptMs >= 1000;
    must(hasPaused, 'patience', server, `${script} is repeated without a pause`);
    truth.attemptMs = nowMs;
    if (script !== 'start_prim') return;
    must(wasReady, 'scripts', server, 'start_prim runs before any write could be answered');
    const { peer } = server;
    const isForced = isBlind || this.#of(peer).isBlind;
    must(peer.application !== 'prim' || isForced, 'onePrimary', server, 'both run the application');
  }

  closes(server: ManualServer): void {
    must(server.application === null, 'scripts', server, 'closes while the application runs');
    const { isRecovering, isToStop } = this.#of(server);
    const mayClose = !isRecovering || isToStop || server.engine.role === null;
    must(mayClose, 'keepsRole', server, 'gives up its role because its application has failed');
  }

  stopped(server: ManualServer): void {
    this.#of(server).isToStop = false;
    this.loseTrack(server);
    const isClean = server.application === null && server.engine.role === null;
    must(isClean, 'stop', server, 'is stopped, but its application or its engine runs');
  }

  /** Only a primary that was ordered to continue alone may serve from a copy that lacks writes. */
  acknowledges(server: ManualServer, id: number): void {
    const { engine } = server;
    this.acknowledged++;
    this.#owed.push(id);
    if (engine.isAlone) return;
    const lacked = this.#owed.find((one) => !engine.has(one));
    must(lacked === undefined, 'stale', server, `serves without the acknowledged write ${lacked}`);
  }

  nothingIsLost(): void {
    const lost = this.#owed.find((id) => !this.servers.some(({ engine }) => engine.has(id)));
    if (lost !== undefined)
      throw new Violation('lost', `no copy has the acknowledged write ${lost}`);
  }

  /** Called when faults and orders have ended long enough ago. */
  rests(server: ManualServer): void {
    const { agent, application, engine } = server;
    const isIdle = agent !== null && isResting(agent.state) && agent.orders.size === 0;
    must(isIdle, 'rest', server, `stays in ${agent?.state.phase}, or leaves an order unanswered`);
    must(!this.#of(server).isToStop, 'stop', server, 'has forgotten an order to stop');
    const { phase, role, recovery } = agent?.state ?? manualStart;
    const isKept = recovery.hold !== null || recovery.ladder.setback?.kind === 'refusal';
    const isDue = phase === 'waiting' && !isKept && (role === 'second' || engine.view.ready);
    must(!isDue, 'rest', server, 'does not start its application again');
    const hasFiles = application === null || application === engine.role;
    must(hasFiles, 'rest', server, 'runs the application without its engine');
  }

  #of(server: ManualServer): Truth {
    let truth = this.#truths.get(server);
    if (truth === undefined) {
      truth = {
        isBlind: false,
        wasReady: false,
        isToStop: false,
        isRecovering: false,
        attempts: 0,
        attemptMs: 0,
        stops: 0,
      };
      this.#truths.set(server, truth);
    }
    return truth;
  }
}

export function must(
  isSo: boolean,
  promise: ManualPromise,
  server: ManualServer,
  text: string,
): void {
  if (!isSo) throw new Violation(promise, `s${server.id}: ${text}`);
}
