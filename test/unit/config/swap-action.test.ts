/** Tests which monitors hand over, which stop the application, and what `confcheck` says of that. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { rulesOf } from '../../../src/agent/app/check-rules.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { clusterXml, config, edited, moduleXml } from '../../support/config/fixtures.ts';

const arbiter = '<arbiter type="witness" name="w1" addr="10.0.0.9"/>';
const mirrorXml = `<safe><service mode="mirror"><heart><heartbeat name="office"/></heart><rfs><replicated dir="/srv/db"/></rfs><user/></service></safe>`;
const twoServers = clusterXml.replaceAll(/<node name="web3".*/g, '');

function parse(kind: 'mirror' | 'manual' | 'farm', check: string, more = '') {
  const servers = kind === 'farm' ? clusterXml : twoServers;
  const end = kind === 'mirror' ? `</lans>${arbiter}` : '</lans>';
  const cluster = config(parseClusterConfig(edited(servers, ['</lans>', end])));
  const inner = `<check>${check}</check>${more}</service>`;
  const xml = edited(kind === 'farm' ? moduleXml : mirrorXml, ['</service>', inner]);
  return parseModuleConfig(xml, { name: 'db', cluster });
}

const ping = (attributes = '') => `<ping ident="gw" ${attributes}><to addr="10.0.0.254"/></ping>`;
const actionOf = (...given: Parameters<typeof parse>) =>
  rulesOf(config(parse(...given)))[0]?.action;
const isWarned = (...given: Parameters<typeof parse>) =>
  parse(...given).warnings.some(({ code }) => code === 'HF-CONFIG-148');

it('pings and links hand over by default, wherever that is possible', () => {
  for (const check of [ping(), '<intf ident="i" name="eth0"/>']) {
    assert.equal(actionOf('mirror', check), 'swap');
    assert.equal(isWarned('mirror', check), false);
    assert.equal(actionOf('manual', check), 'wait');
  }
  assert.equal(actionOf('mirror', '<disk ident="d" dir="/srv" action="swap"/>'), 'swap');
});

it('a stop that is written keeps its meaning, with a warning', () => {
  const stops = {
    wait: [ping('action="wait"'), '<intf ident="i" name="eth0" action="wait"/>'],
    stop: [ping('action="stop"'), '<disk ident="d" dir="/srv" action="stop"/>'],
  };
  for (const [action, checks] of Object.entries(stops)) {
    for (const check of checks) {
      assert.equal(actionOf('mirror', check), action);
      assert.ok(isWarned('mirror', check), check);
    }
  }
  assert.ok(isWarned('mirror', ping(), '<failover>r: if (ping.? == down) then wait();</failover>'));
  assert.ok(isWarned('farm', ping()));
});

it('swap is refused where nothing can take over', () => {
  for (const kind of ['manual', 'farm'] as const) {
    const codes = parse(kind, ping('action="swap"')).errors.map(({ code }) => code);
    assert.deepEqual(codes, ['HF-CONFIG-147']);
  }
});
