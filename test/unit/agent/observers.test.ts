/** Tests the watch of certificates, and the figures that the agent counts for the metrics. */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { signCertificate } from '../../../src/cluster/users/self-signed.ts';
import { makeCa } from '../../../src/cluster/certificates/pki.ts';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import { CertificateWatch, urgency } from '../../../src/agent/alerts/certificate-expiry.ts';
import type { EventRecord } from '../../../src/contract/agent.ts';
import { MetricsPage } from '../../../src/system/prometheus-format.ts';
import { SecondLag } from '../../../src/agent/mirror/engine/secondary-lag.ts';
import { TakeoverMetrics } from '../../../src/agent/metrics/takeover-metrics.ts';
import { replicaStatus } from '../../support/cli/fake.ts';

const dayMs = 86_400_000;

function linesOf(write: (page: MetricsPage) => void): readonly string[] {
  const page = new MetricsPage();
  write(page);
  return page.text().split('\n');
}

test('a certificate is a warning, then critical, until it is renewed', async (t) => {
  const consoleFolder = mkdtempSync(join(tmpdir(), 'hf-certificates-'));
  t.after(() => rmSync(consoleFolder, { recursive: true }));
  let nowMs = Date.UTC(2030, 0, 1);
  const make = async () => (await signCertificate({ hosts: ['a'], nowMs })).cert;
  const cert = await make();
  const endMs = Date.parse(new X509Certificate(cert).validTo);
  const alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  const keys = { cert, caCert: (await makeCa('test')).cert };
  const watch = new CertificateWatch({ keys, consoleFolder, alerts, wallMs: () => nowMs });
  const at = async (daysLeft: number): Promise<readonly string[]> => {
    nowMs = endMs - daysLeft * dayMs;
    await watch.look();
    return alerts.list().map(({ id, severity }) => `${id} ${severity}`);
  };
  assert.deepEqual(await at(31), []);
  assert.deepEqual(await at(29), ['certificate.node warning']);
  writeFileSync(join(consoleFolder, 'cert.pem'), cert);
  assert.deepEqual(await at(6), ['certificate.node critical', 'certificate.console critical']);
  assert.match(
    alerts.list()[1]?.message ?? '',
    /^the certificate of the console expires on 203\d-\d\d-\d\d at \d\d:\d\d UTC$/,
  );
  const metric = `holdfast_certificate_expiry_timestamp_seconds{certificate="console"} ${endMs / 1000}`;
  assert.ok(linesOf((page) => watch.write(page)).includes(metric));
  await at(-1);
  assert.match(alerts.list()[0]?.message ?? '', /^the certificate of this server expired on /);
  writeFileSync(join(consoleFolder, 'cert.pem'), await make());
  assert.deepEqual(await at(-1), ['certificate.node critical']);
  writeFileSync(join(consoleFolder, 'cert.pem'), 'no certificate');
  const pastTheCa = (endMs - Date.UTC(10_000, 0, 1)) / dayMs;
  assert.deepEqual(await at(pastTheCa), ['certificate.node critical', 'certificate.ca critical']);
});

test('a short-lived certificate is not reported before its renewal is overdue', () => {
  const left = (life: number, days: number) =>
    urgency({ fromMs: 0, toMs: life * dayMs }, (life - days) * dayMs);
  assert.deepEqual([left(90, 29), left(90, 22), left(90, 7)], [null, 'warning', 'critical']);
  assert.deepEqual([left(6, 2), left(6, 1), left(6, 0)], [null, 'warning', 'critical']);
});

test('takeovers and restarts are counted once, and only those of this agent', () => {
  const journal: EventRecord[] = [];
  const add = (
    atMs: number,
    module: string | null,
    kind: EventRecord['kind'],
    data: EventRecord['data'],
  ): void =>
    void journal.push({
      seq: journal.length + 1,
      wallMs: atMs,
      bootMs: atMs,
      node: 'a',
      module,
      kind,
      text: '',
      data,
    });
  const lose = (atMs: number): void =>
    add(atMs, null, 'peer', { node: 'b', reach: 'silent', heardMs: atMs - 200 });
  lose(1000);
  add(1100, 'web', 'view', { tookOver: ['b'] });
  const takeovers = new TakeoverMetrics({
    node: 'a',
    events: ({ after, limit }) => journal.filter(({ seq }) => seq > after).slice(-limit),
  });
  const has = (...wanted: readonly string[]): void => {
    takeovers.look([{ name: 'web', mode: 'farm' }]);
    const lines = linesOf((page) => takeovers.write(page));
    for (const line of wanted)
      assert.ok(lines.includes(`holdfast_${line}`), `${line}\n${lines.join('\n')}`);
  };
  lose(5000);
  has(
    'takeovers_total{module="web",kind="failure"} 0',
    'last_takeover_timestamp_seconds{module="web",kind="failure"} 1.1',
    'module_actions_total{module="web",action="restart"} 0',
  );
  add(5200, 'web', 'view', { tookOver: ['b'] });
  add(6000, 'web', 'check', { action: 'restart' });
  add(6000, 'web', 'transition', { from: 'serving', to: 'closing' });
  add(9000, 'web', 'transition', { from: 'opening', to: 'serving' });
  has();
  has(
    'takeovers_total{module="web",kind="failure"} 1',
    'takeover_duration_seconds_bucket{module="web",le="0.25"} 0',
    'takeover_duration_seconds_bucket{module="web",le="0.5"} 1',
    'takeover_duration_seconds_sum{module="web"} 0.4',
    'takeover_duration_seconds_count{module="web"} 1',
    'module_restarts_total{module="web"} 1',
    'module_actions_total{module="web",action="restart"} 1',
  );
});

test('the lag of a secondary is the age of the oldest change that it lacks', () => {
  const lag = new SecondLag();
  const at = (seconds: number, last: number, durable: number, insync = '1'): string | undefined => {
    const engine = { last: String(last), durable: String(durable), insync };
    lag.look([{ name: 'db', replica: replicaStatus({ engine }) }], seconds * 1000);
    return linesOf((page) => lag.write(page, seconds * 1000))[2]?.split(' ')[1];
  };
  // A busy mirror always has changes under way, but never the same ones.
  assert.deepEqual([at(0, 10, 8), at(5, 20, 18), at(10, 30, 28)], ['0', '0', '0']);
  assert.deepEqual([at(15, 40, 28), at(20, 50, 28), at(25, 50, 45)], ['5', '10', '5']);
  assert.deepEqual([at(30, 50, 50, '0'), at(90, 50, 50, '0'), at(95, 60, 60)], ['10', '70', '0']);
});
