/** Tests that the modules of the last version whose scripts stayed root are named, and can be updated. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Origins } from '../../../src/agent/templates/origins.ts';
import { planPresetUpdate, presetConflicts } from '../../../src/agent/templates/preset-update.ts';
import { planUpdate, unsafeScripts } from '../../../src/agent/templates/update-plan.ts';
import { exchangeFiles } from '../../../src/module/exchange.ts';
import { installPackage } from '../../../src/module/package.ts';
import type * as Catalogue from '../../../src/presets/catalogue.ts';
import type * as ModuleFiles from '../../../src/presets/module-files.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';
import { importReleased, lacksCommit } from '../../support/versions/released-source.ts';

const release = 'dda1a99c';

test(`the scripts of ${release}`, { skip: lacksCommit(release) }, async (t) => {
  const sources = ['presets/catalogue', 'presets/module-files'];
  const former = (await importReleased(release, sources, {
    withModules: true,
  })) as typeof Catalogue & typeof ModuleFiles;
  const paths = temporaryPaths(t);

  async function plan(name: string) {
    const situation = await new Origins(paths).situation(name, null);
    assert.ok(situation !== null);
    const own = planUpdate(situation);
    const presets = await planPresetUpdate(join(paths.modules, name), true);
    return {
      steps: [...own.steps, ...presets.steps].filter(({ action }) => action !== 'kept'),
      unsafe: [...unsafeScripts({ ...situation, ...own }), ...unsafeScripts(presets)],
      errors: [...own.errors, ...presetConflicts(name, presets)],
    };
  }

  /** Returns the scripts that are still unsafe afterwards. */
  async function update(name: string): Promise<string[]> {
    const { steps, unsafe, errors } = await plan(name);
    assert.deepEqual(errors, []);
    assert.notDeepEqual(unsafe, []);
    const changes = steps.map(({ path, text }) => ({ path, data: text }));
    await exchangeFiles(paths, name, changes, () => Promise.resolve());
    return (await plan(name)).unsafe;
  }

  for (const name of ['postgresql', 'mariadb', 'redis', 'nginx_sqlite']) {
    await t.test(`are replaced in the ready-made ${name}`, async () => {
      await installPackage(paths, name, await former.templateWith(name, {}), false);
      assert.deepEqual(await update(name), []);
    });
  }

  const archive = await former.templateWith(
    'mirror',
    await former.presetFiles(await former.readPresets(), true),
  );
  async function installEdited(name: string, file: string): Promise<void> {
    await installPackage(paths, name, archive, false);
    appendFileSync(join(paths.modules, name, file), '# edited\n');
  }

  await t.test(
    'are replaced in all presets, except an edited one, which is still named',
    async () => {
      await installEdited('one', 'bin/presets/nginx/inspect');
      assert.deepEqual(await update('one'), ['bin/presets/nginx/inspect']);
    },
  );

  await t.test('stay if the new ones would lack functions', async () => {
    await installEdited('two', 'bin/presets/common.sh');
    assert.match(
      String((await plan('two')).errors[0]?.message),
      /presets\/common\.sh lacks: use_unit/,
    );
  });
});
