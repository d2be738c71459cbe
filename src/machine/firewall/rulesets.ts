/** Reads the rules of the firewall that are in force. */
import { readFile } from 'node:fs/promises';
import { answerOf, type NoAnswer } from '../../system/answer.ts';

const looseFile = '/proc/sys/net/netfilter/nf_conntrack_tcp_loose';
/** Without the program, or without support in the kernel, there are no rules of that kind. */
const absent = /not installed|not supported|(?:generation id|initialization failed): Invalid arg/;

/** The current rules of the firewall; empty if there are none of that kind. */
export interface Rulesets {
  readonly nft: string;
  readonly iptables: string;
  readonly ip6tables: string;
  /**
   * The setting nf_conntrack_tcp_loose. With it, a packet from the middle of an unknown connection
   * is `new`, otherwise `invalid`.
   */
  readonly isLoose: boolean;
  /** Why some of the rules could not be read. */
  readonly failure?: string;
}

export async function readRulesets(): Promise<Rulesets> {
  const unread: { failure?: string } = {};
  const output = (program: string, args: readonly string[]): Promise<string> =>
    answerOf(program, args, { maxBuffer: 64 << 20, env: { ...process.env, LC_ALL: 'C' } }).catch(
      ({ reason, message }: NoAnswer) => {
        if (!absent.test(reason)) unread.failure ??= message;
        return '';
      },
    );
  const [nft, iptables, ip6tables, loose] = await Promise.all([
    // Leaves out the members of sets, because a list of blocked addresses may have a million.
    output('nft', ['-j', '-t', 'list', 'ruleset']),
    output('iptables-save', []),
    output('ip6tables-save', []),
    readFile(looseFile, 'utf8').catch(() => '1'),
  ]);
  return { nft, iptables, ip6tables, isLoose: loose.trim() !== '0', ...unread };
}
