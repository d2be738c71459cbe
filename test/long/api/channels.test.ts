/** Tests changes of the channels for alerts, through the server that lacks the key of the cluster CA. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { coded, TestCluster } from '../../support/api/fixture.ts';

describe('the channels in cluster.xml', () => {
  let cluster: TestCluster;
  let plain: string;

  before(async () => {
    cluster = await TestCluster.make(['a', 'b']);
    plain = cluster.node(0).agent.xml;
  });
  after(() => cluster.close());

  const begin = (alerts: string) =>
    cluster.node(0).local.applyClusterXml(plain.replace('</cluster>', `${alerts}</cluster>`));
  const put = (name: string, json: object = {}) =>
    cluster.node(1).local.ask({
      method: 'PUT',
      path: `/alerts/channels/${name}`,
      json: { kind: 'journald', ...json },
    });
  const remove = (name: string) =>
    cluster.node(1).local.ask({ method: 'DELETE', path: `/alerts/channels/${name}` });
  const alerts = () => cluster.node(0).agent.cluster().config.alerts;
  const routes = () =>
    alerts()?.routes.map(({ severity, module, to }) => `${severity} ${module ?? '*'} ${to.join()}`);

  test('are added by two people at once, however the file is written', async () => {
    const comment = '<!-- <journald/></alerts></cluster> -->';
    for (const text of [
      comment,
      `<alerts cluster="a>b" />${comment}`,
      `<alerts>${comment}</alerts >`,
    ]) {
      await begin(text);
      await Promise.all([put('one'), put('two')]);
      assert.deepEqual(
        alerts()
          ?.channels.map(({ name }) => name)
          .sort(),
        ['one', 'two'],
      );
      assert.ok(cluster.node(1).agent.xml.includes(comment));
    }
  });

  test('keep their messages when another one gets the first route', async () => {
    await begin('<alerts><journald></journald></alerts>');
    await put('pager', { severity: 'critical' });
    await put('late');
    assert.deepEqual(routes(), ['info * journald', 'critical * pager', 'info * late']);
  });

  test('keep their routes when they are edited, and leave them when they are removed', async () => {
    await begin(
      '<alerts><route module="db" to="ONE, two"/><route to="one"/><journald name="one"/><journald name="two"/></alerts>',
    );
    await put('one');
    assert.deepEqual(routes(), ['info db one,two', 'info * one']);
    await remove('One');
    assert.deepEqual(routes(), ['info db two']);
  });

  test('stay as they are after a mistake', async () => {
    await begin('<alerts><journald/><webhook secret="url"/></alerts>');
    const former = alerts();
    await assert.rejects(put('Journald', { isNew: true }), coded('HF-NOTIFY-008'));
    await assert.rejects(
      put('chat', { kind: 'webhook', secret: 'no URL' }),
      coded('HF-NOTIFY-004'),
    );
    await assert.rejects(
      put('lamp', { kind: 'exec', values: { path: '"/>' } }),
      coded('HF-CONFIG-205'),
    );
    await assert.rejects(
      put('url', { kind: 'webhook', secret: 'other', isNew: true }),
      coded('HF-NOTIFY-009'),
    );
    await assert.rejects(put('%20'), coded('HF-CONFIG-202'));
    await assert.rejects(remove('chat'), coded('HF-NOTIFY-002'));
    assert.deepEqual(alerts(), former);
  });
});
