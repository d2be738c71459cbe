/**
 * The sentences with which an automatic mirror explains its decisions, each with a code and the
 * next step. The state machines report only codes and values. The sentences of older servers are compared
 * with these entries from top to bottom, so a specific entry must come before a general one.
 */
import { journalFolderHint, lostJournalHint } from './mirror.ts';

export const refusalErrors = {
  // What follows a failure, in all modes. These come first, because the output of a script may contain any words.
  'HF-MIRROR-180': {
    sentence: 'pausing before the next attempt: {reason}',
    hint: 'Remove the cause; `holdfast log -m {module}` shows what the application reported. The next attempt follows within 30 s, or at once after `holdfast start -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-181': {
    sentence:
      'waiting for an operator: the replication engine of {module} refused {verb}: {reason} (CONTENT)',
    hint: 'If the primary has the right data, run `holdfast second fullsync -m {module}` on this server. It makes these files equal to those of the primary, and moves the others to the quarantine.',
    http: 409,
  },
  'HF-MIRROR-182': {
    sentence: 'waiting for an operator: {reason}',
    hint: 'Correct this, then run `holdfast start -m {module}` on this server.',
    http: 409,
  },
  'HF-MIRROR-183': {
    sentence: 'the application has failed on this server: {reason}',
    hint: 'A takeover would probably fail too. Remove the cause, then try it with `holdfast swap -m {module}`, or end this warning with `holdfast start -m {module}` on this server.',
    http: 409,
  },
  'HF-MIRROR-184': {
    sentence: 'waiting until {node} can take over',
    hint: 'The application does not run here. It moves to {node} as soon as the copy there is up to date; `holdfast why -m {module} -H {node}` shows what else may prevent that.',
    http: 409,
  },
  'HF-MIRROR-105': {
    sentence: 'not taking over ({cause}) because this server is waiting for an operator: {reason}',
    hint: 'Correct this, then run `holdfast start -m {module}` on this server.',
    http: 409,
  },
  'HF-MIRROR-106': {
    sentence: 'not becoming primary without an order, because {reason}',
    hint: 'Bring the other server back, which has that data. `holdfast primforce {module}` on this server serves the clients without it.',
    http: 409,
  },
  // Why a secondary does not take over.
  'HF-MIRROR-101': {
    sentence: 'not taking over because failover is off',
    hint: '`holdfast failover on -m {module}` allows takeovers; `holdfast prim -m {module}` on this server makes it primary once.',
    http: 409,
  },
  'HF-MIRROR-102': {
    sentence:
      'not taking over ({cause}) because this copy is not up to date: waiting for {node}, which has the up-to-date data (epoch {epoch})',
    hint: 'Start {node}, the only server with all data. If it is lost for good, run `holdfast primforce -m {module}` here: it shows which data would be discarded, and asks for confirmation.',
    http: 409,
  },
  'HF-MIRROR-103': {
    sentence: 'not taking over ({cause}) because this copy is not up to date: it is {copy}',
    hint: 'Start the other server. If it is lost for good, run `holdfast primforce -m {module}` here: it shows which data would be discarded, and asks for confirmation.',
    http: 409,
  },
  'HF-MIRROR-104': {
    sentence: 'not taking over ({cause}) because {reason}',
    hint: 'Fix the reported problem; this server then takes over automatically.',
    http: 409,
  },
  // Why a waiting server does not become primary.
  'HF-MIRROR-107': {
    sentence: 'the arbiter does not answer, and {node} has not agreed to do without it',
    hint: 'Give the order on one server only. Both must have this version, and know the record of this mirror. If {node} was replaced, or the mirror was a manual one, use `holdfast primforce -m {module}` on the server with the newest data.',
    http: 409,
  },
  'HF-MIRROR-110': {
    sentence:
      'waiting: no server has been primary yet; run `prim` on the server that has the right data',
    hint: 'This is needed only at the very first start. Run `holdfast prim -m {module}` on the server with the data, or on either one if both directories are empty. If only one server has files in its directories, it becomes primary as soon as the module is started on both.',
    http: 409,
  },
  'HF-MIRROR-111': {
    sentence: "waiting: the arbiter's register is empty, but {node} knows epoch {epoch}",
    hint: 'Start {node}, which recreates the register as the primary. If it is lost for good, run `holdfast primforce -m {module}` here.',
    http: 409,
  },
  'HF-MIRROR-112': {
    sentence:
      "waiting for the arbiter: the arbiter's register is empty, but this server knows epoch {epoch}",
    hint: 'The arbiter has lost its data, or it is a different one; check `<arbiter>` in cluster.xml. A running primary recreates the register automatically. If there is none, run `holdfast primforce -m {module}` on the server with the newest data.',
    http: 409,
  },
  'HF-MIRROR-113': {
    sentence:
      "waiting for the arbiter: the arbiter's register is an abandoned one (number {own}, the newest is {newest})",
    hint: 'A former arbiter has come back. Remove it, and start the one that both servers used last. If you gave an order while the arbiter was away, run `holdfast prim -m {module}` again.',
    http: 409,
  },
  'HF-MIRROR-114': {
    sentence:
      "waiting for the arbiter: the arbiter's register is outdated: it has epoch {epoch}, but this server knows epoch {known}",
    hint: 'The arbiter was restored to an older state, or the mirror was a manual one in the meantime. A restored arbiter must come back empty; a running primary then recreates the register. If there is none, run `holdfast primforce -m {module}` on the server with the newest data.',
    http: 409,
  },
  'HF-MIRROR-115': {
    sentence:
      "waiting for the arbiter: the arbiter's register was changed by a third party in epoch {epoch}",
    hint: 'Only the two servers may write there. Check whether a second cluster uses the same arbiter. `holdfast primforce -m {module}` on the server with the newest data recreates the register.',
    http: 409,
  },
  'HF-MIRROR-116': {
    sentence: 'waiting for the arbiter: {reason}',
    hint: 'Restore the arbiter; Holdfast keeps asking it. Until then, `holdfast prim -m {module}` starts the service if both servers are running; first make sure that no clone of either is. If the arbiter is lost for good, name another <arbiter> in cluster.xml, or remove it and run the mirror manually.',
    http: 503,
  },
  'HF-MIRROR-117': {
    sentence: 'waiting for {node} to become primary',
    hint: 'This server was ordered to be secondary. Run `holdfast start -m {module}` on {node}, or here to let this server decide by itself.',
    http: 409,
  },
  'HF-MIRROR-118': {
    sentence:
      'waiting for {node}, which has the up-to-date data (epoch {epoch}); `primforce` would discard changes that only the other server has',
    hint: 'Start {node}; if it is running, `holdfast why -m {module}` there says what it needs. If it is lost for good, run `holdfast primforce -m {module}` here: it shows which data would be discarded, and asks for confirmation.',
    http: 409,
  },
  'HF-MIRROR-119': {
    sentence:
      'waiting for {node}, which has the up-to-date data (epoch {epoch}): this server {copy}',
    hint: 'Start {node}, which then brings this copy up to date; if it is running, `holdfast why -m {module}` there says what it needs. If it is lost for good, run `holdfast primforce -m {module}` here.',
    http: 409,
  },
  'HF-MIRROR-120': {
    sentence: 'waiting for {node}, which has the up-to-date data (epoch {epoch})',
    hint: 'Start {node}: it becomes primary, and this server follows it. If it is lost for good, run `holdfast primforce -m {module}` here: it shows which data would be discarded, and asks for confirmation.',
    http: 409,
  },
  'HF-MIRROR-121': {
    sentence:
      'waiting for `primforce`: only this server had the data of epoch {epoch}, and it {copy}',
    hint: 'This copy was the only current one when its disk failed, or when the module was uninstalled. Repair a failed disk and restore damaged files from a backup. Then run `holdfast primforce -m {module}` here.',
    http: 409,
  },
  'HF-MIRROR-175': {
    sentence: 'waiting for `primforce`: neither server has a copy of the data',
    hint: 'Restore the data from a backup on one server, then run `holdfast primforce -m {module}` there.',
    http: 409,
  },
  'HF-MIRROR-122': {
    sentence: 'not becoming primary: its copy is {copy}',
    hint: 'Start the other server. If this copy is the only one, run `holdfast primforce -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-123': {
    sentence: 'not becoming primary: {node} is {state}',
    hint: 'There already is a primary, and this server follows it. To move the application here, run `holdfast swap -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-124': {
    sentence: 'not becoming primary because {reason}',
    hint: 'Fix the reported problem; the start then continues automatically.',
    http: 409,
  },
  'HF-MIRROR-125': {
    sentence: 'Failover-off configured: waiting for `prim` or the primary',
    hint: '`holdfast prim -m {module}` on this server makes it primary; `holdfast failover on -m {module}` lets it decide by itself from now on.',
    http: 409,
  },
  'HF-MIRROR-126': {
    sentence: 'waiting for `start` after `swap nosync`',
    hint: '`swap nosync` moved the application away from this server. `holdfast start -m {module}` here makes it the secondary. If the application fails to start on the other server, it then comes back here.',
    http: 409,
  },
  'HF-MIRROR-127': {
    sentence: 'waiting until its state can be saved',
    hint: 'The disk with /var/lib/holdfast does not accept data that must be saved. Free up space or repair the disk; the module then continues automatically.',
    http: 409,
  },
  'HF-MIRROR-170': {
    sentence: 'waiting: another server with the name {node} is serving (epoch {epoch})',
    hint: 'One of the two is a copy of the other: a clone, or a snapshot that was restored beside it. Switch the copy off, or remove Holdfast from it. If this server is the right one, stop the module on the other and run `holdfast start -m {module}` here.',
    http: 409,
  },
  'HF-MIRROR-171': {
    sentence: 'waiting: {node} is serving (epoch {epoch}), but cannot be reached',
    hint: 'It has answered through the arbiter. Repair the networks between this server and {node}; this server then follows it automatically.',
    http: 409,
  },
  'HF-MIRROR-129': {
    sentence: 'waiting: {dir} is not the directory that this copy was in',
    hint: 'Mount its file system; the start then continues automatically. If the data was moved to another disk or restored, run `holdfast second fullsync -m {module}` here: it compares the data with the other server and fetches what differs. If no other server has the data, `holdfast primforce -m {module}` accepts the data that is there.',
    http: 409,
  },
  'HF-MIRROR-198': {
    sentence: 'waiting: two replicated directories share a file: {reason}',
    hint: 'Replace one of the two names with a copy, then run `holdfast prim -m {module}` on the server with the right data. `find DIR -type f -links +1` lists such files.',
    http: 409,
  },
  'HF-MIRROR-192': {
    sentence: 'waiting: the journal of this copy cannot be used: {reason}',
    hint: lostJournalHint,
    http: 409,
  },
  'HF-MIRROR-193': {
    sentence: 'waiting: the folder for the journal cannot be used: {reason}',
    hint: journalFolderHint,
    http: 409,
  },
  'HF-MIRROR-176': {
    sentence: 'waiting: the file system of {dir} does not support {reason}',
    hint: 'Put the directory on a suitable file system (see docs/operate/install.md#platforms); the start then continues automatically.',
    http: 409,
  },
  'HF-MIRROR-128': {
    sentence: 'waiting: {reason}',
    hint: 'Fix the reported problem; the start then continues automatically.',
    http: 409,
  },
  // Commands that are not carried out.
  'HF-MIRROR-130': {
    sentence: 'not carrying out {verb}: the copy of {node} is not up to date',
    hint: 'Wait until {node} is SECOND (Ready); on the primary, `holdfast status -m {module}` shows the progress.',
    http: 409,
  },
  'HF-MIRROR-131': {
    sentence: 'not carrying out {verb}: {node} cannot be reached',
    hint: 'Start the agent on {node}, or repair the network between the two servers; `holdfast status` shows the connection.',
    http: 409,
  },
  'HF-MIRROR-132': {
    sentence: 'not carrying out {verb}: {node} would not become primary: {reason}',
    hint: 'Fix that on {node} first; `holdfast why -m {module} -H {node}` shows more.',
    http: 409,
  },
  'HF-MIRROR-137': {
    sentence: 'not carrying out {verb}: the arbiter cannot be used: {reason}',
    hint: 'Without the arbiter, no server could take over, so restore it first. If only this server cannot reach it, `holdfast stop -m {module}` here lets the other one take over.',
    http: 409,
  },
  'HF-MIRROR-133': {
    sentence: 'not carrying out {verb}: this server is not serving as primary',
    hint: '`holdfast status -m {module}` shows its state. Wait until it is PRIM (Ready).',
    http: 409,
  },
  'HF-MIRROR-134': {
    sentence: 'not carrying out {verb}: its application is not running',
    hint: '`holdfast start -m {module}` starts it.',
    http: 409,
  },
  'HF-MIRROR-136': {
    sentence: 'not carrying out prim: it is SECOND ({readiness})',
    hint: 'The other server is primary. `holdfast swap -m {module}` moves the application here.',
    http: 409,
  },
  'HF-MIRROR-135': {
    sentence: 'not carrying out {verb}: {reason}',
    hint: '`holdfast status -m {module}` shows its state. A swap needs a secondary: if the other server is STOP or WAIT, run `holdfast start -m {module}` there. Only `prim`, `primforce` and `second` require a stop here first, and that ends the service if this server is ALONE.',
    http: 409,
  },
  // Conditions of a running mirror, which may last for a moment or longer.
  'HF-MIRROR-140': {
    sentence: 'synchronous writes are waiting for {node}',
    hint: 'This usually lasts only a moment: the primary continues alone as soon as the arbiter has agreed. If it lasts longer, the arbiter does not answer.',
    http: 409,
  },
  'HF-MIRROR-141': {
    sentence: 'the virtual IP is silent: its lease expired',
    hint: 'No heartbeats arrived from the other server, and the arbiter did not answer in time. Restore one of the two.',
    http: 409,
  },
  'HF-MIRROR-142': {
    sentence: 'waiting until the lease of {node} has surely expired',
    hint: 'You need not do anything. `holdfast timing -m {module}` shows how long this takes (grace).',
    http: 409,
  },
  'HF-MIRROR-143': {
    sentence: 'waiting for the application to answer',
    hint: 'The virtual IP opens when the health gate succeeds; `holdfast log -m {module}` shows what the application reported. If this takes longer than start_timeout of <ready>, its action follows.',
    http: 409,
  },
  'HF-MIRROR-144': {
    sentence: 'this copy has failed: stop the module, then repair the disk',
    hint: 'If the disk is full, free up space; the copy then continues automatically. Otherwise run `holdfast stop -m {module}` and, when the disk is repaired, `holdfast second fullsync -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-145': {
    sentence: 'this copy is not yet up to date with {node}',
    hint: 'Wait; `holdfast status -m {module} -H {node}` shows the progress, and only the arbiter can confirm its end. If the resynchronisation does not begin, `holdfast why -m {module} -H {node}` shows what an operator must decide.',
    http: 409,
  },
  'HF-MIRROR-146': {
    sentence: 'failover is off: this server will not take over from {node}',
    hint: '`holdfast failover on -m {module}` allows it to take over.',
    http: 409,
  },
  'HF-MIRROR-189': {
    sentence: 'the disk of this server is full, and the other server has room',
    hint: 'Free up space in the file system of the replicated directories. Until then, the other server is preferred, unless failover is off or the module is in maintenance.',
    http: 409,
  },
  'HF-MIRROR-190': {
    sentence: 'this server is cut off from clients: it has {reason}',
    hint: 'Check the cable, the network card and the switch, or the BGP session. The other server takes over by itself if it has more links, is up to date and reaches the arbiter, unless failover is off or the module is in maintenance.',
    http: 409,
  },
  'HF-MIRROR-191': {
    sentence: 'this server keeps its copy up to date, but would not take over at present: {reason}',
    hint: 'If it waits for a mirror that runs on the other server, you need not do anything: it follows that mirror. Otherwise, fix the reported problem.',
    http: 409,
  },
  'HF-MIRROR-147': {
    sentence: 'asking {node} for permission to leave',
    hint: 'You need not do anything. If no answer comes, this server leaves after a moment.',
    http: 409,
  },
  'HF-MIRROR-148': {
    sentence: 'asking {node} which server goes first',
    hint: 'You need not do anything. If no answer comes, this server goes first after a moment.',
    http: 409,
  },
  'HF-MIRROR-172': {
    sentence: 'asking through the arbiter whether {node} is serving',
    hint: 'You need not do anything. After a start, this server becomes primary if no answer comes for a moment.',
    http: 409,
  },
  'HF-MIRROR-173': {
    sentence: 'another server has the name {node}, and has been told to wait',
    hint: 'A copy of this server is running (a clone, or a snapshot that was restored beside it) and reaches the arbiter. Switch it off, or remove Holdfast from it.',
    http: 409,
  },
  'HF-MIRROR-152': {
    sentence: '{reason}; {node} is silent: either it is serving alone, or no server is',
    hint: 'Check {node}, and restore it or the arbiter; service then resumes automatically. If both are lost, and {node} is certainly off, configure another arbiter and run `holdfast primforce -m {module}` here.',
    http: 503,
  },
  'HF-MIRROR-149': {
    sentence: '{reason}; service continues, but would not survive a failure',
    hint: 'Restore the arbiter before anything else fails. Until then, no server can take over or continue alone.',
    http: 503,
  },
  'HF-MIRROR-150': {
    sentence: 'the arbiter does not answer: {reason}',
    hint: 'Restore it; Holdfast keeps asking it.',
    http: 503,
  },
  'HF-MIRROR-151': {
    sentence: "the arbiter's register {reason}",
    hint: 'The register was lost, restored to an older state, or changed by a third party. A running primary recreates it automatically. If there is none, run `holdfast primforce -m {module}` on the server with the newest data.',
    http: 409,
  },
  // Why a server stopped serving, or could not start to.
  'HF-MIRROR-160': {
    sentence: '{cause}, and the arbiter does not answer: the lease expired',
    hint: 'It was impossible to tell which server may serve, so neither does. Restore the arbiter or the other server; service then resumes automatically.',
    http: 503,
  },
  'HF-MIRROR-174': {
    sentence: 'another server with the name {node} holds epoch {epoch}',
    hint: 'A copy of this server (a clone, or a snapshot that was restored beside it) became primary while this one was paused or could not reach the arbiter. Decide which of the two has the right data, switch the other one off, and run `holdfast start -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-161': {
    sentence: '{node} holds epoch {epoch}',
    hint: 'The other server is primary according to a newer record, and this server follows it.',
    http: 409,
  },
  'HF-MIRROR-162': {
    sentence: 'the application does not answer: {reason}',
    hint: '`holdfast log -m {module}` shows what the application reported. The `action` of <ready> decides what follows.',
    http: 409,
  },
  'HF-MIRROR-163': {
    sentence: 'its copy has failed: a file or the journal could not be written',
    hint: 'If the disk is full, free up space; the copy then continues automatically. Otherwise run `holdfast stop -m {module}` and, when the disk is repaired, `holdfast second fullsync -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-164': {
    sentence: 'its state cannot be saved: {reason}',
    hint: 'Free up space on the disk with /var/lib/holdfast, or repair it; the module then continues automatically.',
    http: 409,
  },
  'HF-MIRROR-165': {
    sentence: 'the replication engine has ended: {reason}',
    hint: 'It is restarted automatically; /var/log/holdfast/replica-{module}.log shows what happened.',
    http: 409,
  },
  'HF-MIRROR-166': {
    sentence: 'Action stop called by maxloop: {count} automatic actions within {seconds} s',
    hint: 'The module was restarted too often; `holdfast events -m {module}` shows why. Fix the cause, then run `holdfast start -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-167': {
    sentence: 'Action {action} called by {by}',
    hint: '`holdfast events -m {module}` shows what happened before.',
    http: 409,
  },
  'HF-MIRROR-168': {
    sentence: '{script} failed: {reason}',
    hint: '`holdfast log -m {module}` shows what the script wrote.',
    http: 409,
  },
  'HF-MIRROR-169': {
    sentence: 'its disk has not completed any request for {seconds} s',
    hint: 'The other server takes over if its copy is up to date. Check the disk and its controller, network or host; the kernel log of that server shows more.',
    http: 409,
  },
} as const;
