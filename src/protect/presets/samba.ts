/** The preset for a Samba file server. */
import { type Preset, soundConfiguration } from './preset.ts';

/** Prints the path of each share that is not a printer. Of /srv/users/%U, it leaves /srv/users. */
const shares = `testparm -s 2>/dev/null | awk -v RS= '!/\\tprintable = Yes/' | sed -n 's|/[^/]*%.*||; s|^\\tpath = ||p'`;

export const samba: Preset = {
  name: 'samba',
  units: ['smbd'],
  mode: 'mirror',
  companions: ['nmbd', 'winbind'],
  directories: ['/var/lib/samba', { printedBy: `${shares} | grep -vxE '/(home|tmp|var/tmp)/?'` }],
  compare: ['/etc/samba'],
  // Samba confirms an upload without syncing it.
  ack: 'strict',
  ready: { port: 445 },
  // pdbedit would need to write, which it cannot on the secondary.
  accounts: `tdbdump /var/lib/samba/private/passdb.tdb 2>/dev/null | sed -n 's/^key.* = "USER_\\(.*\\)\\\\00"$/\\1/p'`,
  prerequisites: [
    soundConfiguration('testparm -s'),
    {
      check: `[ -n "$DIRS" ] || ! { ${shares}; testparm -s --section-name=homes --parameter-name='read only' 2>/dev/null; } | grep -qxE 'No|/home/?'`,
      problem: 'Samba shares home directories, which would not be replicated.',
      remedy: 'Name the directory that contains them, for example with --dir /home.',
    },
  ],
  notes: ['After a takeover, clients reconnect, and must open their files again.'],
};
