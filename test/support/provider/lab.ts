/** Offers a stand-in for a provider on the router of a lab with subnets, whose routes it changes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import type { Lab } from '../../../src/lab/lab.ts';
import { gatewayOf, routeTo } from '../../../src/lab/routing.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { AwsStandIn, region } from './aws.ts';
import { HetznerStandIn } from './hetzner.ts';
import type { StandIn } from './stand-in.ts';

export interface LabProvider {
  readonly api: StandIn;
  readonly endpoint: string;
  /** The `<provider>` that uses it. */
  readonly element: string;
  /** Stores the secret that it accepts now. */
  readonly storeSecret: (cluster: LabCluster) => Promise<void>;
}

/** The stand-in stays in the test's process, which is outside the lab's network. */
const relay = `const [path, host, port] = process.argv.slice(1);
net.createServer((one) => stream.pipeline(one, net.connect(path), one, () => {}))
  .listen(Number(port), host, () => console.log('ready'));`;

export async function startProvider(
  lab: Lab,
  type: 'aws' | 'hetzner',
  addrs: readonly string[],
): Promise<LabProvider> {
  const machines = lab.hosts.map((one) => ({
    name: one.name,
    addrs: [one.address()],
    mac: one.mac(),
  }));
  const api =
    type === 'aws'
      ? new AwsStandIn(machines, addrs)
      : Object.assign(new HetznerStandIn(machines, addrs), { actionMs: 300 });
  api.onMove = (addr, name) => routeTo(addr, lab.host(name));
  const [first] = lab.hosts;
  assert.ok(first);
  const [path, port] = [join(lab.dir, `${type}.sock`), type === 'aws' ? '8701' : '8702'];
  await api.listen(path);
  const { child, ended } = await lab.router.spawn(
    [process.execPath, '-e', relay, path, gatewayOf(first), port],
    { stdio: 'pipe' },
  );
  assert.ok(child.stdout);
  await Promise.race([once(child.stdout, 'data'), ended.then(() => api.close())]);
  const endpoint = `http://${gatewayOf(first)}:${port}${type === 'aws' ? '' : '/v1'}`;
  const where = type === 'aws' ? ` region="${region}"` : '';
  return {
    api,
    endpoint,
    element: `<provider type="${type}"${where} endpoint="${endpoint}"/>`,
    storeSecret: async ({ hosts }) => {
      const command = [
        process.execPath,
        join(packageRoot, 'dist/programs/holdfast.js'),
        'alert',
        'secret',
        type,
      ];
      await hosts.find(({ isOn }) => isOn)?.exec(command, { input: api.secret });
    },
  };
}
