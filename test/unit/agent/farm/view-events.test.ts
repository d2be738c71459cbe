/** Tests when the journal says that this server answers the clients of a lost one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FarmNews } from '../../../../src/agent/farm/view-events.ts';

/** Returns the news of s1 in a farm of three, after the view without s3. */
function withoutS3(): FarmNews {
  const news = new FarmNews((node) => `s${node + 1}`);
  news.told({ members: 0b111n });
  assert.deepEqual(news.tookOver(1365, true), []);
  news.told({ members: 0b011n });
  return news;
}

test('a takeover is reported once', () => {
  const news = withoutS3();
  assert.deepEqual(news.tookOver(683, true), ['s3']);
  news.told({ members: 0b011n });
  assert.deepEqual(news.tookOver(100, true), []);
});

test('a takeover that needs a second view is reported with that view', () => {
  const news = withoutS3();
  assert.deepEqual(news.tookOver(0, false), []);
  news.told({ members: 0b011n });
  assert.deepEqual(news.tookOver(683, true), ['s3']);
});

test('a server that had no clients is not blamed for a later change', () => {
  const news = withoutS3();
  assert.deepEqual(news.tookOver(0, true), []);
  news.told({ members: 0b011n });
  assert.deepEqual(news.tookOver(100, true), []);
});

test('a server that returns before its buckets have moved was not taken over', () => {
  const news = withoutS3();
  assert.deepEqual(news.tookOver(0, false), []);
  news.told({ members: 0b111n });
  assert.deepEqual(news.tookOver(100, true), []);
});
