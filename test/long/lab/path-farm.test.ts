/** The path probes reach each server of a farm, in both modes and with both IP versions. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  eventually,
  Farm,
  type Mode,
  modes,
  patientTiming,
  skip,
} from '../../support/lab/support.ts';

describe('the path probes of a farm', { skip, timeout: 300_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ timing: patientTiming });
  });
  after(async () => farm?.down());

  /** Waits for the states of both addresses on s1, s2 and s3, and returns the verdict. */
  async function untilStates(mode: Mode, ...states: readonly string[]) {
    const wanted = states.flatMap((state) => [state, state]).join();
    let last: readonly string[] | undefined;
    const look = async () => {
      const { protection } = await farm.status(mode, 's3');
      last = protection?.probes?.map(({ state, text }) => `${state}: ${text}`);
      return protection?.probes?.map(({ state }) => state).join() === wanted ? protection : null;
    };
    return eventually(wanted, look).catch(() => assert.fail(`${mode}: ${last?.join('\n')}`));
  }
  const untilWell = () =>
    Promise.all(modes.map((mode) => untilStates(mode, 'answered', 'answered', 'answered')));

  test('are answered by every server', async () => void (await untilWell()));

  test('name the one server whose firewall drops one port', async () => {
    const ports = modes.map((mode) => farm.port(mode, 'sticky', 'tcp'));
    const chain = `type filter hook input priority 0; tcp dport { ${ports.join()} } drop;`;
    await farm.host('s2').exec(['nft', `table inet t { chain c { ${chain} }; }`]);
    for (const mode of modes) {
      const { verdict, risks } = await untilStates(mode, 'answered', 'partial', 'answered');
      assert.equal(verdict, 'atRisk');
      assert.match(risks[0]?.text ?? '', /cannot connect to port .81 of .* on s2/);
    }
    await farm.host('s2').exec(['nft', 'delete table inet t']);
    await untilWell();
  });

  test('tell of a switch that floods nothing to one server, or to any', async () => {
    const agent = farm.cluster.client(farm.host('s2'));
    const id = `module.invisible.delivery.${farm.vip('invisible', 4)}`;
    const alert = async () => (await agent.status()).alerts.find((one) => one.id === id) ?? null;
    await farm.lab.flood('s2', false);
    const some = await untilStates('invisible', 'answered', 'failed', 'answered');
    assert.equal(some.verdict, 'atRisk');
    for (const name of ['s1', 's3']) await farm.lab.flood(name, false);
    assert.equal((await untilStates('invisible', 'failed', 'failed', 'failed')).verdict, 'down');
    const { message } = await eventually('an alert on s2', alert, 60_000);
    assert.match(message, /^error\[HF-AGENT-026\] .* do not reach s2: .* 5a:fe:/);
    for (const name of ['s1', 's2', 's3']) await farm.lab.flood(name, true);
    await untilWell();
    assert.equal(await alert(), null);
  });
});
