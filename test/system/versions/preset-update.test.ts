/** Tests which files of a released `protect` an update replaces, for each preset. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { planPresetUpdate, presetsOfModule } from '../../../src/agent/templates/preset-update.ts';
import { parseClusterConfig } from '../../../src/config/index.ts';
import { exchangeFiles } from '../../../src/module/exchange.ts';
import { installPackage } from '../../../src/module/package.ts';
import { pathsBelow } from '../../../src/system/paths.ts';
import { release, releasedModule } from '../../support/versions/released-protect.ts';
import { lacksCommit } from '../../support/versions/released-source.ts';

const units = {
  ...{ apache: 'apache2', gateway: 'conntrackd', haproxy: 'haproxy', mail: 'postfix' },
  ...{ mariadb: 'mariadb', mosquitto: 'mosquitto', nfs: 'nfs-server', nginx: 'nginx' },
  ...{ podman: 'podman', postgresql: 'postgresql', redis: 'redis', samba: 'smbd' },
};
const { config: cluster } = parseClusterConfig(
  '<cluster><lans><lan name="net"><node name="s1" addr="10.0.0.1"/><node name="s2" addr="10.0.0.2"/></lan></lans></cluster>',
);

for (const [name, unit] of Object.entries(units)) {
  test(`the scripts of ${name} are replaced, unless they were edited`, {
    skip: lacksCommit(release),
  }, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-update-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const paths = pathsBelow(folder);
    const root = join(paths.modules, 'app');
    const dirs = ['/srv/our files', "/srv/Ann's"];
    const archive = await releasedModule({ unit, port: 1, dirs, vip: '10.0.0.9' }, cluster);
    await installPackage(paths, 'app', archive, false);
    const steps = async () => (await planPresetUpdate(root, true)).steps;
    const kept = async () =>
      (await steps()).filter(({ action }) => action === 'kept').map(({ path }) => path);
    assert.deepEqual(
      (await presetsOfModule(root)).map((one) => one.name),
      [name],
    );
    assert.deepEqual(await kept(), []);
    const changes = (await steps()).map(({ path, text }) => ({ path, data: text }));
    appendFileSync(join(root, 'bin/inspect'), 'my-own-check\n');
    assert.deepEqual(await kept(), ['bin/inspect']);

    await exchangeFiles(paths, 'app', changes, () => Promise.resolve());
    assert.deepEqual(await steps(), []);
    appendFileSync(join(root, `bin/presets/${name}/inspect`), 'my-own-check\n');
    assert.deepEqual(await kept(), [`bin/presets/${name}/inspect`]);
  });
}
