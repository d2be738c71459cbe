/**
 * Tests that an application keeps what it has acknowledged when its server loses power. Run it as
 * root, with nginx, python3 and curl installed:
 *
 *   node pull-the-power.js [MODULE_FOLDER]
 *
 * To test your own application, name the folder of its module, and adapt the macros and requests.
 */
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import type { ModuleState } from 'holdfast';
import { addWitness, type Host, Lab, LabCluster } from 'holdfast/lab';

const folder = process.argv[2] ? resolve(process.argv[2]) : 'modules/nginx_sqlite';

// The lab ends with this process, even if an assertion fails.
const lab = await Lab.up({ hosts: ['s1', 's2', 'witness', 'user'], clients: 0 });
const [s1, s2] = [lab.host('s1'), lab.host('s2')];
const cluster = await LabCluster.start(lab, {}, ['s1', 's2']);
await addWitness(cluster, lab.host('witness'));

for (const server of cluster.hosts) await server.keep('/srv/notes');
await cluster.install('notes', folder, { VIP: lab.vip(), DIR: '/srv/notes' });
await cluster.startModule('notes');
await cluster.client(s1).prim('notes', false);
await becomes(s1, 'PRIM');
await becomes(s2, 'SECOND');

await request('--data', 'buy milk');
console.log('s1 has acknowledged the note, and now loses its power');
await s1.power();

await becomes(s2, 'ALONE');
assert.match(await request(), /buy milk/);
console.log('s2 has taken over, and has the note');
await lab.down();

async function request(...options: string[]): Promise<string> {
  const curl = ['curl', '-fsS', '--noproxy', '*', ...options, `http://${lab.vip()}/notes`];
  return (await lab.host('user').exec(curl)).stdout;
}

function becomes(server: Host, state: ModuleState): Promise<void> {
  return cluster.until(
    `${server.name} to be ${state}`,
    ([status]) => status?.modules[0]?.state === state && status.modules[0].readiness === 'Ready',
    [server],
  );
}
