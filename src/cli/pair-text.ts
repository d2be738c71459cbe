/** Formats the status of an automatic mirror as text. */
import type { AutomaticStatus } from '../contract/agent.ts';

type Row = readonly [string, string];

const arbiterStates: Readonly<Record<AutomaticStatus['arbiter']['state'], string>> = {
  ok: 'answers',
  silent: 'DOES NOT ANSWER',
  bad: 'CANNOT BE USED',
  unknown: 'not asked yet',
};

/** Describes the state of a copy. */
export const copyWords: Readonly<Record<AutomaticStatus['copy'], string>> = {
  none: 'there is none yet',
  inSync: 'whole',
  stale: 'outdated',
  inconsistent: 'being resynchronised',
  failed: 'FAILED: the disk did not accept a change',
};

/** Returns one row each for the arbiter, the register, the other server and so on. */
export function pairRows(pair: AutomaticStatus): readonly Row[] {
  const { arbiter, peer, vip } = pair;
  const because = arbiter.why === '' ? '' : `: ${arbiter.why}`;
  return [
    ['arbiter', `${arbiter.text}, ${arbiterStates[arbiter.state]}${because}`],
    ['register', recordText(pair)],
    ...(pair.copy === 'inSync' ? [] : [['own copy', copyWords[pair.copy]] as const]),
    ['other server', `${peer.node} ${peerText(peer)}`],
    ...(vip === null ? [] : [['address', vipText(vip)] as const]),
    ...(pair.lease.rule === 'off' ? [] : [['lease', leaseText(pair)] as const]),
    ...(pair.failover
      ? []
      : [['failover', 'off: this server does not take over automatically'] as const]),
    ...(pair.defaultPrim === 'alone' ? [] : [['default primary', defaultText(pair)] as const]),
  ];
}

function recordText({ record, arbiter }: AutomaticStatus): string {
  if (record === null && arbiter.state === 'unknown') return 'not read yet';
  if (record === null) return 'empty: no server has been primary yet';
  const { epoch, primary, inSync } = record;
  return `epoch ${epoch}, primary ${primary}, up to date: ${inSync.join(' and ')}`;
}

function peerText({ reach, state, readiness }: AutomaticStatus['peer']): string {
  const heard = {
    silent: 'silent',
    heard: 'heard, but does not hear this server',
    both: 'heard',
    unknown: 'not heard yet',
  }[reach];
  return state === null ? heard : `${state} (${readiness ?? 'NotReady'}), ${heard}`;
}

function vipText(vip: NonNullable<AutomaticStatus['vip']>): string {
  const where = vip.device === null ? '' : ` on ${vip.device}`;
  const hook = vip.hook === null ? '' : ` (${vip.hook})`;
  return `${vip.addrs.join(' ')} ${vip.open ? 'open' : 'closed'}${where}${hook}`;
}

function leaseText({ lease, peer }: AutomaticStatus): string {
  const by = lease.rule === 'own' ? 'while this agent lives' : `while ${peer.node} consents`;
  return lease.held ? `runs ${by}` : `EXPIRED: the virtual IP is silent (${by})`;
}

function defaultText({ defaultPrim, home }: AutomaticStatus): string {
  return defaultPrim === 'lastprim' ? `lastprim, now ${home ?? 'nobody'}` : defaultPrim;
}
