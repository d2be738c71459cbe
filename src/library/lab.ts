/** `holdfast/lab`: real clusters on one machine, with faults on demand. */
export type { LoadOptions, LoadStats } from '../lab/clients.ts';
export { LabCluster } from '../lab/cluster.ts';
export type { Host, HostProcess } from '../lab/host.ts';
export { Lab, type LabOptions } from '../lab/lab.ts';
export { missingPrivileges } from '../lab/privileges.ts';
export { toolPath } from '../lab/tool.ts';
export { addWitness } from '../lab/witness.ts';
