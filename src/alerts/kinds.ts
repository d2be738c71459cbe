/**
 * Every alert and notice that Holdfast knows. The part that raises one gives it an id, a severity and a sentence;
 * this table adds the code, the next step, and how it is sent. docs/reference/alerts.md is generated from it.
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

const why = '`holdfast why {module}` has the reason and the next step.';
const disk = 'Free up space on the system disk, or repair it.';

const servers: readonly AlertKind[] = [
  {
    number: 101,
    id: 'peer.{peer}.silent',
    meaning: 'A server is silent on all networks.',
    hint: 'Check the power, the networks and `systemctl status holdfast` of {peer}. It joins again by itself.',
    hold: 'short',
    shared: '{peer}/silent',
  },
  {
    number: 102,
    id: 'peer.{peer}.hung',
    meaning: 'The agent of a server does not respond.',
    hint: 'Look at the load, the memory and `journalctl -u holdfast` on {peer}.',
    hold: 'short',
    shared: '{peer}/hung',
  },
  {
    number: 103,
    id: 'peer.{peer}.oneway',
    meaning: 'Heartbeats pass in only one direction.',
    hint: 'Check the firewall of {peer}: it must accept the heartbeats.',
    shared: '{peer}/oneway',
  },
  {
    number: 104,
    id: 'peer.{peer}.heartbeats',
    meaning: 'The agent of a server answers, but its heartbeats do not arrive.',
    hint: 'Check the firewalls, and the address of {peer} in cluster.xml.',
    follows: 'joins',
  },
  {
    number: 105,
    id: 'peer.{peer}.twin',
    meaning: 'Two servers use the same name.',
    hint: 'Switch off the copy of {peer}.',
    shared: '{peer}/twin',
  },
  {
    number: 106,
    id: 'peer.{peer}.config',
    meaning: 'The servers have different versions of cluster.xml.',
    hint: '`holdfast cluster status` shows which servers differ. Apply the right file again.',
    shared: 'cluster/config',
    follows: 'muted',
  },
  {
    number: 107,
    id: 'peer.{peer}.module.{module}',
    meaning: 'The servers have different configurations of a module.',
    hint: "Run `holdfast config {module} -H '*'` on the server that has the right one.",
    shared: 'cluster/module.{module}.config',
    follows: 'muted',
  },
  {
    number: 108,
    id: 'peer.{peer}.version',
    meaning: 'The servers run different versions of Holdfast.',
    hint: 'Finish the update, so that all servers have the same version.',
    shared: 'cluster/version',
    follows: 'muted',
  },
  {
    number: 109,
    id: 'lan.{lan}.address',
    meaning: 'This server lacks its address in a network.',
    hint: 'Give the address back to the server, or correct cluster.xml.',
  },
  {
    number: 110,
    id: 'lan.{lan}.{peer}',
    meaning: 'One of several networks is down.',
    hint: 'Check the cables and the switch of {lan}. `holdfast status` shows which servers it concerns.',
    shared: 'cluster/lan.{lan}',
    follows: 'muted',
  },
  {
    number: 111,
    id: 'beat.{call}.{lan}',
    meaning: 'Heartbeats cannot be sent or received.',
    hint: 'Check the network card, and whether another program uses the port of the heartbeats.',
  },
  {
    number: 112,
    id: 'node.absent',
    meaning: 'This server cannot take part in the cluster.',
    hint: 'Compare its addresses with cluster.xml.',
  },
  {
    number: 113,
    id: 'cluster.removed',
    meaning: 'This server was removed from the cluster.',
    hint: 'Let it join again, or switch Holdfast off on it.',
  },
  {
    number: 114,
    id: 'cluster.refused',
    meaning: 'cluster.xml on this server has errors.',
    hint: 'Correct the file, and apply it.',
  },
  {
    number: 115,
    id: 'cluster.conflict',
    meaning: 'The cluster.xml of another server cannot be applied here.',
    hint: '`holdfast cluster status` shows which servers differ.',
  },
  {
    number: 116,
    id: 'arbiter.fence',
    meaning: 'The power switch of the other server cannot be used.',
    hint: 'Repair it now: without it, this server cannot take over.',
  },
  {
    number: 117,
    id: 'server.overloaded',
    meaning: 'This server is so busy that its monitors get no answers.',
    hint: 'Find the cause of the load. Until it ends, Holdfast restarts nothing for being slow.',
  },
  {
    number: 118,
    id: 'reboot.now',
    meaning: 'Holdfast reboots this server, because nothing else has helped.',
    hint: 'When it is back, `holdfast why` and `holdfast log` show what had failed.',
    hold: 'none',
  },
  {
    number: 119,
    id: 'reboot',
    meaning: 'Holdfast has rebooted this server recently.',
    hint: '`holdfast why` shows the cause.',
  },
  {
    number: 120,
    id: 'reboot.failed',
    meaning: 'A reboot did not happen.',
    hint: 'Reboot the server by hand.',
    hold: 'none',
  },
  { number: 121, id: 'journal', meaning: 'Events cannot be stored.', hint: disk },
  { number: 122, id: 'audit', meaning: 'Orders cannot be recorded.', hint: disk },
  { number: 123, id: 'log', meaning: 'The log cannot be written.', hint: disk },
  {
    number: 124,
    id: 'peers.runtime',
    meaning: 'What is known about the other servers cannot be kept in /run.',
    hint: 'Free up space in /run.',
  },
  {
    number: 125,
    id: 'device.{device}.filter',
    meaning: 'The packet filter of a network card was removed, and cannot be put back.',
    hint: 'Find the program that manages the filters of {device}, and keep it from doing so.',
  },
  {
    number: 126,
    id: 'device.{device}.hook',
    meaning: 'The packet filter does not run at the hook that the configuration names.',
    hint: 'Clients are still served. Remove the cause, then stop and start the modules of {device}, or remove `hook` from their configurations.',
  },
  {
    number: 127,
    id: 'certificate.{which}',
    meaning: 'A certificate expires soon, or has expired.',
    hint: 'Replace it in time.',
  },
  {
    number: 128,
    id: 'console',
    meaning: 'The console of this server does not run.',
    hint: 'Use the console of another server. `holdfast log` has the cause.',
  },
  {
    number: 129,
    id: 'console.{part}',
    meaning: 'A file, the socket or the certificate of the console cannot be used.',
    hint: '`holdfast status` has the details.',
  },
  {
    number: 130,
    id: 'channel.{channel}.lost',
    meaning: 'Messages were not delivered, and will not be.',
    hint: '`holdfast alert list` shows what is still wrong, and `holdfast events` what has happened.',
    isNotice: true,
  },
  {
    number: 131,
    id: 'channel.{channel}.failing',
    meaning: 'A channel cannot deliver its messages. The other channels are told.',
    hint: 'Repair it, and try it with `holdfast alert test {channel}`. Its messages wait until then.',
  },
  {
    number: 132,
    id: 'alerts.{file}',
    meaning:
      'What has been sent, the secrets and silences, or the accepted risks cannot be stored.',
    hint: disk,
  },
  {
    number: 133,
    id: 'deliveries',
    meaning: 'The log of deliveries cannot be written.',
    hint: disk,
  },
  {
    number: 140,
    id: 'agent.update',
    meaning: 'The agent of the installed version does not come up, and the former one continues.',
    hint: '`journalctl -u holdfast` shows the cause. Install a corrected version, or try again with `holdfast upgrade agent`.',
  },
  {
    number: 149,
    id: 'peer.{peer}.off',
    meaning: 'A fenced server could not be switched on again.',
    hint: 'Switch {peer} on by hand, and repair its power switch.',
    follows: 'joins',
  },
  { number: 199, id: 'test', meaning: 'This is a test.', hint: 'Nothing is wrong.', hold: 'none' },
];

type Row = readonly [number, string, string, string, Partial<AlertKind>?];

// biome-ignore format: This is a table.
const moduleRows: readonly Row[] = [
  [219, 'distant.{node}.lost', 'A distant copy is not connected.', 'Check {node} and the line to it.', { follows: 'expected' }],
  [220, 'distant.{node}.refused', 'A distant copy is refused.', 'Run `holdfast why {module}` on {node}.'],
  [201, 'takeover', 'The other server of a mirror has taken over after a failure.', '`holdfast why {module}` shows the state, and `holdfast events` the cause.', { isNotice: true, follows: 'leads' }],
  [202, 'rebalanced', 'The other servers of a farm answer the clients of a lost one. This is only sent as a part of the message about that server.', 'Nothing needs to be done for the clients.', { isNotice: true, follows: 'muted' }],
  [203, 'handover', 'A mirror was moved to its other server in an orderly way.', 'Nothing needs to be done if somebody ordered this. Otherwise, `holdfast events` on the former primary shows the cause.', { isNotice: true }],
  [204, 'restarted', 'An application serves again after an interruption.', '`holdfast log -m {module}` shows what its scripts printed.', { isNotice: true }],
  [205, 'resynced', 'Both servers of a mirror have all data again.', 'Nothing needs to be done.', { isNotice: true }],
  [206, 'refused', 'A mirror has no primary, and this server does not take over.', why, { hold: 'short', follows: 'leads' }],
  [207, 'peer', 'The servers of a mirror are not connected. On the primary, synchronous writes wait.', why, { hold: 'short', follows: 'leads' }],
  [208, 'alone', 'A mirror has lost its redundancy: new changes exist on one server only.', 'Start the module on the other server. It is then brought up to date by itself.', { follows: 'expected' }],
  [209, 'arbiter', 'The arbiter of a mirror cannot be used.', 'Repair the arbiter: without it, a failure would not be survived.', { shared: 'cluster/module.{module}.arbiter' }],
  [210, 'local', 'The copy of a mirror on this server has failed.', why, { hold: 'none' }],
  [211, 'disk', 'The disk of a mirror does not respond.', 'Look at `dmesg`, and repair the disk.', { hold: 'short' }],
  [212, 'engine', 'The replication of a mirror has ended unexpectedly.', why, { hold: 'none' }],
  [213, 'differs', 'A comparison has found differences between the copies.', '`holdfast verify {module}` lists them.'],
  [214, 'apart', 'The copies of a mirror have different histories.', why],
  [215, 'namesake', 'Another server uses the name of this one in a mirror.', 'Switch off the server that is a copy.'],
  [216, 'held', 'Processes use a replicated directory past the replication.', 'End or restart the processes that the message names.'],
  [270, 'running', 'A service of a mirror runs on the secondary.', 'Run `systemctl disable --now` for it there, and find out what has started it. Holdfast stops it before a takeover.'],
  [271, 'ended', 'A service does not run on a distant copy that is primary, or a check with the action `wait` keeps the application of a farm, a light module or a manual mirror stopped.', 'Remove the cause. On a distant copy, then run `holdfast restart -m {module}`.'],
  [217, 'epoch', 'The state of a manual mirror cannot be stored.', disk],
  [218, 'pair', 'The decisions of a mirror cannot be stored.', disk],
  [275, 'bypassed', 'Files were changed past the replication, and have not been compared yet.', 'End the process or container that had the directory before the module started.'],
  [277, 'backlog', 'The disk of a secondary is too slow for the changes, so a takeover would take long.', 'Find out what slows that disk down, or write less. `holdfast status {module}` shows the backlog.'],
  [221, 'lease', 'The virtual IPs of a module are silent on this server.', why, { follows: 'joins' }],
  [222, 'vip', 'A virtual IP cannot be set up.', why],
  [223, 'network', 'The network of a farm cannot be used yet.', 'Check the network card that leads to the clients.'],
  [224, 'link', 'The network card of a virtual IP has no link.', 'Check its cable and its switch.'],
  [260, 'unfit', 'The secondary of a mirror would not take over, because a check with the action `wait` fails.', why],
  [292, 'track:{name}', 'A track of floating addresses is down, so that this server is unfit or has a lower priority.', why],
  [293, 'notify', 'The notify script of floating addresses has failed.', '`holdfast log -m {module}` shows what it printed. It runs again at the next change of the role.'],
  [225, 'duplicate.{address}', 'Another machine uses a virtual IP.', 'Take {address} away from that machine.', { hold: 'short' }],
  [226, 'gateway.{address}', 'The gateway has not confirmed the move of a virtual IP.', 'Check whether the router accepts gratuitous ARP.'],
  [227, 'delivery.{address}', 'The packets for a virtual IP do not reach this server.', 'Check whether the switch passes the address of the farm to all servers.'],
  [228, 'reach', 'A virtual IP is in none of the networks of this server.', '`holdfast status` has the details.'],
  [229, 'firewall', 'The firewall lacks a rule that a module needs.', 'Add the rules that the message names.'],
  [230, 'idle', 'No client has reached a virtual IP for an unusually long time.', 'Try the address from a client. Check routers, firewalls and names.'],
  [231, 'card{number}.{what}', 'A network card of a light module has failed, or its address has moved.', '`holdfast status -m {module}` shows all cards.'],
  [232, 'stopped', 'A module is stopped, because no automatic action has helped.', 'Remove the cause, and run `holdfast start -m {module}`.', { hold: 'none' }],
  [265, 'failing', 'An application does not start on a server, or keeps failing there.', why, { hold: 'short' }],
  [266, 'operator', 'A module refuses to start until an operator has acted.', why, { hold: 'none' }],
  [233, 'start', 'A module cannot be started at boot.', why],
  [234, 'reboot', 'A reboot was due, but is refused.', why, { hold: 'none' }],
  [235, 'maintenance', 'A module is in maintenance: its checks lead to no action.', '`holdfast checker on {module}` ends it.'],
  [236, 'untried', 'A check has not succeeded since it was configured.', 'Correct it in userconfig.xml.'],
  [237, 'config', 'A module has no valid configuration.', '`holdfast confcheck {module}` shows the errors.'],
  [238, 'cluster', 'The configuration of a module does not fit cluster.xml any more.', '`holdfast confcheck {module}` shows the errors.'],
  [239, 'record', 'The state of a module cannot be stored.', disk],
  [240, 'runtime', 'The state of a module cannot be kept in /run.', 'Free up space in /run.'],
  [241, 'transition', 'The script `transition` keeps failing.', '`holdfast log -m {module}` shows what it printed.'],
  [242, 'dns', 'The names of a mirror do not point to its primary yet.', 'Check the DNS server and the key. Holdfast keeps trying.'],
  [243, 'hook', 'The script that redirects the clients of a mirror keeps failing.', '`holdfast log -m {module}` shows what it printed. Holdfast keeps trying.'],
  [244, 'failed', 'A check has failed, and the primary of a mirror gives up the service. The other server takes over if it can.', '`holdfast log -m {module}` on this server shows what the application printed.', { isNotice: true }],
  [245, 'rules', 'A server of a farm answers no clients, because another one has different load-balancing rules.', "Run `holdfast config {module} -H '*'` on the server that has the right ones."],
  [280, 'risk', 'A module would not survive a failure, or is down, for a reason that no other alert reports and nobody has accepted.', '`holdfast risk list {module}` shows the remedies. `holdfast risk accept` accepts a risk that is intended.', { shared: 'cluster/module.{module}.risk' }],
  [250, 'filesystem:{name}', 'A file system is nearly full, or read-only.', 'Free up space, or repair it.'],
  [251, 'disk:{name}', 'A disk is slow, or does not store data.', 'Look at `dmesg`, and repair the disk.'],
  [253, 'busy:{name}', 'An application is alive but not ready: it is at a limit, cannot save, or is loading its data.', 'Remove the cause that the message names, or wait. A restart does not help, and may lose data.'],
  [252, '{monitor}:{name}', 'Another monitor warns.', 'Remove the cause that the message names.'],
];

/** The first kind whose id fits an alert applies. */
export const kinds: readonly AlertKind[] = [
  ...servers,
  ...moduleRows.map(([number, id, meaning, hint, more]) => ({
    ...{ number, id: `module.{module}.${id}`, meaning, hint },
    ...more,
  })),
];

/** For an alert that this table does not know. */
export const otherKind: AlertKind = {
  number: 100,
  id: '{id}',
  meaning: 'Something else needs attention.',
  hint: '`holdfast status` has the details.',
};
