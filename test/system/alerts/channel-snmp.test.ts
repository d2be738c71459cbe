/** Sends notifications to Debian's snmptrapd, which reads them with HOLDFAST-MIB. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { describe, it } from 'node:test';
import { openChannel } from '../../../src/alerts/channels/open.ts';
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
import {
  mibOptions,
  type ReceivedTrap,
  scratch,
  snmpSecrets,
  startSnmptrapd,
} from '../../support/alerts/receivers.ts';

const at = (port: number, more = '') =>
  channelOf('snmp', `host="127.0.0.1" port="${port}" ${more}`);
const arrived = (receiver: { traps(): ReceivedTrap[] }, count: number) =>
  eventually(() => receiver.traps().length >= count && receiver.traps(), `${count} notifications`);

describe('SNMP', () => {
  it('has a MIB that snmptranslate reads without a warning', (t) => {
    const env = { ...process.env, SNMP_PERSISTENT_DIR: scratch(t) };
    const args = [...mibOptions, '-Pw', '-On', 'HOLDFAST-MIB::holdfastEnds'];
    const { stdout, stderr } = spawnSync('snmptranslate', args, { encoding: 'utf8', env });
    // The macros are those of the IETF's base modules.
    assert.equal(stderr.replace(/^(?:Created directory|[A-Z-]+ MACRO ).*\n/gm, ''), '');
    assert.equal(stdout, '.1.3.6.1.4.1.8072.9999.9999.0.2\n');
  });

  it('sends informs of version 2c, each with the same objects', async (t) => {
    const receiver = await startSnmptrapd(t);
    const deliver = openChannel(at(receiver.port), `${snmpSecrets.community}\n`);
    const test = { ...begin, severity: 'warning', isTest: true } as const;
    assert.equal(await deliver([begin, end, notice('a'), test]), 'confirmed');
    const traps = await arrived(receiver, 4);
    const [, ...objects] = Object.entries(traps[0] ?? {});
    assert.deepEqual(objects, [
      ['snmpTrapOID', 'holdfastBegins'],
      ['holdfastKey', 'c0ffee12/db1/module.crm.alone'],
      ['holdfastCode', 'HF-ALERT-101'],
      ['holdfastSeverity', 'critical'],
      ['holdfastCluster', 'shop'],
      ['holdfastNode', 'db1'],
      ['holdfastModule', 'crm'],
      [
        'holdfastText',
        '[shop] Critical: crm has no second copy | db2 is silent. | Clients waited 1.8 s.',
      ],
      ['holdfastHint', 'Start db2.'],
      ['holdfastTime', '2026-01-02T03:04:05.000Z'],
      ['holdfastLink', 'https://ha.example.org/#/alerts'],
    ]);
    assert.deepEqual(
      traps.slice(1).map((trap) => `${trap['snmpTrapOID']} ${trap['holdfastSeverity']}`),
      ['holdfastEnds cleared', 'holdfastNotice indeterminate', 'holdfastTest warning'],
    );
    for (const trap of traps) assert.deepEqual(Object.keys(trap), Object.keys(traps[0] ?? {}));
  });

  it('sends traps, whose texts are whole characters of UTF-8', async (t) => {
    const receiver = await startSnmptrapd(t);
    const deliver = openChannel(at(receiver.port, 'type="trap"'), snmpSecrets.community);
    const odd = { ...begin, text: oddText, story: [], hint: `x${'💾'.repeat(500)}` };
    assert.match(await deliver([odd]), /not confirmed/);
    const [trap] = await arrived(receiver, 1);
    assert.equal(trap?.['holdfastText'], `[shop] Critical: ${oddLine}`);
    assert.equal(trap['holdfastHint'], `x${'💾'.repeat(62)}…`);
  });

  it('sends informs of version 3, also after the receiver was replaced', async (t) => {
    const first = await startSnmptrapd(t);
    const channels = (['sha1', 'sha256', 'sha512'] as const).map((auth) =>
      openChannel(at(first.port, `user="${auth}" auth="${auth}"`), snmpSecrets[auth]),
    );
    for (const deliver of channels) assert.equal(await deliver([begin]), 'confirmed');
    await arrived(first, 3);
    await first.stop();
    const second = await startSnmptrapd(t, { port: first.port });
    assert.equal(await channels[1]?.([end]), 'confirmed');
    assert.equal((await arrived(second, 1))[0]?.['snmpTrapOID'], 'holdfastEnds');
  });

  it('does not take wrong credentials for a delivery', async (t) => {
    const receiver = await startSnmptrapd(t);
    for (const [attributes, secret] of [
      ['', 'wrong-community'],
      ['user="stranger"', snmpSecrets.sha256],
      ['user="sha256"', 'wrong-phrase'],
      ['user="sha256"', 'the first phrase\nwrong-phrase'],
    ] as const) {
      const attempt = openChannel(at(receiver.port, attributes), secret, { limitMs: 400 })([begin]);
      const { message } = await fails(attempt, /has not confirmed|refuses the credentials/);
      assert.doesNotMatch(message, /wrong-/);
    }
    assert.deepEqual(receiver.traps(), []);
  });

  it('sends an inform again if it is lost, and ignores answers that are none', async (t) => {
    const receiver = await startSnmptrapd(t);
    const relay = createSocket('udp4').bind(0, '127.0.0.1');
    t.after(() => relay.close());
    await once(relay, 'listening');
    let sender: number | null = null;
    let isBroken = false;
    relay.on('message', (datagram, { port }) => {
      if (sender === null || isBroken) relay.send('noise', (sender = port), '127.0.0.1');
      else relay.send(datagram, port === sender ? receiver.port : sender, '127.0.0.1');
    });
    const config = at(relay.address().port);
    const deliver = openChannel(config, snmpSecrets.community, { limitMs: 4500 });
    assert.equal(await deliver([begin]), 'confirmed');
    isBroken = true;
    await fails(openChannel(config, 'any', impatient)([begin]), /has not confirmed/);
  });
});
