/** Tests `<drill>`, and the reasons for which no rehearsal begins. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Rehearsals } from '../../../../src/agent/drill/rehearsal.ts';
import { drillDefaults } from '../../../../src/config/drill.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../../src/config/index.ts';
import type { ModuleStatus } from '../../../../src/contract/agent.ts';
import { pathsBelow } from '../../../../src/system/paths.ts';
import { config } from '../../../support/config/fixtures.ts';
import { mirrorClusterXml, mirrorXml } from '../../../support/config/mirror-cases.ts';

const cluster = config(parseClusterConfig(mirrorClusterXml));
const parse = (drill: string) =>
  parseModuleConfig(mirrorXml.replace('</service>', `${drill}</service>`), { name: 'db', cluster });

test('<drill> has defaults and limits', () => {
  const preset = { probe: null, everyMs: null, timeoutMs: 600_000, backlogBytes: 64 * 2 ** 20 };
  assert.deepEqual(config(parse('<drill/>')).drill, preset);
  assert.deepEqual(drillDefaults, preset);
  assert.deepEqual(config(parse('<drill probe=" p " every=" 1d " scratch="/s"/>')).drill, {
    ...preset,
    probe: 'p',
    everyMs: 86_400_000,
    scratch: '/s',
  });
  for (const wrong of [
    'probe="../p"',
    'every="5s"',
    'every="999d"',
    'timeout="0"',
    'backlog="1k"',
    'scratch="s"',
    'memory="1m"',
  ]) {
    assert.equal(parse(`<drill ${wrong}/>`).errors.length, 1, wrong);
  }
});

test('a rehearsal needs a fit module, a current secondary, and an engine that has views', async () => {
  for (const [drill, state, copy, version, code] of [
    ['', 'SECOND', 'in_sync', '8', 'HF-DRILL-001'],
    ['<drill/>', 'PRIM', 'in_sync', '8', 'HF-DRILL-002'],
    ['<drill/>', 'SECOND', 'inconsistent', '8', 'HF-DRILL-002'],
    ['<drill/>', 'SECOND', 'in_sync', '7', 'HF-DRILL-003'],
  ] as const) {
    const status: unknown = {
      state,
      replica: { engine: { state: copy, control_highest: version } },
    };
    const rehearsals = new Rehearsals({
      paths: pathsBelow('/nonexistent'),
      node: 'n2',
      engine: { connect: () => assert.fail('the engine was asked') },
      hosted: () => ({ config: config(parse(drill)), status: () => status as ModuleStatus }),
    });
    await assert.rejects(rehearsals.run('db'), { code });
  }
});
