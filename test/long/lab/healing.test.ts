/**
 * The table of healing times: each service, as Debian ships it, with each fault. `UPDATE=1` writes the table into
 * docs/reference/monitors.md.
 */
import { after, before, describe, test } from 'node:test';
import { type Healing, strike } from '../../support/lab/healing/measure.ts';
import { faults } from '../../support/lab/healing/rows.ts';
import { type Service, servicesHere } from '../../support/lab/healing/services.ts';
import { type Cell, writeTable } from '../../support/lab/healing/table.ts';
import { Watched } from '../../support/lab/healing/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const skip = lacksForSystemd('nginx', 'postgresql', 'postfix', 'bindfs');

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const shown = ({ monitor, foundMs, healedMs, promisedMs }: Healing): string => {
  const healed = healedMs === null ? 'no restart' : `answered again after ${seconds(healedMs)}`;
  return `${monitor} noticed it after ${seconds(foundMs)} (at most ${seconds(promisedMs)}), ${healed}`;
};

describe('a server that heals itself', { skip, timeout: 1_500_000 }, () => {
  let world: Watched;
  const services: readonly Service[] = skip === false ? servicesHere() : [];
  before(async () => {
    world = await Watched.boot(services);
  });
  after(async () => world?.down());
  const cells: Cell[] = [];

  for (const fault of faults) {
    for (const service of services) {
      test(`${service.name}: ${fault.name}`, async (t) => {
        const healing = await strike(world, service, fault);
        cells.push({ fault: fault.name, service: service.name, healing });
        t.diagnostic(shown(healing));
      });
    }
  }

  if (process.env['UPDATE'] === '1') test('the table is written', () => writeTable(cells));
});
