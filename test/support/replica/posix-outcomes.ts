/** Compares what `replica_tool posix` prints for a plain and for a replicated directory. */
import assert from 'node:assert/strict';

/**
 * The results that differ on a replicated directory: the name, the result on a plain directory, and
 * the one through the mount.
 */
const deviations: readonly (readonly [name: string, bare: string, mounted: string])[] = [
  // Reads that are served from the page cache do not reach the underlying file system.
  ['times.first read after a change', 'a', '-'],
  ['times.read a day later', 'a', '-'],
  // The kernel does not pass these operations to a FUSE server.
  ['allocate.collapse', 'ok', 'EOPNOTSUPP'],
  ['allocate.insert', 'ok', 'EOPNOTSUPP'],
  ['renameat2.WHITEOUT', 'ok', 'EINVAL'],
];

/** The minimum number of results, so that a table that has lost entries does not pass. */
const least = 900;

function parse(out: string): Map<string, string> {
  const outcomes = new Map<string, string>();
  for (const line of out.split('\n')) {
    const at = line.indexOf('=');
    if (at > 0) outcomes.set(line.slice(0, at), line.slice(at + 1));
  }
  return outcomes;
}

/** Fails unless the outcomes differ by the known deviations only. Returns their number. */
export function assertSameOutcomes(bare: string, replicated: string): number {
  const wanted = parse(bare);
  assert.ok(wanted.size >= least, `only ${wanted.size} outcomes`);
  for (const [name, onBare, mounted] of deviations) {
    assert.equal(wanted.get(name), onBare, `${name} on the bare file system`);
    wanted.set(name, mounted);
  }
  const outcomes = parse(replicated);
  const differences = [...wanted].flatMap(([name, outcome]) =>
    outcomes.get(name) === outcome ? [] : [`${name}: ${outcomes.get(name)}, not ${outcome}`],
  );
  assert.deepEqual(differences, []);
  return wanted.size;
}
