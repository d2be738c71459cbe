/**
 * How two programs choose the version of a protocol (docs/internals/formats.md).
 * native/common/versions.h is the same in C++.
 */
import { HoldfastError } from '../errors.ts';

/** The versions of a protocol that a program speaks, without a gap. */
export type Versions = readonly [lowest: number, highest: number];

/** What a program speaks that does not name any versions, such as commit 7f0991c. */
export const firstOnly: Versions = [1, 1];

/** Returns the highest version that both speak, or null if there is none. */
export function agree(ours: Versions, theirs: Versions): number | null {
  const version = Math.min(ours[1], theirs[1]);
  return version >= Math.max(ours[0], theirs[0]) ? version : null;
}

/** Describes that `other` has no version of a protocol in common with this agent. */
export function tooFarApart(
  other: string,
  protocol: string,
  ours: Versions,
  theirs: Versions,
): HoldfastError {
  const age = theirs[1] < ours[0] ? 'old' : 'new';
  const values = { other, age, protocol, theirs: textOf(theirs), ours: textOf(ours) };
  return new HoldfastError('HF-AGENT-103', values);
}

function textOf([lowest, highest]: Versions): string {
  return lowest === highest ? `version ${lowest}` : `versions ${lowest} to ${highest}`;
}
