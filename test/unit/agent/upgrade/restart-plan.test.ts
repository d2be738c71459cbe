import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type {
  AutomaticStatus,
  DistantStatus,
  ModuleStatus,
} from '../../../../src/contract/agent.ts';
import {
  planRestarts,
  restartOf,
  type Server,
} from '../../../../src/agent/upgrade/restart-plan.ts';
import { farmStatus, moduleStatus, replicaStatus } from '../../../support/cli/fake.ts';

type State = ModuleStatus['state'];

const server = (node: string, ...modules: ModuleStatus[]): Server => ({ node, modules });

function mirror(
  state: State,
  peer: string,
  change: Partial<ModuleStatus> = {},
  more: Partial<AutomaticStatus> = {},
): ModuleStatus {
  const known = { peer: { node: peer }, arbiter: { state: 'ok' }, defaultPrim: 'alone' };
  const pair = { ...known, ...more } as AutomaticStatus;
  return moduleStatus({ name: 'db', mode: 'mirror', farm: null, state, pair, ...change });
}

function manual(state: State, peer: string, ...far: string[]): ModuleStatus {
  const distant = far.map((node) => ({ node }) as DistantStatus);
  const replica = replicaStatus({ role: state === 'SECOND' ? 'second' : 'prim', peer, distant });
  return moduleStatus({ name: 'db', mode: 'mirror', farm: null, state, replica });
}

/** Returns the risks of restarting the first server. */
const risks = (first: Server, ...others: Server[]): string =>
  restartOf(first, [first, ...others]).risks.join('; ');

/** Returns the plan for all servers, such as `n2, n1 db>n2`. */
function order(last: string, ...servers: Server[]): string {
  const nodes = servers.map(({ node }) => node);
  return planRestarts(nodes, servers, last)
    .map(({ node, swaps }) => [node, ...swaps.map(({ module, to }) => `${module}>${to}`)].join(' '))
    .join(', ');
}

describe('the order of restarts', () => {
  test('the secondary goes first, wherever the command runs', () => {
    const pair = [server('n1', mirror('PRIM', 'n2')), server('n2', mirror('SECOND', 'n1'))];
    assert.equal(order('n1', ...pair), 'n2, n1 db>n2');
    assert.equal(order('n2', ...pair), 'n2, n1 db>n2');
  });

  test('in a chain of mirrors, each one is swapped once', () => {
    const crm = { name: 'crm' };
    const chain = [
      server('n1', mirror('PRIM', 'n2')),
      server('n2', mirror('SECOND', 'n1'), mirror('PRIM', 'n3', crm)),
      server('n3', mirror('SECOND', 'n2', crm)),
    ];
    assert.equal(order('n3', ...chain), 'n3, n2 crm>n3, n1 db>n2');
  });

  test('of two mirrors that back each other up, one moves twice, unless defaultprim brings it back', () => {
    const crm = { name: 'crm' };
    const crossed = (home: Partial<AutomaticStatus>) => [
      server('n1', mirror('PRIM', 'n2'), mirror('SECOND', 'n2', crm, home)),
      server('n2', mirror('SECOND', 'n1'), mirror('PRIM', 'n1', crm, home)),
    ];
    assert.equal(order('n1', ...crossed({})), 'n2 crm>n1, n1 db>n2 crm>n2');
    assert.equal(order('n1', ...crossed({ defaultPrim: 'n2' })), 'n2 crm>n1, n1 db>n2');
  });

  test('the server of the command goes last if nothing speaks against it', () => {
    const farm = [server('n1', moduleStatus()), server('n2', moduleStatus())];
    assert.equal(order('n1', ...farm), 'n2, n1');
  });
});

describe('what a restart would cost', () => {
  const web = server('n1', moduleStatus());

  test('a farm needs another server that accepts clients', () => {
    assert.deepEqual(restartOf(web, [server('n2', moduleStatus())]), {
      ...{ node: 'n1', drains: ['web'], swaps: [], risks: [] },
    });
    const useless: Partial<ModuleStatus>[] = [
      { state: 'STOP', readiness: 'NotReady', farm: null },
      { farm: farmStatus({ draining: true }) },
      { farm: farmStatus({ serving: false }) },
      { farm: farmStatus({ groups: [{ name: 'tcp', buckets: 0, power: 0, holding: 0 }] }) },
    ];
    for (const change of useless) {
      assert.match(risks(web, server('n2', moduleStatus(change))), /no other server serves it/);
    }
    assert.match(risks(web), /web would be down until n1 is back/);
    assert.match(risks(web, server('stranger', moduleStatus())), /web would be down/);
  });

  test('a primary needs a secondary in sync, and an arbiter', () => {
    const primary = server('n1', mirror('PRIM', 'n2'));
    const behind = server('n2', mirror('SECOND', 'n1', { readiness: 'Transient' }));
    assert.match(risks(primary, behind), /n2 has no copy that is connected and up to date/);
    assert.deepEqual(restartOf(primary, [behind]).swaps, []);
    assert.match(risks(primary), /db would be down/);
    assert.match(risks(server('n1', mirror('ALONE', 'n2')), behind), /db would be down/);
    const arbiter = { state: 'silent', text: '', why: '' } as const;
    const deaf = server('n2', mirror('SECOND', 'n1', {}, { arbiter }));
    assert.match(risks(primary, deaf), /its arbiter cannot be used/);
    assert.match(risks(deaf, primary), /its arbiter cannot be used/);
  });

  test('a secondary needs a primary that serves', () => {
    const second = server('n2', mirror('SECOND', 'n1'));
    assert.equal(risks(second, server('n1', mirror('PRIM', 'n2'))), '');
    assert.match(risks(second), /n1 is not serving it/);
  });

  test('a mirror without an arbiter suffers on both servers, but not on a distant one', () => {
    const primary = server('n1', manual('PRIM', 'n2', 'far'));
    const second = server('n2', manual('SECOND', 'n1'));
    assert.match(risks(primary, second), /cannot be swapped/);
    assert.match(risks(second, primary), /synchronous writes of db would wait/);
    assert.match(risks(second), /synchronous writes of db would wait/);
    assert.equal(risks(server('far', manual('SECOND', 'n1')), primary, second), '');
  });

  test('a light module is interrupted, unless it is stopped', () => {
    const light = { name: 'job', mode: 'light', farm: null } as const;
    assert.match(risks(server('n1', moduleStatus(light))), /job would be down/);
    assert.equal(risks(server('n1', moduleStatus({ ...light, state: 'STOP' }))), '');
  });
});
