/** Sends mail to Postfix, and to smtp-sink in its bad moods. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { openChannel } from '../../../src/alerts/channels/open.ts';
import type { MailChannel } from '../../../src/config/alerts-model.ts';
import { eventually } from '../../support/module/helpers.ts';
import {
  begin,
  channelOf,
  end,
  fails,
  forRoot,
  impatient,
  notice,
  oddLine,
  oddText,
} from '../../support/alerts/channel-samples.ts';
import {
  type Certificate,
  type MailServer,
  makeCertificate,
  startPostfix,
  startSmtpSink,
  startTcp,
} from '../../support/alerts/receivers.ts';

const base = channelOf('mail', 'host="127.0.0.1" from="ha@example.org" to="ops@example.org"');

describe('mail to Postfix', forRoot, () => {
  const ends: (() => unknown)[] = [];
  const suite = { after: (one: () => unknown) => void ends.push(one) };
  let tls: Certificate;
  let server: MailServer;
  before(async () => {
    tls = makeCertificate(suite);
    server = await startPostfix(suite, tls);
  });
  after(async () => {
    for (const one of ends) await one();
  });

  /** Each test has a mailbox of its own. */
  function channel(box: string, change: Partial<MailChannel> = {}, secret: string | null = null) {
    const port = server.ports[change.tls ?? 'starttls'];
    return openChannel(
      { ...base, port, ca: tls.cert, to: [`${box}@example.org`], ...change },
      secret,
    );
  }
  const mailsOf = (box: string) =>
    server.mails().filter(({ headers }) => headers['delivered-to'] === `${box}@example.org`);
  const arrived = (box: string, count: number) =>
    eventually(() => mailsOf(box).length >= count && mailsOf(box), `${count} mails for ${box}`);

  it('arrives through STARTTLS, a repeat has the same id, and the end replies to its begin', async () => {
    const deliver = channel('thread');
    for (const message of [begin, begin, end])
      assert.match(await deliver([message]), /^250 .*queued/);
    const mails = await arrived('thread', 3);
    const [first, again] = mails.filter(({ headers }) => headers['in-reply-to'] === undefined);
    const last = mails.find(({ headers }) => headers['in-reply-to'] !== undefined);
    assert.equal(first?.headers['subject'], '[shop] Critical: crm has no second copy');
    assert.equal(first.headers['auto-submitted'], 'auto-generated');
    assert.match(first.headers['received'] ?? '', /with ESMTPS /);
    assert.match(
      first.text,
      /copy\n\nWhat to do: Start db2\.\ndb2 is silent\.\nClients waited 1\.8 s\.\n/,
    );
    assert.match(first.text, /^Time: +2026-01-02 03:04:05 UTC$/m);
    assert.equal(first.headers['message-id'], '<db1-17.begin.c0ffee12@example.org>');
    assert.equal(again?.headers['message-id'], first.headers['message-id']);
    assert.equal(last?.headers['in-reply-to'], first.headers['message-id']);
    assert.equal(last.headers['subject'], '[shop] Resolved: crm has no second copy');
  });

  it('puts several messages into one mail, whose id depends on all of them', async () => {
    await channel('batch')([notice('a'), begin]);
    await channel('batch')([notice('a'), begin, notice('b', { text: 'the last one' })]);
    const mails = await arrived('batch', 2);
    assert.equal(new Set(mails.map(({ headers }) => headers['message-id'])).size, 2);
    const { headers, text } = mails.find((mail) => mail.text.includes('last one')) ?? assert.fail();
    assert.equal(headers['subject'], '[shop] Critical: crm has no second copy (and 2 more)');
    assert.match(headers['references'] ?? '', /<db1-17\.begin\.c0ffee12@example\.org>/);
    assert.equal(text.match(/^\[shop\]/gm)?.length, 3);
  });

  it('reaches an address that begins with a dot', async () => {
    await channel('dot', { to: ['dot@example.org', '.dot@example.org'] })([begin]);
    const [mail] = await arrived('".dot"', 1);
    assert.equal(mail?.headers['subject'], '[shop] Critical: crm has no second copy');
  });

  it('keeps text as text', async () => {
    await channel('odd')([{ ...begin, text: oddText, story: ['.', 'x'.repeat(3000)] }]);
    const [mail] = await arrived('odd', 1);
    assert.equal(mail?.headers['subject'], `[shop] Critical: ${oddLine.replace('=?', '= ?')}`);
    assert.equal(mail.headers['bcc'], undefined);
    assert.ok(
      mail.text.includes(`${oddLine}\n\nWhat to do: Start db2.\n.\n${'x'.repeat(3000)}\n`),
      mail.text,
    );
  });

  it('logs in through both kinds of TLS, and a wrong password can be mended', async () => {
    const { user, password } = server.login;
    await channel('login', { user }, `${password}\n`)([begin]);
    await channel('login', { user, tls: 'implicit' }, password)([begin]);
    for (const { headers } of await arrived('login', 2)) {
      assert.match(headers['received'] ?? '', /with ESMTPSA /);
    }
    await fails(channel('login', { user }, 'wrong')([begin]), /refuses the credentials: 535/);
    await fails(channel('login', { user })([begin]), /it has not been set/);
  });

  it('is not sent without TLS or to a stranger, unless the file says so', async (t) => {
    const { off } = server.ports;
    await fails(channel('strict', { port: off })([begin]), /does not speak TLS/);
    await fails(channel('strict', { tls: 'implicit', port: off })([begin]), /does not speak TLS/);
    for (const kind of ['starttls', 'implicit'] as const) {
      await fails(channel('strict', { tls: kind, ca: null })([begin]), /not trusted.*SELF_SIGNED/);
      await fails(
        channel('strict', { tls: kind, host: 'localhost' })([begin]),
        /not trusted.*ALTNAME/,
      );
    }
    await fails(channel('strict', { ca: makeCertificate(t).cert })([begin]), /not trusted/);
    await fails(channel('strict', { ca: tls.key })([begin]), /no certificate in PEM/);
    await channel('strict', { tls: 'off', ca: null })([notice('plain')]);
    const ids = (await arrived('strict', 1)).map(({ headers }) => headers['message-id']);
    assert.deepEqual(ids, ['<plain.c0ffee12@example.org>']);
  });

  it('gives up only if the content is refused', async () => {
    await fails(channel('any')([{ ...begin, text: 'forbidden' }]), /content.*550.*not this/, true);
    assert.match((await arrived('any', 1))[0]?.text ?? '', /refused the text of a message/);
    await fails(channel('unknown')([begin]), /550.*no such user/);
  });

  it('reaches the other recipients once if one is refused or put off', async () => {
    const to = (other: string) => ({ to: ['some@example.org', `${other}@example.org`] });
    assert.match(await channel('', to('unknown'))([begin]), /refused for unknown@example\.org$/);
    const deliver = channel('', to('full'));
    await fails(deliver([end]), /put off the mail for full@example\.org: 452/);
    await fails(deliver([end]), /452/);
    await channel('some')([notice('last')]);
    const isLast = () => mailsOf('some').some(({ text }) => text.includes('db1/last'));
    await eventually(isLast, 'the last mail arrives');
    assert.equal((await arrived('some', 3)).length, 3);
  });
});

describe('mail to a server that misbehaves', forRoot, () => {
  const plain = (port: number): MailChannel => ({ ...base, tls: 'off', port });

  for (const [what, options, message] of [
    ['refuses the greeting', ['-f', 'connect'], /not accepted the message: 5/],
    ['refuses the sender', ['-f', 'mail'], /not accepted the message: 5/],
    ['refuses the command DATA', ['-f', 'data'], /not accepted the message: 5/],
    [
      'refuses the sender after the text',
      ['-f', '.', '-B', '554 5.2.252 SendAsDenied'],
      /not accepted the message: 554/,
    ],
    ['puts off the content', ['-r', '.'], /not accepted the message: 4/],
    ['hangs up at once', ['-q', 'connect'], /connection to the receiver has failed/],
    ['hangs up after the content', ['-q', '.'], /connection to the receiver has failed/],
  ] as const) {
    it(`can be sent again if it ${what}`, async (t) => {
      await fails(openChannel(plain(await startSmtpSink(t, options)), null)([begin]), message);
    });
  }

  it('is given up if it is too large', async (t) => {
    const port = await startSmtpSink(t, ['-f', '.', '-B', '552 5.3.4 Over the limit']);
    await fails(openChannel(plain(port), null)([begin]), /content.*552/, true);
  });

  it('ends at the time limit', async (t) => {
    const port = await startSmtpSink(t, ['-W', '.:600']);
    await fails(openChannel(plain(port), null, impatient)([begin]), /not answered within 150ms/);
  });

  it('does not show a password that the server repeats', async (t) => {
    const port = await startTcp(t, (socket) => {
      socket.write('220 ready\r\n');
      socket.setEncoding('utf8').on('data', (line: string) => {
        const isHello = line.startsWith('EHLO');
        socket.write(isHello ? '250-hello\r\n250 AUTH PLAIN\r\n' : `535 p4ss! in ${line}`);
      });
    });
    const attempt = openChannel({ ...plain(port), user: 'ha' }, 'p4ss!')([begin]);
    await fails(attempt, /: 535 \*\*\* in AUTH PLAIN \*\*\* \(/);
  });
});
