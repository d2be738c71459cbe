/** Tests that the tests of a bucket as arbiter fail if one of its safety rules is removed. */
import { test } from 'node:test';
import { noStores } from '../../support/arbiter/stores.ts';
import { skip } from '../../support/lab/support.ts';
import { assertFound, inPrograms, type PlantedBug } from '../../support/planted.ts';

const register = 'dist/src/arbiter/bucket.js';
const store = 'dist/src/arbiter/bucket-store.js';
const tests = 'long/arbiter/bucket';

const bugs: readonly PlantedBug[] = [
  {
    name: 'a record is written without a condition',
    edit: [register, 'ifUnchanged(held, tested.tags)', '{}'],
    test: [tests, 'a write that arrives late'],
    seen: /won/,
  },
  {
    name: 'every 404 means an empty register',
    edit: [store, '404 && answer.code', '404 || answer.code'],
    test: [tests, 'only NoSuchKey'],
    seen: /record: /,
  },
  {
    name: 'a write that ends with 500 counts as not made',
    edit: [store, '!rejections.has(answer.status)', 'false'],
    test: [tests, 'a write that has gone wrong'],
    seen: /unreachable: HTTP 500/,
  },
  {
    name: 'the test of a store has no race',
    edit: ['dist/src/arbiter/bucket-test.js', 'writers = 4', 'writers = 1'],
    test: [tests, 'fails only in a race'],
    seen: /passed: /,
  },
  {
    name: 'two winners of the race between the servers go unnoticed',
    edit: ['dist/src/core/bucket-race.js', 'size < all.length', 'size < 0'],
    test: [tests, 'only a race of two servers'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'a swap relies on a store that has not passed',
    edit: [register, 'tested.outcome !==', 'false && tested.outcome !=='],
    test: [tests, 'rclone is refused'],
    seen: /won: /,
  },
  {
    name: 'a new agent forgets that the store is unsafe',
    edit: ['dist/src/arbiter/bucket-trust.js', 'value?.url === config.url', 'false'],
    test: [tests, 'turns bad is distrusted'],
    seen: /'passed'/,
  },
  {
    name: 'a new cluster.xml is applied without a test',
    edit: inPrograms(
      'function checkNewBucket(',
      'function checkNewBucket() {}\nasync function unused(',
    ),
    test: ['long/lab/pair-bucket', 'the API refuse a bad store'],
    seen: /Missing expected rejection/,
  },
];

for (const bug of bugs) {
  test(bug.name, { skip: skip || noStores, timeout: 300_000 }, (t) => assertFound(t, bug));
}
