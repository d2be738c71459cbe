/**
 * The protocol by which two servers replace an arbiter that they cannot reach (src/core/mirror/agreement.ts), for a search
 * of all states. Any server may crash, and any request to the register may take effect at any later time. A server may
 * propose at any moment, so the search shows what would happen if no order were needed.
 */
import type { Exploration, Move } from '../../../src/sim/explore.ts';

interface Entry {
  readonly incarnation: number;
  readonly epoch: number;
  readonly primary: number;
  /** The other server is in sync too. */
  readonly both: boolean;
}

interface Disk {
  readonly known: Entry;
  /** The server uses no register of a lower incarnation. */
  readonly floor: number;
  /** One bit for each write. */
  readonly log: number;
}

interface Server extends Disk {
  readonly serves: boolean;
  /** The swap whose answer it waits for. */
  readonly asked: Entry | null;
}

interface State {
  /** The two servers, and perhaps a clone of the second one, which reaches only the first. */
  readonly servers: readonly Server[];
  readonly register: Entry;
  readonly swaps: readonly { readonly from: Entry; readonly to: Entry }[];
  /** Acceptances on their way to a server. They may arrive at any later time. */
  readonly accepted: readonly {
    readonly to: number;
    readonly incarnation: number;
    readonly known: Entry;
  }[];
  /** The primary's acknowledgements wait for the other server, which receives its stream. */
  readonly linked: boolean;
  readonly acked: number;
  readonly restores: number;
  readonly harm: string | null;
}

export interface World {
  readonly agreements: boolean;
  readonly clone?: boolean;
  /** The second server may once be restored from a snapshot that lacks none of its writes. */
  readonly restore?: boolean;
  readonly bug?: 'the promise is forgotten' | 'any copy may serve';
}

const [epochsMax, incarnationsMax, writesMax] = [4, 5, 2];
const first: Entry = { incarnation: 1, epoch: 1, primary: 0, both: true };
const booted: Server = { known: first, floor: 1, log: 0, serves: false, asked: null };

const idOf = (index: number): number => Math.min(index, 1);
const rank = ({ incarnation, epoch }: Entry): number => incarnation * 100 + epoch;
const isSame = (a: Entry, b: Entry | null): boolean => JSON.stringify(a) === JSON.stringify(b);
const names = (entry: Entry, id: number): boolean => entry.both || entry.primary === id;

export function agreementModel(world: World): Exploration<State> {
  return {
    start: {
      servers: [{ ...booted, serves: true }, booted, ...(world.clone === true ? [booted] : [])],
      register: first,
      swaps: [],
      accepted: [],
      linked: true,
      acked: 0,
      restores: 0,
      harm: null,
    },
    moves: (state) => [
      ...state.servers.flatMap((server, i) => movesOf(state, server, i, world)),
      ...state.swaps
        .filter(({ from }) => isSame(from, state.register))
        .map(({ to }) => ({
          name: `the register takes epoch ${to.epoch} of ${to.primary}`,
          next: { ...state, register: to, swaps: [] },
        })),
    ],
    text: (state) => JSON.stringify(state),
    harm: ({ harm }) => harm,
    statesMax: 3_000_000,
  };
}

function movesOf(state: State, me: Server, i: number, world: World): Move<State>[] {
  const { register, servers, linked, acked } = state;
  const [id, isClone] = [idOf(i), i === 2];
  const other = 1 - id;
  const peer = servers[other] ?? booted;
  const list: Move<State>[] = [];
  const add = (name: string, own: Partial<Server>, rest: Partial<State> = {}): void => {
    const all = (rest.servers ?? servers).with(i, { ...me, ...own });
    list.push({ name: `${name} ${i}`, next: { ...state, ...rest, servers: all } });
  };
  const ask = (name: string, from: Entry, change: Partial<Entry>, rest: Partial<State> = {}) => {
    const to = { ...from, epoch: Math.max(from.epoch, me.known.epoch) + 1, primary: id, ...change };
    if (to.epoch > epochsMax || to.incarnation > incarnationsMax) return;
    const swaps = [...state.swaps.filter((one) => !isSame(one.to, to)), { from, to }];
    const floor = Math.max(me.floor, to.incarnation);
    add(
      name,
      { asked: to, floor },
      {
        ...rest,
        swaps: swaps.toSorted((a, b) => JSON.stringify(a).localeCompare(JSON.stringify(b))),
      },
    );
  };

  if (!isClone) add('crash', { serves: false, asked: null }, { linked: false });
  if (world.restore === true && i === 1 && state.restores === 0 && me.log === 0) {
    add('restore', booted, { linked: false, restores: 1 });
  }
  if (isSame(register, me.asked)) {
    add('win', { known: register, serves: true, asked: null }, { linked: linked && register.both });
  }
  if (me.asked === null && !isClone) {
    const isUsable = register.incarnation >= me.floor && rank(register) >= rank(me.known);
    if (!me.serves && isUsable && names(register, id)) {
      ask('claim', register, { both: false }, { linked: false });
    }
    if (me.serves && isSame(register, me.known)) {
      if (me.known.both) ask('degrade', register, { both: false });
      else if (!peer.serves && peer.asked === null && rank(peer.known) <= rank(me.known)) {
        const follower = {
          ...peer,
          known: me.known,
          log: me.log,
          floor: Math.max(peer.floor, me.floor),
        };
        ask(
          'join',
          register,
          { both: true },
          { linked: true, servers: servers.with(other, follower) },
        );
      }
    }
    if (me.serves && !me.known.both && register.incarnation < me.known.incarnation) {
      ask('replace the register', register, { incarnation: me.floor + 1, both: false });
    }
  }

  const write = acked + 1;
  const needsPeer = me.known.both || me.asked?.both === true;
  if (me.serves && write < 2 ** writesMax && (linked || !needsPeer)) {
    const kept = servers.reduce((all, { log }) => all | log, 0);
    const harm = (acked & kept & ~me.log) === 0 ? null : `${i} lacks an acknowledged write`;
    const all = needsPeer ? servers.with(other, { ...peer, log: peer.log | write }) : servers;
    add('acknowledge', { log: me.log | write }, { servers: all, acked: acked | write, harm });
  }

  if (!world.agreements || me.asked !== null) return list;
  const incarnation = Math.max(me.floor, peer.floor) + 2;
  if (!me.serves && incarnation <= incarnationsMax) {
    const accepted = [
      ...state.accepted.filter(({ to }) => to !== other),
      { to: other, incarnation, known: me.known },
    ];
    const floor = world.bug === 'the promise is forgotten' ? me.floor : incarnation;
    add('accept', { floor }, { accepted: accepted.toSorted((a, b) => a.to - b.to) });
  }
  const answer = isClone ? undefined : state.accepted.find(({ to }) => to === id);
  if (answer !== undefined && answer.incarnation > me.floor) {
    const newest = rank(answer.known) > rank(me.known) ? answer.known : me.known;
    const known = {
      incarnation: answer.incarnation,
      epoch: newest.epoch + 1,
      primary: id,
      both: false,
    };
    if ((names(newest, id) || world.bug === 'any copy may serve') && known.epoch <= epochsMax) {
      add(
        'serve by agreement',
        { known, floor: known.incarnation, serves: true },
        { linked: false },
      );
    }
  }
  return list;
}
