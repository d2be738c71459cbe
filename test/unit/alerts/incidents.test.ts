/** The words of an incident, the report of an outage, and the messages of a server that cannot deliver. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Confirmations } from '../../../src/agent/alerts/confirmations.ts';
import { outageOf, type Return } from '../../../src/agent/alerts/outage.ts';
import { factOf } from '../../../src/agent/alerts/records.ts';
import { Causes } from '../../../src/alerts/causes.ts';
import type { Envelope, Word } from '../../../src/alerts/forms.ts';
import { incidentsOf } from '../../../src/alerts/incidents.ts';
import { Relay } from '../../../src/alerts/relay.ts';
import { incidentText } from '../../../src/cli/alert-text.ts';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import type { ProtectionCommands } from '../../../src/contract/protection.ts';
import { HoldfastError } from '../../../src/errors.ts';

const fact = (
  node: string,
  id: string,
  text: string,
  severity: 'warning' | 'critical' = 'critical',
) =>
  factOf(
    { id, severity, text, sinceWallMs: 0 },
    { node, nameOf: (n) => `s${n}`, partnerOf: () => 's2' },
  );
const moduleOf = (name: string, verdict: string, probe = 'answered') =>
  ({
    name,
    mode: 'farm',
    state: 'UP',
    protection: { verdict, probes: [{ state: probe }] },
  }) as unknown as ModuleStatus;
const word = (more: Partial<Word>): Word => ({
  isBusy: false,
  seen: [],
  sent: [],
  undelivered: [],
  parts: [],
  waiting: [],
  relayed: [],
  ...more,
});

test('an incident names its server, what clients notice, and one next step', () => {
  const error = new HoldfastError('HF-AGENT-028', { module: 'web', devices: 'eth0' });
  const causes = new Causes([
    fact('s2', 'lan.front.1', 'network front to s1 is down', 'warning'),
    fact('s1', 'module.web.link', `${error.line()}. ${error.hint}`),
  ]);
  const modules = [
    moduleOf('db', 'down'),
    moduleOf('web', 'atRisk', 'failed'),
    moduleOf('www', 'atRisk'),
  ];
  const [incident, ...others] = incidentsOf(causes, modules, 's2');
  assert.ok(incident !== undefined);
  assert.deepEqual(others, []);
  assert.deepEqual(incidentText(incident, 5000).split('\n'), [
    'critical, for 5 s: clients cannot reach web on s1, because there is no link on eth0 (HF-AGENT-028)',
    '  Clients of db get no answer. Some clients of web get no answer. Clients of www are served.',
    `  What to do: ${error.hint.replaceAll('this server', 's1')}`,
    '  As a result:',
    '    network front to s1 is down (seen from s2)',
    '',
  ]);
});

test('an incident claims nothing about the clients of a module that this server does not have', () => {
  const causes = new Causes([fact('s1', 'module.crm.failing', 'crm has failed')]);
  assert.equal(incidentsOf(causes, [moduleOf('web', 'protected')], 's2')[0]?.impact, '');
});

test('no incident says that clients are served while their application fails its health check', () => {
  for (const id of ['module.web.busy:ready', 'module.web.unhealthy']) {
    const causes = new Causes([
      fact('s1', id, 'web is not ready', 'warning'),
      fact('s1', 'module.web.backup-failed', 'the backup of web has failed', 'warning'),
      fact('s1', 'module.db.backup-failed', 'the backup of db has failed', 'warning'),
    ]);
    const modules = [moduleOf('web', 'atRisk'), moduleOf('db', 'protected')];
    const impacts = incidentsOf(causes, modules, 's1').map(({ impact }) => impact);
    assert.deepEqual(impacts.toSorted(), [
      'Clients of db are served.',
      'Clients of web may not be served.',
      'Clients of web may not be served.',
    ]);
  }
});

test('an outage is reported by one server, and only if all were away at the same time', () => {
  const away = (fromWallMs: number, untilWallMs: number) => ({ fromWallMs, untilWallMs });
  const other = (said: Word | undefined, isLost = false, id = 2) => [{ id, isLost, word: said }];
  const report = (change: Partial<Return>) =>
    outageOf({
      wallMs: 90_000,
      me: 1,
      away: away(0, 60_000),
      modules: [moduleOf('web', 'atRisk')],
      others: other(word({ away: away(5000, 70_000) })),
      ...change,
    });
  assert.match(report({}) ?? '', /^all servers were down at once, .* clients are served again$/);
  assert.match(report({ others: other(undefined, true) }) ?? '', /^all servers/);
  assert.match(report({ others: [] }) ?? '', /^this server was down/);
  assert.equal(report({ others: other(word({ away: away(65_000, 80_000) })) }), null);
  assert.equal(report({ others: other(word({ away: away(0, 60_000) }), false, 0) }), null);
  assert.equal(report({ others: other(undefined) }), undefined);
  assert.equal(report({ others: other(word({})), wallMs: 1e6 }), null);
  assert.equal(report({ modules: [moduleOf('web', 'down')] }), undefined);
  assert.match(
    report({ modules: [moduleOf('web', 'down')], wallMs: 1e6 }) ?? '',
    /no client reaches web/,
  );
});

test('the messages of a stranded server are sent by another, again if it had to give them back', () => {
  const waiting = [
    {
      message: { id: 'm1', key: 'cluster/lan.front', kind: 'begin' },
      to: ['chat'],
    } as unknown as Envelope,
  ];
  const other = (isStranded: boolean) => ({
    id: 0,
    isLost: false,
    isRemoved: false,
    word: word({ waiting, isStranded }),
  });
  const relay = new Relay();
  const taken = (isStranded: boolean) => relay.take(1, [other(isStranded)], () => true).length;
  assert.deepEqual([taken(false), taken(true), taken(true)], [0, 1, 0]);
  assert.deepEqual(relay.giveBack(other(false), 0).ids, ['m1']);
  assert.equal(taken(true), 1);
});

test('a risk is confirmed by one new inspection, even if that fails', async () => {
  const inspected: string[] = [];
  const inspect = (module: string) => Promise.reject(new Error(String(inspected.push(module))));
  let finish = (): void => undefined;
  const finished = new Promise<void>((resolve) => (finish = resolve));
  const confirmations = new Confirmations(
    { protection: { inspect } as unknown as ProtectionCommands },
    () => finish(),
  );
  const risk = fact('s1', 'module.db.risk', 'db is at risk');
  assert.deepEqual([confirmations.has(risk), confirmations.has(risk)], [false, false]);
  assert.ok(confirmations.has(fact('s1', 'module.db.link', 'no link')));
  // The timer of the agent does not keep a process alive.
  const alive = setInterval(() => undefined, 1000);
  await finished;
  clearInterval(alive);
  assert.deepEqual([confirmations.has(risk), inspected], [true, ['db']]);
});
