/**
 * Every alert and notice that Holdfast knows. The part that raises one gives it an id, a severity and a sentence;
 * this table adds the code, the next step, how it is sent, and whether it endangers a module.
 * docs/reference/alerts.md is generated from it.
 */

export interface AlertKind {
  /** The number in its code, HF-ALERT-…. A number is never used for anything else. */
  readonly number: number;
  /** The id of the alert. `{peer}` stands for the number of another server, and other braces for names. */
  readonly id: string;
  readonly meaning: string;
  /** The next step. It may contain the placeholders of the id; `{peer}` becomes the name of the server. */
  readonly hint: string;
  /** `none`: it is sent at once. `short`: after 2 s. By default, it is sent after the configured hold-down. */
  readonly hold?: 'none' | 'short';
  /** The key of an alert that several servers see. One of them sends it. */
  readonly shared?: string;
  /**
   * What becomes of it while the server that it depends on is silent. `muted`: it is not sent. `joins`: it is a part
   * of the message about that server, or is sent by itself if it comes later. `leads`: it is also the headline there.
   * `expected`: it joins, unless that server is silenced.
   */
  readonly follows?: 'muted' | 'expected' | 'joins' | 'leads';
  readonly isNotice?: true;
}

export interface DeclaredKind extends AlertKind {
  /**
   * Whether a failure might not be survived while it is open. `yes`: it makes the module at risk,
   * whatever the states say. `shown`: it can endanger one, but the states or the inspections show
   * the verdict when it does. An alert that names neither a module nor a device concerns all modules.
   */
  readonly endangers: 'yes' | 'shown' | 'no';
  /** What reports to other servers and the ids of accepted risks call it. The default is its id. */
  readonly topic?: string;
}

const why = '`holdfast why {module}` has the reason and the next step.';
const disk = 'Free up space on the system disk, or repair it.';

const serverKinds = {
  peerSilent: {
    number: 101,
    id: 'peer.{peer}.silent',
    endangers: 'shown',
    meaning: 'A server is silent on all networks.',
    hint: 'Check the power, the networks and `systemctl status holdfast` of {peer}. It joins again by itself.',
    hold: 'short',
    shared: '{peer}/silent',
  },
  peerHung: {
    number: 102,
    id: 'peer.{peer}.hung',
    endangers: 'shown',
    meaning: 'The agent of a server does not respond.',
    hint: 'Look at the load, the memory and `journalctl -u holdfast` on {peer}.',
    hold: 'short',
    shared: '{peer}/hung',
  },
  peerOneWay: {
    number: 103,
    id: 'peer.{peer}.oneway',
    endangers: 'no',
    meaning: 'Heartbeats pass in only one direction.',
    hint: 'Check the firewall of {peer}: it must accept the heartbeats.',
    shared: '{peer}/oneway',
  },
  peerHeartbeats: {
    number: 104,
    id: 'peer.{peer}.heartbeats',
    endangers: 'no',
    meaning: 'The agent of a server answers, but its heartbeats do not arrive.',
    hint: 'Check the firewalls, and the address of {peer} in cluster.xml.',
    follows: 'joins',
  },
  peerTwin: {
    number: 105,
    id: 'peer.{peer}.twin',
    endangers: 'no',
    meaning: 'Two servers use the same name.',
    hint: 'Switch off the copy of {peer}.',
    shared: '{peer}/twin',
  },
  peerConfig: {
    number: 106,
    id: 'peer.{peer}.config',
    endangers: 'no',
    meaning: 'The servers have different versions of cluster.xml.',
    hint: '`holdfast cluster status` shows which servers differ. Apply the right file again.',
    shared: 'cluster/config',
    follows: 'muted',
  },
  different: {
    number: 107,
    id: 'peer.{peer}.module.{module}',
    endangers: 'yes',
    topic: 'different',
    meaning: 'The servers have different configurations of a module.',
    hint: "Run `holdfast config {module} -f /etc/holdfast/modules/{module}/conf/userconfig.xml -H '*'` on the server that has the right one.",
    shared: 'cluster/module.{module}.config',
    follows: 'muted',
  },
  peerVersion: {
    number: 108,
    id: 'peer.{peer}.version',
    endangers: 'no',
    meaning: 'The servers run different versions of Holdfast.',
    hint: 'Finish the update, so that all servers have the same version.',
    shared: 'cluster/version',
    follows: 'muted',
  },
  lanAddress: {
    number: 109,
    id: 'lan.{lan}.address',
    endangers: 'no',
    meaning: 'This server lacks its address in a network.',
    hint: 'Give the address back to the server, or correct cluster.xml.',
  },
  lanDown: {
    number: 110,
    id: 'lan.{lan}.{peer}',
    endangers: 'no',
    meaning: 'One of several networks is down.',
    hint: 'Check the cables and the switch of {lan}. `holdfast status` shows which servers it concerns.',
    shared: 'cluster/lan.{lan}',
    follows: 'muted',
  },
  beatFault: {
    number: 111,
    id: 'beat.{call}.{lan}',
    endangers: 'no',
    meaning: 'Heartbeats cannot be sent or received.',
    hint: 'Check the network card, and whether another program uses the port of the heartbeats.',
  },
  nodeAbsent: {
    number: 112,
    id: 'node.absent',
    endangers: 'shown',
    meaning: 'This server cannot take part in the cluster.',
    hint: 'Compare its addresses with cluster.xml.',
  },
  clusterRemoved: {
    number: 113,
    id: 'cluster.removed',
    endangers: 'shown',
    meaning: 'This server was removed from the cluster.',
    hint: 'Let it join again, or switch Holdfast off on it.',
  },
  clusterRefused: {
    number: 114,
    id: 'cluster.refused',
    endangers: 'no',
    meaning: 'cluster.xml on this server has errors.',
    hint: 'Correct the file, and apply it.',
  },
  clusterConflict: {
    number: 115,
    id: 'cluster.conflict',
    endangers: 'no',
    meaning: 'The cluster.xml of another server cannot be applied here.',
    hint: '`holdfast cluster status` shows which servers differ.',
  },
  clusterKeys: {
    number: 139,
    id: 'cluster.keys',
    endangers: 'no',
    meaning: 'A member answers with a key that is not listed, or the list cannot be stored.',
    hint: '`holdfast cluster keys` shows whom this server admits.',
  },
  fence: {
    number: 116,
    id: 'arbiter.fence',
    endangers: 'yes',
    topic: 'fence',
    meaning: 'The power switch of the other server cannot be used.',
    hint: 'Repair it now: without it, this server cannot take over.',
  },
  overloaded: {
    number: 117,
    id: 'server.overloaded',
    endangers: 'yes',
    meaning: 'This server is so busy that its monitors get no answers.',
    hint: 'Find the cause of the load. Meanwhile, Holdfast waits much longer before it restarts a silent application.',
  },
  rebooting: {
    number: 118,
    id: 'reboot.now',
    endangers: 'no',
    meaning: 'Holdfast reboots this server, because nothing else has helped.',
    hint: 'When it is back, `holdfast why` and `holdfast log` show what had failed.',
    hold: 'none',
  },
  rebooted: {
    number: 119,
    id: 'reboot',
    endangers: 'no',
    meaning: 'Holdfast has rebooted this server recently.',
    hint: '`holdfast why` shows the cause.',
  },
  rebootFailed: {
    number: 120,
    id: 'reboot.failed',
    endangers: 'no',
    meaning: 'A reboot did not happen.',
    hint: 'Reboot the server by hand.',
    hold: 'none',
  },
  journal: {
    number: 121,
    id: 'journal',
    endangers: 'no',
    meaning: 'Events cannot be stored.',
    hint: disk,
  },
  audit: {
    number: 122,
    id: 'audit',
    endangers: 'no',
    meaning: 'Orders cannot be recorded.',
    hint: disk,
  },
  log: {
    number: 123,
    id: 'log',
    endangers: 'no',
    meaning: 'The log cannot be written.',
    hint: disk,
  },
  peersRuntime: {
    number: 124,
    id: 'peers.runtime',
    endangers: 'no',
    meaning: 'What is known about the other servers cannot be kept in /run.',
    hint: 'Free up space in /run.',
  },
  deviceFilter: {
    number: 125,
    id: 'device.{device}.filter',
    endangers: 'yes',
    topic: 'filter',
    meaning: 'The packet filter of a network card was removed, and cannot be put back.',
    hint: 'Find the program that manages the filters of {device}, and keep it from doing so.',
  },
  deviceHook: {
    number: 126,
    id: 'device.{device}.hook',
    endangers: 'no',
    meaning: 'The packet filter does not run at the hook that the configuration names.',
    hint: 'Clients are still served. Remove the cause, then stop and start the modules of {device}, or remove `hook` from their configurations.',
  },
  certificate: {
    number: 127,
    id: 'certificate.{which}',
    endangers: 'no',
    meaning: 'A certificate expires soon, or has expired.',
    hint: 'Replace it in time.',
  },
  console: {
    number: 128,
    id: 'console',
    endangers: 'no',
    meaning: 'The console of this server does not run.',
    hint: 'Use the console of another server. `holdfast log` has the cause.',
  },
  consolePart: {
    number: 129,
    id: 'console.{part}',
    endangers: 'no',
    meaning: 'A file, the socket or the certificate of the console cannot be used.',
    hint: '`holdfast status` has the details.',
  },
  channelLost: {
    number: 130,
    id: 'channel.{channel}.lost',
    endangers: 'no',
    meaning: 'Messages were not delivered, and will not be.',
    hint: '`holdfast alert list` shows what is still wrong, and `holdfast events` what has happened.',
    isNotice: true,
  },
  channelFailing: {
    number: 131,
    id: 'channel.{channel}.failing',
    endangers: 'no',
    meaning: 'A channel cannot deliver its messages. The other channels are told.',
    hint: 'Repair it, and try it with `holdfast alert test {channel}`. Its messages wait until then.',
  },
  alertsFile: {
    number: 132,
    id: 'alerts.{file}',
    endangers: 'no',
    meaning:
      'What has been sent, the secrets and silences, or the accepted risks cannot be stored.',
    hint: disk,
  },
  deliveries: {
    number: 133,
    id: 'deliveries',
    endangers: 'no',
    meaning: 'The log of deliveries cannot be written.',
    hint: disk,
  },
  agentUpdate: {
    number: 140,
    id: 'agent.update',
    endangers: 'no',
    meaning: 'The agent of the installed version does not come up, and the former one continues.',
    hint: '`journalctl -u holdfast` shows the cause. Install a corrected version, or try again with `holdfast upgrade agent`.',
  },
  peerOff: {
    number: 149,
    id: 'peer.{peer}.off',
    endangers: 'shown',
    meaning: 'A fenced server could not be switched on again.',
    hint: 'Switch {peer} on by hand, and repair its power switch.',
    follows: 'joins',
  },
  outage: {
    number: 150,
    id: 'outage',
    endangers: 'no',
    meaning: 'All servers were down at once, so that nobody could be told at the time.',
    hint: 'Find out what they share, such as their power, and check the applications.',
    isNotice: true,
  },
  test: {
    number: 199,
    id: 'test',
    endangers: 'no',
    meaning: 'This is a test.',
    hint: 'Nothing is wrong.',
    hold: 'none',
  },
} as const satisfies Record<string, DeclaredKind>;

function ofModule<Id extends string>(
  number: number,
  id: Id,
  endangers: DeclaredKind['endangers'],
  meaning: string,
  hint: string,
  more: Partial<AlertKind> = {},
): DeclaredKind & { readonly id: `module.{module}.${Id}` } {
  // The topic of a monitor keeps its colon, because `disk:` is not `disk`.
  const topic = /^[^.:]*:?/.exec(id)?.[0] ?? id;
  return { ...more, number, id: `module.{module}.${id}`, endangers, topic, meaning, hint };
}

// biome-ignore format: This is a table.
const moduleKinds = {
  distantLost: ofModule(219, 'distant.{node}.lost', 'no', 'A distant copy is not connected.', 'Check {node} and the line to it.', { follows: 'expected' }),
  distantRefused: ofModule(220, 'distant.{node}.refused', 'no', 'A distant copy is refused.', 'Run `holdfast why {module}` on {node}.'),
  card: ofModule(231, 'card{number}.{what}', 'shown', 'A network card of a light module has failed, or its address has moved.', '`holdfast status -m {module}` shows all cards.'),
  takeover: ofModule(201, 'takeover', 'no', 'The other server of a mirror has taken over after a failure.', '`holdfast why {module}` shows the state, and `holdfast events` the cause.', { isNotice: true, follows: 'leads' }),
  rebalanced: ofModule(202, 'rebalanced', 'no', 'The other servers of a farm answer the clients of a lost one. This is only sent as a part of the message about that server.', 'Nothing needs to be done for the clients.', { isNotice: true, follows: 'muted' }),
  handover: ofModule(203, 'handover', 'no', 'A mirror was moved to its other server in an orderly way.', 'Nothing needs to be done if somebody ordered this. Otherwise, `holdfast events` on the former primary shows the cause.', { isNotice: true }),
  restarted: ofModule(204, 'restarted', 'no', 'An application serves again after an interruption.', '`holdfast log -m {module}` shows what its scripts printed.', { isNotice: true }),
  resynced: ofModule(205, 'resynced', 'no', 'Both servers of a mirror have all data again.', 'Nothing needs to be done.', { isNotice: true }),
  refused: ofModule(206, 'refused', 'shown', 'A mirror has no primary, and this server does not take over.', why, { hold: 'short', follows: 'leads' }),
  peer: ofModule(207, 'peer', 'shown', 'The servers of a mirror are not connected. On the primary, synchronous writes wait.', why, { hold: 'short', follows: 'leads' }),
  alone: ofModule(208, 'alone', 'shown', 'A mirror has lost its redundancy: new changes exist on one server only.', 'Start the module on the other server. It is then brought up to date by itself.', { follows: 'expected' }),
  arbiter: ofModule(209, 'arbiter', 'shown', 'The arbiter of a mirror cannot be used.', 'Repair the arbiter: without it, a failure would not be survived.', { shared: 'cluster/module.{module}.arbiter' }),
  local: ofModule(210, 'local', 'yes', 'The copy of a mirror on this server has failed.', why, { hold: 'none' }),
  disk: ofModule(211, 'disk', 'yes', 'The disk of a mirror does not respond.', 'Look at `dmesg`, and repair the disk.', { hold: 'short' }),
  volume: ofModule(340, 'volume', 'no', 'A volume is nearly full, or cannot grow.', 'Remove files, or raise the `size` of its `<volume>`, which needs that much more room on every server.'),
  full: ofModule(278, 'full', 'yes', 'Writes to a replicated directory have failed for lack of space.', 'Free up space on this server, or raise the quota. An automatic mirror moves by itself if the disk is full and the other server has room.', { hold: 'none' }),
  engine: ofModule(212, 'engine', 'yes', 'The replication of a mirror has ended unexpectedly.', why, { hold: 'none' }),
  differs: ofModule(213, 'differs', 'yes', 'A comparison has found differences between the copies.', '`holdfast verify {module}` lists them.'),
  apart: ofModule(214, 'apart', 'yes', 'The copies of a mirror have different histories.', why),
  namesake: ofModule(215, 'namesake', 'yes', 'Another server uses the name of this one in a mirror.', 'Switch off the server that is a copy.'),
  held: ofModule(216, 'held', 'yes', 'Processes use a replicated directory past the replication.', 'End or restart the processes that the message names.'),
  running: ofModule(270, 'running', 'shown', 'A service of a mirror runs on the secondary.', 'Run `systemctl disable --now` for it there, and find out what has started it. Holdfast stops it before a takeover.'),
  ended: ofModule(271, 'ended', 'shown', 'A service does not run on a distant copy that is primary, or a check with the action `wait` keeps the application of a farm, a light module or a manual mirror stopped.', 'Remove the cause. On a distant copy, then run `holdfast restart -m {module}`.'),
  epoch: ofModule(217, 'epoch', 'yes', 'The state of a manual mirror cannot be stored.', disk),
  pair: ofModule(218, 'pair', 'yes', 'The decisions of a mirror cannot be stored.', disk),
  bypassed: ofModule(275, 'bypassed', 'yes', 'Files were changed past the replication, and have not been compared yet.', 'End the process or container that had the directory before the module started.'),
  backlog: ofModule(277, 'backlog', 'yes', 'The disk of a secondary is too slow for the changes, so a takeover would take long.', 'Find out what slows that disk down, or write less. `holdfast status {module}` shows the backlog.'),
  lease: ofModule(221, 'lease', 'yes', 'The virtual IPs of a module are silent on this server.', why, { follows: 'joins' }),
  vip: ofModule(222, 'vip', 'yes', 'A virtual IP cannot be set up.', why),
  network: ofModule(223, 'network', 'shown', 'The network of a farm cannot be used yet.', 'Check the network card that leads to the clients.'),
  link: ofModule(224, 'link', 'yes', 'The network card of a virtual IP has no link.', 'Check its cable and its switch.'),
  tunnel: ofModule(315, 'tunnel', 'yes', 'A farm cannot forward packets to some of its servers.', 'Open the UDP port that the message names between the servers, and check the MTU.'),
  switchPort: ofModule(284, 'switch-port', 'yes', 'The network card of a virtual IP has a link, but its neighbours do not answer.', 'Check the switch port, its VLAN, the gateway and the firewall.'),
  bgpSession: ofModule(310, 'bgp-session', 'yes', 'A server has no BGP session that could announce the routed addresses of a module.', 'Check BIRD or FRR, and the router.'),
  bgpUplink: ofModule(311, 'bgp-uplink', 'no', 'A server has lost some of its BGP sessions.', 'Check that router, and the cable to it.'),
  bgpExport: ofModule(312, 'bgp-export', 'yes', 'The routing daemon exports other addresses than the server offers, or over the wrong card.', 'Compare its configuration with the lines of `holdfast route config`.'),
  bgpBfd: ofModule(313, 'bgp-bfd', 'no', 'A BGP session is established, but its BFD is not, so the router would notice a dead server late.', 'Open UDP port 3784, and enable BFD on the router.'),
  unfit: ofModule(260, 'unfit', 'shown', 'The secondary of a mirror would not take over, because a check with the action `wait` fails.', why),
  track: ofModule(292, 'track:{name}', 'shown', 'A track of floating addresses is down, so that this server is unfit or has a lower priority.', why),
  notify: ofModule(293, 'notify', 'no', 'The notify script of floating addresses has failed.', '`holdfast log -m {module}` shows what it printed. It runs again at the next change of the role.'),
  floatRoute: ofModule(289, 'route', 'yes', 'A route of floating addresses cannot be added or deleted.', 'Correct the route in the module, or repair its device. It is tried again every two seconds.'),
  duplicate: ofModule(225, 'duplicate.{address}', 'yes', 'Another machine uses a virtual IP.', 'Take {address} away from that machine.', { hold: 'short' }),
  gateway: ofModule(226, 'gateway.{address}', 'no', 'The gateway has not confirmed the move of a virtual IP.', 'Check whether the router accepts gratuitous ARP.'),
  delivery: ofModule(227, 'delivery.{address}', 'yes', 'The path probes of a virtual IP on this server have failed for 20 s.', '`holdfast risk list {module}` shows the remedy, and `holdfast trace {address}` where the packets go.'),
  replies: ofModule(295, 'replies', 'yes', 'The rules that send UDP replies from the virtual IP cannot be set up.', 'Install nftables, or correct UDP_REPLY_PORTS. It is tried again every ten seconds.'),
  offer: ofModule(300, 'offer', 'yes', 'A server cannot open the health port of a module, or cannot offer its routes.', 'Do what the message says. Until then, the balancer or router sends no clients to this server.', { hold: 'short' }),
  reach: ofModule(228, 'reach', 'yes', 'A virtual IP is in none of the networks of this server.', '`holdfast status` has the details.'),
  firewall: ofModule(229, 'firewall', 'no', 'The firewall lacks a rule that a module needs.', 'Add the rules that the message names.'),
  idle: ofModule(230, 'idle', 'no', 'No client has reached a virtual IP for an unusually long time.', 'Try the address from a client. Check routers, firewalls and names.'),
  stopped: ofModule(232, 'stopped', 'shown', 'A module is stopped, because no automatic action has helped.', 'Remove the cause, and run `holdfast start -m {module}`.', { hold: 'none' }),
  failing: ofModule(265, 'failing', 'shown', 'An application does not start on a server, or keeps failing there.', why, { hold: 'short' }),
  operator: ofModule(266, 'operator', 'shown', 'A module refuses to start until an operator has acted.', why, { hold: 'none' }),
  start: ofModule(233, 'start', 'shown', 'A module cannot be started at boot.', why),
  reboot: ofModule(234, 'reboot', 'no', 'A reboot was due, but is refused.', why, { hold: 'none' }),
  maintenance: ofModule(235, 'maintenance', 'shown', 'A module is in maintenance: its checks lead to no action.', '`holdfast maintenance off {module}` ends it.'),
  untried: ofModule(236, 'untried', 'no', 'A check has not succeeded since it was configured.', 'Correct it in userconfig.xml.'),
  config: ofModule(237, 'config', 'shown', 'A module has no valid configuration.', '`holdfast confcheck {module}` shows the errors.'),
  cluster: ofModule(238, 'cluster', 'yes', 'The configuration of a module does not fit cluster.xml any more.', '`holdfast confcheck {module}` shows the errors.'),
  record: ofModule(239, 'record', 'no', 'The state of a module cannot be stored.', disk),
  runtime: ofModule(240, 'runtime', 'no', 'The state of a module cannot be kept in /run.', 'Free up space in /run.'),
  transition: ofModule(241, 'transition', 'no', 'The script `transition` keeps failing.', '`holdfast log -m {module}` shows what it printed.'),
  dns: ofModule(242, 'dns', 'yes', 'The names of a mirror do not point to its primary yet.', 'Check the DNS server and the key. Holdfast keeps trying.'),
  hook: ofModule(243, 'hook', 'yes', 'The provider or the script that should move the clients to this server keeps failing, or somebody else keeps moving them away.', '`holdfast risk list {module}` shows the remedies, and `holdfast log -m {module}` what a script printed. Holdfast keeps trying.'),
  assignment: ofModule(320, 'assignment', 'yes', 'The holder of an address cannot check whether the provider still sends the clients to it.', 'Remove the cause that the message names. Until then, a wrong assignment is not repaired.'),
  failed: ofModule(244, 'failed', 'no', 'A check has failed, and the primary of a mirror gives up the service. The other server takes over if it can.', '`holdfast log -m {module}` on this server shows what the application printed.', { isNotice: true }),
  rules: ofModule(245, 'rules', 'shown', 'A server of a farm answers no clients, because another one has different load-balancing rules.', "Run `holdfast config {module} -f /etc/holdfast/modules/{module}/conf/userconfig.xml -H '*'` on the server that has the right ones."),
  risk: ofModule(280, 'risk', 'shown', 'A module would not survive a failure, or is down, for a reason that no other alert reports and nobody has accepted.', '`holdfast risk list {module}` shows the remedies. `holdfast risk accept` accepts a risk that is intended.', { shared: 'cluster/module.{module}.risk' }),
  backupMissed: ofModule(330, 'backup-missed', 'no', 'A scheduled backup has not been made.', 'A backup needs a secondary that is in sync. `holdfast backup now {module}` makes one, or tells what prevents it.', { shared: 'cluster/module.{module}.backup-missed' }),
  backupFailed: ofModule(331, 'backup-failed', 'no', 'The last backup has failed.', 'Remove the cause that the message names, and run `holdfast backup now {module}`.', { shared: 'cluster/module.{module}.backup-failed' }),
  backupRetention: ofModule(332, 'backup-retention', 'no', 'Old backups cannot be removed, so the repository keeps growing.', 'Remove the cause that the message names. If the repository is append-only, run `holdfast backup set {module} --keep all`.', { shared: 'cluster/module.{module}.backup-retention' }),
  backupProof: ofModule(333, 'backup-proof', 'no', 'The application did not run on a backup, or no rehearsal of one has passed for two intervals.', 'Remove the cause that the message names. Then run `holdfast backup now {module}` and `holdfast backup rehearse {module}`.', { shared: 'cluster/module.{module}.backup-proof' }),
  filesystem: ofModule(250, 'filesystem:{name}', 'shown', 'A file system is nearly full, or read-only.', 'Free up space, or repair it.'),
  slowDisk: ofModule(251, 'disk:{name}', 'no', 'A disk is slow, or does not store data.', 'Look at `dmesg`, and repair the disk.'),
  failsOpen: ofModule(294, 'unhealthy', 'yes', 'The health check of a farm fails, but no other server does better, so this one keeps serving.', 'Look for a cause that the servers share, such as a database.'),
  busy: ofModule(253, 'busy:{name}', 'no', 'An application is alive but not ready: it is at a limit, cannot save, or is loading its data.', 'Remove the cause that the message names, or wait. A restart does not help, and may lose data.'),
  monitor: ofModule(252, '{monitor}:{name}', 'no', 'Another monitor warns.', 'Remove the cause that the message names.'),
};

/** If an id fits several kinds, the first one applies. */
export const alertKinds = { ...serverKinds, ...moduleKinds };
export type AlertName = keyof typeof alertKinds;
export const kinds: readonly DeclaredKind[] = Object.values(alertKinds);

/** For an alert that this table does not know. */
export const otherKind: DeclaredKind = {
  number: 100,
  id: '{id}',
  endangers: 'no',
  meaning: 'Something else needs attention.',
  hint: '`holdfast status` has the details.',
};
