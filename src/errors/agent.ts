/** Errors of the agent: requests that it refuses, and reasons why it cannot start. */
export const agentErrors = {
  'HF-AGENT-001': {
    sentence: 'another agent is already using this state directory ({file} is locked)',
    hint: 'Stop it first (`systemctl stop holdfast`). Two agents on one server would compete for its addresses.',
    exit: 64,
    http: 409,
  },
  'HF-AGENT-002': {
    sentence: 'this server is not in a cluster: {file} does not exist',
    hint: 'Run `holdfast cluster init` on the first server and `holdfast cluster join` on the others.',
    exit: 64,
  },
  'HF-AGENT-003': {
    sentence: 'module {module} is not installed on {node}',
    hint: '`holdfast module list` shows the installed modules; `holdfast module install` adds one.',
    http: 404,
  },
  'HF-AGENT-004': {
    sentence: 'module {module} has no valid configuration',
    hint: 'Run `holdfast confcheck -m {module}`, correct the errors that it reports, then run `holdfast config -m {module}`.',
    http: 409,
  },
  'HF-AGENT-005': {
    sentence: 'module {module} is {state}: {verb} is not possible now',
    hint: '`holdfast why -m {module}` shows what the module is waiting for.',
    http: 409,
  },
  'HF-AGENT-006': {
    sentence: 'module {module} must be stopped before its {what} can change',
    hint: "Run `holdfast stop -m {module}`, repeat the command, and start the module again. For the mode, the arbiter, virtual IPs, load-balancing groups and replicated directories, stop it on all servers first, with `-H '*'`. For anything else, change one server after the other, so that the others keep serving. The running configuration is unchanged.",
    http: 409,
  },
  'HF-AGENT-007': {
    sentence: 'module {module} is not a farm',
    hint: '`farm drain` and `farm power` are only for modules with mode="farm".',
    http: 409,
  },
  'HF-AGENT-008': {
    sentence: '{node} has no network device on the network of module {module}',
    hint: 'Set <interface name="…"> in userconfig.xml, or check the address of this server in cluster.xml.',
    http: 409,
  },
  'HF-AGENT-009': {
    sentence: 'node {node} is not in the cluster',
    hint: '`holdfast cluster status` lists the nodes.',
    http: 404,
  },
  'HF-AGENT-010': {
    sentence: '{what} is {value}, but must be {rule}',
    hint: 'Use one of the allowed values.',
  },
  'HF-AGENT-011': {
    sentence: 'this server already has {max} modules, which is the maximum',
    hint: 'Uninstall a module that is no longer used.',
    http: 409,
  },
  'HF-AGENT-012': {
    sentence: 'this server ({name}) is not listed in cluster.xml',
    hint: 'The certificate in pki/ names this server. Add it to at least one <lan> in cluster.xml.',
    exit: 64,
  },
  'HF-AGENT-013': {
    sentence:
      'this server ({name}) has the id {id}, but would have the id {next} in the new cluster.xml',
    hint: 'Apply the file with `holdfast cluster config` on the server where `holdfast cluster init` was run: this keeps the ids of all servers.',
    http: 409,
  },
  'HF-AGENT-014': {
    sentence:
      'this server has none of the addresses that cluster.xml gives for {node} ({addrs}), so it takes no part in the cluster and starts no module',
    hint: 'It takes part automatically as soon as it has one of them. If this is a copy of {node} (a clone or a restored snapshot), remove Holdfast from it, or remove /etc/holdfast and /var/lib/holdfast and let it join as a new server. If {node} has a new address, run `holdfast cluster readdress {node} ADDRESS` on the server with ca.key. The only server of a cluster adopts a new address automatically, unless it has several new ones or another server answers at the former one; then edit /etc/holdfast/cluster.xml, and run `systemctl restart holdfast`.',
    http: 409,
  },
  'HF-AGENT-015': {
    sentence:
      'this server cannot open the heartbeat port on any network of {node} ({reason}), so it takes no part in the cluster and starts no module',
    hint: 'Another program, or a second Holdfast, is using the port; `ss -ulnp` shows which. This server takes part automatically as soon as the port is free on one network.',
    http: 409,
  },
  'HF-AGENT-016': {
    sentence: 'this server was removed from the cluster: the cluster.xml of {by} does not list it',
    hint: 'This also applies if another machine has replaced it. Its modules were stopped, because the other servers now serve all clients. Run `holdfast cluster remove NAME` here with the name of this server, which drops its keys and ends its agent. It can then join a cluster again.',
    http: 409,
  },
  'HF-AGENT-017': {
    sentence: 'no heartbeats arrive from {node}, although its agent answers: {cause}',
    hint: 'The farms still use all servers, but would take seconds to notice the loss of {node}. Let UDP heartbeats pass in both directions, and make sure that each server has the address that cluster.xml gives for it, or correct cluster.xml with `holdfast cluster config`.',
    http: 409,
  },
  'HF-AGENT-018': {
    sentence:
      'this server does not have the address {addr}, which the others use for it on network {lan}',
    hint: 'Restore the address (as a static address, or with a reservation on the DHCP server), or give the cluster the new one with `holdfast cluster readdress`.',
    http: 409,
  },
  'HF-AGENT-020': {
    sentence: 'the network device {device} of module {module} does not exist',
    hint: 'Holdfast waits for it. If the name is wrong, correct <interface name="…"> in userconfig.xml; `ip link` lists the devices.',
    http: 409,
  },
  'HF-AGENT-021': {
    sentence: 'the link of {device} has been down since the packet filter was attached to it',
    hint: 'Some network cards reset when that happens. The module continues automatically within 15 s.',
    http: 409,
  },
  'HF-AGENT-022': {
    sentence:
      'no network device has the address {addr} of this server, or the address is not ready yet',
    hint: 'Bring up its network (`ip addr` shows the existing addresses), or correct the address in cluster.xml. Holdfast then continues automatically.',
    http: 409,
  },
  'HF-AGENT-023': {
    sentence:
      'the cluster.xml of {node} is different or not known yet, and an outdated one could lead to two primary servers',
    hint: 'The start continues automatically when both servers have the same file. If they stay different, copy the right cluster.xml to the other server while its agent is stopped.',
    http: 409,
  },
  'HF-AGENT-024': {
    sentence:
      'no heartbeats arrive from {node}, although {node} receives those of this server: {cause}',
    hint: 'Let UDP heartbeats pass into this server. While it receives none from any other server, it leaves the clients of its farms to the others, if at least two of them can serve.',
    http: 409,
  },
  'HF-AGENT-025': {
    sentence:
      'the firewall of this server drops packets of unknown connections, which leaves the clients of a failed server hanging; to let the packets in: {rules}',
    hint: 'The kernel then resets the connection, and the client reconnects at once. Such packets cannot open a connection. Add the rule to the configuration files of the firewall as well.',
    http: 409,
  },
  'HF-AGENT-026': {
    sentence:
      'packets that clients send to {addr} do not reach {node}: the network does not deliver frames for {mac}, the MAC address of the farm, to it',
    hint: 'The switch must flood frames for unknown addresses, and a hypervisor must allow promiscuous mode and forged transmits. If that is not possible, use type="vmac_directed".',
    http: 409,
  },
  'HF-AGENT-027': {
    sentence: '{node} does not answer ARP requests for {addr}, so clients cannot find this address',
    hint: 'Check `holdfast status` on {node}, and whether a switch or a firewall between the servers filters ARP.',
    http: 409,
  },
  'HF-AGENT-028': {
    sentence: 'clients cannot reach {module} on this server, because there is no link on {devices}',
    hint: 'Check the cable, the network card and the switch. Until the link is back, servers that have more links serve the clients of this one.',
    http: 409,
  },
  'HF-AGENT-120': {
    sentence:
      'the switch port of {devices} has failed with its link up, and has cut this server off from the clients of {module}',
    hint: 'Check the port, its VLAN and the firewall of this server. Other servers serve the clients if they can, until the port has worked for 10 s, or longer after repeated failures.',
    http: 409,
  },
  'HF-AGENT-121': {
    sentence:
      'the servers of {module} have lost each other on {devices}, and no third party can tell whose switch port is dead',
    hint: 'Check the switch ports of all servers, and add a route through a gateway on that network. Meanwhile, floating addresses have a holder on each side. Move a mirror with `holdfast swap`, and drain the server of a farm that is cut off.',
    http: 409,
  },
  'HF-AGENT-122': {
    sentence:
      'clients may not reach {module}, because the gateway or other servers no longer answer on {devices}',
    hint: 'Check the switch and the gateway. Nothing moves because of this, since no other server is known to do better.',
    http: 409,
  },
  'HF-AGENT-029': {
    sentence: 'module {module} must be stopped before it is removed',
    hint: 'Run `holdfast stop -m {module}`, then repeat the command. The replicated directories of a mirror remain.',
    http: 409,
  },
  'HF-AGENT-030': {
    sentence:
      '{module} answers no clients on this server, because {node} shares them by different rules',
    hint: "Give all servers the same `<rule>` elements with `holdfast config {module} -f FILE -H '*'`. Otherwise, two servers would answer the same client.",
    http: 409,
  },
  'HF-AGENT-031': {
    sentence:
      '{module} answers no clients on this server, because the other servers continue without it',
    hint: 'Run `holdfast status` on each server to see which of them hear each other. This server joins the farm again by itself once heartbeats pass in both directions.',
    http: 409,
  },
  'HF-AGENT-050': {
    sentence: '{module} is stopped, and this server does not reboot: {why}. {cause}',
    hint: 'Mend the cause, then run `holdfast start -m {module}`, which also begins a new count of reboots.',
    http: 409,
  },
  'HF-AGENT-051': {
    sentence: 'this server should have rebooted, but is still running. {cause}',
    hint: 'Restart it by hand. Its modules are stopped.',
    http: 409,
  },
  'HF-AGENT-045': {
    sentence: '{module} has no checks whose actions could be switched off: it is a distant copy',
    hint: 'Nothing happens automatically there. Stop and start the application as needed.',
    http: 409,
  },
  'HF-AGENT-060': {
    sentence: 'the installed agent could not take over, so that of {running} continues: {reason}',
    hint: 'Nothing has been stopped. Remove the cause and run `holdfast upgrade agent`, or install another version.',
    http: 409,
  },
  'HF-AGENT-061': {
    sentence:
      'the agent of {installed} did not come up, and that of {running} has taken over again',
    hint: '`journalctl -u holdfast` shows the cause. Install a corrected version, or try again with `holdfast upgrade agent`.',
  },
  'HF-AGENT-062': {
    sentence: 'the agent has not been replaced yet, because {reason}',
    hint: 'It is replaced by itself when that is over. `holdfast upgrade agent --now` does not wait.',
  },
  'HF-AGENT-063': {
    sentence: 'the former agent has ended, but no other one has come up',
    hint: '`journalctl -u holdfast` shows the cause. holdfastd keeps trying; install or build the version that you had before.',
  },
  'HF-AGENT-064': {
    sentence: 'this version cannot read the state of the running module {module} in {file}',
    hint: 'Stop the module on this server first, or restart the server with `holdfast upgrade`.',
  },
  'HF-AGENT-065': {
    sentence: 'the agent has not been replaced, because {reason}',
    hint: 'Run `holdfast upgrade agent` when that is over. With --now, it does not wait.',
  },
  'HF-AGENT-100': {
    sentence: 'cannot write {file}: {reason}',
    hint: 'The agent continues with the state that it has in memory. Check that the disk has free space and that the directory is writable.',
    http: 507,
  },
  'HF-AGENT-101': {
    sentence: '{file} is damaged: {reason}',
    hint: 'The previous version of the file is used if there is one. The damaged file was kept beside it.',
    http: 500,
  },
  'HF-AGENT-102': {
    sentence: '{file} has version {found}, but this program supports only versions up to {known}',
    hint: 'A newer version of Holdfast wrote the file. Install that version again.',
    http: 500,
  },
  'HF-AGENT-103': {
    sentence:
      '{other} is too {age} for this server: it speaks {theirs} of the {protocol}, and this server speaks {ours}',
    hint: 'Neighbouring versions of Holdfast work together. Update the older side one version at a time, or return the newer side to its former version.',
    http: 409,
  },
  'HF-AGENT-110': {
    sentence: '`{command}` gave no answer: {reason}',
    hint: 'Run that command as root on each server to find the cause, and then try again.',
    http: 409,
  },
  'HF-AGENT-111': {
    sentence: 'root does not use {path}, because {reason}',
    hint: 'An account other than root can change this place. If you have not put it there, find out who has. Otherwise, name the real path, or use a bind mount instead of the link.',
    http: 409,
  },
} as const;
