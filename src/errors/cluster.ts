/** Errors of the areas HF-CLUSTER, HF-API and HF-PEER. */
export const clusterErrors = {
  'HF-CLUSTER-001': {
    sentence: 'this server already belongs to a cluster ({file} exists)',
    hint: '`holdfast cluster status` shows the cluster. To leave it, run `holdfast cluster remove NAME` with the name of this server.',
    http: 409,
  },
  'HF-CLUSTER-002': {
    sentence: 'this server does not belong to a cluster ({file} does not exist)',
    hint: 'Run `holdfast cluster init` on the first server, then the join command that it prints on the others.',
    http: 409,
  },
  'HF-CLUSTER-003': {
    sentence: 'the join token is incomplete',
    hint: 'Copy the whole join command that `holdfast cluster init` or `holdfast cluster token` printed.',
  },
  'HF-CLUSTER-004': {
    sentence: 'the join token is unknown or has already been used',
    hint: 'A token admits only one server. Run `holdfast cluster token` on {node} to get a new join command.',
    http: 403,
  },
  'HF-CLUSTER-005': {
    sentence: 'the join token has expired',
    hint: 'Run `holdfast cluster token` on {node} to get a new join command.',
    http: 403,
  },
  'HF-CLUSTER-006': {
    sentence: 'the server at {addr} does not belong to the cluster that issued the token',
    hint: 'Nothing was sent to it. Check the address in the join command; another machine may be using it.',
  },
  'HF-CLUSTER-007': {
    sentence: 'the certificate request was refused: {reason}',
    hint: 'Use the same version of Holdfast as the cluster.',
  },
  'HF-CLUSTER-008': {
    sentence: '"{name}" is not a valid node name',
    hint: 'Use 1 to 63 letters, digits, ".", "-" or "_", beginning with a letter or digit.',
  },
  'HF-CLUSTER-009': {
    sentence: 'the cluster already has a node named {name}',
    hint: 'Choose another name. To replace that server, use a token from `holdfast cluster token --replace {name}`.',
    http: 409,
  },
  'HF-CLUSTER-010': {
    sentence:
      'node {node} cannot change the cluster, because it does not have the key of the cluster CA',
    hint: 'Run the command on the server where `holdfast cluster init` was run, or on the one that has received its key since. If that server is lost, `holdfast cluster restore` gives the key to this one.',
    http: 409,
  },
  'HF-CLUSTER-011': {
    sentence: 'the cluster already has {count} nodes, which is the maximum',
    hint: 'Remove a node from cluster.xml first.',
    http: 409,
  },
  'HF-CLUSTER-012': {
    sentence: 'the networks do not match those of the cluster: {reason}',
    hint: 'Give one address of this server for each network of the cluster, as --lan NAME=ADDR.',
  },
  'HF-CLUSTER-013': {
    sentence: 'too many attempts to join from {addr}',
    hint: 'Wait a few seconds and try again.',
    http: 429,
  },
  'HF-CLUSTER-014': {
    sentence: 'cannot use the key file {file}: {reason}',
    hint: 'The files in the directory pki must belong to root and have mode 0600. If they are lost, let this server join again.',
    http: 500,
  },
  'HF-CLUSTER-015': {
    sentence: 'cannot write {file}: {reason}',
    hint: 'Check the free space and the permissions of its directory. The cluster configuration was not changed.',
    http: 500,
  },
  'HF-CLUSTER-016': {
    sentence: 'no answer from {addr}: {reason}',
    hint: 'Check that Holdfast is running there, and that the firewall lets port 9453/tcp through.',
    http: 502,
  },
  'HF-CLUSTER-017': {
    sentence: 'the answer from {addr} is not one that a Holdfast cluster sends: {reason}',
    hint: 'Nothing was written on this server. Use the same version of Holdfast as the cluster.',
    http: 502,
  },
  'HF-CLUSTER-018': {
    sentence: 'node {node} cannot be replaced by {name}',
    hint: 'A token from --replace admits only a server with the same name (join with --node {node}), and it cannot replace the node that issued it.',
    http: 409,
  },
  'HF-CLUSTER-019': {
    sentence: 'there are already {count} unused join tokens',
    hint: 'Use them, or wait until they expire.',
    http: 429,
  },
  'HF-CLUSTER-020': {
    sentence:
      'this cluster.xml would leave module {module} on {node} without a valid configuration: {reason}{more}',
    hint: 'Nothing was changed. First change the userconfig.xml of the module on each of its servers, and apply it there with `holdfast config -m {module}`. With --force, the module keeps its previous configuration, and the previous addresses of its networks, until you do that; this is the only way to rename a network.',
    http: 409,
  },
  'HF-CLUSTER-021': {
    sentence:
      'node {node} would be renamed to {name}, but cluster.xml alone cannot do that, because the certificate of the server contains its name',
    hint: 'Use `holdfast cluster rename {node} {name}`, which also issues a new certificate.',
    http: 409,
  },
  'HF-CLUSTER-022': {
    sentence:
      'if this server were on network {lan}, module {module} on {node} would have no valid configuration: {reason}',
    hint: 'Keep this server off that network: repeat the command with --on {rest}. Nothing was changed, and the token is still valid.',
    http: 409,
  },
  'HF-API-001': {
    sentence: 'invalid request: {where}: {problem}',
    hint: 'See docs/reference/api.md.',
  },
  'HF-API-002': {
    sentence: 'this request requires the client certificate of a node of the cluster',
    hint: 'Run `holdfast` as root on a server of the cluster; it uses the local socket. For monitoring, `holdfast cluster reader add` issues a certificate that may only read.',
    http: 401,
  },
  'HF-API-003': {
    sentence: 'the API has no route {method} {path}',
    hint: 'See docs/reference/api.md.',
    http: 404,
  },
  'HF-API-004': {
    sentence: 'the request is larger than {limit} bytes',
    hint: 'Send less data. A module archive may have up to 16 MiB.',
    http: 413,
  },
  'HF-API-005': {
    sentence: 'internal error: {reason}',
    hint: 'The log of the agent may have more details: `holdfast log`.',
    http: 500,
  },
  'HF-API-006': {
    sentence: 'a request that another node forwarded is not forwarded again',
    hint: 'Send the request to the node itself.',
    http: 508,
  },
  'HF-API-007': {
    sentence: 'the cluster has no node {node}',
    hint: '`holdfast cluster status` lists the nodes.',
    http: 404,
  },
  'HF-API-008': {
    sentence: 'too many event streams are open (the limit is {limit})',
    hint: 'Close one, or poll /api/v1/events instead.',
    http: 503,
  },
  'HF-API-009': {
    sentence: 'the agent answered: {message}',
    hint: 'The agent may have another version than this command.',
  },
  'HF-API-010': {
    sentence: 'the agent at {where} does not answer: {reason}',
    hint: 'Check on the server that the agent is running (`systemctl status holdfast`). Only root can use its socket.',
    exit: 69,
    http: 502,
  },
  'HF-API-011': {
    sentence: 'no answer from {where} within {ms} ms',
    hint: 'The command may still be running; check with `holdfast status`.',
    exit: 69,
    http: 504,
  },
  'HF-API-012': {
    sentence: 'cannot read the request: {reason}',
    hint: 'See docs/reference/api.md.',
  },
  'HF-API-013': {
    sentence: 'the API cannot listen on {where}: {reason}',
    hint: 'Another program may be using the port; `ss -ltnp` shows which.',
  },
  'HF-API-014': {
    sentence: 'this requires the role {role}',
    hint: 'An administrator can give you another role (`holdfast console role`). `maxrole` of <console> in cluster.xml limits the roles of everybody.',
    http: 403,
  },
  'HF-API-040': {
    sentence: 'the certificate of a reader does not allow this request',
    hint: 'A reader may read the metrics and states of the server that it calls; docs/operate/prometheus.md lists the routes. For anything else, use the console, or `holdfast` as root.',
    http: 403,
  },
  'HF-API-020': {
    sentence: 'there is no operation {id} on this server',
    hint: 'It ended long ago, or the agent has been restarted since. `holdfast status` shows what became of it.',
    http: 404,
  },
  'HF-API-021': {
    sentence: '{limit} orders are already being carried out',
    hint: 'Wait until some of them have ended; GET /api/v1/operations lists them.',
    http: 503,
  },
  'HF-PEER-001': {
    sentence: 'cannot reach node {node}: {reason}',
    hint: 'Check `holdfast cluster status`. The node may be down, or its port {port}/tcp may be blocked.',
    exit: 69,
    http: 502,
  },
  'HF-PEER-002': {
    sentence: 'cannot open port {port} for calls between nodes: {reason}',
    hint: 'Another program may be using the port; `ss -ltnp` shows which.',
  },
  'HF-PEER-003': {
    sentence: 'no heartbeats arrive from {node}',
    hint: 'The server may be off, or the network to it may be interrupted. Everything that is shown about it dates from before that.',
    exit: 69,
    http: 502,
  },
  'HF-CLUSTER-040': {
    sentence: '"{name}" cannot be the name of a reader',
    hint: 'Use up to 63 letters, digits, dots, hyphens and underscores, beginning with a letter or a digit.',
    http: 400,
  },
  'HF-CLUSTER-041': {
    sentence: 'the reader {name} already has a certificate',
    hint: 'Choose another name, or withdraw the certificate first with `holdfast cluster reader remove {name}`.',
    http: 409,
  },
  'HF-CLUSTER-042': {
    sentence: 'there is no reader {name}',
    hint: '`holdfast cluster reader list` shows the readers.',
    http: 404,
  },
  'HF-CLUSTER-043': {
    sentence: 'this cluster has already issued {max} certificates to readers, which is the limit',
    hint: 'Withdrawn certificates count too. Several programs can share one that is still valid.',
    http: 409,
  },
  'HF-CLUSTER-044': {
    sentence: '{file} already exists',
    hint: 'Nothing was changed. Name another folder with --out, or remove the files of the former certificate.',
  },
  'HF-CLUSTER-023': {
    sentence:
      'cannot stop the modules of {nodes} before it leaves the cluster, because it does not answer',
    hint: 'Nothing was changed. If the server is off for good, repeat the command with --force. If it may still be running, stop it first; otherwise it answers clients alongside the other servers until it can reach one of them.',
    http: 409,
  },
  'HF-CLUSTER-024': {
    sentence: 'the cluster.xml of {node} is newer than this one',
    hint: 'Nothing was changed. To replace it on all servers, run `holdfast cluster config FILE` on the server where `holdfast cluster init` was run.',
    http: 409,
  },
  'HF-CLUSTER-027': {
    sentence: '{node} does not accept this cluster.xml: {reason}',
    hint: 'Nothing was changed. {node} probably runs an older version of Holdfast, which does not know this setting. Update it first.',
    http: 409,
  },
  'HF-CLUSTER-026': {
    sentence: 'this server does not have the address {addr} given for --lan {lan}',
    hint: 'Its agent waits until the address exists (`ip addr` shows the existing ones). If you mistyped it in `cluster init`, remove /etc/holdfast/cluster.xml and /etc/holdfast/pki, and repeat the command. If you mistyped it in `cluster join`, correct it with `holdfast cluster config` on the server that admits others.',
  },
  'HF-CLUSTER-025': {
    sentence:
      'cluster.xml was edited on {other} more recently than on {node}, but cannot be applied on {node}: {reason}',
    hint: 'Decide which file is right, and run `holdfast cluster config FILE` with it on {node}, which sends it to all servers.',
    http: 409,
  },
} as const;
