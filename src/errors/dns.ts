/** Problems of `<dns>` in userconfig.xml, and of the updates that it leads to. */
export const dnsErrors = {
  'HF-CONFIG-240': {
    sentence: '{attribute}="{value}" of <{element}> is not a name that DNS allows here',
    hint: 'Write a name such as db.example.com, of at most 243 characters. Write letters other than a to z in the xn-- form.',
  },
  'HF-CONFIG-241': {
    sentence: 'the name "{name}" is not in the zone "{zone}"',
    hint: 'Write the full name, which ends with the zone, or only its first part, without a dot.',
  },
  'HF-CONFIG-242': {
    sentence: '"{node}" is not a server of this mirror',
    hint: 'Its servers are {allowed}.',
  },
  'HF-CONFIG-243': {
    sentence: 'the name "{name}" has no address for {node}, so clients could not follow it there',
    hint: 'Add <address node="{node}" addr="…"/> with the address at which clients reach that server.',
  },
  'HF-CONFIG-244': {
    sentence:
      'the key file {file} is in the folder of a module, so packages would contain the secret',
    hint: 'Move it elsewhere on each server, for example to /etc/holdfast/dns.key.',
  },
  'HF-CONFIG-245': {
    sentence: '"{value}" in server of <dns> is not the address of a DNS server{cause}',
    hint: 'Write IP addresses, separated by spaces. A takeover must not depend on looking up a name. The port has its own attribute.',
  },
  'HF-DNS-001': {
    sentence: 'the key file {file} cannot be used: {reason}',
    hint: 'Each server of the mirror and the DNS server need the same key file. Copy it from one that has it; `tsig-keygen NAME` creates a new one.',
  },
  'HF-DNS-002': {
    sentence: 'DNS server {server} does not answer: {reason}',
    hint: 'Check that it is running, and that this server can reach its TCP port.',
  },
  'HF-DNS-003': {
    sentence: 'DNS server {server} does not accept the key "{key}": {reason}',
    hint: 'The name, the algorithm and the secret must be the same there, and the clocks may differ by five minutes at most.',
  },
  'HF-DNS-004': {
    sentence: 'the answer of DNS server {server} cannot be trusted: {reason}',
    hint: 'Check that the address is that of the DNS server itself, and that nothing in between changes its answers.',
  },
  'HF-DNS-005': {
    sentence: 'DNS server {server} refuses {what}: {reason}',
    hint: 'It must be a primary server of the zone, and let the key change A and AAAA of each name, and TXT of _holdfast.NAME. Its log has the details.',
  },
  'HF-DNS-006': {
    sentence:
      '{name} stays with {node}, which claimed it under epoch {theirs}; this server has epoch {ours}',
    hint: 'If that server is primary, this is as it should be. If it is not, for example because the mirror was set up anew and its epochs began again, delete the TXT record {record}.',
  },
  'HF-DNS-007': {
    sentence: '{name} belongs to {owner}, and is left alone',
    hint: 'Use another name. If that owner no longer uses it, delete the TXT record {record}.',
  },
  'HF-DNS-008': {
    sentence: 'DNS server {server} finds other records than it has just reported for {names}',
    hint: 'The name must not be an alias (CNAME), and nothing but Holdfast may write TXT records at _holdfast.NAME.',
  },
} as const;
