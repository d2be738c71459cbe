/** What an order would do. The decision depends only on the states of the servers, and a table of tests covers it. */
import { swapBlocker } from '../../agent/policy/swap.ts';
import type { Preview } from '../../contract/answers/operation.ts';
import { mirrorEffect } from './mirror.ts';
import { refusalOf } from './refusal.ts';
import type { OtherServer, PreviewVerb, Situation } from './situation.ts';
import { byName, confirm, type Effect, list, nothing, silence, waiting } from './words.ts';

/** Returns the consequence and the danger of an order, and the error that it would receive. */
export function preview(verb: PreviewVerb, situation: Situation): Preview {
  const refusal = refusalOf(verb, situation);
  if (refusal !== null) {
    return { ...nothing('The order would be refused.'), refusal: refusal.toRecord() };
  }
  return { ...effectOf(verb, situation), refusal: null };
}

function effectOf(verb: PreviewVerb, situation: Situation): Effect {
  const { node, module } = situation;
  const { name, mode } = module;
  if (verb === 'start' && module.failure !== undefined) {
    return nothing(`${node} forgets the last failure of ${name}, and may start it again at once.`);
  }
  switch (verb) {
    case 'swap force': {
      if (module.float) return floatEffect('swap', situation);
      const blocker = swapBlocker(module);
      if (blocker === undefined) return mirrorEffect('swap', situation);
      return byName(
        `The application moves to the other server, where it may fail or lack data: ${blocker.text}.`,
      );
    }
    case 'uninstall':
      return byName(
        `${name}, its configuration and its history are removed from ${node}.${mode === 'mirror' ? ' The replicated directories remain.' : ''}`,
      );
    case 'checker on':
      return nothing(`The checks of ${name} act again on ${node}.`);
    case 'checker off':
      return confirm(
        `The checks of ${name} lead to no action on ${node} for some time: if the application fails, it is not restarted.`,
      );
    default:
      if (mode === 'mirror') return mirrorEffect(verb, situation);
      if (module.float) return floatEffect(verb, situation);
      return mode === 'farm' ? farmEffect(verb, situation) : lightEffect(verb, situation);
  }
}

function lightEffect(verb: PreviewVerb, situation: Situation): Effect {
  const { node, module } = situation;
  const { name, state } = module;
  if (verb === 'start') {
    return nothing(
      state === 'STOP'
        ? `${name} starts on ${node}.`
        : `${name} is already running on ${node}, so nothing changes.`,
    );
  }
  if (state === 'STOP') {
    return nothing(
      verb === 'stopstart'
        ? `${name} starts on ${node}.`
        : `${name} is already stopped on ${node}.`,
    );
  }
  if (verb === 'restart' || verb === 'stopstart') return confirm(`${waiting(situation)}.`);
  return byName(
    `The users of ${name} on ${node} lose the service until it is started again. No other server takes over a light module.`,
  );
}

/** Returns whether a server takes clients of a farm. */
function takes({ isAnswering, module }: OtherServer): boolean {
  const isServing = module?.state === 'UP' && module.readiness === 'Ready';
  return isAnswering && isServing && module.farm?.draining !== true;
}

function floatEffect(verb: PreviewVerb, situation: Situation): Effect {
  const { node, module, others } = situation;
  const { name, state, float } = module;
  if (state === 'STOP' || verb === 'start') return lightEffect(verb, situation);
  if (verb === 'undrain') return nothing(`${node} can hold the addresses of ${name} again.`);
  const moves = (to: string): Effect =>
    confirm(`The addresses of ${name} move to ${to}. Open connections end.`);
  if (float?.role !== 'holder') {
    if (verb.startsWith('swap')) return moves(node);
    return confirm(`No address moves, but ${node} cannot take over ${name} in the meantime.`);
  }
  const standbys = others.filter(takes);
  if (standbys.length > 0) return moves(standbys.map((one) => one.node).join(' or '));
  const silent = others.filter(({ isAnswering }) => !isAnswering);
  return lastServer(situation, silent, 'its users lose the service');
}

function farmEffect(verb: PreviewVerb, situation: Situation): Effect {
  const { node, module, others } = situation;
  const { name, state, readiness, farm } = module;
  const takers = others.filter(takes).map((other) => other.node);
  const silent = others.filter(({ isAnswering }) => !isAnswering);
  if (state === 'STOP') {
    return nothing(
      verb === 'start' || verb === 'stopstart'
        ? `${name} starts on ${node}, which then receives its share of the clients.`
        : `${name} is already stopped on ${node}.`,
    );
  }
  switch (verb) {
    case 'start':
      return nothing(`${name} is already running on ${node}, so nothing changes.`);
    case 'undrain':
      return nothing(`${node} receives its share of the clients again.`);
    case 'drain':
      if (farm?.draining === true) return nothing(`${node} is already being drained.`);
      if (takers.length === 0) return lastServer(situation, silent, 'new clients get no answer');
      return confirm(
        `New clients go to ${list(takers)}. Open connections may end in their own time.`,
      );
    case 'restart':
    case 'stopstart':
      if (takers.length === 0) {
        return confirm(`${waiting(situation)}, because no other server is known to serve ${name}.`);
      }
      return confirm(
        `The clients of ${node} go to ${list(takers)} until the application has started again. Their open connections end.`,
      );
    default:
      if (takers.length === 0) return lastServer(situation, silent, 'its users lose the service');
      if (readiness !== 'Ready') {
        return confirm(`${node} does not serve now. The clients stay with ${list(takers)}.`);
      }
      return confirm(`The clients of ${node} go to ${list(takers)}. Their open connections end.`);
  }
}

function lastServer(
  { module: { name, readiness } }: Situation,
  silent: readonly OtherServer[],
  loss: string,
): Effect {
  if (silent.length > 0) {
    return byName(
      `${silence(silent)}, and no other server is known to serve ${name}. If none does, ${loss}.`,
    );
  }
  if (readiness !== 'Ready')
    return confirm(`No server serves ${name} now, and this does not help.`);
  return byName(`This is the last server that runs ${name}: ${loss}.`);
}
