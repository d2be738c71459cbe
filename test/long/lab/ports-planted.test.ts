/** Tests that the tests of whom the engines and the witness admit fail if a rule is broken. */
import { describe, test } from 'node:test';
import { cannotRun } from '../../support/native/replica-engine.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const rule = 'native/common/member_list.cc';
const witnessTests = 'unit/arbiter/witness-members';
const inWitness = (name: string) =>
  ({ rebuilds: 'holdfast-witness', test: [witnessTests, name] }) as const;
const inEngine = (name: string) =>
  ({ rebuilds: 'holdfast-replica', test: ['system/replica/members', name] }) as const;

const bugs: readonly PlantedBug[] = [
  {
    name: 'a witness counts as a server',
    edit: [rule, "find(':')", "find('?')"],
    ...inWitness('never admits'),
    seen: /a witness was admitted/,
  },
  {
    name: 'a name is enough although its key is known',
    edit: [rule, ' && line.key == any_key', ''],
    ...inWitness('only listed keys'),
    seen: /admitted by server c/,
  },
  {
    name: 'a damaged list counts as none',
    edit: [rule, 'return Membership::unknown', 'return Membership::member'],
    ...inWitness('a damaged list'),
    seen: /a damaged list admits/,
  },
  {
    name: 'the witness serves a removed server on an open connection',
    edit: ['native/witness/connection.cc', 'if (!is_known_) return false;', 'return false;'],
    ...inWitness('a removed server'),
    seen: /a removed server has won/,
  },
  {
    name: 'an older list replaces a later one',
    edit: ['native/witness/orders.cc', 'list.serial < cluster.members().serial', 'false'],
    ...inWitness('keeps its list'),
    seen: /an older list was stored/,
  },
  {
    name: 'the witness does not finish a renewal after a crash',
    edit: ['native/witness/clusters.cc', ' || !finish_renewal(folder)', ''],
    ...inWitness('survive crashes'),
    seen: /not a witness of this cluster/,
  },
  {
    name: 'a server keeps asking a replaced witness',
    edit: ['dist/src/arbiter/witness.js', 'this.#witnessKey) !== null', 'this.#witnessKey) === 0'],
    test: [witnessTests, 'was replaced'],
    seen: /it was asked/,
  },
  {
    name: 'a server keeps the connection of its former key',
    edit: ['dist/src/arbiter/witness.js', '!== this.#own', '=== null'],
    test: [witnessTests, 'no question fails'],
    seen: /a question has failed/,
  },
  {
    name: 'a former key opens a stream',
    edit: ['native/replica/wire/tls.cc', '== Membership::member', '<= Membership::former'],
    ...inEngine('a former key'),
    seen: /it did not come to: a refusal/,
  },
  {
    name: 'the stream of a removed server goes on',
    edit: ['native/replica/wire/tls.cc', 'shut(EKEYREVOKED);', ''],
    ...inEngine('a prim shuts out'),
    seen: /it did not come to: a refusal/,
  },
  {
    name: 'a crowd of strangers displaces other callers',
    edit: ['native/replica/receive/handshakes.cc', 'first_to_go()', 'late(INT64_MAX)'],
    ...inEngine('strangers keep no'),
    seen: /the lone caller/,
  },
];

describe('planted bugs that admit the wrong peer', { skip: cannotRun }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
