/** What to do about the directives of keepalived that have no translation. */

/** `unneeded`: Holdfast does without it. `open`: a person must act or decide. */
export type Outcome = 'translated' | 'unneeded' | 'open';

export interface Advice {
  readonly outcome: Outcome;
  readonly text: string;
}

/** Keywords are separated by blanks, and `*` stands for any text. The first row that matches applies. */
const rows: readonly (readonly [Outcome, keywords: string, text: string])[] = [
  ['unneeded', 'authentication', "Heartbeats are authenticated with the cluster's key."],
  [
    'unneeded',
    'router_id virtual_router_id lvs_id',
    'Servers and modules are known by their names.',
  ],
  [
    'unneeded',
    'advert_int *down_timer_adverts',
    'The timing of heartbeats is set in cluster.xml; `holdfast timing` shows it.',
  ],
  ['unneeded', '*unicast_* *mcast_*', 'Heartbeats use the addresses in cluster.xml.'],
  [
    'unneeded',
    '*garp* *gna_interval',
    'Holdfast announces an address repeatedly whenever it moves.',
  ],
  [
    'unneeded',
    'version vrrp_version native_ipv6 *skip_check_adv_addr *_prio_*_advert log_unknown_vrids vmac_*',
    'Holdfast does not use VRRP.',
  ],
  ['unneeded', 'accept', 'The holder always accepts packets for its addresses.'],
  [
    'unneeded',
    'debug *process_name process_names *_priority *_no_swap *_cpu_affinity *_rlimit_rt* *_bufs* kernel_rx_buf_size dynamic_interfaces linkbeat_use_polling include_check reload_* nftables* vrrp_iptables vrrp_ipsets',
    "This only concerns keepalived's own processes.",
  ],
  ['unneeded', 'lvs_*', 'This only concerns the load balancing of virtual_server.'],
  [
    'open',
    'virtual_server virtual_server_group ssl',
    'A floating address does not balance load. If the real servers are those of the cluster, use `holdfast protect UNIT --farm`; otherwise, put HAProxy behind the address.',
  ],
  [
    'open',
    'smtp_alert*',
    'Mail is set up for the whole cluster. Add a mail channel in the console, or to <alerts> in cluster.xml.',
  ],
  [
    'unneeded',
    'smtp_* notification_email* no_email_faults',
    'Only smtp_alert makes keepalived send mail.',
  ],
  [
    'open',
    '*snmp* enable_traps',
    'Add an SNMP channel for traps to <alerts> in cluster.xml, and read states from the Prometheus metrics.',
  ],
  [
    'open',
    'use_vmac* use_ipvlan',
    "There is no virtual MAC address or device: the address moves to the holder's own. Adapt firewall rules and routes that name the virtual device.",
  ],
  [
    'open',
    'virtual_rules',
    'Routing rules do not move. Let a notify script add them at MASTER, and delete them in the other states.',
  ],
  [
    'open',
    'static_* track_group promote_secondaries',
    "Move this into the server's own network configuration.",
  ],
  [
    'open',
    'no_accept vrrp_strict strict_mode',
    'The holder accepts packets for its addresses, which this may have prevented. If they must be dropped, add a firewall rule.',
  ],
  [
    'open',
    'dont_track_primary',
    'A server whose device has no link cannot hold the address. Connect the servers through a switch.',
  ],
  [
    'open',
    'track_file vrrp_track_file track_bfd bfd_instance track_src_ip',
    'Add a <track exec="…"/> with a command that tests this.',
  ],
  [
    'open',
    '*fifo* *dbus* notify_deleted notify_master_rx_lower_pri *notify_priority_changes',
    'Use a notify script, or follow `holdfast events`.',
  ],
  [
    'open',
    'startup_script* shutdown_script* vrrp_startup_delay',
    "Do this in the module's bin/prestart or bin/poststop.",
  ],
  [
    'open',
    'net_namespace* vrf',
    'Holdfast uses the network of the server itself. Move the device there.',
  ],
  ['open', '~seq* ~lst*', 'Write out the lines of this loop, and import the file again.'],
  ['open', '$*', 'This parameter is not defined. Define it, and import the file again.'],
];

const forms = rows.map(([outcome, keywords, text]) => {
  const form = keywords.replaceAll('$', '\\$').replaceAll('*', '.*').replaceAll(' ', '|');
  return { form: new RegExp(`^(?:${form})$`, 'i'), advice: { outcome, text } };
});

const unknown: Advice = {
  outcome: 'open',
  text: 'There is no translation for this at this place. Check its spelling and the braces before it, or do without it.',
};

export function adviceFor(keyword: string): Advice {
  return forms.find(({ form }) => form.test(keyword.slice(0, 64)))?.advice ?? unknown;
}
