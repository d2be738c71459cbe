/** Provides a real Prometheus among the clients of a lab, set up as the manual says. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { read } from '../house/source.ts';
import { rulesFile } from '../prometheus.ts';

const listen = '127.0.0.1:9090';

/**
 * Issues a certificate on the server that has the key of the CA, and starts Prometheus, which ends with the lab.
 * Returns a function that gives the result of a query as text, which is empty if there is none yet.
 */
export async function startPrometheus(
  cluster: LabCluster,
  issuer: Host,
): Promise<(query: string) => Promise<string>> {
  const [host] = cluster.lab.clients;
  assert.ok(host !== undefined);
  const folder = join(cluster.lab.dir, 'prometheus');
  mkdirSync(folder);
  const out = join(folder, 'holdfast');
  await cluster.cli(issuer, ['cluster', 'reader', 'add', 'prometheus', '--out', out]);
  const targets = JSON.stringify(cluster.hosts.map((one) => `${one.address()}:9453`));
  const config = read('packaging/prometheus/prometheus.yml')
    .replace(/targets: .*/, `targets: ${targets}`)
    .replace('15s', '1s');
  const file = join(folder, 'prometheus.yml');
  writeFileSync(file, `global: { evaluation_interval: 1s }\n${config}`);
  writeFileSync(join(folder, 'holdfast.rules.yml'), read(rulesFile));
  const { child } = await host.spawn([
    'prometheus',
    `--config.file=${file}`,
    `--storage.tsdb.path=${join(folder, 'data')}`,
    `--web.listen-address=${listen}`,
    '--log.level=error',
  ]);
  child.stderr?.pipe(process.stderr);
  return async (query) => {
    const argv = ['promtool', 'query', 'instant', `http://${listen}`, query];
    return (await host.exec(argv, { check: false })).stdout.trim();
  };
}
