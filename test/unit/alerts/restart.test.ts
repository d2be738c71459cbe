/** What a new agent makes of the journal and the checkpoint of the former one. The receiver is a real web server. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { parseClusterConfig } from '../../../src/config/cluster.ts';
import type { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import type { NodeStatus } from '../../../src/contract/agent.ts';
import { type Opened, openNotifier } from '../../support/alerts/notifier.ts';
import { lacksOtherUsers } from '../../support/privileges.ts';

const xml = `<cluster><lans><lan name="n"><node name="s1" addr="10.0.0.1"/></lan></lans>
  <alerts holddown="0s" calm="0s"><webhook name="hook" secret="url"/></alerts></cluster>`;
function clusterOf(text: string) {
  const { config, errors } = parseClusterConfig(text);
  assert.ok(config !== null, errors.join());
  return { xml: text, config };
}
let cluster = clusterOf(xml);
const agent = {
  ...{ node: 's1', events: () => [], why: () => [], cluster: () => cluster },
  status: () => ({ modules: [], peers: [] }) as unknown as NodeStatus,
};

interface Posted {
  readonly kind: string;
  readonly key: string;
  readonly text: string;
  readonly since: string;
}

async function until(isSo: () => boolean): Promise<void> {
  while (!isSo()) await delay(10, undefined, { ref: false });
}

describe('a new agent', { skip: lacksOtherUsers(), timeout: 300_000 }, () => {
  let state: string;
  let now: Opened;
  let status: number;
  let arrived: Posted[];
  const server = createServer((request, reply) => {
    void text(request).then((body) => {
      if (status === 200) arrived.push(JSON.parse(body) as Posted);
      reply.writeHead(status).end();
    });
  });
  const told = (): string[] => arrived.map(({ kind, key }) => `${kind} ${key}`);
  const delivered = (count: number) =>
    until(() => arrived.length >= count && now.notifier.outbox.state('hook').waiting === 0);
  const restart = async (load?: (alerts: Alerts) => void, sizes = {}): Promise<void> => {
    await now.close();
    now = await openNotifier(agent, state, load, sizes);
  };
  const fill = async (records: number): Promise<void> => {
    for (let at = 0; at < records; at++) {
      now.journal.append({ kind: 'check', text: 'x'.repeat(100) });
      await now.journal.flush();
    }
  };

  beforeEach(async () => {
    state = mkdtempSync(join(tmpdir(), 'holdfast-alerts-'));
    cluster = clusterOf(xml);
    status = 200;
    arrived = [];
    await once(server.listen(0, '127.0.0.1'), 'listening');
    now = await openNotifier(agent, state);
    await now.commands.setSecret(
      'url',
      `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
      '',
    );
  });
  afterEach(async () => {
    await now.close();
    server.closeAllConnections();
    await once(server.close(), 'close');
    rmSync(state, { recursive: true });
  });

  test('keeps the begin of what still lasts, and sends the end of what does not', async () => {
    now.alerts.raise('log', 'warning', 'lasts');
    now.alerts.raise('audit', 'critical', 'ends unseen');
    await delivered(2);
    await restart((alerts) => alerts.raise('log', 'warning', 'lasts'));
    await delivered(3);
    assert.deepEqual(told(), ['begin s1/log', 'begin s1/audit', 'end s1/audit']);
    assert.equal(now.alerts.get('log')?.sinceWallMs, Date.parse(arrived[0]?.since ?? ''));
    assert.equal(statSync(join(state, 'alert-settings.json')).mode & 0o777, 0o600);
  });

  test('delivers what had to wait, also from records that are only on disk', async () => {
    const sizes = { ringRecords: 4, segmentBytes: 1000, segments: 100 };
    await restart(undefined, sizes);
    status = 500;
    now.alerts.raise('log', 'warning', 'waits');
    await until(() => now.commands.log(1)[0]?.outcome === 'failed');
    await fill(40);
    await restart(undefined, sizes);
    status = 200;
    await delivered(2);
    assert.deepEqual(told(), ['begin s1/log', 'end s1/log']);
  });

  test('says so if the journal has overwritten what had to wait', async () => {
    const sizes = { ringRecords: 4, segmentBytes: 1000, segments: 2 };
    await restart(undefined, sizes);
    status = 500;
    now.alerts.raise('log', 'warning', 'is lost');
    await until(() => now.commands.log(1)[0]?.outcome === 'failed');
    await fill(40);
    await restart(undefined, sizes);
    status = 200;
    await until(() => told().includes('notice s1/channel.hook.lost'));
    assert.match(arrived.at(-1)?.text ?? '', /\d+ records of the journal were lost/);
  });

  test('goes on after the journal has been deleted', async () => {
    await fill(20);
    now.alerts.raise('log', 'warning', 'before');
    await delivered(1);
    await now.close();
    rmSync(join(state, 'journal'), { recursive: true });
    now = await openNotifier(agent, state, (alerts) => alerts.raise('audit', 'critical', 'after'));
    await delivered(3);
    assert.deepEqual(told().slice(1).toSorted(), ['begin s1/audit', 'end s1/log']);
  });

  test('does not send what the former one had rightly kept back', async () => {
    await now.commands.silence('*', 60_000, '', '');
    now.alerts.raise('log', 'warning', 'comes and goes in the silence');
    now.alerts.clear('log');
    now.notifier.step();
    await now.commands.silence('*', 0, '', '');
    await restart((alerts) => alerts.raise('audit', 'warning', 'is news'));
    await delivered(1);
    assert.deepEqual(told(), ['begin s1/audit']);
  });

  test('sends an alert again that has become critical in the meantime', async () => {
    now.alerts.raise('certificate.node', 'warning', 'expires next month');
    await delivered(1);
    await restart((alerts) => alerts.raise('certificate.node', 'critical', 'expires tomorrow'));
    await delivered(2);
    assert.deepEqual([arrived[1]?.kind, arrived[1]?.text], ['repeat', 'expires tomorrow']);
  });

  test('delivers what waited for a channel that has been renamed', async () => {
    status = 503;
    now.alerts.raise('log', 'warning', 'waits');
    now.notifier.step();
    now.alerts.clear('log');
    await until(() => now.commands.log(1)[0]?.outcome === 'failed');
    cluster = clusterOf(xml.replace('name="hook"', 'name="tickets"'));
    now.notifier.step();
    await restart();
    status = 200;
    await until(() => told().includes('end s1/log'));
    assert.equal(told()[0], 'begin s1/log');
  });

  test('finds no trace of a secret that has been removed', async () => {
    await now.commands.setSecret('url', null, '');
    const files = readdirSync(state).filter((name) => name.startsWith('alert-settings'));
    assert.deepEqual(
      files.filter((name) => readFileSync(join(state, name), 'utf8').includes('http')),
      [],
    );
  });

  test('knows the silences, and a refused secret leaves the former one in force', async () => {
    await now.commands.silence('LOG', 60_000, 'a new disk', 'anna');
    await assert.rejects(now.commands.setSecret('url', 'no URL', ''), { code: 'HF-NOTIFY-004' });
    await restart((alerts) => alerts.raise('log', 'warning', 'is silenced'));
    assert.equal(now.commands.list().alerts[0]?.delivery, 'silenced');
    await now.commands.silence('log', 0, '', 'anna');
    await delivered(1);
    assert.deepEqual(now.commands.list().silences, []);
  });
});
