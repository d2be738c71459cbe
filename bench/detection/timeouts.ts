/** The timeouts that are in force in a cluster whose heartbeats are as shipped. */
import { type MirrorProfile, mirrorProfiles, paceOfProfile } from '../../src/core/mirror/timing.ts';

/** The default values of the product. */
export const shipped = { heartbeatMs: 50, lostCount: 4 } as const;

export const profileTimeouts = (Object.keys(mirrorProfiles) as MirrorProfile[]).map((profile) => {
  const { heartbeatMs, lostCount } = shipped;
  const { suspectMs } = paceOfProfile(profile, heartbeatMs, heartbeatMs * lostCount);
  return { profile, name: `mirror, timing="${profile}"`, suspectMs };
});
