/**
 * Evaluates a table of iptables, as printed by `iptables-save` and `ip6tables-save`, for a single
 * packet.
 */
import {
  type Answer,
  bitsOf,
  type Chain,
  flagsOf,
  isSentFrom,
  isSentTo,
  type Rule,
  type Stray,
  type Verdict,
} from './firewall.ts';

export function readIptables(
  text: string,
  stray: Stray,
  table = 'filter',
): ReadonlyMap<string, Chain> {
  const chains = new Map<string, { policy: Chain['policy']; rules: Rule[] }>();
  let isWanted = false;
  for (const line of text.split('\n')) {
    if (line.startsWith('*')) isWanted = line === `*${table}`;
    if (!isWanted) continue;
    const [, name, policy] = /^:(\S+) (\S+)/.exec(line) ?? [];
    if (name !== undefined) {
      chains.set(name, { policy: policy === 'DROP' ? 'drop' : 'accept', rules: [] });
    }
    const [, chain, rest] = /^-A (\S+) ?(.*)/.exec(line) ?? [];
    if (chain !== undefined) chains.get(chain)?.rules.push(readRule(rest ?? '', stray));
  }
  return chains;
}

function readRule(text: string, stray: Stray): Rule {
  const words = text.match(/"(?:[^"\\]|\\.)*"|\S+/g) ?? [];
  const answers: Answer[] = [];
  for (let at = 0; at < words.length; at++) {
    const isNot = words[at] === '!';
    if (isNot) at++;
    const option = words[at] ?? '';
    if (option === '-j' || option === '-g') {
      const target = words[at + 1] ?? '';
      const verdict = option === '-g' ? { jump: target, isGoto: true } : verdictOf(target);
      return { answers, verdict, translates: ['DNAT', 'REDIRECT', 'NETMAP'].includes(target) };
    }
    const values: string[] = [];
    while (words[at + 1] !== undefined && !/^(!|-.*)$/.test(words[at + 1] ?? '')) {
      at++;
      values.push(words[at] ?? '');
    }
    if (option === '-m' || option === '--comment') continue;
    const answer = answerOf(option, values, stray);
    answers.push(answer === null ? null : answer !== isNot);
  }
  return { answers, verdict: null };
}

function verdictOf(target: string): Verdict | null {
  if (target === 'ACCEPT' || target === 'NFQUEUE') return 'accept';
  if (target === 'DROP' || target === 'REJECT') return 'drop';
  if (target === 'RETURN') return 'return';
  // Targets that are not chains, such as LOG, are treated as chains without rules.
  return { jump: target };
}

function answerOf(option: string, values: readonly string[], stray: Stray): Answer {
  const [first = '', second = ''] = values;
  const list = first.split(',');
  switch (option) {
    case '-p':
      return [...(stray.isUdp ? ['udp', '17'] : ['tcp', '6']), 'all'].includes(first);
    case '-i':
      return first === 'lo' ? false : null;
    case '-d':
      return isSentTo(first, stray);
    case '-s':
      return isSentFrom(first);
    case '--dst-type':
      return list.includes('LOCAL');
    case '--pkt-type':
      return first === 'unicast';
    case '-f':
    case '--helper':
      return false;
    case '--state':
    case '--ctstate':
      if (list.includes(stray.state.toUpperCase())) return true;
      return list.includes('DNAT') && stray.mayBeTranslated === true ? null : false;
    case '--dport':
    case '--dports':
      return stray.port === null ? null : list.some((range) => isWithin(range, stray.port ?? 0));
    case '--tcp-flags': {
      const mask = bitsOf(list);
      const wanted = bitsOf(second.split(','));
      return mask === null || wanted === null ? null : (flagsOf(stray) & mask) === wanted;
    }
    default:
      return null;
  }
}

function isWithin(range: string, port: number): boolean {
  const [low = 0, high = low] = range.split(':').map(Number);
  return low <= port && port <= high;
}
