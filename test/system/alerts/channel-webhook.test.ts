/** Posts to receivers that behave well and badly, and compares one format with Debian's Alertmanager. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { describe, it, type TestContext } from 'node:test';
import { batchOf } from '../../../src/alerts/channels/needs.ts';
import { openChannel } from '../../../src/alerts/channels/open.ts';
import { callWatcher } from '../../../src/alerts/channels/webhook.ts';
import type { Message } from '../../../src/alerts/message.ts';
import { eventually } from '../../support/module/helpers.ts';
import {
  begin,
  channelOf,
  end,
  fails,
  impatient,
  notice,
  oddLine,
  oddText,
} from '../../support/alerts/channel-samples.ts';
import { makeCertificate, startAlertmanager, startHttp } from '../../support/alerts/receivers.ts';

const json = channelOf('webhook');

/** Returns the bodies that a channel posts for these messages. */
async function posted<Body>(t: TestContext, attributes: string, messages: readonly Message[]) {
  const receiver = await startHttp(t);
  const config = channelOf('webhook', attributes);
  const secret = config.format === 'pagerduty' ? `R0UTING\n${receiver.url}` : receiver.url;
  assert.equal(await openChannel(config, secret)(messages), 'HTTP 200');
  return receiver.requests.map(({ body }) => JSON.parse(body) as Body);
}

describe('a webhook', () => {
  it('posts the message through TLS, with a signature and a login', async (t) => {
    const tls = makeCertificate(t);
    const receiver = await startHttp(t, { tls });
    const secret = `${receiver.url.replace('//', '//ha:100%25%@')}/in?token=1 s3cret\r\n`;
    await fails(openChannel(json, secret)([begin]), /not trusted/);
    await fails(openChannel({ ...json, ca: '/no/ca.pem' }, secret)([begin]), /ca\.pem.*ENOENT/);
    await openChannel({ ...json, ca: tls.cert }, secret)([{ ...begin, text: oddText }]);
    assert.equal(receiver.requests.length, 1);
    const { method, path, headers, body } = receiver.requests[0] ?? assert.fail();
    assert.equal(
      `${method} ${path} ${headers['content-type']}`,
      'POST /in?token=1 application/json',
    );
    assert.equal(headers.authorization, `Basic ${btoa('ha:100%%')}`);
    const digest = createHmac('sha256', 's3cret').update(body).digest('hex');
    assert.equal(headers['x-holdfast-signature'], `sha256=${digest}`);
    const { sinceWallMs: _since, wallMs: _time, ...same } = begin;
    assert.deepEqual(JSON.parse(body), {
      ...same,
      version: 1,
      text: oddText,
      impact: '',
      cause: null,
      dedupKey: 'c0ffee12/db1/module.crm.alone',
      since: '2026-01-02T03:04:05.000Z',
      time: '2026-01-02T03:04:05.000Z',
    });
  });

  it('gives up only if the content is refused', async (t) => {
    const receiver = await startHttp(t);
    const deliver = openChannel(json, receiver.url);
    for (const status of [400, 401, 403, 404, 408, 410, 413, 422, 429, 500, 503]) {
      receiver.answer = (response) => response.writeHead(status).end('<h1>no\nthanks</h1>');
      const isFinal = [400, 413, 422].includes(status);
      await fails(deliver([begin]), new RegExp(`HTTP ${status}: no thanks \\(HF-`), isFinal);
    }
    for (const body of ['Invalid routing key', 'The plain HTTP request was sent to HTTPS port']) {
      receiver.answer = (response) => response.writeHead(400).end(body);
      await fails(deliver([begin]), /HTTP 400/);
    }
  });

  it('passes on how long the receiver wants to be left alone', async (t) => {
    const receiver = await startHttp(t);
    for (const [header, ms] of [
      ['7', 7000],
      ['99999999', 3_600_000],
      ['Fri, 01 Jan 2100 00:00:00 GMT', 3_600_000],
      ['Thu, 01 Jan 1998 00:00:00 GMT', 0],
      ['soon', null],
    ] as const) {
      receiver.answer = (response) => response.writeHead(429, { 'Retry-After': header }).end();
      const error = await fails(openChannel(json, receiver.url)([begin]), /HTTP 429/);
      assert.equal(error.retryAfterMs, ms, header);
    }
  });

  it('follows no redirect, and never falls back to plain HTTP', async (t) => {
    const [receiver, other] = [await startHttp(t), await startHttp(t)];
    for (const status of [301, 302, 307, 308]) {
      receiver.answer = (response) => response.writeHead(status, { Location: other.url }).end();
      await fails(openChannel(json, receiver.url)([begin]), /redirect/);
    }
    await fails(openChannel(json, other.url.replace('http', 'https'))([begin]), /not speak TLS/);
    assert.deepEqual(other.requests, []);
  });

  it('fails if the receiver is late or cuts off, and stops at the first failure', async (t) => {
    const receiver = await startHttp(t);
    receiver.answer = (response) => response.destroy();
    await fails(openChannel(json, receiver.url)([begin, end]), /ECONNRESET/);
    assert.equal(receiver.requests.length, 1);
    receiver.answer = (response) => response.writeHead(500).write('x'.repeat(100_000));
    await fails(openChannel(json, receiver.url)([begin]), /HTTP 500: x{100,200}… \(/);
    receiver.answer = () => {};
    await fails(openChannel(json, receiver.url, impatient)([begin]), /not answered within 150ms/);
  });

  it('does not show the secret if the receiver repeats it', async (t) => {
    const receiver = await startHttp(t);
    receiver.answer = (response, { path, headers }) => {
      const forms = [path, encodeURIComponent(path), path.toUpperCase(), headers.authorization];
      response.writeHead(404).end(`Cannot POST ${forms.join(' ')} hidden3`);
    };
    const secret = `${receiver.url.replace('//', '//ha:pw@')}/hidden1?t=hidden2 hidden3`;
    const { message } = await fails(openChannel(json, secret)([begin]), /404: Cannot POST \*\*\*/);
    assert.doesNotMatch(message, new RegExp(`hidden|${btoa('ha:pw')}`, 'i'));
  });

  it('calls a watcher', async (t) => {
    const receiver = await startHttp(t);
    assert.equal(await callWatcher(`${receiver.url}/ping/1\n`), 'HTTP 200');
    assert.deepEqual(
      receiver.requests.map(({ method, path }) => `${method} ${path}`),
      ['GET /ping/1'],
    );
    await fails(callWatcher('watcher.example.org/ping'), /no valid URL/);
  });
});

describe('the formats of webhooks', () => {
  interface Group {
    readonly groupLabels: object;
    readonly externalURL: string;
    readonly alerts: readonly [{ readonly fingerprint: string; readonly endsAt: string }];
  }

  it('alertmanager: is what Alertmanager itself posts for the same alert', async (t) => {
    // Alertmanager drops an end that is older than the alert that it has.
    const now = Math.floor(Date.now() / 1000) * 1000;
    const times = { sinceWallMs: now - 5000, wallMs: now - 1000 };
    const messages = [begin, end].map((message) => ({ ...message, ...times }));
    const ours = await posted<Group>(t, 'name="ops" format="alertmanager"', messages);
    assert.equal(ours[0]?.alerts[0].fingerprint, ours[1]?.alerts[0].fingerprint);
    const receiver = await startHttp(t);
    const groupBy = Object.keys(ours[0]?.groupLabels ?? {});
    const api = await startAlertmanager(t, { name: 'ops', webhook: receiver.url, groupBy });
    const comparable = (body: string): unknown =>
      JSON.parse(
        body
          .replace(/"fingerprint":"[0-9a-f]{16}"/, '"fingerprint":""')
          .replace(/"externalURL":"http[^"]*"/, '"externalURL":""')
          .replaceAll('.000Z', 'Z'),
      );
    for (const [index, group] of ours.entries()) {
      const headers = { 'Content-Type': 'application/json' };
      const body = JSON.stringify(group.alerts);
      const answer = await fetch(`${api}/alerts`, { method: 'POST', headers, body });
      assert.equal(answer.status, 200, await answer.text());
      const theirs = await eventually(() => receiver.requests[index], 'Alertmanager posts');
      assert.deepEqual(comparable(JSON.stringify(group)), comparable(theirs.body));
    }
  });

  it('pagerduty: triggers and resolves with one key, within its limits', async (t) => {
    interface Event {
      readonly event_action: string;
      readonly dedup_key: string;
      readonly payload: Readonly<Record<string, string>>;
    }
    const long = (last: string) => ({
      ...begin,
      key: 'k'.repeat(300) + last,
      text: 'ü'.repeat(2000),
    });
    const messages = [begin, end, long('a'), long('b')];
    const [first, last, a, b] = await posted<Event>(t, 'format="pagerduty"', messages);
    assert.equal(first?.event_action, 'trigger');
    const { summary, source, severity } = first.payload;
    assert.deepEqual(
      [summary, source, severity],
      ['[shop] Critical: crm has no second copy', 'db1', 'critical'],
    );
    assert.deepEqual(last, {
      routing_key: 'R0UTING',
      dedup_key: first.dedup_key,
      event_action: 'resolve',
    });
    assert.notEqual(a?.dedup_key, b?.dedup_key);
    assert.ok(Buffer.byteLength(a?.dedup_key ?? '') <= 255);
    assert.ok(Buffer.byteLength(a?.payload['summary'] ?? '') <= 1024);
  });

  it('slack: one post for several messages, without markup or mentions', async (t) => {
    const messages = [{ ...begin, text: oddText }, end];
    const posts = await posted<{ text: string; mrkdwn: boolean }>(t, 'format="slack"', messages);
    assert.equal(posts.length, 1);
    const { text, mrkdwn } = posts[0] ?? assert.fail();
    assert.equal(mrkdwn, false);
    assert.match(text, /x@example\.org.* &lt;!channel&gt; @\u2060here \*b\* \[a\]\(b\) &amp; /);
    assert.match(text, /What to do: Start db2\.\n(.+\n){3}\n\[shop\] Resolved/);
  });

  it('teams: a card of plain text, attached or bare', async (t) => {
    interface Card {
      readonly type: string;
      readonly body: readonly { type: string; inlines: readonly { text: string }[] }[];
    }
    const messages = [{ ...begin, text: oddText }, end];
    const [card] = await posted<Card>(t, 'format="teams" wrap="off"', messages);
    assert.equal(card?.type, 'AdaptiveCard');
    assert.ok(card.body.every(({ type }) => type === 'RichTextBlock'));
    const headline = `[shop] Critical: ${oddLine.replace('{{', '{\u2060{')}`;
    assert.equal(card.body[0]?.inlines[0]?.text, headline);
    const attachment = { contentType: 'application/vnd.microsoft.card.adaptive', content: card };
    assert.deepEqual(await posted(t, 'format="teams"', messages), [
      { type: 'message', attachments: [attachment] },
    ]);
  });

  it('slack and teams: the largest post fits, and has every message with its next step', async (t) => {
    const text = '"&{'.repeat(5000);
    for (const [format, bytesMax] of Object.entries({ slack: 40_000, teams: 28_000 })) {
      const count = batchOf(channelOf('webhook', `format="${format}"`));
      const messages = Array.from({ length: count }, (_, index) =>
        notice(`n${index}`, { text, story: Array<string>(40).fill(text) }),
      );
      const body = JSON.stringify(await posted(t, `format="${format}"`, messages));
      assert.ok(Buffer.byteLength(body) < bytesMax, format);
      assert.equal(body.match(/What to do: Start db2\./g)?.length, count, format);
    }
  });
});
