/** The process in which the agent does what would stop its other work. system/subprocess.ts starts it for one task. */
import { writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import type { Answer, Task, TaskName } from './system/subprocess.ts';
import { HoldfastError, messageOf } from './errors.ts';

const listing = () => import('./agent/mirror/quarantine/listing.ts');
const pki = () => import('./cluster/certificates/pki.ts');
const selfSigned = () => import('./cluster/users/self-signed.ts');

/** Each task loads only its own code, because loading takes longer than most of them. */
const tasks: Readonly<Record<TaskName, Task>> = {
  certificate: async (input) => (await selfSigned()).signCertificate(input),
  bundle: async (order) => (await import('./doctor/collect.ts')).collectFiles(order),
  doctor: async (order) => (await import('./doctor/server.ts')).checkServer(order),
  discovery: async (order) => (await import('./protect/attachments.ts')).discoverAll(order),
  additions: async (order) => (await import('./protect/additions.ts')).findAdditions(order),
  survey: async (order) => (await import('./protect/survey.ts')).survey(order),
  backupContents: async (order) => (await import('./backup/contents.ts')).findContents(order),
  backupPlace: async (order) => (await import('./backup/place.ts')).examinePlace(order),
  directories: async (order) => (await import('./machine/directories.ts')).lookAtDirectories(order),
  inspection: async (order) => (await import('./machine/inspection/files.ts')).inspectFiles(order),
  keys: async (order) => (await pki()).signKeys(order),
  links: async (order) => (await import('./machine/inspection/links.ts')).searchLinks(order),
  quarantine: async (order) => (await listing()).viewQuarantine(order),
  reader: async (input) => (await pki()).signReader(input),
  rename: async (input) => (await pki()).signRenamed(input),
  restore: async (order) => (await listing()).restoreFiles(order),
  restoreStep: async (step) => (await import('./backup/restore-files.ts')).carryOutStep(step),
  scripts: async (order) =>
    (await import('./machine/scripts/script-faults.ts')).examineScripts(order),
  sync: async (order) => (await import('./sync/tasks.ts')).carryOutTask(order),
  trace: async (order) => (await import('./trace/capture.ts')).capture(order),
  observation: async (order) => (await import('./machine/observation/usage.ts')).usageOf(order, []),
  use: async (order) => (await import('./machine/data-use.ts')).examineUse(order),
};

interface Order {
  readonly name: TaskName;
  readonly input: never;
}

function errorOf(cause: unknown): Answer['error'] {
  if (cause instanceof HoldfastError) {
    return { code: cause.code, message: cause.message, hint: cause.hint };
  }
  return { code: null, message: messageOf(cause), hint: '' };
}

async function answer({ name, input }: Order): Promise<Answer> {
  try {
    return { result: await tasks[name](input), error: null };
  } catch (cause) {
    return { error: errorOf(cause) };
  }
}

try {
  // The agent may have more priority than this needs. When memory is short, applications come first.
  setPriority(0);
  writeFileSync('/proc/self/oom_score_adj', '800');
} catch {
  // This system does not allow it.
}
process.once('message', (order: Order) => {
  void answer(order).then((message) => process.send?.(message, () => process.exit(0)));
});
// The agent has ended.
process.once('disconnect', () => process.exit(0));
