/**
 * The fault table: for each row, what a mirror or farm must guarantee, and the tests that check it.
 */
import { clockRows } from './clocks.ts';
import { diskRows } from './disks.ts';
import { neighbourRows } from './neighbours.ts';
import { networkRows } from './network.ts';
import { powerRows } from './power.ts';
import { processRows } from './processes.ts';
import type { Scenario } from './scenario.ts';

/** A test, identified by its file and by words from its title as they appear in the file. */
export type Proof = readonly [file: string, title: string];

export interface Row {
  readonly number: number;
  readonly fault: string;
  /** Tests in addition to the measured ones. */
  readonly proofs?: readonly Proof[];
  /** Why the fault cannot be tested, or only in part, in a lab on one machine. */
  readonly note?: string;
}

/** The measured faults. Each of them is a test in test/long/lab/fault-rows-*.test.ts. */
export const scenarios: readonly Scenario[] = [
  ...processRows,
  ...powerRows,
  ...networkRows,
  ...neighbourRows,
  ...diskRows,
  ...clockRows,
];

const sim = 'test/unit/sim/mirror-rows.test.ts';
const vip = 'test/long/lab/mirror-vip.test.ts';
const faults = 'test/long/lab/pair-faults.test.ts';
const input = 'test/long/lab/fault-input.test.ts';
const attack = 'native/test/beat_attack.cc';

export const rows: readonly Row[] = [
  {
    number: 1,
    fault: 'the application dies',
    proofs: [
      [
        'test/unit/core/mirror/orders.test.ts',
        'maxloop: the automatic action over the limit is a stop',
      ],
      [
        'test/long/lab/fault-power.test.ts',
        'an application that dies again and again: maxloop ends it',
      ],
    ],
  },
  {
    number: 2,
    fault: 'a process of Holdfast dies on the primary',
    proofs: [
      ['test/system/lab/pair.test.ts', 'a primary whose agent is killed goes on'],
      [faults, 'agents that are killed at any moment lose nothing'],
    ],
  },
  { number: 3, fault: 'a process of Holdfast dies on the secondary' },
  { number: 4, fault: 'Holdfast stands still (SIGSTOP)' },
  {
    number: 5,
    fault: 'a whole server stands still, application and all',
    proofs: [[vip, 'a lease that lapses silences it in the kernel, with all processes stopped']],
  },
  {
    number: 6,
    fault: 'the agent’s JavaScript is blocked for a while',
    proofs: [[sim, 'the agent does not act for 3 s']],
  },
  {
    number: 7,
    fault: 'kernel panic',
    note: 'All hosts of a lab run on one kernel. From outside it is row 8: frames end at once, and nothing is said.',
  },
  {
    number: 8,
    fault: 'hard power pull',
    proofs: [
      ['test/system/lab/pair.test.ts', 'a primary that loses its power: the other answers'],
      ['test/long/lab/pair-apps.test.ts', 'what was acknowledged is there after a takeover'],
    ],
  },
  { number: 9, fault: 'reboot in order' },
  {
    number: 10,
    fault: 'both servers lose their power, both return',
    proofs: [['test/system/replica/resync-return.test.ts', 'both pulled, both back as they were']],
  },
  {
    number: 11,
    fault: 'both are lost, only the stale one returns',
    proofs: [[sim, 'both are off and only the one that was left behind comes back: it waits']],
  },
  {
    number: 12,
    fault: 'the primary is lost while it is alone, and a stale peer lives',
    proofs: [[sim, 'while the other was left behind: nobody takes over']],
  },
  {
    number: 13,
    fault: 'the witness is down',
    proofs: [[faults, 'without its witness a mirror goes on']],
  },
  {
    number: 14,
    fault: 'the witness is down, then a server fails',
    proofs: [
      [
        'test/smoke/lab/pair-zero.test.ts',
        'without the witness nobody takes over; when it is back',
      ],
    ],
  },
  {
    number: 15,
    fault: 'the witness lost its disk, or was restored from a backup',
    proofs: [
      ['test/long/lab/pair-arbiters.test.ts', 'a witness that lost its records is given them anew'],
      ['test/unit/arbiter/witness-hostile.test.ts', 'is empty where a backup was brought back'],
      ['test/unit/core/mirror/primary.test.ts', 'a register that was rolled back changes nothing'],
    ],
  },
  {
    number: 16,
    fault: 'the witness is slow, or comes and goes',
    proofs: [[sim, 'takes 400 ms for each answer: a loss is only handled later']],
  },
  {
    number: 17,
    fault: 'all links between the servers are cut, both see the witness',
    proofs: [['test/system/lab/pair.test.ts', 'a cut between the servers moves nothing']],
  },
  {
    number: 18,
    fault: 'the primary is cut off from all',
    proofs: [[sim, 'the primary is cut off from everything: it is silent, the other answers']],
  },
  { number: 19, fault: 'the servers are cut, and the witness sees the secondary only' },
  {
    number: 20,
    fault: 'one of two networks is down',
    proofs: [[sim, 'the connection of the engines alone: the primary goes on alone']],
  },
  {
    number: 21,
    fault: 'frames are lost in one direction',
    proofs: [[sim, 'one direction is lost']],
  },
  {
    number: 22,
    fault: 'loss of 1, 5, 10, 20, 30 % on all links',
    proofs: [[sim, '10 % of everything is lost for a minute']],
    note: 'The loss lasts 5 s in the lab and a minute in the simulator. The lab checks that clients are served after it, not during it.',
  },
  {
    number: 23,
    fault: 'losses in bursts',
    proofs: [['test/unit/sim/mirror.test.ts', 'whole again']],
    note: 'The kernel of the lab has no gemodel; all frames are lost for a time instead, again and again.',
  },
  {
    number: 24,
    fault: 'delay and jitter',
    proofs: [[sim, 'and a quarter comes twice or late']],
  },
  {
    number: 25,
    fault: 'frames come twice and out of order',
    proofs: [[input, 'heartbeats that come twice are counted as replayed']],
  },
  {
    number: 26,
    fault: 'frames are changed on the way',
    proofs: [
      [attack, 'attack: forged, damaged, misdirected datagrams change counters only'],
      ['native/test/beat_wire.cc', 'wire: any bit that changes is noticed'],
      [
        'native/test/replica_link_hostile.cc',
        'hostile: bytes that are not TLS, or were changed on the way, end it',
      ],
    ],
  },
  { number: 27, fault: 'MTU black hole' },
  { number: 28, fault: 'the replication fills a narrow line' },
  { number: 29, fault: 'the switch starts again' },
  { number: 30, fault: 'a network card flaps' },
  {
    number: 31,
    fault: 'another host has the virtual IP',
    proofs: [
      [vip, 'another host that answers for it is told of'],
      [
        'test/unit/agent/mirror/vip/primary.test.ts',
        'another host that answers is told of; the address is defended each 10 s',
      ],
    ],
  },
  {
    number: 32,
    fault: 'switch or router ignores gratuitous ARP',
    proofs: [
      [vip, 'the gateway is asked, and said to know the address'],
      [
        'test/unit/agent/mirror/vip/primary.test.ts',
        'spread over the first seconds, then each minute, while it is open',
      ],
      [
        'test/unit/agent/mirror/vip/primary.test.ts',
        'the gateway that does not is an alert after 20 s, until it does',
      ],
    ],
  },
  {
    number: 33,
    fault: 'forged or replayed heartbeats, ARP and NDP',
    proofs: [
      [input, 'forged, cut off and oversized heartbeats are counted, and change nothing'],
      [attack, 'attack: a recorded life of a peer, replayed after its death, does not revive it'],
      [attack, 'attack: datagrams of an old boot are no restart'],
      ['native/test/link_engine.cc', 'malformed claims are no claims'],
    ],
  },
  { number: 34, fault: 'the wall clock jumps by 1 h, or strobes' },
  {
    number: 35,
    fault: 'clocks of different rates',
    proofs: [
      [
        'native/test/beat_detector.cc',
        'detector: clocks that drift apart for hours keep the point within a few ms',
      ],
      ['test/unit/sim/mirror.test.ts', 'nothing lost, one answer, whole again'],
      [
        'test/unit/core/mirror/timing.test.ts',
        'suspicion, head start, lease and grace follow one another',
      ],
    ],
    note: 'Hosts of a lab share the kernel’s clock, so only simulated clocks have different rates. The grace allows 1 %.',
  },
  { number: 36, fault: 'no processor time' },
  {
    number: 37,
    fault: 'memory runs out',
    note: 'A lab shares the machine’s memory. What the kernel kills is row 1 (the application), 2 and 3 (Holdfast).',
  },
  {
    number: 38,
    fault: 'no file descriptors; the disk of the logs is full',
    proofs: [
      [input, 'a full disk of the state folder: the farm serves on'],
      [
        'test/unit/system/logger.test.ts',
        'a full disk is said once, and the log goes on when there is room',
      ],
      ['test/unit/system/store.test.ts', 'a full disk is a result, the former value stays'],
    ],
  },
  {
    number: 39,
    fault: 'the data disk is full',
    proofs: [
      [faults, 'a secondary whose disk is full is given up by a new epoch'],
      [
        'test/long/replica/resync-cut.test.ts',
        'the disk of the target fills: it is made equal when there is room',
      ],
    ],
  },
  {
    number: 40,
    fault: 'write errors on the primary',
    proofs: [
      ['native/test/replica_marks.cc', 'marks: a failing disk fails the guard'],
      [
        'test/unit/core/mirror/orders.test.ts',
        'a primary whose disk failed gives way to a secondary that has everything',
      ],
      [sim, 'it cannot write any more: the other, which can, takes over'],
    ],
  },
  {
    number: 41,
    fault: 'write errors on the secondary',
    proofs: [
      [
        'native/test/replica_receiver.cc',
        'receiver: a journal that cannot be written ends this copy',
      ],
      [
        'native/test/replica_receiver.cc',
        'receiver: a change that cannot be applied ends this copy',
      ],
      [
        'native/test/replica_link.cc',
        'link: a peer that failed is left behind, one that only stopped is waited for',
      ],
    ],
  },
  { number: 42, fault: 'slow disk on the secondary' },
  { number: 43, fault: 'hung disk on the primary' },
  {
    number: 44,
    fault: 'fsync fails once',
    proofs: [
      [
        'native/test/replica_link.cc',
        'link: a local failure is said once and is in the superblock',
      ],
    ],
  },
  {
    number: 45,
    fault: 'writes that were not synced are lost at a power cut, or torn',
    proofs: [
      ['test/vm/power-cuts.test.ts', 'power cuts on disks that forget'],
      [
        'native/test/replica_power.cc',
        'power: all that was acknowledged is found, and nothing that was never sent',
      ],
      [
        'test/system/replica/resync-return.test.ts',
        'both pulled, both back as they were: what was synced is there',
      ],
      ['test/system/replica/marks.test.ts', 'what differs after a loss of power is marked'],
    ],
    note: 'The lab’s own power cut loses no page, so these faults shut down an ext4 image, which discards its unwritten pages. `npm run test:vm` also cuts the power of virtual servers, on ext4 and XFS, whose disks forget everything that was not flushed.',
  },
  { number: 46, fault: 'bit rot on one copy' },
  {
    number: 47,
    fault: 'the engine’s metadata are damaged or missing',
    proofs: [
      [
        'test/system/replica/resync-return.test.ts',
        'its marks are damaged: all is compared, and that is said',
      ],
      [
        'test/unit/core/mirror/start.test.ts',
        'a blank server that the record names does not claim',
      ],
      [
        'test/unit/system/store.test.ts',
        'a value comes back, also the one before it when the file is damaged',
      ],
      [
        'native/test/replica_journal.cc',
        'journal: a flipped bit ends it before the record that has it',
      ],
    ],
  },
  {
    number: 48,
    fault: 'a crash at each step of the protocol',
    proofs: [
      [
        'test/system/sim/mirror-states.test.ts',
        'comes to what the protocol comes to, and to all of it',
      ],
      ['test/unit/sim/mirror.test.ts', 'nothing lost, one answer, whole again'],
    ],
  },
  {
    number: 49,
    fault: 'a failure during a resynchronisation',
    proofs: [
      [
        'test/long/replica/resync-cut.test.ts',
        'the source dies: the target goes back to what it was, and says so',
      ],
      [
        'test/long/replica/resync-cut.test.ts',
        'the worker of the target dies: the resync goes on where it was',
      ],
      ['test/unit/core/mirror/start.test.ts', 'no takeover in the middle of a resync'],
    ],
  },
  {
    number: 50,
    fault: 'a failover during a failover; many swaps',
    proofs: [[sim, '30 swaps: each ends with the other as primary, within a second']],
  },
  {
    number: 51,
    fault: 'a virtual machine is paused',
    proofs: [
      ['test/vm/pause.test.ts', 'a primary that was paused for 15 s'],
      [sim, 'the whole server stands still for 60 s'],
    ],
    note: 'A lab stops only processes, and the kernel ends the lease on time. A paused virtual machine also stops its clock, and may answer for up to two heartbeats after it resumes; `npm run test:vm` tests that.',
  },
  {
    number: 52,
    fault: 'the agent’s JavaScript is blocked for long',
    proofs: [
      ['test/system/lab/pair.test.ts', 'an agent that hangs loses the address to the other server'],
    ],
  },
  {
    number: 53,
    fault: 'two versions side by side',
    proofs: [
      ['test/package/mixed.test.ts', 'a cluster of the first version, joined by this one'],
      [
        'test/unit/system/store.test.ts',
        'a lower version is read, a higher one is refused and left in place',
      ],
      [
        'test/unit/cluster/transport/peer-links.test.ts',
        'a node of the CA that cluster.xml does not name, and another protocol',
      ],
    ],
    note: '`npm run test:package` runs this version beside the first one. Servers without a common version of a protocol refuse each other.',
  },
  {
    number: 54,
    fault: 'the configurations of the servers differ',
    proofs: [
      ['test/long/lab/replica-distant.test.ts', 'ports that differ are refused with what to do'],
      [
        'test/unit/cluster/transport/peer-links.test.ts',
        'a certificate of another CA, none, an older TLS, and no TLS',
      ],
      ['test/long/lab/module-changes.test.ts', 'ports that differ raise an alert'],
      ['test/long/lab/farm-rules.test.ts', 'a server with another filter stays out and says why'],
    ],
  },
  {
    number: 55,
    fault: 'the configuration is applied anew under load',
    proofs: [['native/test/beat_engine.cc', 'engine: the same configuration again resets nothing']],
  },
  {
    number: 56,
    fault: 'both servers start at once',
    proofs: [
      [
        'test/unit/core/mirror/start.test.ts',
        'both first: they ask, and the former primary goes first',
      ],
    ],
  },
  {
    number: 57,
    fault: 'a secondary stops in order, the primary writes, it rejoins',
    proofs: [
      [faults, 'a secondary that is stopped in order holds no write up'],
      [
        'test/long/replica/resync-alone.test.ts',
        'stopped in order, the primary writes, it rejoins',
      ],
    ],
  },
  {
    number: 58,
    fault: 'a fence device is out of reach',
    proofs: [
      [
        'test/unit/arbiter/fence-agent.test.ts',
        'an agent that hangs is ended, with what it started',
      ],
    ],
    note: 'With the arbiter `fence`, there is no takeover until the power switch answers; only the call of the switch is tested for this. The other arbiters use no such device.',
  },
  {
    number: 59,
    fault: 'the network of a cloud ignores gratuitous ARP',
    proofs: [
      [
        'test/unit/agent/mirror/vip/primary.test.ts',
        'the gateway that does not is an alert after 20 s, until it does',
      ],
    ],
    note: 'The time depends on the balancer, the provider or the router. `test/long/lab/clouds.test.ts` tries each of them.',
  },
  {
    number: 60,
    fault:
      'farm: a member loses a network or dies, the farm is split, members come and go at random',
    proofs: [
      ['test/long/lab/fault-network.test.ts', 'one of two networks down: an alert'],
      ['test/system/lab/farm-link.test.ts', 'a server that only the clients do not reach'],
      [
        'test/long/lab/fault-power.test.ts',
        'the power of the leader is pulled, then that of the next',
      ],
      ['test/long/lab/fault-network.test.ts', 'a farm in two parts: each side answers its clients'],
      ['test/unit/core/farm/bucket-table.test.ts', 'moves only the buckets of a node that died'],
      ['test/unit/sim/sim.test.ts', 'one answer at most, whole again after'],
    ],
  },
];
