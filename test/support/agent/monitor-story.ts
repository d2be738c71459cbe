/** Lets monitors restart, hold and stop an application, in each kind of module that has no arbiter. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Farm } from '../../../src/agent/farm/runner.ts';
import type { Hosted } from '../../../src/agent/hosted-module.ts';
import type { LightAddresses } from '../../../src/agent/light/addresses.ts';
import { ManualMirror } from '../../../src/agent/mirror/manual/runner.ts';
import type { ModulePorts } from '../../../src/agent/module/ports.ts';
import { HostedModule } from '../../../src/agent/module/runner.ts';
import { Starts } from '../../../src/agent/pending-starts.ts';
import type { RecordFile } from '../../../src/agent/state/module-record.ts';
import { parseModuleConfig } from '../../../src/config/index.ts';
import type { EventRecord, ModuleStatus, NewEvent } from '../../../src/contract/agent.ts';
import { whyFields } from '../../../src/messages/wording.ts';
import { moduleDirs } from '../../../src/module/name.ts';
import { config } from '../config/fixtures.ts';
import { checkPorts, eventually, twoServers, type World, world } from './mirror-world.ts';

type Mode = ModuleStatus['mode'];
export const modes = ['farm', 'light', 'mirror'] as const;

const nothing = (): null => null;
const beganMs = Date.now();

/** Returns a journal of the module `db`, with one record in each millisecond. */
export function journalOf(events: readonly NewEvent[]): EventRecord[] {
  return events.map(([kind, text, data], at) => ({
    ...{ seq: at + 1, wallMs: beganMs + at, bootMs: at },
    ...{ node: 'node2', module: 'db', kind, text, data },
  }));
}

/** Returns a farm or light module without virtual IPs, which would need root. */
function moduleOf(w: World, mode: Mode, checks: string): Hosted {
  const xml = `<safe><service mode="light"><user/>${checks}</service></safe>`;
  const light = config(parseModuleConfig(xml, { name: 'db', cluster: twoServers }));
  const common = { abandon: nothing, resetClients: async () => {}, why: () => [] };
  const farm = {
    ...common,
    dispatch: nothing,
    status: nothing,
    owned: () => 0,
    isHolding: () => false,
  };
  const addresses = { ...common, start: nothing, stop: nothing, status: () => [] };
  const { paths, node, nowMs, record, alert } = w.ports();
  const ports: ModulePorts = {
    ...{ paths, node, nowMs, record, alert, leaseSlot: 0, beatBoot: () => '1' },
    ...{ closeFarm: nothing, replayPeers: nothing, silence: nothing, changed: nothing },
    openFarm: () => farm as unknown as Farm,
    openAddresses: () => addresses as unknown as LightAddresses,
    checks: checkPorts(paths, nothing),
  };
  const file = { value: { untried: [] }, change: nothing } as unknown as RecordFile;
  return new HostedModule({ ...light, service: { ...light.service, mode } }, ports, file);
}

async function agentOf(t: TestContext, w: World, mode: Mode, checks: string) {
  const hosted = mode === 'mirror' ? await w.agent() : moduleOf(w, mode, checks);
  t.after(() => hosted.abandon());
  if (await hosted.findFormer()) hosted.adopt();
  const starts = new Starts({
    ...{ me: 0, paths: w.paths, alert: w.ports().alert, cluster: () => twoServers },
    ...{ refusal: nothing, record: nothing, onCluster: nothing, isRebooting: () => false },
    modules: () => [['db', hosted]],
    hosted: () => hosted,
    link: { addresses: () => [{ device: 'eth0', addr: '10.0.0.1', prefix: 24 }] },
    peerTable: { unlike: null, differs: false },
  });
  t.mock.timers.reset();
  t.mock.timers.enable({ apis: ['setInterval'] });
  starts.open();
  /** Waits for a readiness, and returns what the agent then reports. */
  const look = async (readiness: ModuleStatus['readiness']) => {
    await eventually(() => assert.equal(hosted.status().readiness, readiness));
    t.mock.timers.tick(1000);
    const status = { ...hosted.status(), ...whyFields([...starts.why(hosted), ...hosted.why()]) };
    // The results of monitors are recorded in no fixed order.
    const journal = journalOf(w.events.filter(([, , data]) => 'event' in data));
    return { status, alerts: [...w.alerts.keys()].toSorted(), journal };
  };
  return { hosted, look };
}

/** Returns the status, the alerts and the journal after each action, and after a restart of the agent. */
export async function monitorStory(t: TestContext, mode: Mode) {
  const role = mode === 'mirror' ? 'prim' : 'both';
  const monitors = Object.entries({ restart: role, wait: 'pre', stop: role }).map(
    ([action, when]) => `<custom ident="${action}" when="${when}" exec="look" action="${action}"/>`,
  );
  const checks = `<check>${monitors.join('')}</check>`;
  const w = world(t, '', undefined, checks);
  for (const name of ['prestart', 'stop_prim', 'poststop'])
    rmSync(join(moduleDirs(w.paths, 'db').bin, name));
  w.script('start_both');
  w.script('look', 'exec sleep 600');
  const { hosted, look } = await agentOf(t, w, mode, checks);
  const report = (action: string, state: 'up' | 'down') =>
    eventually(() => hosted.supervisor.setResource(`custom.${action}`, state, 'as told'));
  const started = hosted instanceof ManualMirror ? hosted.prim(true) : hosted.command('start');
  await report('wait', 'up');
  await started;
  await look('Ready');
  await report('restart', 'down');
  const restarted = await look('Ready');
  await report('wait', 'down');
  const held = await look('NotReady');
  await report('wait', 'up');
  const released = await look('Ready');
  await report('stop', 'down');
  const stopped = await look('NotReady');
  hosted.abandon();
  w.alerts.clear();
  const next = await agentOf(t, w, mode, checks);
  if (mode === 'mirror') await eventually(() => assert.equal(next.hosted.status().state, 'ALONE'));
  const adopted = await next.look('NotReady');
  next.hosted.abandon();
  return { restarted, held, released, stopped, adopted };
}
