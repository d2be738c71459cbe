/** Tests that `route config` prints the lines that the labs run, and names what is wrong with its input. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { daemonConfig } from '../../../src/agent/route/daemon-config.ts';
import { cli, FakeNode } from '../../support/cli/fake.ts';

const usual = '--neighbor 10.0.1.1 --remote-as 64512 --local-as AS4200000001 --router-id 10.0.1.7';
const config = (daemon: string, ...more: string[]) =>
  cli(new FakeNode('n1'), ['route', 'config', daemon, ...usual.split(' '), ...more]);

test('neighbours can be listed or repeated, with one AS number or one each', async () => {
  const peering = (as: number) => ({
    localAs: 4_200_000_001,
    routerId: '10.0.1.7',
    neighbours: [
      { addr: '10.0.1.1', as: 64512 },
      { addr: 'fd00::1', as },
    ],
  });
  const bird = await config('BIRD2', '--neighbor', ' FD00:0::1, 10.0.1.1');
  assert.equal(bird.out, daemonConfig('bird', peering(64512)));
  const frr = await config('frr', '--neighbor', 'fd00::1', '--remote-as', '7', '--json');
  assert.equal((JSON.parse(frr.out) as { text: string }).text, daemonConfig('frr', peering(7)));
});

test('wrong input prints no lines', async () => {
  for (const [option, value, cause] of [
    ['--neighbor', 'router', /an IP address/],
    ['--neighbor', '', /an IP address/],
    ['--neighbor', 'fe80::1%eth0', /a global/],
    ['--remote-as', '2,3', /one for each neighbour/],
    ['--local-as', '4294967296', /an AS number/],
    ['--router-id', 'fd00::7', /an IPv4 address/],
    ['--bfd-interval', '1s', /a whole number/],
  ] as const) {
    const { code, out, err } = await config('bird', option, value);
    assert.deepEqual({ code, out }, { code: 64, out: '' });
    assert.match(err, cause);
  }
  assert.match((await config('quagga')).err, /bird or frr/);
});

test('a neighbour outside the subnets of the server gets its lines, and a warning', async () => {
  const { code, out, err } = await config('bird', '--neighbor', '127.0.0.9,2001:db8:dead::1');
  assert.equal(code, 0);
  assert.match(out, /neighbor 2001:db8:dead::1/);
  assert.match(err, /warning\[HF-ROUTE-014\].*2001:db8:dead::1/);
  assert.doesNotMatch(err, /127\.0\.0\.9/);
});
