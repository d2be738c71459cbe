/** Errors of removing, renaming and readdressing servers, and of backups. */
export const serverErrors = {
  'HF-CLUSTER-050': {
    sentence: '{node} cannot be removed, because it is a server of the mirror {module}',
    hint: 'Nothing was changed. To put another machine in its place, use `holdfast cluster token --replace {node}`. Otherwise, stop {module} and change its userconfig.xml on the servers that stay: name other servers in <heart> or <distant>, or set mode="light" to continue on one. docs/operate/servers.md has the steps.',
    http: 409,
  },
  'HF-CLUSTER-051': {
    sentence: '{node} cannot be removed, because the arbiter ({type}) needs it',
    hint: 'Nothing was changed. First change or remove <arbiter> with `holdfast cluster config`. To put another machine in its place, use `holdfast cluster token --replace {node}`.',
    http: 409,
  },
  'HF-CLUSTER-052': {
    sentence: '{node} cannot be removed, because module {module} on {on} needs it: {reason}',
    hint: "Nothing was changed. Remove {node} from the userconfig.xml of the module, apply it with `holdfast config {module} -f FILE -H '*'`, and repeat the command.",
    http: 409,
  },
  'HF-CLUSTER-053': {
    sentence: '{node} cannot be removed, because no other server can serve the clients of {module}',
    hint: 'Nothing was changed. Start {module} on another server, or end its service with `holdfast stop {module} -H {node}`.',
    http: 409,
  },
  'HF-CLUSTER-054': {
    sentence: '{node} does not answer, so its modules cannot be stopped',
    hint: 'Nothing was changed. Make sure that it is switched off, and repeat the command with --force. If it is still running, it answers clients alongside the other servers until it reaches one of them.',
    http: 409,
  },
  'HF-CLUSTER-055': {
    sentence: '{node} runs a version of Holdfast that is too old for this command',
    hint: 'Nothing was changed. Update that server first.',
    http: 409,
  },
  'HF-CLUSTER-056': {
    sentence: 'no server that answers has the key of the cluster CA',
    hint: 'Nothing was changed. Start the server that has it. If that one is lost, give the key to this server with `holdfast cluster restore FILE`.',
  },
  'HF-CLUSTER-057': {
    sentence: '{node} is the only server of its cluster',
    hint: 'With --force, its modules are stopped and the cluster ends, together with its keys and the people of its console. Modules and data stay.',
  },
  'HF-CLUSTER-058': {
    sentence:
      '{node} has the key of the cluster CA, and no server that could take it answers ({nodes})',
    hint: 'Nothing was changed. Start one of them. If they are lost, remove them instead, with --force.',
  },
  'HF-CLUSTER-059': {
    sentence:
      '{node} has what may be the only key of the cluster CA, and would delete it by leaving',
    hint: 'Nothing was changed. If {node} has already been removed or replaced, make sure that another server or a backup has the key, and add --force. Otherwise, `holdfast cluster remove {node}` hands the key to another server first.',
    http: 409,
  },
  'HF-CLUSTER-060': {
    sentence:
      'a server can be renamed only while all servers are ready for it, and {node} {reason}',
    hint: 'Repeat the command when `holdfast cluster status` shows all servers with the same configuration, and all have been updated. Remove a server that is lost for good with `holdfast cluster remove`.',
    http: 409,
  },
  'HF-CLUSTER-061': {
    sentence: 'module {module} on {node} cannot follow the new name: {reason}',
    hint: 'Nothing was changed. Its userconfig.xml probably puts the name together from macros. Write the name out, apply the file, and repeat the command.',
    http: 409,
  },
  'HF-CLUSTER-062': {
    sentence:
      '{node} is the primary of {module}, and holds its names in DNS under its present name',
    hint: 'Nothing was changed. Run `holdfast swap {module}`, and repeat the command.',
    http: 409,
  },
  'HF-CLUSTER-063': {
    sentence: 'a server of the cluster is already called {name}',
    hint: 'Choose another name.',
    http: 409,
  },
  'HF-CLUSTER-064': {
    sentence: 'not all servers have taken the name {to} yet',
    hint: 'The modules keep running, and a server that was away follows when it returns. Then run `holdfast cluster rename {from} {to}` again.',
    exit: 69,
  },
  'HF-CLUSTER-065': {
    sentence: 'cannot give {node} the address {addr}: {reason}',
    hint: 'Nothing was changed. Add the address to the network device of {node} first, and keep the former one for now. `holdfast cluster status` shows the networks; name one with --lan.',
  },
  'HF-CLUSTER-070': {
    sentence: '{file} already exists',
    hint: 'Choose another name, or replace the file with --force.',
  },
  'HF-CLUSTER-071': {
    sentence: '{file} is not a usable backup of a cluster: {reason}',
    hint: 'Nothing was changed. Use a file that `holdfast cluster backup` wrote, with the same version of Holdfast or an older one.',
  },
  'HF-CLUSTER-072': {
    sentence: 'the backup or key belongs to another cluster than this server',
    hint: 'Nothing was changed. Use a backup of this cluster. To move this server to the other one, remove it here first with `holdfast cluster remove`.',
    http: 409,
  },
  'HF-CLUSTER-073': {
    sentence: '{node} has the key of the cluster CA, and only one server may have it',
    hint: 'Nothing was changed, and nothing needs to be restored here. Run commands that change the cluster on {node}.',
    http: 409,
  },
  'HF-CLUSTER-074': {
    sentence:
      'no answer from {nodes}, which may still be running, or have the key of the cluster CA',
    hint: 'Nothing was changed. Start these servers or repair the network. If they run under other names by now, the backup is too old to bring back a server. If they are lost or switched off, repeat the command with --force.',
    http: 409,
  },
  'HF-CLUSTER-075': {
    sentence: 'the backup of {node} does not contain the key of the cluster CA',
    hint: 'Without that key, no server can join. Keep a backup of the server that has it; `holdfast cluster status -H "*"` shows that one under ADMITS.',
  },
  'HF-CLUSTER-076': {
    sentence: 'this machine cannot become {node}: {reason}',
    hint: 'Nothing was changed. A backup brings back a server that is off, at its former addresses. For a machine with other addresses, or if names or keys have changed since the backup, use `holdfast cluster token --replace {node}`; if the key of the cluster CA is lost, first restore this backup on a server that is left.',
  },
  'HF-CLUSTER-077': {
    sentence: '{folder} contains keys that are not in the backup ({files})',
    hint: 'Nothing was changed. This machine has been in a cluster, and these keys may exist nowhere else. If it has only lost its cluster.xml, copy that file from another server. Otherwise, move {folder} to a safe place, and repeat the command.',
  },
} as const;
