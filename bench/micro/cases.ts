/**
 * The JavaScript functions that run when a server dies or a configuration changes. They are
 * measured after warming up.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeFrame, encodeFrame, hostCodec } from '../../src/cluster/transport/frames.ts';
import { parseClusterConfig, parseModuleConfig } from '../../src/config/index.ts';
import {
  bucketCount,
  type FarmConfig,
  type FarmEvent,
  farmInit,
  type FarmState,
  farmStep,
  nobody,
  summaryFlag,
} from '../../src/core/farm/machine.ts';
import { buildTable, type Weight } from '../../src/core/farm/bucket-table.ts';
import { parseFarmMessage } from '../../src/system/codec.ts';
import { bucketFlag } from '../../src/native/filter.ts';
import { packConfig } from '../../src/native/filter-abi.ts';
import { runSeed } from '../../src/sim/run.ts';
import { packageRoot } from '../../src/system/version.ts';
import { configWith } from '../filter/frames.ts';

export interface Case {
  readonly name: string;
  readonly run: () => unknown;
}

const timing = {
  heartbeatMs: 50,
  suspectMs: 200,
  leaseMs: 150,
  agentDeadlineMs: 5000,
  drainTimeoutMs: 60_000,
};

function weights(count: number): Weight[] {
  return Array.from({ length: count }, (_unused, node) => ({ node, power: 1 }));
}

function config(me: number, count: number): FarmConfig {
  const nodes = Array.from({ length: count }, (_unused, node) => node);
  const powers = Object.fromEntries(nodes.map((node) => [node, 1]));
  return { me, nodes, groups: [{ name: 'web', powers }], timing };
}

/** Returns an idle leader whose followers have accepted every view at once. */
function leaderAtRest(count: number): FarmState {
  const states = Array.from({ length: count }, (_unused, me) => farmInit(config(me, count)));
  let nowMs = 1000;
  const give = (node: number, event: FarmEvent): void => {
    const state = states[node];
    if (state === undefined) return;
    const [next, effects] = farmStep(state, event);
    states[node] = next;
    for (const effect of effects) {
      if (effect.kind === 'install') {
        give(node, { kind: 'installed', nowMs, install: effect.install });
      } else if (effect.kind === 'send') {
        give(effect.to, { kind: 'message', nowMs, from: node, message: effect.message });
      } else if (effect.kind === 'announce') {
        const { flags, viewEpoch, viewMembers } = effect;
        for (const other of states.keys()) {
          if (other === node) continue;
          give(other, { kind: 'summary', nowMs, node, flags, viewEpoch, viewMembers });
        }
      }
    }
  };
  for (const me of states.keys()) {
    give(me, { kind: 'start', nowMs, ready: true, adopt: null, epochMax: 0 });
  }
  for (const me of states.keys()) {
    for (const node of states.keys()) {
      if (node === me) continue;
      give(me, { kind: 'summary', nowMs, node, flags: 3, viewEpoch: 0, viewMembers: 0n });
      give(me, { kind: 'peer', nowMs, node, reach: 'both', boot: 1n, hung: false });
    }
  }
  for (; nowMs < 4000; nowMs += 20) {
    for (const me of states.keys()) give(me, { kind: 'tick', nowMs });
  }
  const leader = states[0];
  if (leader === undefined || leader.view?.owners[0]?.includes(nobody) !== false) {
    throw new Error('the farm did not come together');
  }
  return leader;
}

function tableCases(): readonly Case[] {
  const free = new Uint8Array(bucketCount).fill(nobody);
  const of8 = buildTable(weights(8), free);
  return [
    { name: 'table: 8 nodes from nothing', run: () => buildTable(weights(8), free) },
    { name: 'table: 8 nodes, one dies', run: () => buildTable(weights(7), of8) },
    { name: 'table: 8 nodes, nothing to do', run: () => buildTable(weights(8), of8) },
    { name: 'table: 64 nodes from nothing', run: () => buildTable(weights(64), free) },
  ];
}

/**
 * Returns a leader just before the last witness agrees that a node is dead. The next step computes
 * the new table.
 */
function beforeDeath(leader: FarmState, dead: number): FarmState {
  const mask = ~(1n << BigInt(dead));
  const peers = Object.fromEntries(
    Object.entries(leader.peers).map(([node, peer]) => {
      const { status } = peer;
      if (status === null) return [node, peer];
      const { heard, both, open } = status;
      const seen = { heard: heard & mask, both: both & mask, open: open & mask };
      return [node, { ...peer, status: { ...status, ...seen } }];
    }),
  );
  return { ...leader, peers };
}

function farmCases(count: number): readonly Case[] {
  const leader = leaderAtRest(count);
  const { nowMs, view } = leader;
  const tick: FarmEvent = { kind: 'tick', nowMs };
  const summary: FarmEvent = {
    kind: 'summary',
    nowMs,
    node: 1,
    flags: summaryFlag.running | summaryFlag.ready | summaryFlag.open,
    viewEpoch: view?.epoch ?? 0,
    viewMembers: view?.members ?? 0n,
  };
  const node = count - 1;
  const before = beforeDeath(leader, node);
  const death: FarmEvent = {
    kind: 'peer',
    nowMs: 5000,
    node,
    reach: 'silent',
    boot: 1n,
    hung: false,
  };
  if (farmStep(before, death)[0].view === view) throw new Error('a death was not acted upon');
  return [
    { name: `farm: ${count} nodes, a tick`, run: () => farmStep(leader, tick) },
    { name: `farm: ${count} nodes, a heartbeat's summary`, run: () => farmStep(leader, summary) },
    {
      name: `farm: ${count} nodes, death to new table at the leader`,
      run: () => farmStep(before, death),
    },
  ];
}

/** Returns the cases for sending a view between two agents and passing a table to the filter. */
function codecCases(): readonly Case[] {
  const { view } = leaderAtRest(8);
  const frame = { kind: 'm', message: { kind: 'view', view } } as const;
  const text = encodeFrame(frame, hostCodec)?.subarray(4).toString();
  if (text === undefined) throw new Error('a view does not fit into a frame');
  const decoded = decodeFrame(text, hostCodec);
  if (decoded.kind !== 'm' || parseFarmMessage(decoded.message) === null) {
    throw new Error('a view is not read as it was written');
  }
  const filter = configWith('02:00:00:00:00:01', bucketFlag.own);
  return [
    { name: 'codec: view of 8 nodes to bytes', run: () => encodeFrame(frame, hostCodec) },
    { name: 'codec: bytes to view', run: () => decodeFrame(text, hostCodec) },
    { name: 'codec: check of a view', run: () => parseFarmMessage(decoded.message) },
    { name: 'codec: tables for the filter', run: () => packConfig(filter) },
  ];
}

const clusterXml = `<cluster>
  <lans>
    <lan name="front"><node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/></lan>
    <lan name="back"><node name="a" addr="10.1.0.1"/><node name="b" addr="10.1.0.2"/></lan>
  </lans>
</cluster>`;

function configCases(): readonly Case[] {
  const { config: cluster } = parseClusterConfig(clusterXml);
  if (cluster === null) throw new Error('cluster.xml cannot be read');
  const xml = readFileSync(join(packageRoot, 'modules/nginx_farm/conf/userconfig.xml'), 'utf8');
  const options = { name: 'web', cluster };
  return [
    { name: 'config: cluster.xml', run: () => parseClusterConfig(clusterXml) },
    { name: 'config: userconfig.xml', run: () => parseModuleConfig(xml, options) },
  ];
}

export function allCases(): readonly Case[] {
  let seed = 1;
  return [
    ...tableCases(),
    ...farmCases(3),
    ...farmCases(8),
    ...codecCases(),
    ...configCases(),
    { name: 'simulator: one seed', run: () => runSeed(seed++) },
  ];
}
