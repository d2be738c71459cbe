/** Errors of the area HF-CONFIG: cluster.xml and userconfig.xml. */
export const configErrors = {
  // The file as a whole.
  'HF-CONFIG-001': {
    sentence: 'cannot read {file}: {reason}',
    hint: 'Check that the file exists and that root can read it.',
  },
  'HF-CONFIG-002': {
    sentence: 'the file is larger than {limit}',
    hint: 'A configuration has only a few kilobytes. Check that you named the right file.',
  },
  'HF-CONFIG-003': {
    sentence: 'the file is not UTF-8, and its first line does not declare another encoding',
    hint: 'Save it as UTF-8, for example with `iconv -f latin1 -t utf-8`.',
  },
  'HF-CONFIG-004': {
    sentence: 'the file is empty',
    hint: 'The file must have the root element <{root}>.',
  },
  'HF-CONFIG-005': {
    sentence: 'not well-formed XML: {reason}',
    hint: 'Check this line and the one before it for an unclosed tag, a missing quote, or a bare & or <.',
  },
  'HF-CONFIG-006': {
    sentence: 'a document type declaration with an internal subset is not allowed',
    hint: 'Remove it, or keep only the name of the root element, as in <!DOCTYPE safe>. Use <macro> for text that recurs.',
  },
  'HF-CONFIG-007': {
    sentence: 'elements are nested more than {limit} levels deep',
    hint: 'No configuration needs that; an end tag may be missing.',
  },
  'HF-CONFIG-008': {
    sentence: 'the file has more than {limit} elements and attributes',
    hint: 'No configuration needs that many.',
  },
  'HF-CONFIG-009': {
    sentence: 'the root element is <{found}> instead of <{root}>',
    hint: 'Check that you named the right file. docs/reference describes the format of each file.',
  },
  // The form, as defined by the XSD.
  'HF-CONFIG-010': {
    sentence: 'unknown element <{element}> in <{parent}>{suggestion}',
    hint: 'Elements allowed there: {allowed}.',
  },
  'HF-CONFIG-011': {
    sentence: 'element <{element}> is not allowed here in <{parent}>: {reason}',
    hint: 'Elements allowed there: {allowed}.',
  },
  'HF-CONFIG-012': {
    sentence: 'unknown attribute "{attribute}" of <{element}>{suggestion}',
    hint: 'Attributes of <{element}>: {allowed}.',
  },
  'HF-CONFIG-013': {
    sentence: '<{element}> needs the attribute "{attribute}"',
    hint: 'Write {attribute}="…": {wanted}.',
  },
  'HF-CONFIG-014': {
    sentence: '<{element}> needs {wanted}',
    hint: 'Add it between <{element}> and </{element}>.',
  },
  'HF-CONFIG-015': {
    sentence:
      '{attribute}="{value}" of <{element}>{origin}: the value is not one of {allowed}{suggestion}',
    hint: 'Use one of these values.',
  },
  'HF-CONFIG-016': {
    sentence: '{attribute}="{value}" of <{element}>{origin}: expected {wanted}',
    hint: 'Correct the value.',
  },
  'HF-CONFIG-017': {
    sentence:
      '{attribute}="{value}" of <{element}>{origin}: the unit {unit} is smaller than {own}, the unit of this attribute',
    hint: 'Write the time in {own} or a larger unit.',
  },
  'HF-CONFIG-018': {
    sentence: '{attribute}="{value}" of <{element}>{origin}: the time is longer than 365 days',
    hint: 'Write a shorter time.',
  },
  'HF-CONFIG-019': {
    sentence: 'text is not allowed in <{element}>',
    hint: 'Write values as attributes, and comments as <!-- … -->.',
  },
  'HF-CONFIG-020': {
    sentence: 'the file does not match the schema: {reason}',
    hint: 'Compare it with the reference in docs/reference.',
  },
  'HF-CONFIG-021': {
    sentence: 'unknown macro %{name}%{suggestion}',
    hint: 'Define <macro name="{name}" value="…"/>, or write %% for a percent sign.',
  },
  'HF-CONFIG-022': {
    sentence: 'macro "{name}" is defined twice, first on line {first}',
    hint: 'Remove one of the definitions.',
  },
  'HF-CONFIG-023': {
    sentence: 'macro %{name}% refers to itself, or macros are nested more than {limit} levels deep',
    hint: 'Write the value itself instead.',
  },
  'HF-CONFIG-024': {
    sentence: 'a macro makes this value longer than {limit} characters',
    hint: 'Shorten the macro.',
  },
  'HF-CONFIG-025': {
    sentence: 'the value of macro %{name}% spans more than one line',
    hint: 'Write it on one line.',
  },
  'HF-CONFIG-026': {
    sentence: 'XML namespaces are not supported, but <{element}> uses one',
    hint: 'Remove the prefix or xmlns. Only xsi:noNamespaceSchemaLocation on the root element is allowed.',
  },
  'HF-CONFIG-027': {
    sentence: 'the XML library failed: {reason}',
    hint: 'Please report this error together with the file.',
  },
  'HF-CONFIG-028': {
    sentence: 'there are more than {limit} errors; the others are not shown',
    hint: 'Correct the errors above, and check again.',
  },
  'HF-CONFIG-029': {
    sentence: 'a tag contains {character}, probably copied from a word processor or a web page',
    hint: 'Type this line again in a plain text editor, with straight quotes (") and ordinary spaces.',
  },
  // cluster.xml.
  'HF-CONFIG-030': {
    sentence: '{attribute}="{value}" of <{element}> is not an IP address{cause}',
    hint: 'Write an IPv4 or IPv6 address in its usual form. Only checks accept host names, so that no service depends on name resolution; `getent hosts NAME` prints the address of a host.',
  },
  'HF-CONFIG-031': {
    sentence: '{attribute}="{value}" of <{element}> cannot be used: {reason}',
    hint: 'Write the address of a single server, without a zone.',
  },
  'HF-CONFIG-032': {
    sentence: 'node "{name}" appears twice in lan "{lan}", first on line {first}',
    hint: 'A node has one address on each network. Write a second network as another <lan>.',
  },
  'HF-CONFIG-033': {
    sentence: 'lan "{name}" is defined twice, first on line {first}',
    hint: 'Give each network its own name.',
  },
  'HF-CONFIG-034': {
    sentence: 'address {addr} already belongs to node "{node}" on line {first}',
    hint: 'Each node needs an address of its own on each network.',
  },
  'HF-CONFIG-035': {
    sentence: 'no lan contains all nodes: {missing}',
    hint: 'Add the missing nodes to one <lan>. At least one network must connect all servers.',
  },
  'HF-CONFIG-036': {
    sentence: 'asymmetric cluster: lan "{lan}" contains only node "{node}"',
    hint: 'Add the other nodes that are on this network, or remove the <lan>.',
  },
  'HF-CONFIG-037': {
    sentence: 'lan "{lan}" does not contain {missing}',
    hint: 'Heartbeats of these nodes use only the other networks. If the nodes are on this one, add them.',
  },
  'HF-CONFIG-038': {
    sentence: 'lan "{lan}" and lan "{other}" both have command="on"',
    hint: 'Commands use a single network. Remove command="on" from one of the two.',
  },
  'HF-CONFIG-039': {
    sentence: 'lan "{lan}" has command="on" but does not contain {missing}',
    hint: 'The network for commands must contain all nodes.',
  },
  'HF-CONFIG-040': {
    sentence: 'the cluster has more than {limit} nodes',
    hint: 'Split it into several clusters.',
  },
  'HF-CONFIG-041': {
    sentence: 'the cluster has more than {limit} lans',
    hint: 'Two or three networks are enough.',
  },
  'HF-CONFIG-042': {
    sentence: 'pulse="{value}" is not between 10ms and 10s',
    hint: 'The default is 50ms; `holdfast timing` shows the resulting deadlines.',
  },
  'HF-CONFIG-043': {
    sentence: 'slost_count="{value}" is not between 2 and 1000',
    hint: 'A single lost packet must not make a node suspect. The default is 4.',
  },
  'HF-CONFIG-044': {
    sentence: 'lease {lease} ms is not shorter than pulse × slost_count = {suspect} ms',
    hint: 'A virtual IP must be silent before another server answers for it. Omit lease to use ¾ of that time.',
  },
  'HF-CONFIG-045': {
    sentence: 'lease {lease} ms is shorter than 1.5 × pulse = {least} ms',
    hint: 'Each heartbeat renews the lease, and a single late one must not silence the server.',
  },
  'HF-CONFIG-046': {
    sentence: 'agent_deadline="{value}" is not between 500ms and 10m',
    hint: 'The default is 5s.',
  },
  'HF-CONFIG-047': {
    sentence: '{attribute}="{value}" of node "{node}" is {family}, but lan "{lan}" is {other}',
    hint: 'All addresses of a <lan> must be of the same family. Write IPv4 and IPv6 as two networks.',
  },
  'HF-CONFIG-048': {
    sentence: 'node "{node}" has the loopback address {addr}',
    hint: 'Other servers cannot reach it. Use it only to try Holdfast on a single machine.',
  },
  'HF-CONFIG-049': {
    sentence: '{attribute} of <{element}> is ignored: {reason}',
    hint: 'Remove it.',
  },
  'HF-CONFIG-050': {
    sentence: 'pulse × slost_count = {suspect} ms is longer than 5 minutes',
    hint: 'A failure would go unnoticed for that long. Lower one of the two.',
  },
  'HF-CONFIG-051': {
    sentence: 'the names "{name}" and "{other}" of {kind} differ only in case',
    hint: 'Write the name the same way everywhere.',
  },
  'HF-CONFIG-052': {
    sentence: 'the id {id} of node "{name}" conflicts with the id {its} of node "{other}"',
    hint: 'Each node needs one id of its own. Omit the ids: `holdfast cluster config` adds them where they are needed.',
  },
  // userconfig.xml: the module.
  'HF-CONFIG-053': {
    sentence: 'ask="{value}" is shorter than pulse = {pulse} ms',
    hint: 'A lost heartbeat must leave time to renew the lease. For a faster detection, lower both.',
  },
  'HF-CONFIG-054': {
    sentence: '1.5 × pulse + ask = {suspect} ms is longer than pulse × slost_count = {counted} ms',
    hint: 'Lower ask, or raise slost_count. The fastest detection has an ask as long as pulse.',
  },
  'HF-CONFIG-055': {
    sentence: 'lease {lease} ms is not shorter than 1.5 × pulse + ask = {suspect} ms',
    hint: 'A virtual IP must be silent before another server answers for it. Omit lease to use ¾ of that time.',
  },
  'HF-CONFIG-060': {
    sentence: 'without <arbiter> in cluster.xml, no server of a mirror takes over automatically',
    hint: 'Add an <arbiter> to cluster.xml, or run `holdfast prim` on one server and `holdfast second` on the other.',
  },
  'HF-CONFIG-061': {
    sentence: '<{element}> is only for mode="{mode}", but this module has mode="{own}"',
    hint: 'Remove <{element}>.',
  },
  'HF-CONFIG-062': {
    sentence: '"{name}" is not a valid module name',
    hint: 'Use 1 to 32 letters, digits, "_", "-" or ".", beginning with a letter or digit.',
  },
  'HF-CONFIG-063': {
    sentence:
      '{attribute} of <{element}> is ignored: failure detection is set in cluster.xml, for all modules together',
    hint: 'Remove it here.',
  },
  'HF-CONFIG-064': {
    sentence: 'cluster.xml has no lan "{name}"{suggestion}',
    hint: 'Networks in cluster.xml: {allowed}.',
  },
  'HF-CONFIG-065': {
    sentence: 'without <user>, the scripts of this module never run',
    hint: 'Add <user/> if the module has scripts.',
  },
  'HF-CONFIG-066': {
    sentence: '<errd> needs <user>',
    hint: 'Add <user/>.',
  },
  'HF-CONFIG-067': {
    sentence: '<{element}> is checked but has no effect here in this version',
    hint: 'You need not do anything, but do not rely on it yet. In a mirror without an arbiter, you move the addresses of <vip> yourself, and Holdfast only prompts their waiting clients to reconnect.',
  },
  'HF-CONFIG-068': {
    sentence: '<{element}> "{name}" is defined twice, first on line {first}',
    hint: 'Give each one a name of its own.',
  },
  'HF-CONFIG-069': {
    sentence: 'cannot set variable "{name}": {reason}',
    hint: 'Choose another name.',
  },
  'HF-CONFIG-070': {
    sentence: '{attribute}="{value}" of <{element}> is not inside the directory bin/ of the module',
    hint: 'Write a path below bin/, without a leading "/" and without "..".',
  },
  'HF-CONFIG-071': {
    sentence: '<ready kind="{kind}"> needs the attribute "{attribute}"',
    hint: 'Add {attribute}="…" to tell the check what to query.',
  },
  'HF-CONFIG-072': {
    sentence: '{attribute}="{value}" of <{element}> is not between {low} and {high}',
    hint: 'Correct the value.',
  },
  'HF-CONFIG-073': {
    sentence: 'path="{value}" of <ready kind="http"> must begin with "/" and contain no spaces',
    hint: 'Write the path of the request, for example /health.',
  },
  'HF-CONFIG-074': {
    sentence: 'scriptcontrol is ignored: <ready> in <farm> replaces it',
    hint: 'Write <ready kind="tcp" port="…"/> in <farm>. The virtual IP then opens only when the application answers.',
  },
  'HF-CONFIG-075': {
    sentence: 'when="{value}" of <{element}> has no meaning in mode="{mode}"',
    hint: 'Use both (while the application runs) or pre (always).',
  },
  'HF-CONFIG-076': {
    sentence: '{attribute} of <{element}> is ignored, because it has no meaning in mode="{mode}"',
    hint: 'Remove it.',
  },
  'HF-CONFIG-077': {
    sentence: '{attribute} of <ready kind="{kind}"> is ignored, because it has no meaning there',
    hint: 'Remove it, or choose another kind.',
  },
  'HF-CONFIG-078': {
    sentence: 'two modules, "{name}" and "{other}", {reason}',
    hint: 'Change one of them.',
  },
  'HF-CONFIG-079': {
    sentence: '"{value}" is not a valid regular expression: {reason}',
    hint: 'Write a POSIX extended regular expression.',
  },
  // userconfig.xml: mirrors.
  'HF-CONFIG-110': {
    sentence: 'mode="mirror" needs <{element}>',
    hint: '<rfs> names the directories to replicate. If cluster.xml has an <arbiter>, a mirror can omit it.',
  },
  'HF-CONFIG-111': {
    sentence: 'timeout = {timeout} ms is not longer than pulse = {pulse} ms',
    hint: 'A single late heartbeat must not make a server count as dead.',
  },
  'HF-CONFIG-112': {
    sentence: '<{element}> needs the attribute "name"',
    hint: 'Name a network of cluster.xml. Addresses in <server>, which SafeKit used before version 7.2, are not supported.',
  },
  'HF-CONFIG-113': {
    sentence: 'dir="{value}" of <replicated>: {reason}',
    hint: 'Write the absolute path of the directory, as `realpath` prints it.',
  },
  'HF-CONFIG-114': {
    sentence: 'dir="{value}" and "{other}" on line {first} are identical or nested',
    hint: 'Replicate only the outer one.',
  },
  'HF-CONFIG-115': {
    sentence: 'dir="{value}" overlaps {own}, a directory of Holdfast itself',
    hint: 'Each server has its own version of that directory. Keep the data of the application elsewhere.',
  },
  'HF-CONFIG-116': {
    sentence: '<flow> belongs to older versions of SafeKit',
    hint: 'Write ident="flow" in the <heartbeat> of that network instead.',
  },
  'HF-CONFIG-117': {
    sentence: 'the replication network "{name}" has {count} servers instead of two',
    hint: 'A mirror runs on two servers. Name them, as in <heart servers="db1 db2">, or write ident="flow" in the <heartbeat> of a <lan> that contains only these two.',
  },
  'HF-CONFIG-118': {
    sentence: '<notreplicated> needs either path or regexpath',
    hint: 'path names a file or directory, and regexpath matches relative paths. To use both, write two elements.',
  },
  'HF-CONFIG-119': {
    sentence: '{attribute}="{value}" of <{element}> is not a path inside the directory',
    hint: 'Write it relative to dir, without a leading "/" and without ".".',
  },
  'HF-CONFIG-120': {
    sentence: '<notreplicated> of "{value}" differs from that of "{other}" on line {first}',
    hint: 'In this version, one list applies to all directories of a module. Write the same elements into each directory, or make two modules.',
  },
  'HF-CONFIG-121': {
    sentence: 'node "{name}" of <distant> is one of the two servers of the mirror',
    hint: 'A distant copy is on a further server. Name another node of cluster.xml.',
  },
  'HF-CONFIG-122': {
    sentence: 'network "{lan}" of <distant node="{name}"> does not contain {missing}',
    hint: 'Either server of the mirror can become primary. Name a network of cluster.xml that contains both of them and the node of the distant copy.',
  },
  'HF-CONFIG-123': {
    sentence:
      'suspect = {suspect} ms of <heart> is shorter than the detection time in cluster.xml: pulse {pulse} ms × slost_count {count} = {least} ms',
    hint: 'Unless suspect is written in <heart>, it comes from the profile in timing. Choose a slower profile there or with --timing (the order is fast, default, vm, wan), or lower pulse or slost_count in cluster.xml. `holdfast timing` shows the resulting deadlines.',
  },
  'HF-CONFIG-124': {
    sentence: 'the times in <heart> do not fit together: {reason}',
    hint: 'Omit suspect and lease, and choose a profile with timing. Or omit only lease, which is then 1.5 times suspect.',
  },
  'HF-CONFIG-125': {
    sentence: 'defaultprim="{name}" is not alone, lastprim or a node of cluster.xml{suggestion}',
    hint: 'Nodes in cluster.xml: {allowed}.',
  },
  'HF-CONFIG-126': {
    sentence: 'defaultprim="{name}" is not one of the two servers of the mirror',
    hint: 'Name one of the two servers on the replication network, or write alone or lastprim.',
  },
  'HF-CONFIG-127': {
    sentence: 'cannot read the rules in <failover>: {reason}',
    hint: 'Write each rule as `label: if (class.name == down) then action();`, where the action is stop, stopstart, wait, restart, swap or reboot.',
  },
  'HF-CONFIG-128': {
    sentence: 'servers of <heart> must name two servers, but names {count}',
    hint: 'A mirror runs on two servers. Name both, as in <heart servers="db1 db2">. For a further copy, write <distant> in <rfs>.',
  },
  'HF-CONFIG-129': {
    sentence: 'network "{name}" does not contain {missing}, which <heart servers="…"> names',
    hint: 'Name a network of cluster.xml that contains both servers, or add them to this one.',
  },
  'HF-CONFIG-230': {
    sentence: 'idle="{value}" of <vip> is neither auto, off, nor a duration from 10m to 28d',
    hint: 'Write a duration such as 30m, 2h or 3d, or leave the attribute out, so that the usual pauses are learned.',
  },
  'HF-CONFIG-231': {
    sentence: 'idle of <vip> has no effect in a light module',
    hint: 'Only farms and mirrors have the packet filter that counts the packets of clients. Remove the attribute.',
  },
  'HF-CONFIG-169': {
    sentence: 'the value of {name} contains a character that no XML file can contain',
    hint: 'It is probably an invisible one that was copied along. Type the value again.',
  },
  'HF-CONFIG-170': {
    sentence:
      '<intf ident="{ident}"> must say which device to monitor, either by name or by address',
    hint: 'Write either name="eth0" or <to local_addr="…"/>.',
  },
} as const;
