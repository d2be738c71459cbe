/** Inspects whether a balancer could reach the health port on this server. */
import { isIPv4 } from 'node:net';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { RiskFinding } from '../../contract/protection.ts';
import { reason } from '../../messages/reason.ts';
import type { Link } from '../../native/link.ts';
import { missingRules, readRulesets } from '../network/firewall-check.ts';
import { needsHealthPort } from '../policy/offers.ts';

export async function inspectHealthPort(
  config: ModuleConfig,
  link: Pick<Link, 'addresses'>,
  isStandby: boolean,
  read = readRulesets,
): Promise<readonly RiskFinding[]> {
  if (config.balancer === undefined) return [];
  const { port, addr: bound } = config.balancer;
  const blocksSwap = isStandby && needsHealthPort(config);
  const own = link.addresses();
  const vips = virtualAddrsOf(config);
  const isOne = bound !== null && bound !== '::' && bound !== '0.0.0.0';
  if (isOne && !vips.includes(bound) && own.every(({ addr }) => addr !== bound)) {
    return [{ reason: reason('HF-RISK-160', { addr: bound, port }), blocksSwap }];
  }
  const all = own
    .filter(({ device, addr }) => device !== 'lo' && !vips.includes(addr))
    .map(({ addr }) => addr);
  // Many firewalls leave IPv6 open only because nobody uses it.
  const addrs = isOne ? [bound] : all.some(isIPv4) ? all.filter(isIPv4) : all;
  const rulesets = await read();
  if (rulesets.failure !== undefined) {
    return [{ reason: reason('HF-RISK-059', { reason: rulesets.failure }), blocksSwap: false }];
  }
  const commands = addrs.map((addr) =>
    missingRules([{ addr, ports: [[port, port]] }], rulesets, true).join('; '),
  );
  const [[addr], [command]] = [addrs, commands];
  // Only the balancer knows which address it checks, so one that is open is enough.
  if (addr === undefined || command === undefined || commands.includes('')) return [];
  return [{ reason: reason('HF-RISK-055', { addr, port, command }), blocksSwap }];
}
