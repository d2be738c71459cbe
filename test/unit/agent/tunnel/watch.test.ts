/** Tests what follows from the echoes of the tunnel's probes. */
import assert from 'node:assert/strict';
import { Socket } from 'node:dgram';
import { setImmediate } from 'node:timers/promises';
import { test, type TestContext } from 'node:test';
import { roundMs, TunnelProbes } from '../../../../src/agent/tunnel/probes.ts';
import { TunnelWatches } from '../../../../src/agent/tunnel/watch.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../../src/config/index.ts';
import { config } from '../../../support/config/fixtures.ts';
import { freePort } from '../../../support/ports.ts';

/** Watches the tunnel to one other server, on two networks that carry so many bytes. */
function watched(t: TestContext, limits: { usual: number; spare: number }) {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const echoes = { usual: { small: 0, full: 0 }, spare: { small: 0, full: 0 } };
  type Remote = keyof typeof echoes;
  t.mock.method(Socket.prototype, 'send', (probe: Buffer, _port: number, to: Remote) => {
    if (probe.length <= limits[to])
      echoes[to][probe[26] ? 'full' : 'small'] = probe.readUInt32LE(22);
  });
  const seen = { alert: '', avoided: '', members: [1] as number[] | null };
  const watch = new TunnelWatches({
    tunnel: {
      key: { vni: 1, token: new Uint8Array(6) },
      port: 4801,
      mtu: 1450,
      failure: null,
      paths: Object.keys(echoes).map((remote) => ({ node: 1, local: '127.0.0.1', remote })),
      echoed: (remote) => echoes[remote as Remote],
      avoid: (remotes) => void (seen.avoided = [...remotes].join()),
    },
    alerts: { set: (_id, _on, _severity, text) => void (seen.alert = text) },
    nodeName: () => 'b',
    members: () => seen.members,
  }).watch('web', () => undefined);
  t.after(() => watch.end());
  const after = (rounds: number) => {
    for (let round = 0; round < rounds; round++) t.mock.timers.tick(roundMs);
    return watch.obstacle()?.code;
  };
  return { seen, after, echoes };
}

test('a tunnel counts only after an echo, and a few lost probes change nothing', (t) => {
  const limits = { usual: 1472, spare: 0 };
  const { seen, after } = watched(t, limits);
  assert.deepEqual([after(0), after(1), after(1)], ['HF-TUNNEL-005', 'HF-TUNNEL-005', undefined]);
  limits.usual = 0;
  assert.deepEqual([after(8), seen.alert], [undefined, '']);
  assert.equal(after(8), 'HF-TUNNEL-001');
  assert.match(seen.alert, /HF-TUNNEL-001.* b \(usual\) .* 4801/);
  limits.usual = 1472;
  assert.deepEqual([after(2), seen.alert], [undefined, '']);
});

test('another network replaces one with too small an MTU, which is still reported', (t) => {
  const { seen, after } = watched(t, { usual: 1471, spare: 1472 });
  assert.deepEqual([after(12), seen.avoided], [undefined, 'usual']);
  assert.match(seen.alert, /HF-TUNNEL-002/);
});

test("the echo of a former agent's probe proves nothing", (t) => {
  const { after, echoes } = watched(t, { usual: 0, spare: 0 });
  echoes.usual.full = 5000;
  assert.equal(after(12), 'HF-TUNNEL-001');
});

test('a server alone needs no echo, once it knows that it is alone', (t) => {
  const { seen, after } = watched(t, { usual: 0, spare: 0 });
  seen.members = null;
  assert.equal(after(1), 'HF-TUNNEL-005');
  seen.members = [];
  assert.equal(after(0), undefined);
});

test('probes count as lost while the card and its address are gone', async () => {
  const path = { node: 1, local: '192.0.2.1', remote: '127.0.0.1' };
  const probes = new TunnelProbes({
    key: { vni: 1, token: new Uint8Array(6) },
    port: await freePort(),
    mtu: 0,
    paths: [path],
    echoed: () => ({ small: 0, full: 0 }),
    avoid: () => undefined,
  });
  for (let round = 0; round < 12; round++) {
    probes.round(new Set([1]));
    await setImmediate();
  }
  assert.equal(probes.stateOf(path), 'silent');
  probes.close();
});

test('a farm with a tunnel cannot ask for XDP', () => {
  const cluster = config(
    parseClusterConfig(
      '<cluster><lans><lan name="a"><node name="a" addr="10.0.0.1"/></lan></lans></cluster>',
    ),
  );
  const xml = `<safe><service mode="farm"><vip><interface_list>
    <interface arrival="route" hook="xdp-native"><virtual_interface type="vmac_directed">
    <virtual_addr addr="192.0.2.1"/></virtual_interface></interface>
    </interface_list></vip></service></safe>`;
  assert.match(JSON.stringify(parseModuleConfig(xml, { name: 'web', cluster })), /HF-CONFIG-530/);
});
