/** Tests that the tests of providers fail if one of their rules is broken. */
import { test } from 'node:test';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const assignment = 'dist/src/agent/provider/assignment.js';
const [holders, movers] = ['unit/provider/assignment', 'system/provider/movers'];

const bugs: readonly PlantedBug[] = [
  {
    name: 'a wrong assignment is not repaired',
    edit: [assignment, 'if (fault !== null)', 'if (false)'],
    test: [holders, 'late request'],
    seen: /not repaired/,
  },
  {
    name: 'a former holder keeps moving the address',
    edit: [assignment, 'this.#tenure?.end();', ''],
    test: [holders, 'without the lease'],
    seen: /it goes on/,
  },
  {
    name: 'two holders repair without a pause',
    edit: [assignment, 'earlier > 0', 'false'],
    test: [holders, 'two holders'],
    seen: /\d+ moves/,
  },
  {
    name: 'checks ignore the budget',
    edit: ['dist/src/provider/api.js', 'await budget.turn(purpose, signal);', ''],
    test: [holders, '32 modules'],
    seen: /\d+ requests/,
  },
  {
    name: 'an old validation counts for ever',
    edit: ['dist/src/agent/provider/validation.js', '<= overdueMs', '<= Infinity'],
    test: [holders, 'overdue'],
    seen: /HF-PROVIDER-010/,
  },
  {
    name: 'a validation replaces the route',
    edit: ['dist/src/provider/aws.js', 'isDry && ', 'false && '],
    test: [movers, 'AWS: both families'],
    seen: /'s2'/,
  },
  {
    name: 'a read-only token passes',
    edit: ['dist/src/provider/hetzner.js', 'await this.#tryWriting(ip, call);', ''],
    test: [movers, 'Hetzner: read-only'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'an error shows the token',
    edit: ['dist/src/provider/api.js', 'withoutSecret(said, secret.value)', 'said'],
    test: [movers, 'Hetzner: read-only'],
    seen: /notARealToken/,
  },
  {
    name: 'the standby of a float moves the addresses too',
    edit: inPrograms('this.#addresses.isOpen && this.#ports.leaseHeld?.() !== false', 'true'),
    test: ['long/lab/provider', 'a script moves'],
    seen: /the standby has run the script|no answers of s1|no verdict/,
  },
  {
    name: 'a standby asks a script that knows no verbs',
    edit: inPrograms('provider?.validates === true', 'true'),
    test: ['long/lab/provider', 'a script moves'],
    seen: /the standby has run the script/,
  },
];

for (const bug of bugs) test(bug.name, { skip }, (t) => assertFound(t, bug));
