/**
 * Provides an automatic mirror with real scripts. Its engine, register and heartbeats exist only in
 * memory.
 */
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Register } from '../../../src/arbiter/register.ts';
import type {
  ArbiterAnswer,
  ArbiterRecord,
  Message,
  MirrorEffect,
  StatusMessage,
} from '../../../src/core/mirror/machine.ts';
import type { ModuleConfig } from '../../../src/config/model.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { AutomaticMirror } from '../../../src/agent/mirror/automatic/runner.ts';
import type { MirrorAddress } from '../../../src/agent/mirror/automatic/ports.ts';
import { AutomaticRecord } from '../../../src/agent/mirror/automatic/state.ts';
import { MirrorRecord } from '../../../src/agent/mirror/state.ts';
import { moduleDirs } from '../../../src/module/name.ts';
import { checkPorts, world, type World } from './mirror-world.ts';

/** A register that answers at once, from a single record. */
export class MemoryRegister implements Register {
  readonly text = 'memory';
  record: ArbiterRecord | null = null;
  readonly asked: string[] = [];
  onSwap: () => void = () => {};

  async read(): Promise<ArbiterAnswer> {
    this.asked.push('read');
    return { outcome: 'record', record: this.record };
  }

  async swap(
    _module: string,
    from: ArbiterRecord | null,
    to: ArbiterRecord,
  ): Promise<ArbiterAnswer> {
    this.asked.push(`swap ${to.epoch} ${to.inSync.join()}`);
    this.onSwap();
    if (JSON.stringify(this.record) !== JSON.stringify(from)) {
      return { outcome: 'lost', record: this.record };
    }
    this.record = to;
    return { outcome: 'won' };
  }

  async close(): Promise<void> {}
}

export interface AutomaticWorld {
  readonly world: World;
  readonly register: MemoryRegister;
  /**
   * The actions in their order: commands to the engine, changes of the virtual IP, and
   * announcements.
   */
  readonly did: string[];
  readonly sent: Message[];
  /** Makes durable writes fail. */
  persistFails: boolean;
  /** Whether the device of the virtual IP exists. */
  hasDevice: boolean;
  /** The untried checks that the record of the module names. */
  untried: readonly string[];
  /** Why no address answers a ping, or null if all do. */
  noAnswer: string | null;
  agent(config?: ModuleConfig): Promise<AutomaticMirror>;
}

type Announce = Extract<MirrorEffect, { kind: 'announce' }>;

const said = ({ epoch, consent, lease }: Announce): string =>
  `say ${epoch} ${lease}${consent ? ' consent' : ''}`;

export function automaticWorld(t: TestContext): AutomaticWorld {
  const own = world(t);
  const register = new MemoryRegister();
  const did: string[] = [];
  const sent: Message[] = [];
  own.engine.onRequest = (verb) => did.push(verb);
  let isGuarded = false;
  const address: MirrorAddress = {
    devices: [],
    perform: async (vip) => void did.push(`vip ${vip}`),
    reannounce: () => {},
    guard: () => {
      if (!isGuarded) did.push('vip guard');
      isGuarded = true;
    },
    adopt: (isOpen) => did.push(`vip adopt ${isOpen ? 'open' : 'shut'}`),
    status: () => ({ addrs: ['10.0.0.9'], open: false, device: 'eth0', hook: null }),
    abandon: () => {},
    remove: () => did.push('vip remove'),
  };
  const made: AutomaticWorld = {
    world: own,
    register,
    did,
    sent,
    persistFails: false,
    hasDevice: true,
    untried: [],
    noAnswer: null,
    agent: async (config = own.config) => {
      const { state } = moduleDirs(own.paths, 'db');
      const record = await AutomaticRecord.open(state, true, () => undefined);
      const write = record.write.bind(record);
      record.write = async (durable) => (made.persistFails ? 'the disk is full' : write(durable));
      const epochs = await MirrorRecord.open(state, () => undefined);
      const pair = await AutomaticMirror.open(
        { config, peer: 1, record, epochs },
        {
          mirror: own.ports(),
          me: 0,
          leaseSlot: 0,
          names: () => ({ 0: 'db1', 1: 'db2' }),
          register: () => register,
          announce: async (effect) => void did.push(said(effect)),
          consent: (on) => did.push(on ? 'consent' : 'dissent'),
          send: (_to, message) => sent.push(message),
          openVip: ({ name: module }) => {
            if (made.hasDevice) return address;
            throw new HoldfastError('HF-AGENT-020', { device: 'br0', module });
          },
          streamAddr: () => null,
          clearVip: () => {},
          watch: () => ({ stop: () => {} }),
          peer: () => ({ reach: 'silent', boot: '0', hung: false, heardMs: -1 }),
          checks: checkPorts(own.paths, () => made.noAnswer),
          untried: {
            read: () => made.untried,
            write: (untried) => void (made.untried = untried),
          },
          leaseHeld: () => true,
          detectMs: () => 200,
          poll: () => {},
        },
      );
      t.after(() => pair.abandon());
      return pair;
    },
  };
  return made;
}

export const pairFile = (made: AutomaticWorld): string =>
  join(moduleDirs(made.world.paths, 'db').state, 'pair.json');

/** Returns the status that a primary sends. */
export function primaryStatus(record: ArbiterRecord): StatusMessage {
  return {
    kind: 'status',
    state: 'PRIM',
    readiness: 'Ready',
    role: 'primary',
    record,
    promised: record.epoch,
    incarnation: record.incarnation,
    copy: 'inSync',
    files: null,
    released: 0,
    leaving: false,
    handOver: false,
    refuses: null,
    stalled: null,
    links: { down: [], cutsStream: false, inMaintenance: false },
    offers: false,
    home: null,
    failover: true,
    leaseMs: 1500,
    failure: null,
    hello: false,
  };
}
