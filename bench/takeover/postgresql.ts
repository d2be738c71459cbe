/** The ready-made PostgreSQL on s1 and s2, with the witness `wit` and the tables of pgbench. */
import { LabCluster } from '../../src/lab/cluster.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { addWitness } from '../../src/lab/witness.ts';
import { clusterTimings, dir, module, settled } from './holdfast.ts';

export const limitMs = 180_000;
export const asPostgres = ['setpriv', '--reuid=postgres', '--regid=postgres', '--init-groups'];

/** `scripts` replaces files in the module's folder `bin`. */
export async function postgresqlMirror(
  lab: Lab,
  scripts: Readonly<Record<string, string>> = {},
): Promise<LabCluster> {
  const cluster = await LabCluster.start(lab, clusterTimings.default, ['s1', 's2']);
  await addWitness(cluster, lab.host('wit'));
  for (const host of cluster.hosts) await host.keep(dir);
  await cluster.install(module, 'modules/postgresql', { VIP: lab.vip(1), DIR: dir });
  for (const host of cluster.hosts) {
    for (const [name, text] of Object.entries(scripts))
      host.writeFile(`/etc/holdfast/modules/${module}/bin/${name}`, text, 0o755);
  }
  await cluster.startModule(module);
  await cluster.until('the witness to answer both', (statuses) =>
    statuses.every(({ modules }) => modules[0]?.pair?.arbiter.state === 'ok'),
  );
  await cluster.client(lab.host('s1')).prim(module, false);
  await settled(cluster, limitMs);
  await lab.host('s1').exec([...asPostgres, 'pgbench', '-iq', '-s', '4'], { timeoutMs: limitMs });
  return cluster;
}
