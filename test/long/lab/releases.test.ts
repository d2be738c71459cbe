/** Deploys releases as the manual says, on two servers with a real systemd, and pulls the power meanwhile. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { packageRoot } from '../../../src/system/version.ts';
import { read } from '../../support/house/source.ts';
import { ProtectWorld, said, unitFile } from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';
import { fc } from '../../support/random.ts';

const block = /^## Deploy a release[^]*?```\n([^]*?)\n```/m.exec(read('docs/operate/deploy.md'));
const steps = block?.[1]?.split('\n') ?? [];
const migrated = steps.findIndex((line) => line.includes('/migrate')) + 1;
const switched = steps.findIndex((line) => line.startsWith('mv ')) + 1;
const world = new ProtectWorld();
const page = '10.50.1.1:8001/cgi-bin/state';

/** The page of a release shows its own number, the number of its libraries, and the version of the schema. */
const pack = (n: number): string => `cd $(mktemp -d); chmod 755 .; mkdir cgi-bin lib
  for i in $(seq 100); do echo ${n} >lib/$i; done
  sql='sqlite3 -cmd ".timeout 5000" /srv/shop/data/db'
  printf '#!/bin/sh\\nexec busybox httpd -f -p 8001\\n' >start
  printf '#!/bin/sh\\n%s "pragma user_version = ${n}"\\n' "$sql" >migrate
  printf '#!/bin/sh\\nprintf "Content-Type: text/plain\\\\r\\\\n\\\\r\\\\n"; echo ${n} $(cat ../lib/* | grep -cx ${n}) $(%s "pragma user_version")\\n' "$sql" >cgi-bin/state
  chmod +x start migrate cgi-bin/state; tar -cf /var/tmp/shop-${n}.tar .`;
const scriptFor = (n: number): string[] => steps.map((line) => line.replace(/\b2\b/g, String(n)));

/** Pulls the power some time after the deployment has completed a step. Returns how many it has completed in all. */
async function pullDuring(n: number, step: number, afterMs: number): Promise<number> {
  const lines = scriptFor(n).map((line) => `${line} >/dev/null; echo`);
  const script = [`PATH=${packageRoot}/bin:$PATH`, ...lines].join('\n');
  const { child } = await world.primary.spawn(['sh', '-ec', script], { stdio: 'pipe' });
  let done = 0;
  await new Promise((resolve, reject) => {
    child.stdout?.on('data', (marks: Buffer) => (done += marks.length) >= step && resolve(null));
    child.on('close', () => reject(new Error(`the deployment has ended after ${done} steps`)));
  });
  await sleep(afterMs);
  const confirmed = done;
  await world.primary.power();
  return confirmed;
}

describe('releases', { skip: lacksForSystemd('busybox-static'), timeout: 1_800_000 }, () => {
  let plan = '';
  before(async () => {
    await world.up();
    const start = [
      'User=shop',
      'WorkingDirectory=/srv/shop/current',
      'ExecStart=/srv/shop/current/start',
    ];
    await sh(
      world.primary,
      `useradd -u 4000 shop; ${unitFile('shop.service', '[Service]', ...start)} ${pack(1)}
      mkdir -p /srv/shop/releases/1; cd /srv/shop; install -d -o shop data; ln -s releases/1 current
      tar -C current -xf /var/tmp/shop-1.tar; runuser -u shop current/migrate; systemctl enable --now shop`,
    );
    await world.until(() =>
      sh(world.primary, 'curl -fs --noproxy "*" 127.0.0.1:8001/cgi-bin/state'),
    );
    plan = await world.protect('shop --health /cgi-bin/state', 1);
  });
  after(() => world.down());

  test('the other server has a release as soon as it is deployed', async () => {
    assert.match(plan, /directories +\/srv\/shop \(/, 'the whole tree must be replicated');
    assert.match(plan, /shop is protected/);
    await sh(world.primary, [pack(2), ...steps].join('\n'));
    await world.primary.power();
    [world.primary, world.standby] = [world.standby, world.primary];
    await world.until(() => world.get(page));
    assert.equal(await world.get(page), '2 100 2', 'code and schema must belong together');
  });

  test('a power pull at any moment brings up a pair of code and schema that the primary has had', async (t) => {
    const moment = fc.tuple(
      fc.integer({ min: 2, max: steps.length }),
      fc.integer({ min: 0, max: 150 }),
    );
    for (const [at, [step, afterMs]] of (
      await fc.sample(fc.noBias(moment), { numRuns: 20 })
    ).entries()) {
      const n = at + 3;
      await world.standby.boot();
      await world.rejoin(world.standby);
      await sh(world.standby, 'holdfast checker on shop', false);
      await world.until(async () =>
        assert.match(await said(world.primary, 'why shop'), /PRIM \(Ready/),
      );
      await sh(world.primary, pack(n));
      const former = await world.get(page);
      const history = [former, former.replace(/\d+$/, String(n)), `${n} 100 ${n}`];
      const done = await pullDuring(n, step, afterMs);
      [world.primary, world.standby] = [world.standby, world.primary];
      await world.until(() => world.get(page));
      const state = await world.get(page);
      t.diagnostic(`release ${n}, ${afterMs} ms after step ${step}: ${former} became ${state}`);
      const possible = history.slice(Number(done >= migrated) + Number(done >= switched));
      assert.ok(possible.includes(state), `${state} is none of ${possible.join(', ')}`);
    }
  });
});
