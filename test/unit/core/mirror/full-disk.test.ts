/** Tests what a mirror does if a server lacks space for the application's data or for its own state. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { MirrorDriver } from '../../../../src/core/mirror/driver.ts';
import { type MirrorEffect, mirrorWhy } from '../../../../src/core/mirror/machine.ts';
import { allLinked, spaceLink } from '../../../../src/core/mirror/messages.ts';
import { runningPair } from '../../../support/core/mirror-pair.ts';

it('a primary with a full disk hands over, and follows by itself once it can save its state', () => {
  const pair = runningPair();
  pair.at(0).full = true;
  pair.event(0, { kind: 'links', links: { ...allLinked, down: [spaceLink] } });
  pair.pass(120_000);
  assert.equal(pair.both, 'WAIT NotReady, ALONE Ready');
  assert.match(mirrorWhy(pair.at(0).state).join(), /until its state can be saved.*disk .* is full/);
  pair.at(0).full = false;
  pair.event(0, { kind: 'links', links: allLinked });
  pair.pass(60_000);
  assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
  assert.deepEqual(pair.at(0).durable, pair.at(0).state.durable);
  assert.doesNotMatch(mirrorWhy(pair.at(0).state).join(), /saved/);
});

it('a secondary without room claims nothing, until it has room again', () => {
  const pair = runningPair();
  pair.event(1, { kind: 'data', why: 'the disk is full' });
  const { record } = pair.at(1).state.durable;
  pair.pull(0);
  pair.pass(60_000);
  assert.equal(pair.shown(1), 'SECOND NotReady');
  assert.deepEqual(pair.at(1).state.durable.record, record, 'it must not claim');
  pair.event(1, { kind: 'data', why: null });
  pair.pass(5000);
  assert.equal(pair.shown(1), 'ALONE Ready');
});

it('a save that succeeds again overrides neither `swap nosync` nor `failover off`', () => {
  const kept = runningPair();
  kept.order(0, 'swapNosync');
  kept.event(0, { kind: 'persistFailed', why: 'ENOSPC' });
  kept.pass(60_000);
  assert.equal(kept.both, 'WAIT NotReady, ALONE Ready');

  const off = runningPair();
  off.order(1, 'failoverOff');
  off.pull(0);
  off.pass(60_000);
  off.event(1, { kind: 'persistFailed', why: 'ENOSPC' });
  off.pass(60_000);
  assert.equal(off.shown(1), 'WAIT NotReady');
});

it('a save that fails during `prestart` does not leave the module stopped', () => {
  const pair = runningPair();
  pair.order(1, 'stop');
  pair.at(1).hanging.add('prestart');
  pair.order(1, 'start');
  pair.event(1, { kind: 'persistFailed', why: 'ENOSPC' });
  pair.event(1, { kind: 'scriptDone', ok: true, why: '' });
  pair.pass(60_000);
  assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
});

it('a swap stops the application in order, although its state cannot be saved', () => {
  const { state } = runningPair().at(0);
  const done: MirrorEffect[] = [];
  const driver = new MirrorDriver(state, {
    nowMs: () => state.nowMs,
    perform: (effect) => done.push(effect) > 0 && effect.kind !== 'persist',
    stepped() {},
    consent() {},
    wake() {},
    rested() {},
  });
  driver.take({ kind: 'order', verb: 'swap', auto: null });
  driver.performed('ENOSPC');
  const steps = done.flatMap((effect) => {
    if (effect.kind === 'run') return `${effect.script}${effect.force ? ' force' : ''}`;
    return effect.kind === 'vip' ? effect.vip : [];
  });
  assert.deepEqual(steps, ['shut', 'stop_prim']);
});
