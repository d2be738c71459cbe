/** Predicts with which error a server would refuse an order, as far as the known states allow it. */
import { swapRefusal } from '../../agent/policy/swap.ts';
import { HoldfastError } from '../../errors.ts';
import type { AutomaticStatus } from '../../contract/agent.ts';
import { mirrorVerbs, type PreviewVerb, type Situation } from './situation.ts';
import { reason, type Why, wrongState } from '../../messages/reason.ts';
import { errorOf } from '../../messages/explain.ts';

const forMirrors: readonly PreviewVerb[] = mirrorVerbs;
const forAutomatic: readonly PreviewVerb[] = [
  'start',
  'stopstart',
  'swap',
  'swap nosync',
  'failover on',
  'failover off',
];

/** Returns the error that the order would receive now, or null if nothing speaks against it. */
export function refusalOf(verb: PreviewVerb, situation: Situation): HoldfastError | null {
  if (verb === 'swap force') return stateRefusal('swap', situation);
  const isSwap = verb === 'swap' || verb === 'swap nosync';
  return stateRefusal(verb, situation) ?? (isSwap ? swapRefusal(situation.module) : null);
}

function stateRefusal(verb: PreviewVerb, situation: Situation): HoldfastError | null {
  const { module } = situation;
  const { name, mode, state, readiness, signature, pair } = module;
  const values = { module: name, verb };
  if (verb === 'uninstall') {
    const isStopped = state === 'STOP' && readiness === 'NotReady';
    return isStopped ? null : new HoldfastError('HF-AGENT-029', values);
  }
  if (signature === '') return new HoldfastError('HF-AGENT-004', values);
  if (module.float !== undefined && verb.startsWith('swap')) {
    const hasOther = situation.others.some(
      (other) => other.isAnswering && other.module?.readiness === 'Ready',
    );
    return module.float.role !== 'unfit' && hasOther
      ? null
      : new HoldfastError('HF-FLOATING-011', values);
  }
  if (forMirrors.includes(verb) && mode !== 'mirror') {
    const [word = verb] = verb.startsWith('swap') ? [verb] : verb.split(' ');
    return new HoldfastError('HF-MIRROR-004', { module: name, verb: word });
  }
  if (verb === 'drain' || verb === 'undrain') return farmRefusal(situation);
  if (mode !== 'mirror') {
    const isRunning = state === 'UP';
    return verb === 'restart' && !isRunning ? impossible(verb, situation) : null;
  }
  return pair === null ? manualRefusal(verb, situation) : automaticRefusal(verb, situation, pair);
}

function impossible(verb: string, { module }: Situation): HoldfastError {
  const { name, state, readiness } = module;
  const values = { module: name, state: `${state} (${readiness})`, verb };
  return new HoldfastError('HF-AGENT-005', values);
}

function farmRefusal({ module: { name, mode, state, farm } }: Situation): HoldfastError | null {
  if (mode !== 'farm') return new HoldfastError('HF-AGENT-007', { module: name });
  if (farm !== null) return null;
  const values = { module: name, state, verb: 'drain or power' };
  return new HoldfastError('HF-AGENT-005', values);
}

function manualRefusal(verb: PreviewVerb, situation: Situation): HoldfastError | null {
  const { module, others } = situation;
  const { name, state, readiness, replica } = module;
  const isPaused = state !== 'STOP' && readiness === 'NotReady' && module.loopCount > 0;
  if (verb === 'start' && (isPaused || module.failure !== undefined)) return null;
  if (forAutomatic.includes(verb))
    return new HoldfastError('HF-MIRROR-005', { module: name, verb });
  if (verb.startsWith('checker') && replica?.behind) {
    return new HoldfastError('HF-AGENT-045', { module: name });
  }
  const isServing = state === 'PRIM' || state === 'ALONE';
  if (verb === 'verify') {
    const isWith = isServing && replica?.peerState === 'connected';
    return isWith ? null : new HoldfastError('HF-MIRROR-011', { module: name, state });
  }
  if (verb === 'restart') {
    return isServing || state === 'SECOND' ? null : impossible(verb, situation);
  }
  if (!verb.startsWith('prim') && !verb.startsWith('second')) return null;
  const role = verb.startsWith('prim') ? 'prim' : 'second';
  if (state !== 'STOP') {
    if (replica?.role === role && role === 'prim' && state === 'WAIT') {
      return new HoldfastError('HF-MIRROR-008', { module: name, node: replica.peer });
    }
    if (replica?.role === role && (role === 'prim' || verb === 'second')) return null;
    const values = { module: name, state: `${state} (${readiness})`, verb };
    return new HoldfastError('HF-MIRROR-006', values);
  }
  // A mirror has one secondary, but any number of distant copies, which look the same from here.
  const taken = role === 'prim' ? ['PRIM', 'ALONE'] : others.length === 1 ? ['SECOND'] : [];
  const clash = others.find(
    (other) => other.isAnswering && taken.includes(other.module?.state ?? ''),
  );
  if (clash === undefined) return null;
  const values = { module: name, state: clash.module?.state ?? '', node: clash.node, verb: role };
  return new HoldfastError('HF-MIRROR-007', values);
}

/** Phases in which an automatic mirror carries out `restart` and `swap`. */
const running = ['prim', 'primGate', 'primResting', 'second'];

function automaticRefusal(
  verb: PreviewVerb,
  situation: Situation,
  pair: AutomaticStatus,
): HoldfastError | null {
  const { module, node } = situation;
  const { name, state, readiness } = module;
  const { peer, record, phase, copy } = pair;
  const isPrimary = state === 'PRIM' || state === 'ALONE';
  const not = (why: Why | null): HoldfastError | null =>
    why === null ? null : errorOf(reason('orderRefused', { verb, reason: why }), name);
  const itself = errorOf(wrongState(verb, module), name);
  switch (verb) {
    case 'restart':
      return running.includes(phase) ? null : not(reason('notRunning'));
    case 'swap':
    case 'swap nosync':
      if (!running.includes(phase)) return impossible(verb, situation);
      if (peer.reach !== 'both' || peer.state === null)
        return not(reason('peerUnreachable', { node: peer.node }));
      if (!isPrimary) return not(readiness === 'Ready' ? null : copyOf(node));
      if (peer.state !== 'SECOND')
        return not(reason('peerState', { node: peer.node, state: peer.state }));
      if (record?.inSync.includes(peer.node) !== true) return not(copyOf(peer.node));
      return not(withoutArbiter(pair));
    case 'prim':
    case 'prim force':
      if (isPrimary) return null;
      if (state === 'SECOND' && readiness !== 'NotReady') return itself;
      if (peer.reach !== 'silent' && (peer.state === 'PRIM' || peer.state === 'ALONE')) {
        return errorOf(reason('primaryExists', { node: peer.node, state: peer.state }), name);
      }
      if (verb === 'prim force' || record === null) return null;
      if (!record.inSync.includes(node)) {
        return errorOf(reason('awaitsDataOrForce', { node: peer.node, epoch: record.epoch }), name);
      }
      if (copy === 'inSync') return null;
      return errorOf(reason('copyUnfit', { copy }), name);
    case 'second':
      return isPrimary ? itself : null;
    case 'second fullsync':
    case 'second discard':
      return isPrimary || state === 'SECOND' ? itself : null;
    case 'verify':
      if (state === 'PRIM' || (isPrimary && module.replica?.peerState === 'connected')) return null;
      return new HoldfastError('HF-MIRROR-011', { module: name, state });
    default:
      return null;
  }
}

const copyOf = (node: string): Why => reason('peerOutdated', { node });

function withoutArbiter({ arbiter: { state, why } }: AutomaticStatus): Why | null {
  return state === 'silent' || state === 'bad' ? reason('arbiterUnusable', { reason: why }) : null;
}
