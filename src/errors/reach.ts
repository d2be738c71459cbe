/**
 * Problems of a configuration that is valid in itself: on the server where it is checked, or for
 * those who rely on it.
 */
export const reachErrors = {
  'HF-CONFIG-139': {
    sentence: 'journaldir="{value}" overlaps the replicated directory {dir}',
    hint: 'Each server has its own journal. Give it a separate folder, preferably on another device.',
  },
  'HF-CONFIG-138': {
    sentence: 'mode="mirror" needs two servers, but {node} is the only one in cluster.xml',
    hint: 'Run `holdfast cluster token` here, and the command that it prints on the second server. Until then, write mode="light".',
  },
  'HF-CONFIG-140': {
    sentence: 'this server already has virtual IP {addr}, on {device}',
    hint: 'A virtual IP must not belong to any server. Use a free address from the same network.',
  },
  'HF-CONFIG-141': {
    sentence: 'virtual IP {addr} is not in any network of {where}, so clients would not find it',
    hint: 'Use a free address from a network that the servers are on (`ip addr` lists them), or name the device in <interface name="…">. If a balancer, a provider or a route brings the clients, say so with --arrival, or in <interface arrival="…">.',
  },
  'HF-CONFIG-142': {
    sentence: 'virtual IP {addr} already belongs to module {module}',
    hint: 'Use another address. If this file is a draft for {module} itself, check it with `holdfast confcheck -m {module} FILE`.',
  },
  'HF-CONFIG-143': {
    sentence:
      'the applications of "{name}" and "{other}" are both checked at {where}, so one may answer for the other, and serve its clients',
    hint: 'Let each application listen only on the virtual IP of its module, and write that address into <ready addr="…">, as the ready-made module nginx_farm does. Alternatively, give one of them another port.',
  },
  'HF-CONFIG-144': {
    sentence: 'this server cannot resolve the host name "{name}"',
    hint: 'The check reports nothing until it can. Correct the name, add it to DNS or /etc/hosts, or write the address.',
  },
  'HF-CONFIG-146': {
    sentence:
      'the application of "{name}" seems to listen on port {port} of all addresses, and "{other}" needs that port too, so a start or a takeover may fail',
    hint: 'Give one of them another port. Alternatively, let each application listen only on the virtual IP of its module, and write that address into <ready addr="…">.',
  },
  'HF-CONFIG-160': {
    sentence: '{what} reboots the server, but automatic_reboot is not on',
    hint: 'Write automatic_reboot="on" in <service> to allow it, or choose another action. Without this attribute, Holdfast never reboots a server.',
  },
  'HF-CONFIG-145': {
    sentence:
      'a server of the farm accepts clients before its application answers, because the module has no <ready>',
    hint: 'Write <ready kind="tcp" addr="{addr}" port="{port}"/> in <service>. The virtual IP then opens only when the application answers.',
  },
  'HF-CONFIG-147': {
    sentence: 'action="swap" of <{element}> needs a mirror with an arbiter',
    hint: 'Choose another action. In a farm, let a <ready> with fail_open="on" make this check.',
  },
  'HF-CONFIG-148': {
    sentence:
      '{resource} stops the application with "{action}", even if no other server can do better',
    hint: 'In a mirror, write action="swap", which hands over only to a server that passes this check. In a farm, write action="noaction", which only alerts, or make the check in the script of a <ready kind="script"> with fail_open="on".',
  },
  'HF-CONFIG-510': {
    sentence: 'arrival="balancer" needs a health port, by which the balancer chooses the server',
    hint: 'Write <balancer port="9010"/> in <service>, and let the balancer check that port.',
  },
  'HF-CONFIG-511': {
    sentence: 'type="vmac_invisible" relies on ARP, so it cannot work with arrival="{arrival}"',
    hint: 'Write type="vmac_directed".',
  },
  'HF-CONFIG-512': {
    sentence: 'an address with arrival="{arrival}" cannot move between network cards',
    hint: 'Name one device. It may be a bond.',
  },
  'HF-CONFIG-513': {
    sentence:
      '<ready> asks {addr}, which belongs to a proxy that forwards nothing until the module is ready',
    hint: 'Let the application listen on all addresses, and check it at 127.0.0.1. If the balancer leaves the packets of clients unchanged, write <balancer mode="passthrough">.',
  },
  'HF-CONFIG-514': {
    sentence: 'this monitor asks {addr}, which belongs to a proxy, so another server may answer it',
    hint: 'To monitor the application of this module, check it at 127.0.0.1.',
  },
  'HF-CONFIG-530': {
    sentence:
      'a farm with arrival="{arrival}" forwards through a tunnel, which hook="{hook}" cannot reach',
    hint: 'Remove the attribute `hook`.',
  },
} as const;
