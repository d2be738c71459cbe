/** Tests that the tests of a preset fail if it lacks what keeps its application safe. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const bugs: readonly PlantedBug[] = [
  {
    name: 'Samba confirms uploads that the secondary does not have',
    edit: ['presets/samba/preset.json', '"strict"', '"fsync"'],
    test: ['long/lab/contract-presets', 'the preset samba keeps'],
    seen: /confirmed, but lost: \d/,
  },
  {
    name: 'mail in home directories is left out',
    edit: ['presets/mail/locations.awk', 'if (uses_homes ||', 'if (0 ||'],
    test: ['long/lab/preset-findings', 'mail is in home directories'],
    seen: /did not match the regular expression .\^data/,
  },
  {
    name: 'Mosquitto need not read the settings of its preset',
    edit: ['presets/mosquitto/inspect', "!= 'true true 1'", '= never'],
    test: ['long/lab/preset-findings', 'a short configuration'],
    seen: /did not match the regular expression .include_dir/,
  },
  {
    name: 'Mosquitto releases a message before it has saved that',
    edit: ['native/mosquitto/save_first.cc', 'type <= 7', 'type <= 7 && type != 6'],
    rebuilds: 'holdfast-mosquitto.so',
    test: ['system/module/mosquitto', 'released only after a save'],
    seen: /did not wait for a save/,
  },
];

const skip = lacksForSystemd('samba', 'smbclient', 'dovecot-imapd', 'mosquitto');

describe('planted bugs of presets', { skip, timeout: 900_000 }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
