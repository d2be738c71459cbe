import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { parseClusterConfig } from '../../../src/config/cluster.ts';
import type { DetectionStatus } from '../../../src/contract/agent.ts';
import { clusterXml } from '../../support/config/fixtures.ts';
import { cli, FakeNode } from '../../support/cli/fake.ts';

const day = 24 * 3600 * 1000;

/** One day, in which one of a hundred heartbeats was lost on the first network and some on both. */
function detected(
  node: string,
  peer: string,
  late: readonly (readonly [number, number])[],
  watchedMs = day,
) {
  const lan = {
    received: 1_700_000,
    lost: 17_280,
    jitterUs: 120,
    bursts: [
      [1, 17_000],
      [2, 140],
    ],
  };
  const alone = {
    watchedMs: day,
    late: [
      [8, 17_000],
      [16, 140],
    ],
    suspected: 5,
  };
  return {
    node,
    sinceMs: 0,
    heartbeatMs: 50,
    lostCount: 4,
    latenessUs: [
      [50, 100_000],
      [2048, 3],
    ],
    leasesLapsed: 2,
    peers: [
      {
        node: peer,
        silences: { watchedMs, late, suspected: 1 },
        lans: [
          { ...lan, name: 'blue', silences: alone },
          { ...lan, name: 'green', silences: alone, lost: 0, bursts: [] },
        ],
      },
    ],
  } as unknown as DetectionStatus;
}

function cluster(late: readonly (readonly [number, number])[], watchedMs = day): FakeNode {
  const nodes = new Map<string, FakeNode>();
  const [a, b] = [new FakeNode('n1', nodes), new FakeNode('n2', nodes)];
  a.detected = detected('n1', 'n2', late, watchedMs);
  b.detected = detected('n2', 'n1', late, watchedMs);
  a.clusterXml = () => Promise.resolve(clusterXml);
  return a;
}

describe('holdfast detection', () => {
  test('what was measured, what each timeout costs, and the one to set', async () => {
    const { out, code } = await cli(cluster([[16, 160]]), ['detection']);
    assert.equal(code, 0);
    assert.match(out, /^heartbeats every 50 ms, each server watched for 1 d/);
    assert.match(out, /n2 +n1 +blue +1 % +17000 x 1, 140 x 2 +0\.12 ms +5 +1\n/);
    assert.match(out, /n1 +0\.05 ms +0\.05 ms +2\.05 ms +2\n/);
    assert.match(out, /slost_count 2 +100 ms +320 +120000 \(1\d0000 to 130000\)/);
    assert.match(out, /slost_count 4 +200 ms +0 .* in force/);
    assert.match(out, /mirror, timing="default" +500 ms/);
    assert.match(out, /less often than every 8 h/);
    assert.match(out, /proposed, in cluster\.xml: <lans slost_count="\d" …>|leave slost_count/);
  });

  test('with ask: what is in force, and no slost_count that ends before the questions', async () => {
    const node = cluster([], 3650 * day);
    node.detected = { ...detected('n1', 'n2', [], 3650 * day), askSuspectMs: 175 };
    const asking = clusterXml.replace('pulse="50ms"', 'pulse="50ms" ask="100ms"');
    node.clusterXml = () => Promise.resolve(asking);
    const { out, code } = await cli(node, ['detection']);
    assert.equal(code, 0, out);
    assert.match(out, /in force: ask, .* after 175 ms; false suspicions in this sample: 2\n/);
    assert.match(out, /stalls of 125 ms \(keepalived: 100 ms\)/);
    assert.doesNotMatch(out, /slost_count 4 .* in force/);
    assert.match(out, /leave slost_count="4"/);
  });

  for (const [lateUs, suspected, verdict] of [
    [32_768, 0, /ask was long enough in this sample: a timer was up to 33 ms late.*\n$/],
    [40_960, 0, /ask is too short .* up to 41 ms late.* Raise ask or remove it\.\n$/],
    [
      2048,
      1,
      /ask is too short .* was suspected \d times?, a timer .* Raise ask or remove it\.\n$/,
    ],
  ] as const) {
    test(`with ask: the verdict on ${lateUs} us and ${suspected} suspicions comes last`, async () => {
      const node = cluster([]);
      const silences = { watchedMs: day, late: [], suspected };
      const status = detected('n1', 'n2', []);
      const peers = status.peers.map((peer) => ({ ...peer, silences }));
      node.detected = { ...status, peers, askSuspectMs: 125, latenessUs: [[lateUs, 1]] };
      const { out } = await cli(node, ['detection', '-H', 'n1']);
      assert.match(out, /one of 37 ms may already silence the virtual IP/);
      assert.match(out, verdict);
    });
  }

  test('a file with the proposal, which the product takes', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'holdfast-detection-'));
    const file = join(folder, 'cluster.xml');
    try {
      // A network that randomly loses a tenth of the heartbeats: three consecutive ones every
      // minute.
      const late = [
        [8, 140_000],
        [16, 14_000],
        [24, 1400],
        [32, 140],
        [40, 14],
      ] as const;
      const { out, code } = await cli(cluster(late), ['detection', '--write', file]);
      assert.equal(code, 0, out);
      const { config, errors } = parseClusterConfig(await readFile(file, 'utf8'));
      assert.deepEqual(errors, []);
      assert.ok((config?.lostCount ?? 0) > 7);
      assert.ok(out.includes(`holdfast cluster config ${file}`));
      assert.ok(out.includes(`<lans slost_count="${config?.lostCount}" …>`));
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  test('mirrors that cannot go by the proposal are named first', async () => {
    const node = cluster([], day);
    const error = { code: 'HF-CONFIG-123', message: 'suspect = 250 ms is too short', hint: '' };
    node.clusterCheck = {
      losses: ['n1', 'n2'].map((at) => ({ node: at, module: 'db', error })),
      unchecked: [],
    };
    const { out } = await cli(node, ['detection', '--yearly', '3000']);
    assert.match(out, /before that, these mirrors need <heart timing="\w+"\/>/);
    assert.match(out, /\n {2}db \(on n1, n2\): suspect = 250 ms is too short\n$/);
    // If nothing changes, no module has to be changed first.
    node.detected = detected('n1', 'n2', [], 60_000);
    const same = cluster([], 60_000);
    same.clusterCheck = node.clusterCheck;
    assert.doesNotMatch((await cli(same, ['detection'])).out, /before that/);
  });

  test('a shorter timeout is proposed once the sample is long enough to speak for it', async () => {
    const of = async (watchedMs: number, ...args: readonly string[]) =>
      (await cli(cluster([], watchedMs), ['detection', ...args])).out;
    const brief = await of(60_000);
    assert.match(brief, /proposed: leave slost_count="4"/);
    assert.doesNotMatch(brief, /timing="fast"\/>/);
    assert.match(brief, /slost_count="3" may be enough.* measure for another \d+ d/);
    assert.match(await of(day), /proposed: leave slost_count="4"/);
    const accepted = await of(day, '--yearly', '3000');
    assert.match(accepted, /proposed, in cluster\.xml: <lans slost_count="3" …>/);
    assert.doesNotMatch(accepted, /may be enough/);
  });

  test('--for: what was counted before is left out', async () => {
    const node = cluster([[16, 160]]);
    const { out, code } = await cli(node, ['detection', '--for', '1s', '--load', '1', '--json']);
    assert.equal(code, 0);
    assert.equal((JSON.parse(out) as { watchedMs: number }).watchedMs, 0);
  });

  test('nothing heard yet, and an option that makes no sense', async () => {
    const { out } = await cli(new FakeNode('n1'), ['detection']);
    assert.match(out, /no measurements/);
    const { code, err } = await cli(cluster([]), ['detection', '--for', 'long']);
    assert.equal(code, 64);
    assert.match(err, /HF-CLI-005/);
  });
});
