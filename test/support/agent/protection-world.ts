/** Servers that judge one module together. A test sets their states, their findings and the time. */
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import { changeEntry } from '../../../src/agent/alerts/records.ts';
import { ProtectionService } from '../../../src/agent/protection/service.ts';
import { parseClusterConfig } from '../../../src/config/cluster.ts';
import type { ArbiterConfig } from '../../../src/config/model.ts';
import type { EventRecord, ModuleStatus } from '../../../src/contract/agent.ts';
import type { DrillReport, Inspection } from '../../../src/contract/protection.ts';
import { eventRecord, moduleStatus } from '../cli/fake.ts';
import { config } from '../config/fixtures.ts';

const nodes = [1, 2, 3].map((n) => `<node name="s${n}" addr="10.0.0.${n}"/>`).join('');
const cluster = config(
  parseClusterConfig(`<cluster><lans><lan name="a">${nodes}</lan></lans></cluster>`),
);

export function mirrorStatus(state: 'PRIM' | 'SECOND', failover = true): ModuleStatus {
  const [role, other] =
    state === 'PRIM' ? (['primary', 'SECOND'] as const) : (['secondary', 'PRIM'] as const);
  const pair: ModuleStatus['pair'] = {
    ...{ role, phase: state.toLowerCase(), record: null, promised: 1, failover },
    ...{ defaultPrim: 'lastprim', home: null, vip: null },
    copy: 'inSync',
    arbiter: { text: 'witness', state: 'ok', why: '' },
    lease: { rule: 'peer', held: true },
    peer: { node: 'other', reach: 'both', state: other, readiness: 'Ready' },
  };
  return moduleStatus({ name: 'db', mode: 'mirror', farm: null, state, pair });
}

export class Server {
  status: ModuleStatus;
  found: Partial<Inspection> = {};
  /** Runs during each inspection. */
  during: () => unknown = () => null;
  inspections = 0;
  arbiterFault: string | null = null;
  refusal: string | null = null;
  lacksData: string | undefined;
  drills: readonly DrillReport[] = [];
  isLost = false;
  isOlder = false;
  isInstalled = true;
  /** The code that its next agent runs. */
  release = { ProtectionService };
  readonly journal: EventRecord[] = [];
  alerts!: Alerts;
  service!: ProtectionService;
  receive!: (from: number, message: unknown) => void;

  constructor(status: ModuleStatus) {
    this.status = status;
  }

  set(change: Partial<ModuleStatus>): void {
    this.status = { ...this.status, ...change };
  }

  /** The verdict, followed by the numbers of its risks. */
  get shown(): string {
    const { verdict, risks } = this.service.risks('db');
    return [verdict, ...risks.map(({ reason }) => reason.code.slice(-3))].join(' ');
  }

  get alert(): string | undefined {
    return this.alerts.get('module.db.risk')?.message;
  }
}

export class World {
  readonly a = new Server(mirrorStatus('PRIM'));
  readonly b = new Server(mirrorStatus('SECOND'));
  readonly c = new Server(moduleStatus({ name: 'db' }));
  readonly all = [this.a, this.b, this.c];
  arbiter: ArbiterConfig = { type: 'static', node: 2 };
  nowMs = 0;
  readonly #folder = mkdtempSync(join(tmpdir(), 'holdfast-protection-'));

  /** Begins with a protected mirror on two servers, or with a farm or a light module on three. */
  static async open(t: TestContext, mode: ModuleStatus['mode'] = 'mirror'): Promise<World> {
    t.mock.timers.enable({ apis: ['setInterval'] });
    const world = new World();
    t.after(() => rm(world.#folder, { recursive: true, force: true, maxRetries: 5 }));
    if (mode === 'mirror') world.c.isInstalled = false;
    else for (const server of world.all) server.status = moduleStatus({ name: 'db', mode });
    for (const server of world.all) world.startAgent(server);
    world.greet();
    await world.pass(10);
    return world;
  }

  startAgent(server: Server): void {
    const me = this.all.indexOf(server);
    const alerts: Alerts = new Alerts(Date.now, (change) => {
      if (isCurrent()) server.journal.push({ ...eventRecord(1, ''), ...changeEntry(change) });
    });
    const isCurrent = (): boolean => server.alerts === alerts;
    server.alerts = alerts;
    server.service = new server.release.ProtectionService({
      me,
      alerts,
      paths: { state: join(this.#folder, String(me)) },
      nowMs: () => this.nowMs,
      cluster: () => ({
        ...cluster,
        arbiter: this.arbiter,
        signature: JSON.stringify(this.arbiter),
      }),
      journal: { query: () => server.journal, onEvent: () => () => undefined },
      logger: { error: (text) => void Promise.reject(new Error(text)) },
      record: () => undefined,
      names: () => (server.isInstalled && isCurrent() ? ['db'] : []),
      status: () => server.status,
      pairOf: () => (server.status.mode === 'mirror' ? [0, 1] : []),
      refusalOf: () => server.refusal,
      setLacksData: (_, why) => void (server.lacksData = why),
      lastDrills: () => server.drills,
      probeArbiter: async () => server.arbiterFault,
      inspect: async () => {
        server.inspections += 1;
        await server.during();
        return { wallMs: this.nowMs, findings: [], traits: [], ...server.found };
      },
      peer: (node) => {
        const { isLost, isInstalled, status } = this.all[node] ?? server;
        const runs = !isLost && isInstalled && status.state !== 'STOP';
        return { isLost, runs, serves: runs && status.state !== 'SECOND' };
      },
      channel: {
        onConnection: () => undefined,
        onMessage: (listener) => void (server.receive = listener),
        send: (node, message) => {
          const other = this.all[node];
          if (server.isLost || server.isOlder || other?.isLost !== false || !isCurrent())
            return false;
          queueMicrotask(() => other.receive(me, JSON.parse(JSON.stringify(message))));
          return true;
        },
      },
    });
    server.service.start();
  }

  greet(): void {
    for (const [id, from] of this.all.entries()) {
      const hello = { kind: 'hello', ...(from.isOlder ? {} : { protection: true }) };
      for (const to of this.all) if (to !== from) to.receive(id, hello);
    }
  }

  async pass(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 5) {
      this.nowMs += 5000;
      for (const { service } of this.all) service.step();
      await turn();
    }
  }
}
