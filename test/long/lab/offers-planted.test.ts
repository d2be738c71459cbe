/** Tests that the tests of health ports and route entries fail if a rule is broken. */
import { describe, test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const inDaemon = (file: string, right: string, wrong: string, name: string) =>
  ({
    edit: [`native/beat/${file}`, right, wrong],
    rebuilds: 'holdfastd',
    test: ['system/native/offers', name],
  }) as const;

const bugs: readonly PlantedBug[] = [
  {
    name: 'holdfastd ignores the lease',
    ...inDaemon('offers.cc', 'command.slot != no_slot', 'false', 'follow the lease'),
    seen: /offered without a lease/,
  },
  {
    name: 'holdfastd lets the kernel accept connections in a gap of the lease',
    ...inDaemon('offers.cc', 'if (port) port->pause();', '', 'a gap of the lease'),
    seen: /the port is not silent/,
  },
  {
    name: 'holdfastd ignores a hung agent',
    ...inDaemon('offers.cc', 'agent_alive_ns_.load()', 'in.now_ns', 'a hung agent'),
    seen: /the end of the offers of a hung agent/,
  },
  {
    name: 'holdfastd makes entries that outlast a freeze',
    ...inDaemon('offer_device.cc', 'life{0, lifetime_s,', 'life{0, 600,', 'a frozen holdfastd'),
    seen: /frozen holdfastd to expire/,
  },
  {
    name: 'holdfastd lets the kernel accept connections during a freeze',
    ...inDaemon('health_port.cc', 'deadline_.attach(socket_.get());', '', 'a frozen holdfastd'),
    seen: /frozen holdfastd to expire/,
  },
  {
    name: 'the agent offers a primary before its application answers',
    edit: ['dist/src/agent/policy/offers.js', 'phase === ', 'phase >= '],
    test: ['unit/agent/offers', 'a primary takes clients'],
    seen: /too early/,
  },
  {
    name: 'the agent offers a standby',
    edit: inPrograms('?.takesClients === true', ' !== null'),
    test: ['long/lab/health-port', 'floating addresses'],
    seen: /the standby asks for clients/,
  },
  {
    name: 'the agent offers a route without having the address',
    edit: inPrograms(' && isPlaced, leaseSlot', ', leaseSlot'),
    test: ['long/lab/health-port', 'offers a route only'],
    seen: /offered without the address/,
  },
  {
    name: 'the agent offers a drained member',
    edit: inPrograms('hasShare && !draining', 'hasShare'),
    test: ['long/lab/health-port', 'a farm without'],
    seen: /a drained server gets clients/,
  },
  {
    name: 'the agent stops a member before the balancer has noticed',
    edit: inPrograms('?.noticeLeftMs() ?? 0', ' && 0'),
    test: ['long/lab/health-port', 'a farm without'],
    seen: /a request is lost/,
  },
];

describe('planted bugs in the offers', { skip }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
