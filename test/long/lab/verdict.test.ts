/** Tests the verdict with real agents: what it refuses, and what it must never hold back. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import type { Preview } from '../../../src/contract/answers/operation.ts';
import type { Host } from '../../../src/lab/host.ts';
import { moduleDirs } from '../../../src/module/name.ts';
import { paths } from '../../../src/system/paths.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { receiveAlerts } from '../../support/lab/alerts-support.ts';
import { module, Pair, type PairOptions } from '../../support/lab/pair-support.ts';
import { eventually, Farm, skip } from '../../support/lab/support.ts';

async function holdfast(host: Host, ...words: string[]): Promise<string> {
  const program = [process.execPath, join(packageRoot, 'dist/programs/holdfast.js')];
  const { stdout, stderr } = await host.exec([...program, ...words], { check: false });
  return stdout + stderr;
}

async function shows({ cluster }: Pair | Farm, verdict: string): Promise<void> {
  for (const host of cluster.hosts) {
    const look = async () =>
      (await cluster.client(host).status()).modules[0]?.protection?.verdict === verdict || null;
    await eventually(`${host.name} to show ${verdict}`, look, 60_000).catch(async () =>
      assert.fail(await holdfast(host, 'status')),
    );
  }
}

/** Returns a mirror that was protected a moment ago, and whose secondary now lacks a prerequisite. */
async function spoiled(t: TestContext, options: PairOptions = {}): Promise<Pair> {
  const pair = await Pair.up(options);
  t.after(() => pair.down());
  const script = '#!/bin/sh\n[ ! -e /run/spoiled ] || echo "missing the program frob"\n';
  const file = join(moduleDirs(paths(), module).bin, 'prerequisites');
  for (const host of [pair.a, pair.b]) writeFileSync(host.path(file), script, { mode: 0o755 });
  await pair.ready();
  await shows(pair, 'protected');
  await pair.sh(pair.b, 'touch /run/spoiled');
  return pair;
}

describe('the verdict on a mirror', { skip, timeout: 1_200_000 }, () => {
  test('a swap that would fail needs force', async (t) => {
    const pair = await spoiled(t);
    const { a, b } = pair;
    const client = pair.cluster.client(a);
    await assert.rejects(client.swap(module, true), { code: 'HF-RISK-040' });
    assert.match(await holdfast(b, 'swap', 'nosync'), /HF-RISK-040.*on s2.*frob[^]*--force/);
    assert.match(await holdfast(b, 'status'), /db is at risk\n {2}on s2, .*frob/);
    assert.match(await client.metrics(), /verdict\{module="db",verdict="atRisk"\} 1/);
    const preview = (verb: string) =>
      client.ask<Preview>({ method: 'GET', path: `/modules/db/preview?verb=${verb}` });
    assert.equal((await preview('swap')).refusal?.code, 'HF-RISK-040');
    assert.equal((await preview('swap+force')).danger, 'name');
    assert.match(await holdfast(a, 'swap', '--force'), /s2 is now the primary/);
    await pair.settled();
    assert.match(await holdfast(b, 'swap'), /s1 is now the primary/);
    await pair.settled();
    await pair.sh(b, 'rm /run/spoiled');
    assert.match(await holdfast(a, 'risk', 'list'), /^db is protected\n( {2}path probe: .*\n)+$/);

    const witness = pair.lab.host('wit').address();
    await b.exec(['iptables', '-A', 'OUTPUT', '-d', witness, '-j', 'DROP']);
    assert.match(await holdfast(a, 'swap'), /HF-RISK-040.*s2 cannot use the arbiter/);
    await b.exec(['iptables', '-F', 'OUTPUT']);
    await shows(pair, 'protected');
  });

  test('a risk does not hold back a takeover', async (t) => {
    const pair = await spoiled(t);
    assert.match(await holdfast(pair.b, 'risk', 'list'), /a swap needs --force/);
    const writer = await pair.writer(pair.a);
    await pair.a.power();
    await pair.becomes(pair.b, 'ALONE Ready');
    await pair.assertWritten(pair.b, writer.last());
    assert.match(await holdfast(pair.b, 'status'), /db is at risk\n {2}s1 does not answer/);
  });

  test('a risk does not hold back a handover after a failed check', async (t) => {
    const edit = (xml: string) => xml.replace('action="restart"', 'action="stopstart"');
    const pair = await spoiled(t, { edit });
    assert.match(await holdfast(pair.a, 'risk', 'list'), /a swap needs --force/);
    assert.ok(pair.a.kill(/lab_tool/) > 0);
    await pair.becomes(pair.b, 'PRIM Ready');
  });

  test('a lasting risk is sent once, until it is accepted', async (t) => {
    const pair = await spoiled(t);
    const received = await receiveAlerts(pair.cluster, 'calm="2s"');
    const told = () =>
      received.filter(({ key }) => key.endsWith('db.risk')).map(({ kind }) => kind);
    await eventually('the alert', async () => told().includes('begin') || null, 400_000);
    const answer = await holdfast(pair.b, 'risk', 'accept', 'HF-RISK-060', '--reason', 'unused');
    assert.match(answer, /^db is at risk\n.*\(accepted\)[^]*\(unused\)/);
    await eventually('its end', async () => told().includes('end') || null, 60_000);
    assert.deepEqual(told(), ['begin', 'end']);
    assert.doesNotMatch(await holdfast(pair.a, 'risk', 'revoke', 'HF-RISK-060'), /accepted/);
  });
});

test('a farm is protected while two servers serve', { skip, timeout: 600_000 }, async (t) => {
  const farm = await Farm.up({ modes: ['invisible'] });
  t.after(() => farm.down());
  const { cluster } = farm;
  for (const [index, host] of cluster.hosts.entries()) {
    await shows(farm, index < 2 ? 'protected' : 'atRisk');
    await cluster.client(host).command('invisible', 'stop');
  }
  await shows(farm, 'down');
});
