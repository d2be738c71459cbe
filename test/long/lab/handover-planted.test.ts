/** Tests that the tests fail if a server gives up its role for one that is no better. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const space = 'dist/src/agent/mirror/engine/disk-space.js';
const checks = 'dist/src/core/checks/machine.js';
const unsaved = 'dist/src/core/mirror/unsaved.js';
const clearlyBetter = ['unit/agent/mirror/engine/disk-space', 'clearly better'] as const;
const savesAgain = ['unit/core/mirror/full-disk', 'a save that succeeds again'] as const;

const bugs: readonly PlantedBug[] = [
  {
    name: "the secondary's backlog needs no space",
    edit: [space, 'peerFree - backlogBytes', 'peerFree'],
    test: clearlyBetter,
    seen: /it has yet to write/,
  },
  {
    name: 'a full primary gives way to a secondary that is behind',
    edit: [space, 'status.insync === true', 'true'],
    test: clearlyBetter,
    seen: /not in sync/,
  },
  {
    name: 'a primary moves for a ping that the secondary has not tried yet',
    edit: [checks, '(since.get(index) ?? Infinity) + skewMs', '(since.get(index) ?? Infinity)'],
    test: ['unit/core/checks/handicaps', 'a primary is the worse one'],
    seen: /deep-equal/,
  },
  {
    name: 'a secondary counts as better as soon as the pinged host returns',
    edit: [checks, '(ended.get(index) ?? -Infinity) + skewMs', '(ended.get(index) ?? -Infinity)'],
    test: ['unit/core/checks/handicaps', 'a secondary is the better one'],
    seen: /deep-equal/,
  },
  {
    name: 'a secondary without room claims the role',
    edit: ['dist/src/core/mirror/secondary.js', 'work.data !== null', 'false'],
    test: ['unit/core/mirror/full-disk', 'a secondary without room'],
    seen: /it must not claim|SECOND NotReady/,
  },
  {
    name: 'a repeated save ends `swap nosync`',
    edit: [unsaved, 'work.parked?.follow !== false', 'true'],
    test: savesAgain,
    seen: /WAIT NotReady, ALONE Ready/,
  },
  {
    name: 'a repeated save takes over although failover is off',
    edit: [unsaved, 'mayClaim = failover ||', 'mayClaim = true ||'],
    test: savesAgain,
    seen: /expected: 'WAIT NotReady'/,
  },
];

describe('planted bugs of handovers', { skip: lacksForSystemd() }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
