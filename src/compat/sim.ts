/** Former calls of the simulators. */
import * as app from '../sim/mirror-application.ts';

type Script = Parameters<app.SimApp['script']>;
type Done = (ok: boolean) => void;

/** @deprecated Use sim/mirror-application. Here, `done` is only told whether the script has succeeded. */
export class SimApp extends app.SimApp {
  override script(script: Script[0], done: Script[1] | Done): void {
    super.script(script, ({ ok }) => (done as Done)(ok));
  }
}
