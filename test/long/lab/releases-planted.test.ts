/** Tests that the tests of deployments and upgrades fail if one of their safety rules is broken. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const outdated = /the outdated copy must not be served/;
const bugs: readonly PlantedBug[] = [
  {
    name: 'the boundary lies inside the application',
    edit: inPrograms('outermost([...narrow, ...wider])', 'narrow'),
    test: ['long/lab/releases', 'as soon as it is deployed'],
    seen: /the whole tree must be replicated/,
  },
  {
    name: 'a secondary that lacks data takes over',
    edit: ['dist/src/core/mirror/secondary.js', 'lacksData !== undefined &&', 'false &&'],
    test: ['unit/core/mirror/lacks-data', 'a power cut hands'],
    seen: outdated,
  },
  {
    name: 'it claims after its own reboot',
    edit: ['dist/src/core/mirror/start.js', 'lacksData !== undefined', 'false'],
    test: ['unit/core/mirror/lacks-data', 'a power cut of both'],
    seen: outdated,
  },
  {
    name: 'a failed disk counts as an order',
    edit: ['dist/src/core/mirror/primary.js', 'work.handOver = isOrdered', 'work.handOver = true'],
    test: ['unit/core/mirror/lacks-data', 'a failed disk'],
    seen: outdated,
  },
  {
    name: 'a primary that stops releases the secondary',
    edit: ['dist/src/agent/protection/service.js', 'isWhole && condition?.serves', 'isWhole'],
    test: ['unit/agent/protection/verdict', 'holds the standby back'],
    seen: /a primary that stops says nothing/,
  },
  {
    name: 'any difference blocks a takeover',
    edit: ['dist/src/core/protection/risks.js', " && trait.startsWith('the data directory')", ''],
    test: ['unit/agent/protection/verdict', 'holds the standby back'],
    seen: /a suspicion must not block/,
  },
  {
    name: 'a backup succeeds without the data',
    edit: inPrograms('kind === "regular" ? agent.protection', 'false ? agent.protection'),
    test: ['long/lab/major-upgrade', 'data outside the mirror'],
    seen: /HF-BACKUP-220/,
  },
  {
    name: 'a reload leaves the proof in force',
    edit: inPrograms('[runsFolder, ...groups]', '[runsFolder]'),
    test: ['long/lab/in-force', 'ends the proof at once'],
    seen: /the proof must end/,
  },
];

describe('planted bugs of deployments', { skip: lacksForSystemd('busybox-static') }, () => {
  for (const bug of bugs) test(bug.name, (t) => assertFound(t, bug));
});
