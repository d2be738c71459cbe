/** What an order would do to a mirror. */
import type { AutomaticStatus, ReplicaStatus } from '../../contract/agent.ts';
import type { PreviewVerb, Situation } from './situation.ts';
import { about, byName, confirm, type Effect, nothing, waiting } from './words.ts';

/** The other server of the mirror, as far as this one can tell. */
interface Peer {
  readonly node: string;
  readonly isSilent: boolean;
  readonly isServing: boolean;
  /** True if it might take over, but does not answer. */
  readonly isUnclear: boolean;
  /** Why it would not take over if this server stopped, or null if it would. */
  readonly obstacle: string | null;
}

export function mirrorEffect(verb: PreviewVerb, situation: Situation): Effect {
  const { module, node } = situation;
  const { name, state, pair, replica } = module;
  const peer = pair === null ? manualPeer(situation, replica) : automaticPeer(situation, pair);
  const isPrimary = state === 'PRIM' || state === 'ALONE';
  switch (verb) {
    case 'start':
      return state === 'STOP'
        ? nothing(`${node} joins the mirror, and the two servers decide which one serves.`)
        : nothing(`${name} is already running on ${node}, so nothing changes.`);
    case 'stop':
    case 'forcestop':
      if (state === 'STOP') return nothing(`${name} is already stopped on ${node}.`);
      return isPrimary ? stopPrimary(situation, peer) : stopSecondary(situation, peer);
    case 'stopstart':
      if (state === 'STOP') return nothing(`${name} starts on ${node}.`);
      return isPrimary ? stopPrimary(situation, peer, true) : stopSecondary(situation, peer);
    case 'restart':
      return isPrimary
        ? confirm(`${waiting(situation)}. The application stays on ${node}.`)
        : confirm(`Only the scripts of the secondary run again. ${served(peer)}`);
    case 'swap':
    case 'swap nosync':
      return swap(situation, peer, isPrimary, verb === 'swap');
    case 'prim':
    case 'prim force':
      if (isPrimary && (pair !== null || replica?.peerState === 'connected')) {
        return nothing(`${node} is already the primary, so nothing changes.`);
      }
      return verb === 'prim' ? prim(situation, peer) : force(situation, peer);
    case 'second':
      return state === 'SECOND'
        ? nothing(`${node} is already the secondary, so nothing changes.`)
        : confirm(`${node} becomes the secondary, and its copy is changed to match the primary.`);
    case 'second fullsync':
      return byName(
        `The copy on ${node} is replaced with that of ${peer.node}. Files that only ${node} has are moved to its quarantine.${unsure(peer)}`,
      );
    case 'second discard':
      return byName(
        `Changes that only ${node} has are rolled back, and its files are kept in its quarantine.${unsure(peer)}`,
      );
    case 'failover on':
      return nothing(failoverOn(situation, peer));
    case 'failover off':
      return confirm(
        `If ${peer.node} fails as the primary, ${node} does not take over: users then lose the service until somebody makes a server primary.`,
      );
    default:
      return nothing('Both copies are compared while the application is running. Nothing changes.');
  }
}

function automaticPeer({ node, others }: Situation, pair: AutomaticStatus): Peer {
  const { node: name, reach, state } = pair.peer;
  const isSilent = reach === 'silent' || reach === 'unknown' || state === null;
  const isBehind = pair.record?.inSync.includes(name) === false;
  const there = others.find((other) => other.node === name)?.module?.mirror;
  return {
    node: name,
    isSilent,
    isServing: !isSilent && (state === 'PRIM' || state === 'ALONE'),
    isUnclear: isSilent && !isBehind,
    obstacle: obstacleOf(node, pair, there?.failover ?? pair.failover),
  };
}

function obstacleOf(
  node: string,
  { peer, record }: AutomaticStatus,
  mayTakeOver: boolean,
): string | null {
  const isOld = `the copy on ${peer.node} is not up to date`;
  if (record?.inSync.includes(peer.node) === false) return isOld;
  if (peer.reach === 'silent' || peer.state === null) return `${peer.node} does not answer`;
  if (peer.state !== 'SECOND') return `${peer.node} is not running as the secondary`;
  if (record === null || peer.readiness !== 'Ready') return isOld;
  if (peer.reach !== 'both') return `${peer.node} does not hear ${node}`;
  return mayTakeOver ? null : `failover is off on ${peer.node}`;
}

function manualPeer({ others }: Situation, replica: ReplicaStatus | null): Peer {
  const there = others.find(({ node }) => node === replica?.peer) ?? others[0];
  const state = there?.module?.state;
  return {
    node: replica?.peer ?? there?.node ?? 'the other server',
    isSilent: there?.isAnswering !== true,
    isServing: there?.isAnswering === true && (state === 'PRIM' || state === 'ALONE'),
    isUnclear: false,
    obstacle: 'no server of a manual mirror takes over by itself',
  };
}

function stopPrimary(situation: Situation, peer: Peer, isAgain = false): Effect {
  const { name } = situation.module;
  if (peer.obstacle === null) {
    return confirm(
      `${waiting(situation)}, while ${peer.node} takes over. No acknowledged write is lost.`,
    );
  }
  if (isAgain)
    return confirm(`${waiting(situation)}. No other server takes over: ${peer.obstacle}.`);
  if (peer.isUnclear) {
    return byName(
      `${peer.node} does not answer, so it is unknown whether it can take over. If it cannot, the users of ${name} lose the service.`,
    );
  }
  return byName(`The users of ${name} lose the service, because ${peer.obstacle}.`);
}

function stopSecondary({ node, module }: Situation, peer: Peer): Effect {
  if (module.state !== 'SECOND') {
    return confirm(`${module.name} serves nobody on ${node} now. ${served(peer)}`);
  }
  if (!peer.isServing) {
    return byName(
      `${peer.node} is not known to serve. While ${module.name} is stopped on ${node}, no server can take over.`,
    );
  }
  if (module.pair === null) {
    return byName(
      `Synchronous writes on ${peer.node} wait until ${node} is back, or until somebody lets ${peer.node} continue alone.`,
    );
  }
  return confirm(
    `Users notice nothing, because ${peer.node} serves. If ${peer.node} fails before ${node} is started again, they lose the service.`,
  );
}

function swap(situation: Situation, peer: Peer, isPrimary: boolean, sync: boolean): Effect {
  const [from, to] = isPrimary ? [situation.node, peer.node] : [peer.node, situation.node];
  const moved = `The application moves to ${to}. ${waiting(situation)}, and no acknowledged write is lost.`;
  if (sync) return confirm(moved);
  return confirm(
    `${moved} The copy on ${from} then stays as it is, so no server can take over from ${to} until \`start\` on ${from}.`,
  );
}

function prim({ node, module }: Situation, peer: Peer): Effect {
  if (module.pair === null) {
    const text = `${node} becomes the primary, and the copy on ${peer.node} is changed to match its own.`;
    if (!peer.isSilent) return confirm(text);
    return byName(`${text} ${peer.node} does not answer: make sure that it is not primary.`);
  }
  if (module.pair.record !== null) {
    return nothing(
      `The application starts on ${node}, whose copy is up to date as far as is known.`,
    );
  }
  return confirm(
    `No server has been primary yet. The data on ${node} becomes that of the mirror, and replaces what ${peer.node} has.`,
  );
}

function force({ node }: Situation, peer: Peer): Effect {
  const silence = peer.isSilent ? ` ${peer.node} does not answer, so their amount is unknown.` : '';
  return byName(
    `${node} becomes the primary with the copy that it has. Changes that only ${peer.node} has are discarded.${silence}`,
  );
}

function failoverOn({ node, lostMs }: Situation, peer: Peer): string {
  const time = about(lostMs);
  const wait =
    time === null ? '' : ` Clients then wait ${time}, and until the application has started.`;
  return `If ${peer.node} fails as the primary, ${node} takes over.${wait}`;
}

function served(peer: Peer): string {
  if (peer.isServing) return `Users are served by ${peer.node}.`;
  return peer.isSilent
    ? `${peer.node} does not answer, so it is unknown whether it serves.`
    : `${peer.node} does not serve either.`;
}

const unsure = (peer: Peer): string =>
  peer.isSilent
    ? ` ${peer.node} does not answer, so it is unknown whether its copy is better.`
    : '';
