import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { stopNeededFor } from '../../../src/agent/mirror/automatic/ports.ts';
import { replicatedDirsOf } from '../../../src/config/conflicts.ts';
import {
  conflictsBetween,
  parseClusterConfig,
  parseModuleConfig,
} from '../../../src/config/index.ts';
import { storeNameOf, volumesOf } from '../../../src/config/volumes.ts';
import { plannedVolumes, withConfiguredVolumes } from '../../../src/protect/volume-files.ts';
import { parseVolumeSize } from '../../../src/protect/volume-plan.ts';
import { config } from '../../support/config/fixtures.ts';
import { mirrorClusterXml } from '../../support/config/mirror-cases.ts';
import { fc } from '../../support/random.ts';

const cluster = config(parseClusterConfig(mirrorClusterXml));
const parse = (inner: string, name = 'db') =>
  parseModuleConfig(
    `<safe><service mode="mirror"><heart><heartbeat name="private"/></heart><rfs>${inner}</rfs></service></safe>`,
    { name, cluster },
  );
const volume = (attributes: string) => `<volume dir="/srv/files/" ${attributes}/>`;

describe('<volume>', () => {
  it('gives the engine its store, and the application its directory, in the order of the file', () => {
    const read = config(parse(`${volume('size="2g" store="/data/s"')}<replicated dir="/srv/db"/>`));
    assert.deepEqual(
      read.rfs?.directories.map(({ dir }) => dir),
      ['/data/s', '/srv/db'],
    );
    assert.deepEqual(replicatedDirsOf(read), ['/srv/files', '/srv/db']);
    assert.deepEqual(volumesOf(read), [{ dir: '/srv/files', store: '/data/s', bytes: 2 ** 31 }]);
  });

  it('can get another size while it runs, but no other place', () => {
    const first = config(parse(volume('size="1g" store="/s"')));
    assert.equal(stopNeededFor(first, config(parse(volume('size="2g" store="/s"')))), null);
    assert.notEqual(stopNeededFor(first, config(parse(volume('size="1g"')))), null);
    const moved = '<volume dir="/srv/other" size="1g" store="/s"/>';
    assert.notEqual(stopNeededFor(first, config(parse(moved))), null);
  });

  const skipping = '<replicated dir="/srv/db"><notreplicated regexpath=".*img"/></replicated>';
  for (const [what, inner, code] of [
    ['a size below the limit', volume('size="1m"'), 'HF-CONFIG-072'],
    ['a relative store', volume('size="1g" store="images"'), 'HF-VOLUME-006'],
    ['a store within itself', volume('size="1g" store="/srv/files/s"'), 'HF-CONFIG-114'],
    ['a directory around it', `${volume('size="1g"')}<replicated dir="/srv"/>`, 'HF-CONFIG-114'],
    [
      'a later rule that could leave out its image',
      volume('size="1g"') + skipping,
      'HF-VOLUME-005',
    ],
    ['an earlier one', skipping + volume('size="1g"'), 'HF-VOLUME-005'],
  ] as const) {
    it(`refuses ${what}`, () => {
      assert.deepEqual(
        parse(inner).errors.map((error) => error.code),
        [code],
      );
    });
  }

  it("conflicts with another module's directory at either of its places", () => {
    const own = config(parse(volume('size="1g" store="/data/s"')));
    for (const dir of ['/srv', '/data']) {
      const other = config(parse(`<replicated dir="${dir}"/>`, 'other'));
      assert.match(conflictsBetween([own, other]).join(), /nested directories/);
    }
  });

  it('decides what `unprotect` copies back, whatever `protect` once made', () => {
    const planned = [{ path: '/srv/db', source: '--dir', volume: { store: '/old', bytes: 1 } }];
    const read = config(parse(`<replicated dir="/srv/db"/>${volume('size="1g" store="/s"')}`));
    const directories = withConfiguredVolumes(planned, read);
    assert.deepEqual(plannedVolumes({ directories }), volumesOf(read));
  });

  it('gives different directories different stores', async () => {
    const dir = fc.stringMatching(/^(\/[a_-]{1,2}){1,2}$/);
    const differ = (a: string, b: string) => a === b || storeNameOf(a) !== storeNameOf(b);
    await fc.assert(fc.property(dir, dir, differ), { numRuns: 5000 });
  });
});

it('--volume-size takes a size as people write it, and none without a unit', () => {
  for (const text of ['1536M', '1.5g', ' 1.5 GiB ', '1536mb'])
    assert.equal(parseVolumeSize(text), 1536 * 2 ** 20, text);
  assert.equal(parseVolumeSize('2T'), 2 ** 41);
  for (const text of ['', '20', '1,5G', '-1G', '10M', '16T', 'G'])
    assert.equal(parseVolumeSize(text), null, text);
});
