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
    sentence: 'the application writes {path}, whose directory belongs to the whole server',
    hint: `If a takeover does not need the file, run ${ignore}. Otherwise, let the application keep it in a replicated directory.`,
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
} as const;
