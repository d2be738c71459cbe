/**
 * The guards of a manual mirror. The machine takes them as an argument so that the simulator can
 * remove one at a time, and must then find the damage.
 */

export const manualRules = {
  /** A server does not take a role that another server reports as its own. */
  roleMustBeFree: true,
  /** A primary starts its application only when the peer has connected, or it continues alone. */
  startNeedsPeer: true,
  /** A primary continues alone only on an operator's order. */
  aloneNeedsOrder: true,
  /** A primary does not continue alone if another server reports that it is primary. */
  aloneNeedsNoRival: true,
  /** An order to continue alone lapses if the module begins to stop before it is carried out. */
  aloneEndsWithStop: true,
  /** A distant copy becomes primary only by force. */
  distantNeedsForce: true,
  /** `force`, `fullsync` and `discard` apply only to the start for which they were ordered. */
  wayIsUsedOnce: true,
  /** A new epoch is above every epoch that this server knows. */
  epochAboveOwn: true,
  /** A new epoch is above every epoch that the other servers have reported. */
  epochAboveHeard: true,
  /** The epoch in which a primary continues alone is durable before the engine learns of it. */
  epochIsDurableFirst: true,
  /** The directories are closed only after the forced run of the stop script. */
  stopBeforeClose: true,
  /** The application is stopped when the engine is gone. */
  goneEndsService: true,
  /** The next agent waits for a script that its predecessor left running. */
  formerScriptEndsFirst: true,
  /** The next agent ends an engine that its predecessor was opening, even if it cannot open it. */
  formerEngineIsClosed: true,
  /** An order to stop is saved at once, so that the next agent continues with it. */
  goalIsSaved: true,
  /** The next agent tells the scripts the action of the order that it continues. */
  actionFollowsGoal: true,
  /** `restart` does not replace an order to stop. */
  restartYieldsToStop: true,
  /** A module whose start has failed does not count as having its role while it is cleaned up. */
  failedStartHasNoRole: true,
  /** An order to continue alone fails if the application does not start. */
  failedStartIsReported: true,
  /** `restart` fails if the application does not start again. */
  failedRestartIsReported: true,
  /** No failure that a monitor finds ends the role of a server. */
  failureKeepsRole: true,
  /** Nor does a start script that fails in an automatic restart. */
  failedRecoveryKeepsRole: true,
  /** The action of a monitor does not replace an order to stop. */
  monitorYieldsToStop: true,
  /** An application is not stopped for failing while its writes wait for the secondary. */
  waitingWritesExcuse: true,
  /** An application that keeps failing is started at growing intervals. */
  restartsBackOff: true,
};

export type ManualRules = Readonly<typeof manualRules>;
