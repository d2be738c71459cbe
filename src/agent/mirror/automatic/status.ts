/** Translates the state of an automatic mirror's machine for the status output. */
import { alertId } from '../../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import {
  type MirrorEffect,
  type MirrorState,
  namesakeOf,
  type Phase,
} from '../../../core/mirror/machine.ts';
import { loopCount } from '../../../core/mirror/loops.ts';
import { hasOnlyDeadPorts, lacksNoDevice } from '../../../core/mirror/messages.ts';
import { holdWhy, linkWhy, shownOf } from '../../../core/mirror/status.ts';
import { isPrimary, isPrimaryYet, isSecondaryYet } from '../../../core/mirror/state.ts';
import { isLasting, waitOf } from '../../../core/recovery/backoff.ts';
import type { Alert, AutomaticStatus, ModuleStatus } from '../../../contract/agent.ts';
import { dependencyLabel } from '../../app/check-rules.ts';
import type { MirrorAddress } from './ports.ts';
import type { FollowRole } from '../hooks/hooks.ts';
import { triesStatus } from '../../hosted-module.ts';
import type { MirrorPorts } from '../ports.ts';
import { labelOf, type Why } from '../../../messages/reason.ts';
import { journalFields, sentenceOf, whyFields } from '../../../messages/wording.ts';
import { afterLabel } from '../../../core/checks/dependency-holds.ts';

type Announce = Extract<MirrorEffect, { kind: 'announce' }>;

/**
 * Returns the last announcement that the core made for the heartbeats, or null if there was none.
 */
export function announced(state: Pick<MirrorState, 'told'>): Announce | null {
  const { announce } = state.told;
  return announce === '' ? null : (JSON.parse(announce) as Announce);
}

const settled: readonly Phase[] = ['prim', 'second', 'stopped'];

/** Returns true while a script or the engine is at work, for which there are limits of their own. */
export const works = ({ phase }: MirrorState): boolean =>
  !settled.includes(phase) && !['waiting', 'primGate', 'primResting'].includes(phase);

/**
 * Returns true if the mirror has reached the state that a start leads to, or cannot get further by
 * itself. A server without a role must first have received the other server's status, unless that
 * server is silent.
 */
export function rests(state: MirrorState): boolean {
  const { phase, refusal, asked, peer, pendingDown } = state;
  if (pendingDown !== null) return false;
  if (settled.includes(phase)) return true;
  const { setback } = state.ladder;
  const isPaused = waitOf(setback, state.nowMs) !== null;
  if (isPaused && !isLasting(setback)) return false;
  if (phase === 'primResting') return state.hold !== null || (isPaused && state.after === 'start');
  if (phase !== 'waiting' || refusal === null || asked !== null) return false;
  return peer.status !== null || peer.reach === 'silent';
}

/**
 * Returns true if this server is becoming the secondary of an existing primary, and nothing else
 * has been ordered.
 */
export function followsPrimary({ phase, pendingDown, peer }: MirrorState): boolean {
  return phase === 'secondOpening' && pendingDown === null && peer.status?.role === 'primary';
}

/** Returns true if the peer continues to serve, as if nothing had been asked of it. */
export function serves({ peer }: MirrorState): boolean {
  return peer.status?.role === 'primary' && peer.status.readiness === 'Ready';
}

/** Returns whether clients are to be sent to this server. A restart of the application does not change that. */
export function followRole(state: MirrorState): FollowRole {
  if (state.phase === 'primResting') return 'none';
  const stays = isPrimary(state) || (isPrimaryYet(state) && state.after === 'restart');
  if (!stays || state.durable.record?.primary !== state.config.me) return 'none';
  return state.lapsed ? 'unsure' : 'primary';
}

/** Writes what the core says into the event journal, with its error code if it has one. */
export function say(
  report: Extract<MirrorEffect, { kind: 'record' }>,
  ports: Pick<MirrorPorts, 'record'>,
): void {
  ports.record(report.record === 'arbiter' ? 'view' : report.record, ...journalFields(report));
}

/** Returns the part of the status that modules of all modes have. */
export function summaryOf(
  { name, service, signature }: ModuleConfig,
  state: MirrorState,
  why: readonly Why[],
  resources: ModuleStatus['resources'],
): Omit<ModuleStatus, 'replica' | 'pair'> {
  return {
    name,
    mode: service.mode,
    ...shownOf(state),
    ...whyFields(why),
    ...triesStatus(
      service,
      loopCount(state),
      state.phase === 'stopped' ? null : state.ladder.setback,
    ),
    signature,
    resources,
    farm: null,
  };
}

export function statusOf(
  state: MirrorState,
  arbiterText: string,
  vip: MirrorAddress | null,
  registerFault: string | null = null,
): AutomaticStatus {
  const { config, durable, peer, phase } = state;
  const name = (node: number): string => config.names[node] ?? `node ${node}`;
  const { record } = durable;
  const rule = announced(state)?.lease ?? 'off';
  const { defaultPrim } = config;
  return {
    role: isPrimaryYet(state) ? 'primary' : isSecondaryYet(state) ? 'secondary' : 'none',
    phase,
    record:
      record === null
        ? null
        : {
            incarnation: record.incarnation,
            epoch: record.epoch,
            primary: name(record.primary),
            inSync: record.inSync.map(name),
          },
    promised: durable.promised,
    copy: state.copy,
    arbiter: { text: arbiterText, ...arbiterState(state, registerFault) },
    lease: { rule, held: rule !== 'off' && !state.lapsed },
    peer: {
      node: name(config.peer),
      reach: peer.reach,
      state: peer.status?.state ?? null,
      readiness: peer.status?.readiness ?? null,
    },
    failover: durable.failover,
    defaultPrim: typeof defaultPrim === 'string' ? defaultPrim : name(defaultPrim.node),
    home: durable.home === null ? null : name(durable.home),
    vip: vip?.status() ?? null,
  };
}

function arbiterState(
  state: MirrorState,
  fault: string | null,
): Pick<AutomaticStatus['arbiter'], 'state' | 'why'> {
  const { arbiterBad, arbiterWhy, arbiterId, asked } = state;
  if (arbiterBad !== null) return { state: 'bad', why: sentenceOf(arbiterBad) };
  if (arbiterWhy !== null) return { state: 'silent', why: arbiterWhy };
  if (fault !== null) return { state: 'bad', why: fault };
  const isAsked = arbiterId > 1 || (arbiterId === 1 && asked === null);
  return { state: isAsked ? 'ok' : 'unknown', why: '' };
}

/**
 * Raises the alerts that an operator must see before a further failure, although the service is
 * still running.
 */
export function tellAlerts(
  name: string,
  state: MirrorState,
  isStopped: boolean,
  alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void,
): void {
  const { arbiterBad, arbiterWhy } = state;
  const why = isStopped ? null : (arbiterBad ?? arbiterWhy);
  const text = `${name}: the arbiter cannot be used, so a failure would not be survived: ${sentenceOf(why ?? '')}`;
  alert(alertId('arbiter', { module: name }), why !== null, 'critical', text);
  const link = linkWhy(state);
  alert(
    alertId('link', { module: name }),
    // A dead switch port, a lost BGP session, a failed offer and a full disk have alerts of their own.
    link !== null && !hasOnlyDeadPorts(state.links) && !lacksNoDevice(state.links),
    'critical',
    `${name}: ${sentenceOf(link ?? '')}`,
  );
  // It is normal that a mirror on which this one depends runs on the other server, or is moving.
  const hold = [dependencyLabel, afterLabel].includes(labelOf(state.hold ?? ''))
    ? null
    : holdWhy(state);
  alert(
    alertId('unfit', { module: name }),
    hold !== null,
    'warning',
    `${name}: ${sentenceOf(hold ?? '')}`,
  );
  const namesake = isStopped ? null : namesakeOf(state);
  alert(
    alertId('namesake', { module: name }),
    namesake !== null,
    'critical',
    `${name}: ${sentenceOf(namesake ?? '')}`,
  );
}
