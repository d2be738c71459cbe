/** Tests `<alerts>` in cluster.xml. Its errors are in cluster-cases.ts. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withArbiter } from '../../../src/config/arbiter-text.ts';
import { withIdsOf } from '../../../src/config/ids.ts';
import { parseClusterConfig, renderClusterXml } from '../../../src/config/index.ts';
import { withAddresses, withName } from '../../../src/config/moved.ts';
import { withLostCount } from '../../../src/config/retime.ts';
import { cluster, clusterXml, config, places } from '../../support/config/fixtures.ts';

const fileWith = (alerts: string) => clusterXml.replace('</cluster>', `${alerts}</cluster>`);
const alertsIn = (xml: string) => config(parseClusterConfig(xml)).alerts;
const channelOf = (element: string) =>
  alertsIn(fileWith(`<alerts>${element}</alerts>`))?.channels[0];

const full = fileWith(`
  <alerts cluster="Shop &amp; Co" holddown="0" calm="500ms" repeat="0" flapcount="0">
    <beat interval="1m"/>
    <route severity="Critical" to="ONCALL, mail;noc  oncall"/>
    <mail host="MX.example.org" from="ha@example.org" to="a@example.org,b@example.org" user="ha"/>
    <webhook name="oncall" format="PagerDuty" secret="pd"/>
    <route module="shop, crm" to="chat lamp journald old relay"/>
    <snmp name="noc" host="[fd00::5]" version="v3" user="holdfast" auth="SHA-512"/>
    <snmp name="old" host="10.0.0.5" port="1162" type="Trap"/>
    <webhook name="chat" format="teams" wrap="OFF" ca="/etc/ssl/own ca.pem"/>
    <mail name="relay" host="localhost" tls="off" from="ha@web1" to="root@localhost"/>
    <exec name="lamp" path="/usr/local/bin/lamp"/>
    <journald/>
  </alerts>`);

describe('<alerts>', () => {
  it('has defaults', () => {
    assert.equal(cluster.alerts, null);
    assert.deepEqual(alertsIn(fileWith('<alerts/>')), {
      cluster: null,
      holdDownMs: 10_000,
      calmMs: 60_000,
      repeatMs: 4 * 3_600_000,
      flapCount: 5,
      channels: [],
      routes: [],
      beat: null,
    });
  });

  it('is read as people write it', () => {
    const alerts = alertsIn(full);
    const others = ['chat', 'lamp', 'journald', 'old', 'relay'];
    assert.deepEqual(alerts?.routes, [
      { severity: 'critical', module: null, to: ['oncall', 'mail', 'noc'] },
      { severity: 'info', module: 'shop', to: others },
      { severity: 'info', module: 'crm', to: others },
    ]);
    assert.deepEqual(alerts.beat, { secret: 'beat', intervalMs: 60_000 });
    assert.deepEqual(
      alerts.channels.map(({ secret }) => secret),
      ['mail', 'pd', 'noc', 'old', 'chat', null, null, null],
    );
    assert.deepEqual(alerts.channels[2], {
      kind: 'snmp',
      name: 'noc',
      secret: 'noc',
      host: 'fd00::5',
      port: 162,
      type: 'inform',
      user: { name: 'holdfast', auth: 'sha512' },
    });
  });

  it('derives the port of a mail server from its kind of TLS, and the other way round', () => {
    for (const [attributes, wanted] of [
      ['', '587 starttls'],
      ['port="25" tls="STARTTLS"', '25 starttls'],
      ['port="465"', '465 implicit'],
      ['tls="implicit"', '465 implicit'],
      ['tls="off"', '25 off'],
    ]) {
      const mail = channelOf(`<mail host="mx" from="a@b" to="c@d" ${attributes}/>`);
      assert.equal(mail?.kind === 'mail' && `${mail.port} ${mail.tls}`, wanted);
    }
  });

  it('warns of a channel that gets nothing, and of a password without encryption', () => {
    const mail = '<mail host="mx" from="a@b" to="c@d" user="u" tls="off"/>';
    const xml = fileWith(`<alerts><route to="mail"/>${mail}<journald/></alerts>`);
    const codes = (text: string) => parseClusterConfig(text).warnings.map(({ code }) => code);
    assert.deepEqual(codes(xml).slice(-2), ['HF-CONFIG-211', 'HF-CONFIG-210']);
    assert.deepEqual(
      places(parseClusterConfig(full).warnings),
      places(parseClusterConfig(clusterXml).warnings),
    );
  });

  it('is written back, and is part of the signature', () => {
    const read = config(parseClusterConfig(full));
    assert.deepEqual(config(parseClusterConfig(renderClusterXml(read))), read);
    assert.notEqual(read.signature, cluster.signature);
  });

  it('survives every change to the text of the file', () => {
    const read = config(parseClusterConfig(full));
    const former = { nodes: read.nodes.map(({ id, name }) => ({ id: id + 5, name })) };
    for (const changed of [
      withArbiter(full, { type: 'operator' }),
      withLostCount(full, 9) ?? '',
      withAddresses(full, new Map([['10.0.0.1', '10.0.0.77']])),
      withName(full, 'web1', 'web7'),
      withIdsOf(full, read, former, []),
    ]) {
      assert.notEqual(changed, full);
      assert.deepEqual(alertsIn(changed), read.alerts);
    }
  });
});
