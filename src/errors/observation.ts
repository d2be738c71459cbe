/** What observing an application can find. Each {path} is a word of the shell. */
const ignore = '`holdfast protect {module} --ignore {path}`';

export const observationErrors = {
  'HF-RISK-100': {
    sentence: 'the files that the application uses cannot be observed: {reason}',
    hint: 'The observer needs cgroup v2, fanotify, and BPF with BTF. If this server cannot have them, check `holdfast files {module}` yourself, and run `holdfast risk accept HF-RISK-100 {module}`.',
  },
  'HF-RISK-101': {
    sentence:
      'the application was not observed all the time since its start, so it may use unknown files',
    hint: 'Run `holdfast restart {module}` on that server when a restart suits you.',
  },
  'HF-RISK-102': {
    sentence: 'the application writes in {path}, which is not replicated',
    hint: `Run \`holdfast protect {module} --dir {path}\`. If a takeover does not need these files, run ${ignore} instead.`,
  },
  'HF-RISK-103': {
    sentence: 'the application writes in {path}, and the other servers do not get these files',
    hint: `If each server may have its own, run ${ignore}. Otherwise, the application needs a mirror: unprotect it, and protect it again with --dir.`,
  },
  'HF-RISK-104': {
    sentence:
      'the application uses {path}, which cannot be replicated, because others use that place too',
    hint: `If a takeover does not need it, run ${ignore}. Otherwise, let the application keep it in a replicated directory.`,
  },
  'HF-RISK-105': {
    sentence: 'the application reads from {path}, which has too many files to be kept equal',
    hint: `For a mirror, run \`holdfast protect {module} --dir {path}\`. If you deploy these files to all servers yourself, run ${ignore}.`,
  },
  'HF-RISK-106': {
    sentence: 'the application uses new files, which not all servers have compared yet',
    hint: 'This ends by itself. `holdfast risk list {module}` compares them now.',
  },
  'HF-RISK-107': {
    sentence: '{node} lacks packages that the application has used: {names}',
    hint: 'Run `holdfast sync {module} --install`.',
  },
  'HF-RISK-108': {
    sentence: "the application checks the server's own passwords, and {node} lacks {what}",
    hint: 'Holdfast copies no passwords. Give the user the same one there with `passwd`. If the user is missing, `holdfast sync {module}` creates the owners of replicated files, and `adduser` any other. If no client logs in as that user, accept this risk.',
  },
  'HF-RISK-109': {
    sentence: "the application reads the server's settings for logins, and {node} lacks {what}",
    hint: 'Holdfast does not copy these. Make the same change to /etc/nsswitch.conf, /etc/pam.d or /etc/shells there. If no client logs in that way, accept this risk.',
  },
  'HF-RISK-119': {
    sentence: 'the application reads /etc/hosts, and {node} lacks {what}',
    hint: 'Add that line to /etc/hosts there. If the application needs none of these entries, run `holdfast protect {module} --ignore /etc/hosts`.',
  },
  'HF-RISK-145': {
    sentence:
      'the application works outside its units, as in containers, so nobody has seen where it keeps its data',
    hint: 'Add each of its directories and volumes with `holdfast protect {module} --dir DIR`. When `holdfast files {module}` lists them all, say so with `holdfast risk accept HF-RISK-145 {module}`.',
  },
  'HF-RISK-146': {
    sentence: 'nothing is replicated, so a takeover would lose whatever the application stores',
    hint: 'Add each of its directories and volumes with `holdfast protect {module} --dir DIR`. If it stores nothing, say so with `holdfast risk accept HF-RISK-146 {module}`.',
  },
  'HF-RISK-152': {
    sentence: '{node} lacks {what}, by which clients recognise the application',
    hint: "Holdfast never copies a server's own keys. Copy them to the application's folder in /etc, name them there (for sshd, with HostKey), and run `holdfast restart {module}`. If clients accept either key, leave it out with `holdfast protect {module} --ignore PATH`.",
  },
  'HF-RISK-153': {
    sentence: '{node} lacks {what}, so it would run another version, or none',
    hint: 'Copy the image, as with `docker save IMAGE | ssh {node} docker load`. If that server has the newer one, pull it on the primary, and run `holdfast restart {module}`.',
  },
  'HF-RISK-154': {
    sentence: 'the application forwards packets, and {node} lacks {what}',
    hint: 'Put the same forwarding and the same rules in force on both servers, and make them permanent. `sysctl -ar forwarding`, `nft list ruleset` and `iptables-save` show them.',
  },
  'HF-RISK-155': {
    sentence: '{node} lacks {what}, so the application may be denied its files there',
    hint: 'Give both servers the same files in /etc/apparmor.d, including those in local, and run `systemctl reload apparmor` on both. Different kernels may compile one profile differently; accept this risk until they are equal.',
  },
} as const;
