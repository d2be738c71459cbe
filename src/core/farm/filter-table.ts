/** Turns a view into the table that the filter of one node enforces, and into the node's announcement. */
import {
  bucketsByNode,
  emptyMaps,
  isEmpty,
  isWithin,
  ownedBy,
  ownsAny,
  unionMaps,
} from './bits.ts';
import { withHandover } from './handover.ts';
import type { FarmRules } from './rules.ts';
import { standsBy, withStandby } from './standby.ts';
import { groupsOf, viewOpens, type Work, isLeaving } from './state.ts';
import {
  bucketCount,
  type CompiledTable,
  type FarmEffect,
  nobody,
  summaryFlag,
  tableFlag,
  type View,
} from './types.ts';

/** Returns the tables of a node that owns and holds nothing. */
export function silentTables(groups: number): CompiledTable[] {
  return Array.from({ length: groups }, () => ({
    flags: new Uint8Array(bucketCount),
    owner: new Uint8Array(bucketCount).fill(nobody),
    holder: new Uint8Array(bucketCount).fill(nobody),
    view: 0,
    stay: 0,
  }));
}

/**
 * Compiles a view for one node. If `opens` is false, the node owns none of the buckets that the view gives it, but
 * keeps its connections there. The owner of a bucket asks its lowest holder about a connection that it does not
 * have, and each holder asks the next one. A node that owns nothing, although the view says so, has forgotten its
 * UDP sessions, but still answers questions about them.
 */
export function compile(view: View, me: number, opens: boolean, rules: FarmRules): CompiledTable[] {
  // From the highest to the lowest, so that the lowest holder to ask is the one that remains.
  const holders = Object.entries(view.holders)
    .map(([node, maps]) => ({ node: Number(node), maps }))
    .toSorted((a, b) => b.node - a.node);
  const { own, hold } = tableFlag;
  const quiet = rules.isQuiet(true) ? tableFlag.quiet : 0;
  const stay = opens ? (view.stays?.[me] ?? 0) : 0;
  return view.owners.map((owner, g) => {
    const flags = new Uint8Array(bucketCount);
    const holder = new Uint8Array(bucketCount).fill(nobody);
    for (const { node, maps } of holders) {
      const map = maps[g];
      if (map === undefined) continue;
      for (let b = 0; b < bucketCount; b++) {
        const byte = map[b >> 3] as number;
        if (byte === 0) b |= 7;
        if (((byte >> (b & 7)) & 1) === 0) continue;
        const isOwner = owner[b] === me;
        if (node === me) flags[b] = (flags[b] as number) | hold;
        else if (isOwner) flags[b] = (flags[b] as number) | quiet;
        if (node > me || (isOwner && node !== me)) holder[b] = node;
      }
    }
    const sessions = view.stays === undefined ? 0 : tableFlag.sessions;
    // If one node has everything, as with floating addresses, the first bucket stands for all.
    const isUniform =
      holders.length === 0 && bucketsByNode(owner).size === 1 && !owner.includes(nobody);
    const distinct = isUniform ? 1 : bucketCount;
    for (let b = 0; b < distinct; b++) {
      let bits = flags[b] as number;
      if (owner[b] === me) bits = opens ? bits | own : hold;
      if (bits !== 0) flags[b] = bits | sessions;
    }
    flags.fill(flags[0] as number, distinct);
    return { flags, owner, holder, view: rules.tagOf(view), stay };
  });
}

function givesBuckets(view: View | null, me: number): boolean {
  return view !== null && ownsAny(view.owners, me);
}

/** Returns the install that brings the filter in line with the state, or null if it already is. */
export function refreshTable(work: Work): FarmEffect | null {
  const { me } = work.config;
  const eligible =
    work.role !== 'stopped' &&
    (work.ready || work.out.rules.mayOwnUnready()) &&
    work.settled &&
    work.excludedBy === null;
  if (!eligible && !work.closing && work.view !== null) {
    // This also voids a view that was accepted only just now. The mark tells the leader so.
    if (!isEmpty(work.owned) || (viewOpens(work) && givesBuckets(work.view, me)))
      work.closing = true;
  }
  const opens = eligible && !work.closing && viewOpens(work);
  const running = work.role !== 'stopped';
  const name = running && work.view !== null ? `${work.view.epoch}.${work.view.leader}` : 'none';
  const isOver = work.nowMs >= (work.handover?.untilMs ?? 0) && work.installDone === work.install;
  if (isOver) work.handover = null;
  const key = `${name} ${opens} ${work.handover !== null}`;
  if (key === work.compiled) return null;
  const plain =
    running && work.view !== null
      ? compile(work.view, me, opens, work.out.rules)
      : silentTables(groupsOf(work));
  const tables =
    opens && work.view !== null
      ? withStandby(work, work.view, withHandover(work, work.view, plain))
      : plain;
  work.compiled = key;
  work.install++;
  const none = emptyMaps(groupsOf(work));
  const given = running && work.view !== null ? ownedBy(work.view.owners, me) : none;
  const left = (running ? work.view?.holders[me] : undefined) ?? none;
  work.wanted = opens ? given : none;
  work.held = opens ? left : unionMaps(left, given);
  // If nothing is given up, the view may be announced before the filter has it. A node that it leaves out must
  // learn of it from the same heartbeat that shows the node that it is heard again. This does not apply to a new
  // agent: it does not know the previous agent's table, which a renewed lease would put back in force.
  const onlyGains = work.installDone > 0 && isWithin(work.owned, work.wanted);
  if (onlyGains && running && work.view !== null) work.stands = standFor(work.view);
  work.owned = unionMaps(work.owned, work.wanted);
  return { kind: 'install', install: work.install, epoch: work.view?.epoch ?? 0, tables };
}

/** Handles the confirmation that the filter enforces the newest table. What it owned before is given up. */
export function onInstalled(work: Work, install: number): void {
  if (install !== work.install || work.installDone === install) return;
  // A new agent does not know what the table of the previous one owned.
  if (work.installDone === 0 || !isWithin(work.owned, work.wanted)) work.gaveUpMs = work.nowMs;
  // It may have accepted relayed SYNs until now, in a bucket that it does not get after all.
  if (work.handover !== null) work.gaveUpMs = work.nowMs;
  work.installDone = install;
  work.owned = work.wanted;
  work.installed =
    work.view === null || work.role === 'stopped'
      ? null
      : { epoch: work.view.epoch, leader: work.view.leader };
  work.stands = work.installed === null || work.view === null ? null : standFor(work.view);
}

export function standFor(view: View): { epoch: number; members: bigint } {
  return { epoch: view.epoch, members: view.members };
}

/**
 * Returns true if this node made its view itself, but the view no longer gives it any buckets, and the node follows
 * another leader. Nobody will renew such a view, and nobody has to give way to it.
 */
function isSpent(work: Work): boolean {
  const { me } = work.config;
  return work.view?.leader === me && work.follows !== me && !viewOpens(work);
}

/**
 * Updates what the heartbeats say about this node. They are sent before an install, so that the filter never opens
 * unannounced.
 */
export function refreshAnnouncement(work: Work): void {
  const stopping = work.role === 'stopped';
  const shut = isEmpty(work.owned);
  const running = !(stopping && shut && work.installDone === work.install);
  const { stands } = work;
  const yields = work.yieldsMs !== null;
  const claims = stands !== null && !(shut && (yields || isSpent(work)));
  const serving = !stopping && work.excludedBy === null && claims;
  const flags =
    (running ? summaryFlag.running : 0) |
    (!stopping && work.ready ? summaryFlag.ready : 0) |
    (!stopping && isLeaving(work) ? summaryFlag.draining : 0) |
    (shut ? 0 : summaryFlag.open) |
    (serving && !yields && standsBy(work) ? summaryFlag.standby : 0);
  const viewEpoch = stands?.epoch ?? 0;
  const viewMembers = serving && !yields ? (stands?.members ?? 0n) : 0n;
  const last = work.announced;
  if (
    last?.viewEpoch === viewEpoch &&
    last.viewMembers === viewMembers &&
    last.flags === flags &&
    last.serving === serving
  ) {
    return;
  }
  const announce = { kind: 'announce', viewEpoch, viewMembers, flags, serving } as const;
  work.announced = announce;
  // First announce that the filter is shut, and then that the module has ended. The end alone could be that of a
  // crash.
  if (!running) work.out.effects.push({ ...announce, flags: summaryFlag.running });
  work.out.effects.push(announce);
}
