/** Tests which former configurations of a module are kept. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formerVersions, noteVersion } from '../../../../src/agent/configuration/config-history.ts';
import { temporaryPaths } from '../../../support/module/helpers.ts';

test('the last three configurations that were in force are kept, each once', async (t) => {
  const paths = temporaryPaths(t);
  let inForce: string | null = null;
  const apply = async (xml: string): Promise<void> => {
    await noteVersion(paths, 'db', { xml, wallMs: Number(xml), by: `person ${xml}` }, inForce);
    inForce = xml;
  };
  const former = async (): Promise<string[]> =>
    (await formerVersions(paths, 'db', inForce)).map(({ xml }) => xml);

  assert.deepEqual(await former(), []);
  for (const xml of ['1', '1', '2', '3', '4', '5']) await apply(xml);
  assert.deepEqual(await former(), ['4', '3', '2']);
  const [newest] = await formerVersions(paths, 'db', inForce);
  assert.deepEqual([newest?.wallMs, newest?.by], [4, 'person 4']);

  await apply('3');
  assert.deepEqual(await former(), ['5', '4', '2']);
  const ids = (await formerVersions(paths, 'db', inForce)).map(({ id }) => id);
  assert.equal(new Set(ids).size, ids.length);

  // An older version of Holdfast applied this one, and did not note it.
  inForce = '8';
  await apply('9');
  const [unknown] = await formerVersions(paths, 'db', inForce);
  assert.deepEqual([unknown?.xml, unknown?.wallMs, unknown?.by], ['8', 0, '']);
});
