/** The preset for Postfix and Dovecot. */
import { type Preset, soundConfiguration } from './preset.ts';

/** Prints the settings that say where mail is stored. */
const locations = 'doveconf -h mail_location mail_home 2>/dev/null';

export const mail: Preset = {
  name: 'mail',
  units: ['postfix', 'dovecot'],
  mode: 'mirror',
  companions: ['dovecot', 'postfix'],
  directories: [
    { printedBy: 'postconf -xh queue_directory mail_spool_directory virtual_mailbox_base' },
    // Of maildir:/var/vmail/%d/%n, this leaves /var/vmail.
    {
      printedBy: `${locations} | tr ':=' '\\n\\n' | sed 's|/[^/]*%.*||' | grep '^/' | grep -vx /home`,
    },
  ],
  compare: ['/etc/postfix', '/etc/dovecot', '/etc/aliases'],
  ignore: ['/var/lib/postfix', '/var/lib/dovecot'],
  ack: 'fsync',
  ready: { port: 25 },
  hooks: {
    // A lock file of the former primary would block its mailbox for eight minutes.
    beforeStart: `find /var/mail/ -maxdepth 1 -name '*.lock' -size -100c -delete || true`,
    // Deliveries that the stop has interrupted would wait for five minutes.
    afterStart: 'postqueue -f 2>/dev/null || true',
  },
  accounts: `ls /var/mail | grep -v '\\.lock$'`,
  prerequisites: [
    soundConfiguration('doveconf -n', '! command -v doveconf || doveconf -n'),
    {
      // /home is never replicated unasked, because that replaces the other server's SSH keys.
      check: `[ -n "$DIRS" ] || { [ -z "$(postconf -h home_mailbox 2>/dev/null)" ] && ! ${locations} | grep -qE '~|%h|(^|[:=])/home/'; }`,
      problem: 'Mail is stored in home directories, which would not be replicated.',
      remedy: 'Name the directory that contains them, for example with --dir /home.',
    },
  ],
  notes: [
    "Outgoing mail comes from each server's own address, so list both in your SPF record.",
    'The secondary cannot queue mail of its own, such as that of cron.',
  ],
};
