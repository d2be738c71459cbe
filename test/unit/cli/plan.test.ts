/** Tests the order of a plan's text, and what its summary may leave out. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AgentClient, Call } from '../../../src/client/client.ts';
import type { ProtectPlan } from '../../../src/contract/protect.ts';
import { cli } from '../../support/cli/fake.ts';

const shop: ProtectPlan = {
  ...{ module: 'shop', exists: false, mode: 'mirror', preset: null, servers: ['a', 'b'] },
  ...{ vips: ['10.0.0.100'], units: ['shop.service'], users: [], ports: [], obstacles: [] },
  directories: [{ path: '/srv/shop', source: '--dir' }],
  ack: 'strict',
  xml: '<rfs><replicated dir="/srv/shop"/></rfs>',
  steps: [
    'Keep /etc/shop equal.',
    'On b, create the user shop.',
    'On b, create /etc/shop/env.',
    'On b, replace /etc/shop/main.conf.',
    'On b, remove /etc/nginx/sites-enabled/default.',
    'On b, create /opt/shop.',
    'On b, create /opt/shop/releases.',
    'On b, create /opt/shopping.',
    'Do something that only a later version knows.',
    'Disable shop.service on a, b, so that only the module starts the application.',
    'Restart the application under the module on a, and stop it on b.',
  ],
  notes: ['A remark of a later version.', 'The virtual IP does not lead to 127.0.0.1:5432.'],
};

async function printed(plan: ProtectPlan, ...options: string[]): Promise<string> {
  const protection = { verdict: 'protected', risks: [] };
  const ask = async ({ path }: Call) => (path === '/protect/plan' ? plan : { plan, protection });
  return (await cli({ ask } as AgentClient, ['protect', 'shop', ...options])).out;
}

test('a plan begins with the interruption, and with what will not be protected', async () => {
  for (const options of [[], ['--detail']]) {
    const [, first, effect, gap] = (await printed(shop, ...options)).split('\n');
    assert.match(first ?? '', /^ {2}interruption +Restart the application/);
    assert.match(effect ?? '', /Clients lose their connections/);
    assert.match(gap ?? '', /^ {2}not protected +The virtual IP does not lead/);
  }
});

test('the summary keeps what is copied, replaced or removed, and what it does not know', async () => {
  const out = await printed(shop);
  assert.match(out, /kept equal +\/etc\/shop\n/);
  assert.match(out, /On b, create the user shop, \/opt\/shop, \/opt\/shopping, 2 entries in /);
  for (const step of shop.steps.filter((one) => /replace|remove|later version/.test(one)))
    assert.ok(out.includes(step), step);
  assert.match(out, /notes +A remark of a later version/);
  assert.doesNotMatch(out, /releases|Disable|nothing is replicated/);
});

test('--detail has every step in its order, and JSON has the plan as it is', async () => {
  const lines = (await printed(shop, '--detail')).split('\n').map((line) => line.slice(17));
  const first = lines.indexOf('Keep /etc/shop equal.');
  assert.deepEqual(lines.slice(first, first + shop.steps.length), shop.steps);
  assert.deepEqual(JSON.parse(await printed(shop, '--dry-run', '--json')).plan, shop);
});

test('the verdict repeats that nothing is replicated', async () => {
  const out = await printed({ ...shop, directories: [], ack: null, xml: '<heart/>' });
  assert.match(out, /not protected .*nothing is replicated/);
  assert.match(out, /shop is protected\n {2}nothing is replicated/);
});

test('the plan of a guest begins with its pause', async () => {
  const guest = { name: 'db', folder: '/srv/db', files: [], keepsMemory: true };
  const steps = [
    'Write /etc/libvirt/hooks/qemu.d/holdfast.',
    'Pause db, by saving its memory.',
    "Continue db under the module on a, without libvirt's autostart.",
  ];
  const out = await printed({ ...shop, guest, steps });
  assert.match(out, /^.*\n {2}interruption +Pause db.*\n +Continue db.*\n +Clients wait until/);
});
