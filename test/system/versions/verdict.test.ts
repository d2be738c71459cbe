/** Runs the verdict of 8f956a3e beside today's: traits, accepted risks and the ids of alerts. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { traitsOfPath } from '../../../src/machine/inspection/checksums.ts';
import { inspectFirewall } from '../../../src/agent/inspection/network.ts';
import { judgePrerequisites } from '../../../src/machine/inspection/script.ts';
import { inspectUnits } from '../../../src/machine/inspection/units.ts';
import { ProtectionService } from '../../../src/agent/protection/service.ts';
import { describe as describeAlert } from '../../../src/alerts/catalogue.ts';
import { hostSystemd } from '../../../src/checkers/systemctl.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { kinds } from '../../../src/messages/alert-kinds.ts';
import { fill } from '../../../src/messages/placeholders.ts';
import { wording } from '../../../src/messages/wording.ts';
import { type Server, World } from '../../support/agent/protection-world.ts';
import { config } from '../../support/config/fixtures.ts';
import { importReleased, lacksCommit } from '../../support/versions/released-source.ts';

const commit = '8f956a3e';
const today = {
  ...{ ProtectionService, traitsOfPath, inspectFirewall, judgePrerequisites, inspectUnits },
  ...{ hostSystemd, kinds, describe: describeAlert },
};
type Release = typeof today;

const nodes = '<node name="s1" addr="10.0.0.1"/><node name="s2" addr="10.0.0.2"/>';
const cluster = config(
  parseClusterConfig(`<cluster><lans><lan name="a">${nodes}</lan></lans></cluster>`),
);
const mirrorXml = `<safe><service mode="mirror"><heart><heartbeat name="a"/></heart>
  <vip><interface_list><interface><real_interface>
    <virtual_addr addr="10.0.0.9" where="one_side_alias"/>
  </real_interface></interface></interface_list></vip>
  <rfs><replicated dir="/srv/data"/></rfs>
  <user><var name="PORT" value="5432"/></user></service></safe>`;
const systemctl = `#!/bin/sh
printf '%s\\n' Id=db.service LoadState=loaded ActiveState=active FragmentPath=/db.service User=root
`;

const idsOn = ({ service }: Server) => service.risks('db').risks.map(({ id }) => id);
const acceptedOn = ({ service }: Server) => service.risks('db').risks.filter((one) => one.accepted);

async function install(world: World, server: Server, release: Release): Promise<void> {
  server.release = release;
  world.startAgent(server);
  world.greet();
  await world.pass(300);
}

describe(`beside ${commit}`, { skip: lacksCommit(commit), timeout: 120_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-traits-'));
  const releases = { today, former: today };
  after(() => rmSync(folder, { recursive: true }));
  before(async () => {
    releases.former = (await importReleased(commit, [
      ...['checksums', 'network', 'script', 'units'].map((name) => `agent/inspection/${name}`),
      ...['agent/protection/service', 'checkers/systemctl', 'alerts/kinds', 'alerts/catalogue'],
    ])) as Release;
    for (const name of ['bin', 'many', 'run/systemd/system'])
      mkdirSync(join(folder, name), { recursive: true });
    for (let n = 0; n <= 100; n++) writeFileSync(join(folder, `many/${n}`), 'x');
    writeFileSync(join(folder, 'bin/systemctl'), systemctl, { mode: 0o755 });
    process.env['PATH'] = `${folder}/bin:${process.env['PATH']}`;
    for (const one of Object.values(releases)) Object.assign(one.hostSystemd, { root: folder });
    // Today's server calls every trait something else.
    for (const [code, text] of wording)
      if (code.endsWith('Trait')) wording.set(code, `new ${text}`);
  });

  /** Returns one trait of each kind, as a release finds them. */
  async function traitsOf(release: Release) {
    const mirror = config(parseModuleConfig(mirrorXml, { name: 'db', cluster }));
    const rules = async () => ({ nft: '', iptables: '', ip6tables: '', isLoose: true });
    const shared = [{ name: 'the {major} version', value: '15', state: 'missing' } as const];
    return [
      ...(await release.inspectUnits(['db'], ['/data'], 'key')).traits,
      ...(release.traitsOfPath(join(folder, 'bin'), '/etc/caf\u00e9 {x}', [], 'key') ?? []),
      ...(release.traitsOfPath(join(folder, 'many'), 'conf', [], 'key') ?? []),
      ...(await release.inspectFirewall(mirror, 'standby', rules)).traits,
      ...release.judgePrerequisites({ found: [], shared }, 'standby', {}, 'key').traits,
    ];
  }

  async function mixed(t: TestContext, first: Release, second: Release): Promise<World> {
    const world = await World.open(t);
    world.a.found = { traits: await traitsOf(first) };
    world.b.found = { traits: await traitsOf(second) };
    await install(world, world.a, first);
    await install(world, world.b, second);
    return world;
  }

  for (const [one, other] of [
    ['former', 'today'],
    ['today', 'former'],
  ] as const) {
    test(`equal servers are protected: ${one} and ${other}`, async (t) => {
      const { a, b } = await mixed(t, releases[one], releases[other]);
      assert.deepEqual([a.shown, b.shown], ['protected', 'protected']);
    });

    test(`accepted risks stay accepted: from ${one} to ${other}`, async (t) => {
      const world = await mixed(t, releases[one], releases[other]);
      const { a, b, c } = world;
      const pause = () => delay(2, null, { signal: t.signal });
      b.found = { traits: b.found.traits?.map((trait) => ({ ...trait, value: 'other' })) ?? [] };
      await world.pass(300);
      assert.deepEqual(idsOn(a), idsOn(b));
      const { risks } = (one === 'today' ? a : b).service.risks('db');
      assert.equal(risks.filter(({ text }) => text.includes('new the')).length, 5);

      await a.service.decide('db', { risk: 'HF-RISK-022', accepted: true, comment: '', by: '' });
      while (acceptedOn(b).length === 0) await Promise.all([world.pass(5), pause()]);
      assert.equal(acceptedOn(b).length, 6);

      // The other release must find them on the disk, because nobody can tell it.
      b.isLost = c.isLost = true;
      a.found = { traits: await traitsOf(releases[other]) };
      await install(world, a, releases[other]);
      while (a.service.risks('db').acceptances.length === 0) await pause();
      b.isLost = false;
      world.greet();
      await world.pass(300);
      assert.deepEqual([acceptedOn(a).length, a.alert, b.alert], [6, undefined, undefined]);
    });

    test(`each alert of ${one} is the same risk for ${other}`, async (t) => {
      const world = await mixed(t, releases[one], releases[other]);
      const { a, b } = world;
      const [seen, differing] = [new Set<string>(), [] as string[]];
      for (const id of formerIds().filter((id) => id !== 'module.db.risk')) {
        a.alerts.raise(id, 'warning', 'so');
        await world.pass(5);
        if (idsOn(a).join() !== idsOn(b).join()) differing.push(id);
        for (const risk of idsOn(one === 'former' ? a : b)) seen.add(risk);
        a.alerts.clear(id);
      }
      assert.equal(seen.size, 19);
      // The former release overlooks these dangers, and does not even report its own overload.
      const overload = one === 'former' ? [] : ['server.overloaded'];
      assert.deepEqual(differing, [...overload, 'module.db.epoch', 'module.db.lease']);
    });
  }

  function formerIds(): string[] {
    const values = {
      ...{ module: 'db', peer: 1, node: 's3', lan: 'a', device: 'eth0.7', address: '10.0.0.9' },
      ...{ call: 'send', which: 'ca', part: 'file', channel: 'mail', file: 'risks', name: 'a:b' },
      ...{ number: 0, what: 'moved', monitor: 'http' },
    };
    return releases.former.kinds.map(({ id }) => fill(id, values));
  }

  test('each alert keeps its id, its code and its key', () => {
    const names = { node: 's1', nameOf: (id: number) => `s${id + 1}` };
    for (const id of formerIds()) {
      const [now, then] = Object.values(releases).map((release) => {
        const { kind, code, key, module, peer } = release.describe(id, names);
        return [kind.id, code, key, module, peer];
      });
      assert.deepEqual(now, then);
    }
  });
});
