/**
 * Tests what a module waits for before it starts: links that went down when a filter was attached,
 * and addresses that appear late.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { untilListening, whyNotListening } from '../../../../src/agent/network/late-addresses.ts';
import { Settling } from '../../../../src/agent/network/link-settling.ts';

function world() {
  const made = { nowMs: 0, up: true };
  const settling = new Settling({
    isUp: () => made.up,
    nowMs: () => made.nowMs,
    restMs: () => 300,
  });
  const attach = (): number =>
    settling.watch('eth0', () => {
      made.up = false;
      return 7;
    });
  return { made, settling, attach };
}

test('a link that goes down with the attachment is waited for, and so are the others behind it', () => {
  const { made, settling, attach } = world();
  assert.equal(settling.isReady('eth0'), true);
  assert.equal(attach(), 7);
  assert.equal(settling.isReady('eth0'), false);
  made.nowMs = 4000;
  made.up = true;
  assert.equal(settling.isReady('eth0'), false, 'nobody could be heard yet');
  made.nowMs = 4299;
  made.up = false;
  assert.equal(settling.isReady('eth0'), false);
  made.up = true;
  assert.equal(settling.isReady('eth0'), false, 'it was down in between');
  made.nowMs = 4600;
  assert.equal(settling.isReady('eth0'), true);
  made.up = false;
  assert.equal(settling.isReady('eth0'), true, 'what happens later is none of its business');
});

test('a cable that is pulled, before or at that moment, is not waited for longer than a card takes', () => {
  const { made, settling, attach } = world();
  attach();
  made.nowMs = 14_999;
  assert.equal(settling.isReady('eth0'), false);
  made.nowMs = 15_000;
  assert.equal(settling.isReady('eth0'), true);
  attach();
  assert.equal(settling.isReady('eth0'), true, 'it was down already');
});

test('an address that is on no device cannot be listened on; loopback can', async () => {
  // 192.0.2.0/24 is TEST-NET-1 of RFC 5737. Nothing is sent to it.
  assert.equal((await whyNotListening('192.0.2.7'))?.code, 'HF-AGENT-022');
  assert.equal(await whyNotListening('127.0.0.1'), null);
  const heard: (string | null)[] = [];
  await assert.rejects(
    untilListening(
      () => whyNotListening('192.0.2.7'),
      (early) => heard.push(early?.code ?? null),
      () => false,
    ),
    { code: 'HF-AGENT-022' },
  );
  assert.deepEqual(heard, ['HF-AGENT-022', null]);
});
