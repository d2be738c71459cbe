/** Tests that the tests of the rules which protect an application and its clients fail if a rule is broken. */
import { describe, test } from 'node:test';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { assertFound, type PlantedBug } from '../../support/planted.ts';

const agent = 'dist/programs/agent-main.js';

const bugs: readonly PlantedBug[] = [
  {
    name: 'no read-only mount lies beneath the served one',
    preload: 'test/fixtures/disk/unguarded.cc',
    test: ['system/native/replica-guard', 'it lies beneath the served mount'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'a write past the engine is not compared',
    engine: 'changes_unseen',
    test: ['system/native/replica-guard', 'writes past a primary'],
    seen: /it did not come to: new\/file on b/,
  },
  {
    name: 'a hard link outside the directory counts as a name in it',
    engine: 'outside_links_unseen',
    test: ['system/replica/outside-links', 'before the first start'],
    seen: /the copies differ/,
  },
  {
    name: 'a new name of a file with outside links is not counted',
    engine: 'new_link_uncounted',
    test: ['system/replica/outside-links', 'before the first start'],
    seen: /a write is missing|the copies differ/,
  },
  {
    name: 'a former primary sends UDP replies from the virtual IP',
    edit: ['dist/src/agent/mirror/vip/reply-source.js', ' fib saddr type != local drop', ''],
    test: ['system/agent/mirror/reply-source', 'a reply comes from'],
    seen: /a former primary must not use the address/,
  },
  {
    name: 'the filter overlooks that IP options push the TCP header out of reach',
    edit: ['native/filter/farm.bpf.c', ' && ip->ihl == 5', ''],
    rebuilds: 'farm_conntrack.bpf.o',
    test: ['system/native/filter-pages', 'its bucket decides'],
    seen: /IPv4 options are misjudged/,
  },
  {
    name: 'the name in a certificate is enough for the API',
    edit: ['dist/src/system/member-list.js', 'line.key === key ||', 'true ||'],
    test: ['unit/cluster/keys/service', 'with the name of a member'],
    seen: /an unlisted key is admitted/,
  },
  {
    name: 'an unknown key is told to stop serving',
    edit: [
      'dist/src/cluster/transport/peer-links.js',
      "standing === 'replaced'",
      "standing !== 'listed'",
    ],
    test: ['unit/cluster/keys/service', 'only a replaced key is told'],
    seen: /an outdated list would stop a member/,
  },
  {
    name: 'a removed server knows the present secret',
    edit: ['dist/src/cluster/keys/keyring.js', '!ids.includes(id)', 'false'],
    test: ['unit/cluster/keys/service', 'does not learn the next secret'],
    seen: /it can forge sessions/,
  },
  {
    name: 'heartbeats change their key while a server is away',
    edit: ['dist/src/cluster/keys/exchange.js', "kind === 'older'", "kind !== 'late'"],
    test: ['unit/cluster/keys/service', 'while a server is away'],
    seen: /b would not hear a/,
  },
  {
    name: 'a renewal does not wait until all members have the next keys',
    edit: ['dist/src/cluster/keys/service.js', 'lags.length === 0 && wasDone', 'wasDone'],
    test: ['unit/cluster/keys/service', 'a renewal that loses a server'],
    seen: /a member is locked out/,
  },
  {
    name: 'a renewal leaves the former keys valid',
    edit: [
      'dist/src/cluster/keys/service.js',
      'keys: [one.nextKey]',
      'keys: [one.nextKey, one.key]',
    ],
    test: ['unit/cluster/keys/service', 'a renewal retires every key'],
    seen: /a renewal has not finished/,
  },
  {
    name: 'a token for a witness admits a server',
    edit: ['dist/src/cluster/membership/service.js', 'record.isForWitness', 'false'],
    test: ['unit/cluster/keys/service', 'a token for a witness'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'a check counts a busy application as dead',
    edit: ['dist/src/checkers/poll.js', 'instanceof Unsure', 'instanceof Unsure && !error.kind'],
    test: ['unit/checkers/poll', 'an application that is alive is never down'],
    seen: /\+ +'down: /,
  },
  {
    name: 'a script counts a Redis at maxclients as dead',
    edit: ['modules/redis/bin/common.sh', 'max number of clients', 'never said'],
    test: ['system/checkers/alive', 'has no connection left'],
    seen: /Missing expected rejection/,
  },
  ...['postgresql', 'mariadb', 'redis', 'nginx_sqlite'].map(
    (module): PlantedBug => ({
      name: `${module} creates a database at a takeover`,
      edit: [`modules/${module}/bin/common.sh`, 'may_begin() {', 'may_begin() { return 0;'],
      test: ['long/module/mirror-modules', `${module} creates no database`],
      seen: /\b0 !== 78/,
    }),
  ),
  {
    name: "strangers elsewhere interrupt a member's handshake",
    edit: [
      'dist/src/cluster/transport/accepted-connections.js',
      'this.#isExpected(address)',
      'false',
    ],
    test: ['unit/cluster/transport/accepted-connections', 'at many addresses'],
    seen: /the member has been dropped/,
  },
  {
    name: 'a logout is not passed on to the other servers',
    edit: ['dist/src/cluster/users/users.js', 'logouts: [entry]', 'logouts: []'],
    test: ['system/console/audit', 'a logout ends that session'],
    seen: /the logout ends the stream/,
  },
  {
    name: 'refused orders fill the audit',
    edit: ['dist/src/api/audit.js', 'failures.length < maxFailures', 'true'],
    test: ['system/console/audit', 'a flood of refusals'],
    seen: /real records are displaced/,
  },
  {
    name: 'the archive for a bug report keeps the secrets that logs quote',
    edit: ['dist/src/doctor/collect.js', 'await findSecrets(paths, modules)', '[]'],
    test: ['unit/doctor/collect', 'no planted secret'],
    seen: /fence password in /,
  },
  {
    name: 'the doctor writes to a replicated directory',
    edit: ['dist/src/doctor/platform.js', 'taken.some(', '[].some('],
    test: ['unit/doctor/checks', 'a replicated directory'],
    seen: /HF-DOCTOR-014/,
  },
  {
    name: 'an inspection passes on a password',
    edit: ['dist/src/machine/inspection/script.js', 'secretName.test(name)', 'false'],
    test: ['unit/agent/inspection/inspection', 'a password that a script prints'],
    seen: /hunter2/,
  },
  {
    name: 'an inspection blocks a swap because a script was killed',
    edit: ['dist/src/machine/inspection/script.js', 'risks.includes(line.text)', 'false'],
    test: ['unit/agent/inspection/inspection', 'a script that is killed'],
    seen: /"blocksSwap":true/,
  },
  ...(
    [
      ['a full disk', 'error == 0 && (has_failed', 'error == 0 && (false'],
      ['a failed sync', 'fileno(stream) == fd', 'false'],
      ['a lack of memory', 'errno == ENOMEM', 'false'],
      ['a plug-in that alone can save', '!loop->save.is_closed', 'false'],
    ] as const
  ).map(
    ([fault, right, wrong]): PlantedBug => ({
      name: `Mosquitto confirms a message despite ${fault}`,
      edit: ['native/mosquitto/save_first.cc', right, wrong],
      rebuilds: 'holdfast-mosquitto.so',
      test: ['system/module/mosquitto', fault],
      seen: /did not wait for a save/,
    }),
  ),
  ...(
    [
      ['follows a link of the user', '-maxdepth 0 -uid 0', '-maxdepth 0', 'a link in the place'],
      ['gives a hard link away', '( -links 1 -o', '( -true -o', 'own_data leaves'],
      [
        'gives away a folder that the user names',
        '"$former" | "$present")',
        '*)',
        'own_data leaves',
      ],
      ['lets a test write', 'for place in $mounts', 'for place in', 'look_as lets'],
      ['lets a program gain rights', 'setpriv --no-new-privs', 'setpriv', 'run_as passes'],
    ] as const
  ).map(
    ([fault, right, wrong, title]): PlantedBug => ({
      name: `a script ${fault}`,
      edit: ['modules/redis/bin/common.sh', right, wrong],
      test: ['system/module/accounts', title],
      seen: /Expected values to be strictly equal/,
    }),
  ),
  {
    name: 'Redis starts empty beside a snapshot',
    edit: ['modules/redis/bin/common.sh', 'cp "$snapshot"', 'cp /dev/null'],
    test: ['long/module/mirror-modules', 'redis loads a snapshot'],
    seen: /\+ \[\]/,
  },
  {
    name: 'a service that runs on the secondary survives the promotion',
    edit: [agent, 'running((await this.#states()).filter(isKnown))', '[]'],
    test: ['long/lab/listed-services', 'its old data after a swap'],
    seen: /expected: 'swap'\s+actual: ''/,
  },
  {
    name: 'the monitors of the pair run on a distant copy',
    edit: ['dist/src/agent/mirror/manual/runner.js', 'if (facts.isDistant)', 'if (false)'],
    test: ['unit/agent/mirror/manual/monitors', 'on a distant copy'],
    seen: /actual: 'ALONE Transient'/,
  },
  {
    name: 'a manual mirror does not notice that its writes are stuck',
    edit: [agent, 'this.#progress.isStuck', 'false'],
    test: ['long/lab/listed-services', 'the replication is cut'],
    seen: /it was restarted/,
  },
  {
    name: 'the next agent leaves the drain of a drill in force',
    edit: [agent, 'await this.#restore(note.ran)', ''],
    test: ['long/lab/planned-work', 'no server stays drained'],
    seen: /s2 to serve/,
  },
  {
    name: 'an evacuated server starts its modules at boot',
    edit: [agent, '.value.evacuated !== void 0)', '.value.evacuated === 0)'],
    test: ['long/lab/planned-work', 'stays evacuated through a reboot'],
    seen: /it was started at boot/,
  },
  {
    name: 'a package starts its service on an offline server',
    edit: [agent, 'ConditionPathExists=!${this.#marker}', ''],
    test: ['long/lab/offline', 'has started no service'],
    seen: /\bmaster\b/,
  },
  {
    name: 'a copy that still counts as up to date is opened to maintainer scripts',
    edit: ['dist/src/agent/planned/offline.js', 'pair === null ?', 'true ?'],
    test: ['unit/agent/dependencies', 'still names this copy'],
    seen: /Missing expected rejection/,
  },
  {
    name: 'a move begins during a set-up of its module',
    edit: [
      'dist/src/agent/operation-table.js',
      "other === 'move' || other === 'setUp'",
      "other === 'move'",
    ],
    test: ['unit/agent/operation-table', 'a move excludes'],
    seen: /Missing expected exception/,
  },
  {
    name: 'a start is given up although the former server is silent',
    edit: ['dist/src/agent/mirror/automatic/start-limit.js', "reach !== 'both' ||", ''],
    test: ['unit/agent/mirror/automatic/start-limit', 'only while the former server'],
    seen: /48000/,
  },
  {
    name: 'a leader moves although its follower has failed on both servers',
    edit: ['dist/src/core/mirror/group.js', 'status.failure === null', 'true'],
    test: ['unit/agent/dependencies', 'a leader stays'],
    seen: /it has failed there too/,
  },
  {
    name: 'the last server is evacuated without force',
    edit: [agent, 'throw new HoldfastError("HF-EVACUATE-001"', 'void ("HF-EVACUATE-001"'],
    test: ['long/lab/planned-work', 'evacuated only by force'],
    seen: /Missing expected rejection|both were evacuated/,
  },
  {
    name: 'a first primary is chosen although both servers have files',
    edit: ['dist/src/cluster/modules/first-start.js', 'full.length > 1', 'false'],
    test: ['unit/cluster/modules/first-start', 'could replace files'],
    seen: /Missing expected exception/,
  },
  {
    name: 'only the first unit in SERVICES is watched',
    edit: [
      'dist/src/checkers/listed-units.js',
      'of listedUnits(config)',
      'of [listedUnits(config)[0]]',
    ],
    test: ['unit/agent/app/units', 'each listed unit has one monitor'],
    seen: /- +'mail_'/,
  },
  {
    name: 'connections are not reset before the address closes',
    edit: [agent, 'connections(addrs, true)', 'connections(addrs)'],
    test: ['long/lab/waiting-clients', 'of a farm are told'],
    seen: /clients are still waiting/,
  },
  {
    name: 'the new primary does not prompt the clients of the former one',
    edit: [agent, 'lists.received(addr)', 'undefined'],
    test: ['long/lab/waiting-clients', 'of a primary that loses its power'],
    seen: /clients are still waiting/,
  },
];

const skip = lacksForSystemd('redis-server', 'postgresql', 'mariadb-server', 'nginx');

describe('planted bugs that harm an application', { skip }, () => {
  for (const bug of bugs) test(bug.name, { timeout: 300_000 }, (t) => assertFound(t, bug));
});
