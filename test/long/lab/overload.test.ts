/** Tests that an overloaded server restarts none of its services. This test needs the whole machine. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type Service, servicesHere } from '../../support/lab/healing/services.ts';
import { assertUnharmed } from '../../support/lab/healing/unharmed.ts';
import { Watched } from '../../support/lab/healing/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const skip = lacksForSystemd('nginx', 'postgresql', 'postfix', 'bindfs', 'stress-ng');
/** How long ten busy processes compete for each processor. */
const loadSeconds = 60;

describe('what is slow is left alone', { skip, timeout: 900_000 }, () => {
  let world: Watched;
  const services: readonly Service[] = skip === false ? servicesHere() : [];
  before(async () => {
    world = await Watched.boot(services);
  });
  after(async () => world?.down());

  test('all services of a server under ten times its load', async () => {
    const pids = () =>
      Promise.all(services.map(({ unit }) => world.server.property(unit, 'MainPID')));
    const before = await pids();
    const busy = `stress-ng --cpu $((10 * $(nproc))) --timeout ${loadSeconds}s`;
    await assertUnharmed(world, services, () =>
      world.server.exec(['sh', '-c', busy], { timeoutMs: 5 * loadSeconds * 1000 }),
    );
    assert.deepEqual(await pids(), before);
  });
});
