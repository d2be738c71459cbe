/** Inspects what would keep clients from routed addresses although the BGP sessions work. */
import { hostSystemd, whyNoSystemd } from '../../checkers/systemctl.ts';
import { nearest, type OwnAddress } from '../../config/reach.ts';
import { messageOf } from '../../errors.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { readUnits, type Unit } from '../../system/units.ts';
import { daemons } from '../route/daemon-config.ts';

async function daemonUnits(): Promise<Unit[]> {
  if (whyNoSystemd(hostSystemd) !== null) return [];
  return readUnits(daemons, { properties: ['ActiveState', 'UnitFileState'] });
}

export async function inspectRoutes(
  addrs: readonly string[],
  own: readonly OwnAddress[],
  read = daemonUnits,
) {
  const others = own.filter(({ addr }) => !addrs.includes(addr));
  const reasons: Reason[] = addrs
    .filter((addr) => nearest(others, addr) !== null)
    .map((addr) => reason('HF-ROUTE-012', { addr }));
  let isPartial = false;
  try {
    for (const { id: unit, field } of addrs.length > 0 ? await read() : []) {
      if (
        field('ActiveState') === 'active' &&
        /disabled|masked|runtime/.test(field('UnitFileState'))
      )
        reasons.push(reason('HF-ROUTE-015', { unit }));
    }
  } catch (error) {
    reasons.push(reason('HF-ROUTE-016', { reason: messageOf(error) }));
    isPartial = true;
  }
  const findings = reasons.map((one) => ({ reason: one, blocksSwap: false }));
  return { findings, traits: [], isPartial };
}
