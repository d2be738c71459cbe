/** `npm start [-- arguments]`: builds what is missing and runs the demo. */
import { build } from './lib/build.mjs';
import { needPackages } from './lib/machine.mjs';
import { inForeground, runMain } from './lib/step.mjs';

/** It exists only after the build. */
const probe = new URL('../dist/src/lab/privileges.js', import.meta.url);

await runMain(async () => {
  await build(['build']);
  const { missingPrivileges } = await import(probe.href);
  // Without privileges, the demo is a simulation, which needs no further packages.
  if (missingPrivileges().length === 0) needPackages(['lab', 'demo']);
  return inForeground(process.execPath, ['dist/src/demo.js', ...process.argv.slice(2)]);
});
