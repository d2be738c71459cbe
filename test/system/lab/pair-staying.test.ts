/** Tests that a mirror keeps serving while its arbiter, or a machine that it pings, is away. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('a mirror gives up only for a better server', { skip, timeout: 300_000 }, () => {
  let pair: Pair;

  before(async () => {
    pair = await Pair.up({
      more: ['gw'],
      edit: (xml, lab) => {
        const to = `<to addr="${lab.host('gw').address()}" interval="1s" timeout="2s"/>`;
        return xml.replace('</user>', `</user><check><ping ident="gw">${to}</ping></check>`);
      },
    });
    await pair.ready();
  });
  after(() => pair.down());

  test('it stays if both servers lose a pinged machine, and moves if only the primary does', async () => {
    const { a, b, lab } = pair;
    const writer = await pair.writer(a, 'pinged');
    // Unlike silence, a missing route is not excused on a busy machine.
    const route = (host: Host, verb: 'add' | 'del') =>
      host.exec(['ip', 'route', verb, 'unreachable', lab.host('gw').address()]);
    await route(a, 'add');
    await route(b, 'add');
    await eventually('the ping to fail', async () =>
      (await pair.status(a)).resources['ping.gw'] === 'down' ? true : null,
    );
    await delay(6000);
    await route(b, 'del');
    await route(a, 'del');
    await delay(6000);
    await pair.goesOn(writer);
    writer.process.kill('SIGKILL');

    await route(a, 'add');
    await pair.becomes(b, 'PRIM Ready');
    await route(a, 'del');
    await pair.assertWritten(b, writer.last(), 'pinged');
  });

  test('without the arbiter, it survives a stop of the secondary, and a blackout takes one order', async () => {
    const { cluster } = pair;
    await pair.settled();
    const hasMoved = (await pair.status(pair.b)).state === 'PRIM';
    const [a, b] = hasMoved ? [pair.a, pair.b] : [pair.b, pair.a];
    const writer = await pair.writer(b);
    pair.stopWitness();
    await cluster.client(a).command(module, 'stop');
    await pair.becomes(b, 'ALONE Ready');
    await pair.goesOn(writer);

    await Promise.all([a.power(), b.power()]);
    await Promise.all([pair.boot(a), pair.boot(b)]);
    await cluster.startModule(module);
    await assert.rejects(cluster.client(a).prim(module, false), { code: 'HF-MIRROR-118' });
    await cluster.client(b).prim(module, false);
    await pair.assertWritten(b, writer.last());
    const later = await pair.writer(b, 'later');

    await pair.startWitness();
    await pair.settled();
    await b.power();
    await pair.becomes(a, 'ALONE Ready');
    await pair.assertWritten(a, writer.last());
    await pair.assertWritten(a, later.last(), 'later');
  });
});
