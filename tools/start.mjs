/** `npm start [-- arguments]`: builds what is missing and runs the demo. */
import { build } from './lib/build.mjs';
import { needPackages } from './lib/machine.mjs';
import { missingPrivileges } from './lib/privileges.mjs';
import { inForeground, runMain } from './lib/step.mjs';

await runMain(async () => {
  await build(['build']);
  // Without privileges, the demo is a simulation, which needs no further packages.
  if ((await missingPrivileges()).length === 0) needPackages(['lab', 'demo']);
  return inForeground(process.execPath, ['dist/src/demo.js', ...process.argv.slice(2)]);
});
