/** Errors in the `<vip>` of userconfig.xml: virtual IPs and load balancing. */
export const vipErrors = {
  'HF-CONFIG-080': {
    sentence: 'virtual IP {addr} is defined twice, first on line {first}',
    hint: 'Remove one of them.',
  },
  'HF-CONFIG-081': {
    sentence: 'virtual IP {addr} is the address of node "{node}"',
    hint: 'A virtual IP must not belong to any server. Use a free address from the same network.',
  },
  'HF-CONFIG-082': {
    sentence: 'netmask="{value}" is not a netmask or prefix length for {addr}',
    hint: 'Write a prefix length or, for IPv4, a netmask such as 255.255.255.0.',
  },
  'HF-CONFIG-083': {
    sentence: 'virtual IP {addr} is the {what} address of its network {addr}/{prefix}',
    hint: 'Use another address, or correct netmask.',
  },
  'HF-CONFIG-084': {
    sentence:
      'where="one_side_alias" of {addr} is not possible in a farm, because every server has the address',
    hint: 'Write where="alias", or omit it.',
  },
  'HF-CONFIG-085': {
    sentence: '<real_interface> is for mirrors; a farm needs <virtual_interface>',
    hint: 'Write <virtual_interface type="vmac_invisible"> instead.',
  },
  'HF-CONFIG-086': {
    sentence: 'addr="{value}" of <virtual_interface>: {reason}',
    hint: 'Omit it to use 5a:fe: followed by the virtual IP in hexadecimal.',
  },
  'HF-CONFIG-087': {
    sentence: '<virtual_interface type="vmac_directed"> cannot have addr',
    hint: 'Remove it: each server answers with its own MAC address.',
  },
  'HF-CONFIG-089': {
    sentence: 'the module has more than {limit} {what}',
    hint: 'Split the module into several ones. Virtual IPs, groups and rules are limited for each network device, so such modules need different devices.',
  },
  'HF-CONFIG-090': {
    sentence: 'cluster.xml has no node "{name}"{suggestion}',
    hint: 'Nodes in cluster.xml: {allowed}.',
  },
  'HF-CONFIG-091': {
    sentence: 'all powers of group "{name}" are 0, so no server would answer',
    hint: 'Give at least one server a power of 1 or more.',
  },
  'HF-CONFIG-092': {
    sentence: 'virtual_addr="{value}" of <rule> is not a virtual IP of this module',
    hint: 'Use a virtual IP of this module ({allowed}), or * for all of them.',
  },
  'HF-CONFIG-093': {
    sentence: 'port="{value}" of <rule>: {reason}',
    hint: 'Write a port from 1 to 65535, a range such as 8000-8099, or *.',
  },
  'HF-CONFIG-094': {
    sentence: 'port="{value}" of <rule proto="{proto}">: {proto} has no ports',
    hint: 'Omit port.',
  },
  'HF-CONFIG-095': {
    sentence: '<rule proto="arp"> needs a virtual IP with type="vmac_directed"',
    hint: 'Remove the rule. With vmac_invisible, every server answers with the MAC address of the farm.',
  },
  'HF-CONFIG-096': {
    sentence: 'filter="{filter}" cannot be used with proto="{proto}": {reason}',
    hint: 'Write filter="on_addr".',
  },
  'HF-CONFIG-097': {
    sentence:
      'filter="on_ipid" cannot be used with the IPv6 virtual IP {addr}, because IPv6 packets have no identification field',
    hint: 'Name an IPv4 address in virtual_addr, or write filter="on_port".',
  },
  'HF-CONFIG-098': {
    sentence: 'this rule overlaps the one on line {other}, but divides the clients differently',
    hint: 'Use different ports or virtual IPs in the two rules, or put both into one group with the same filter.',
  },
  'HF-CONFIG-099': {
    sentence:
      'virtual IP {addr} with type="vmac_directed" has no rule proto="arp", so the first <group> determines which server answers ARP requests for it',
    hint: 'Add <rule virtual_addr="{addr}" proto="arp" filter="on_addr"/> to the group that balances its clients.',
  },
  'HF-CONFIG-100': {
    sentence: 'no rule balances virtual IP {addr}, so every server drops its traffic',
    hint: 'Add a <rule> for it to a <group>.',
  },
  'HF-CONFIG-101': {
    sentence: '<{element}> cannot be used in mode="light", which has no other servers',
    hint: 'Remove it, or write mode="farm".',
  },
  'HF-CONFIG-239': {
    sentence: 'hook of <interface> has no effect in a light module',
    hint: 'Only farms and mirrors have a packet filter. Remove the attribute.',
  },
  'HF-CONFIG-102': {
    sentence: '<vip> in mode="farm" has no <virtual_interface>',
    hint: 'Add <interface_list> with <virtual_interface> and its <virtual_addr>, or remove <vip>.',
  },
  'HF-CONFIG-103': {
    sentence: 'device "{name}" is described twice, first on line {first}',
    hint: 'Put virtual interfaces of different types on different devices, or merge the two descriptions.',
  },
  'HF-CONFIG-104': {
    sentence: 'modules {names} have {count} {what}, but the filter of {place} holds only {limit}',
    hint: 'Remove some of them, or move a module to another device with <interface name="…">. A mirror counts as one group and three rules.',
  },
  'HF-CONFIG-105': {
    sentence:
      '<loadbalancing_list> cannot be used in mode="mirror", because the primary server answers all clients',
    hint: 'Remove it, or write mode="farm".',
  },
  'HF-CONFIG-106': {
    sentence: '<virtual_interface> is for farms; mode="{mode}" needs <real_interface>',
    hint: 'Write <real_interface> instead. The server that has the address answers with its own MAC address.',
  },
  'HF-CONFIG-107': {
    sentence:
      'where="alias" of {addr} is not possible in a mirror, because only the primary server has the address',
    hint: 'Write where="one_side_alias", or omit it.',
  },
  'HF-CONFIG-108': {
    sentence: '<vip> in mode="{mode}" has no <real_interface>',
    hint: 'Add <interface_list> with <real_interface> and its <virtual_addr>, or remove <vip>.',
  },
  'HF-CONFIG-109': {
    sentence:
      '<interface name="{value}"> names several devices, but an address moves between them only in mode="light", not in mode="{mode}"',
    hint: 'Combine the network cards into a bond in active-backup mode, and write the name of the bond.',
  },
} as const;
