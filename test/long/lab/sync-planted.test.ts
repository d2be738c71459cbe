/** Tests that the tests of `sync` fail if one of its safety rules is broken. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const file = (name: string): string => `dist/src/sync/${name}.js`;

const bugs: readonly PlantedBug[] = [
  {
    name: "a user's link is followed",
    edit: [file('tree'), 'mayLead(path, next)', 'true'],
    test: ['system/agent/approval', 'until they are named'],
    seen: /mine userLink/,
  },
  {
    name: 'a hard link to a secret is copied',
    edit: [file('tree'), 'isForeignHardLink(path, stat)', 'false'],
    test: ['system/agent/approval', 'a hard link'],
    seen: /key hardLink/,
  },
  {
    name: 'a read approves its path',
    edit: [file('selection'), 'order.widens &&', ''],
    test: ['system/agent/approval', 'waits for the command'],
    seen: /file unapproved/,
  },
  {
    name: 'what an earlier version has copied counts as shown',
    edit: [file('store'), 'inherited: Object', 'shown: Object'],
    test: ['system/agent/approval', 'an existing module'],
    seen: /private\/key/,
  },
  {
    name: 'a read takes secrets along',
    edit: [file('selection'), 'isHidden(path)', 'false'],
    test: ['system/agent/approval', 'key along'],
    seen: /tool hasSecrets/,
  },
  {
    name: 'an access setting follows without being named',
    edit: [file('approval'), 'isAccessSetting(path)', 'false'],
    test: ['system/agent/approval', 'its own name'],
    seen: /sudoers/,
  },
  {
    name: 'the receiver accepts every path',
    edit: [file('compare'), 'withhold(outcomes, source, isAllowed);', ''],
    test: ['system/agent/approval', 'beside an older one'],
    seen: /later/,
  },
  {
    name: "unprotect removes another module's files",
    edit: [file('store'), 'revertCandidate(folder, spared)', 'revertCandidate(folder)'],
    test: ['unit/sync/files', 'spares the files'],
    seen: /files must stay/,
  },
  {
    name: 'a file of a module that serves is replaced',
    edit: [file('compare'), 'target.inUse ?? []', '[]'],
    test: ['unit/sync/compare', 'another module serves'],
    seen: /shared inUse/,
  },
  {
    name: "the standby's edit is overwritten",
    edit: [file('compare'), 'wasEdited(target, path) ? loss : null', 'null'],
    test: ['unit/sync/compare', 'survives a takeover'],
    seen: /x targetEdited/,
  },
  {
    name: 'other files are copied despite a conflict',
    edit: [file('compare'), 'return hasConflict ?', 'return false ?'],
    test: ['unit/sync/compare', 'an edit on both sides'],
    seen: /the standby must stay as it is/,
  },
  {
    name: 'an outdated member wins',
    edit: [file('compare'), 'other.serial > (', '0 > ('],
    test: ['unit/sync/compare', 'has missed a change'],
    seen: /x targetEdited/,
  },
  {
    name: "a server's address is copied unasked",
    edit: [file('compare'), 'ours.lines === theirs.lines', 'true'],
    test: ['unit/sync/compare', 'needs an answer'],
    seen: /bind 10.0.0.1/,
  },
  {
    name: 'a key is copied without its certificate',
    edit: [file('compare'), 'joinRelated(outcomes, source, target);', ''],
    test: ['unit/sync/compare', 'stay with their keys'],
    seen: /the key must stay/,
  },
  {
    name: "a server's identity is copied",
    edit: [file('tree'), 'isIdentity(path) ||', ''],
    test: ['unit/sync/files', 'identity is never'],
    seen: /passwd/,
  },
  {
    name: 'replaced files are not kept',
    edit: [file('candidate'), 'await keep(replacedIn(folder), one, accounts)', ''],
    test: ['unit/sync/files', 'what they replace is kept'],
    seen: /the former files must be kept/,
  },
  {
    name: 'a change is made although its files have changed',
    edit: [file('store'), 'await checkCandidate(this.staged);', ''],
    test: ['unit/sync/files', 'stops the change'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'in a lab, an edit follows without a rehearsal',
    edit: inPrograms('difference, "required")', 'difference, "none")'),
    test: ['long/lab/sync', 'edits follow'],
    seen: /a broken edit must not arrive/,
  },
  {
    name: 'in a lab, the primary accepts changes',
    edit: inPrograms('this.#refusePrimary(step', 'void (step'),
    test: ['long/lab/sync', 'edits follow'],
    seen: /the primary must refuse changes/,
  },
  {
    name: "in a lab, the standby keeps the primary's configuration after a failure",
    edit: inPrograms('isAsBefore ? revert', 'false ? revert'),
    test: ['long/lab/sync', 'a failed start'],
    seen: /the former file must be back/,
  },
  {
    name: 'a file that the application skips as broken follows',
    edit: inPrograms('this.#changed.find(isNamed)', 'undefined'),
    test: ['long/lab/sync', 'edits follow'],
    seen: /reports an error in/,
  },
];

describe('planted bugs of sync', { skip: lacksForSystemd() }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
