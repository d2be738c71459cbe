/** Opens the repositories of backups, which a primary would otherwise first try after a swap. */
import { openLocally } from '../agent/state/backup-repository.ts';
import { idOf } from '../backup/restic.ts';
import type { DoctorFinding } from '../contract/doctor.ts';
import type { Paths } from '../system/paths.ts';
import { fromError, passed } from './finding.ts';

export async function checkRepository(
  paths: Paths,
  node: string,
  module: string,
): Promise<DoctorFinding> {
  try {
    const { repository } = await openLocally(paths, node, module);
    await idOf(repository);
    return { ...passed('repository', `restic opens ${repository.location}`), module };
  } catch (error) {
    return { ...fromError('repository', 'warning', error), module };
  }
}
