/** `probe-cost [--rounds N] [--seconds N]`: measures what the path probes cost each server. */
import { setTimeout as delay } from 'node:timers/promises';
import { agentOwnCpuMs } from './failover/footprint.ts';
import { farm, float, mirror, Site } from './path/site.ts';
import type { Bench, Findings } from './suite/bench.ts';
import { median, medianOf } from './suite/statistics.ts';

const switchedOff = '<probe enabled="off"/>';
/** A new configuration is followed by inspections, which must not be measured. */
const settleMs = 10_000;

async function switchProbes(site: Site, isOn: boolean): Promise<void> {
  for (const service of site.services) {
    for (const host of site.hostsOf(service)) {
      const xml = host
        .readFile(`/etc/holdfast/modules/${service.name}/conf/userconfig.xml`)
        .replace(switchedOff, '')
        .replace('</service>', isOn ? '$&' : `${switchedOff}$&`);
      await site.cluster.client(host).applyConfig(service.name, xml);
    }
  }
  await delay(settleMs);
  // This verdict shows that the probes are sent and answered.
  if (isOn) await site.untilProtected();
}

/** Returns the percentage of a core that each agent uses. */
async function measure({ cluster: { hosts } }: Site, seconds: number): Promise<number[]> {
  const before = hosts.map(agentOwnCpuMs);
  const fromMs = performance.now();
  await delay(seconds * 1000);
  const wallMs = performance.now() - fromMs;
  return hosts.map((host, at) => (100 * (agentOwnCpuMs(host) - (before[at] ?? 0))) / wallMs);
}

export const bench: Bench = {
  name: 'probe-cost',
  needsRoot: true,
  options: { rounds: { type: 'string' }, seconds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 1 : 5, 1, 100);
    const seconds = run.count('seconds', 30, 3, 90);
    const site = await Site.up([mirror, float, farm]);
    run.atEnd(() => site.lab.down());
    await site.start();
    const samples = { on: [] as number[][], off: [] as number[][] };
    for (let round = 0; round < rounds; round++) {
      run.say(`round ${round + 1} of ${rounds}`);
      // An agent gets faster as it warms up, which must favour neither state.
      const states = ['on', 'off'] as const;
      for (const state of round % 2 === 0 ? states : states.toReversed()) {
        await switchProbes(site, state === 'on');
        samples[state].push(await measure(site, seconds));
      }
    }
    const servers = site.cluster.hosts.map(({ name }, at) => {
      const on = samples.on.map((sample) => sample[at] ?? Number.NaN);
      const off = samples.off.map((sample) => sample[at] ?? Number.NaN);
      return { name, on, off, cost: on.map((used, round) => used - (off[round] ?? Number.NaN)) };
    });
    const [busiest] = servers.toSorted((a, b) => median(b.cost) - median(a.cost));
    return {
      title: `what the path probes cost each agent, in % of a core; ${rounds} rounds of ${seconds} s`,
      tables: [
        {
          title: 'a mirror, a floating address and a farm together',
          columns: ['without probes', 'with probes', 'probes'].map((name) => ({ name, digits: 2 })),
          rows: servers.map(({ name, off, on, cost }) => ({
            name,
            cells: [off, on, cost].map(medianOf),
          })),
        },
      ],
      targets: [
        {
          id: 'probe-cost',
          what: 'the probes of three modules on the busiest server, % of a core',
          figure: medianOf(busiest?.cost ?? []),
          digits: 2,
          relation: '<',
          limit: 0.5,
        },
      ],
    };
  },
};
