/** `npm start [-- arguments]`: builds what the demo needs, and runs it. */
import { buildDemo } from './lib/build.mjs';
import { needPackages } from './lib/machine.mjs';
import { missingPrivileges } from './lib/privileges.mjs';
import { inForeground, runMain, say } from './lib/step.mjs';

const usage =
  '`npm start` plays the demo and leaves its labs up; `npm start -- --once` ends by itself.';

await runMain(async () => {
  const others = process.argv.slice(2).filter((word) => word !== '--once');
  if (others.includes('--help') || others.includes('-h')) return say(usage);
  if (others.length > 0) say(`warning: ${others.join(' ')} has no effect. ${usage}`);
  await buildDemo();
  // Without privileges, the demo is a simulation, which needs no further packages.
  if ((await missingPrivileges()).length === 0) needPackages(['lab', 'demo']);
  return inForeground(process.execPath, ['dist/src/demo/main.js', ...process.argv.slice(2)]);
});
