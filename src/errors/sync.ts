/** Why `sync` refuses, fails, or leaves a difference, and the risks of changes that do not follow. */
const overwrite =
  '`holdfast sync {module} --overwrite` then replaces the file on {target}, and keeps its former version.';
const leaveOut = '`holdfast protect {module} --ignore {word}`';

export const syncErrors = {
  'HF-SYNC-001': {
    sentence: 'no server that answers serves {module}, so it is unknown whose files count',
    hint: 'Check the name in `holdfast status`, and start the module on the server that has the right files.',
    http: 409,
  },
  'HF-SYNC-002': {
    sentence: '"{value}" is not {expected}',
    hint: '`holdfast sync --help` explains the options.',
    exit: 64,
  },
  'HF-SYNC-003': {
    sentence: '{node} runs a version of Holdfast that does not know `sync`',
    hint: 'Upgrade it first.',
    http: 409,
  },
  'HF-SYNC-004': {
    sentence: '{node} has become the primary of {module}, and is therefore not changed',
    hint: 'Look at `holdfast status`, and repeat the command.',
    http: 409,
  },
  'HF-SYNC-005': {
    sentence: '{path} has changed since the servers were compared',
    hint: 'Repeat the command when nobody is editing it.',
    http: 409,
  },
  'HF-SYNC-006': {
    sentence: '{path} is not written, because {reason}',
    hint: 'Correct this on that server, or leave the path out with <ignore> in <inspect>.',
    http: 409,
  },
  'HF-SYNC-007': {
    sentence: '`{command}` has failed: {reason}',
    hint: 'Remove the cause on the server that is being changed, and repeat the command, which continues where it has stopped.',
    http: 409,
  },
  'HF-SYNC-008': {
    sentence: 'the {kind} {name} needs another number on {node}, but {reason}',
    hint: 'Remove that cause, and repeat the command.',
    http: 409,
  },
  'HF-SYNC-009': {
    sentence: '{node} lacks the {kind} {name}',
    hint: 'Repeat the command with --install, or install what is missing yourself.',
    http: 409,
  },
  'HF-SYNC-010': {
    sentence: '{path} has more than {max} files, which is too many to keep equal',
    hint: 'List smaller directories in <compare>, leave parts out with <ignore>, or replicate it.',
    http: 409,
  },
  'HF-SYNC-011': {
    sentence: '{module} is installed on {node}, but does not become ready there: {reason}',
    hint: '`holdfast why {module} -H {node}` shows the next step. The other servers are not affected.',
    http: 409,
  },
  'HF-SYNC-012': {
    sentence: 'the changes could not be rehearsed on {target}: {reason}',
    hint: 'Repeat the command later, or copy them without a rehearsal with --force.',
    http: 409,
  },
  'HF-SYNC-013': {
    sentence: '{path} cannot be kept equal, because {module} ignores {ignored}',
    hint: "Nothing was changed. Remove that <ignore> from the module's userconfig.xml, apply the file with `holdfast config {module} -f FILE -H '*'`, and repeat the command.",
    http: 409,
  },
  'HF-RISK-110': {
    sentence: 'changes are waiting for a rehearsal on {target}: {reason}',
    hint: 'They follow by themselves when it has passed. `holdfast sync {module}` waits for that.',
  },
  'HF-RISK-111': {
    sentence: 'changes have not reached {target}, because the rehearsal with them fails: {reason}',
    hint: 'If the edit needs a path that waits for approval, settle that risk first. Otherwise, correct the edit on {source}, where the next start may fail too. If it is right, `holdfast sync {module} --force` copies it without a rehearsal.',
    http: 409,
  },
  'HF-RISK-112': {
    sentence: '{path} was edited on both {source} and {target}, so no file is copied',
    hint: `Merge the edits on {source}. ${overwrite}`,
  },
  'HF-RISK-113': {
    sentence: '{path} has an edit on {target} that {source} lacks',
    hint: `If you need it, make it on {source} too. ${overwrite}`,
  },
  'HF-RISK-114': {
    sentence:
      '{path} is not copied to {target} unasked, because one of the two files contains {value}, which belongs to one server',
    hint: '`holdfast sync {module} --adapt {word}` copies it with the name and addresses of {target}, and --copy instead of --adapt copies it as it is. `holdfast protect {module} --ignore {word}` leaves it out.',
  },
  'HF-RISK-115': {
    sentence: '{path} is a directory on only one of {source} and {target}',
    hint: 'Move it out of the way on {target}, and run `holdfast sync {module}`.',
  },
  'HF-RISK-116': {
    sentence: 'changes cannot follow to {target} by themselves: {reason}',
    hint: '`holdfast sync {module}` brings them over, or tells what stands in the way.',
  },
  'HF-RISK-117': {
    sentence: '{path} is not copied to {target} unasked, because it was made for {value}',
    hint: '`holdfast sync {module} --copy {word}` copies it, and a certificate together with its key. `holdfast protect {module} --ignore {word}` leaves it out.',
  },
  'HF-RISK-118': {
    sentence: '{path} is not changed on {target}, because another module serves with it there',
    hint: 'If the change suits that module too, run `holdfast sync {module} --overwrite`.',
  },
  'HF-RISK-140': {
    sentence: '{path} differs on {target}, and no administrator has approved copying it yet',
    hint: `\`holdfast sync {module}\` copies it and lets its changes follow; --dry-run shows what that replaces. If each server has its own, run ${leaveOut}.`,
  },
  'HF-RISK-141': {
    sentence:
      "{path} differs on {target}, but is not copied, because it contains files that the application's users cannot read",
    hint: `If it belongs to another product, run ${leaveOut}. \`holdfast sync {module} --include {word}\` keeps all of it equal.`,
  },
  'HF-RISK-142': {
    sentence:
      "{path} differs on {target}, but is not copied, because it is one of that server's own access and network settings",
    hint: `If each server has its own, run ${leaveOut}. \`holdfast sync {module} --include {word}\` keeps it equal.`,
  },
  'HF-RISK-143': {
    sentence:
      '{value} is not copied, because only the link {path} leads there, which an unprivileged user controls',
    hint: `Remove the link, or run ${leaveOut}. If the application needs those files, \`holdfast sync {module} --include {value}\` keeps them equal.`,
  },
  'HF-RISK-144': {
    sentence:
      "{path} is not copied, because it is a hard link to another's file in the folder of an unprivileged user",
    hint: `Remove it, or run ${leaveOut}. If the application needs it, replace it with a copy.`,
  },
  'HF-RISK-150': {
    sentence:
      '{one} is an {value} server and {other} an {otherValue} server, and some applications misread data that was written on another architecture',
    hint: 'Use servers of one architecture, or accept this risk if the manual of the application says that its files are portable. Those of PostgreSQL are not.',
  },
  'HF-RISK-151': {
    sentence:
      'the program {path} is not changed on {target}, whose architecture differs from that of {source}',
    hint: 'Install the right build on each server, and leave it out with `holdfast protect {module} --ignore {word}`. If it is not run there, `holdfast sync {module} --copy {word}` copies it.',
  },
} as const;
