/**
 * `npm start`: runs servers with real applications in namespaces of this machine. First, it runs a web farm of
 * three servers with 1,000 clients: one server joins, one leaves, and one loses its power. Then it runs
 * PostgreSQL on a mirror of two servers, whose primary loses its power while a client commits. The last lines of
 * each part show what the clients observed. With `--once`, the demo ends by itself, with exit code 1 if a
 * promise was broken. Without the privileges for a lab, it plays the same story in the simulator.
 */
import { clientCount, farmLines, showFarm } from './farm.ts';
import { mirrorHosts, mirrorLines, showMirror } from './mirror.ts';
import { say } from './report.ts';
import { showSimulation } from './simulated.ts';
import { HoldfastError } from '../errors.ts';
import { Lab } from '../lab/lab.ts';
import { missingPrivileges } from '../lab/privileges.ts';

const labs: Lab[] = [];

async function main(): Promise<void> {
  const missing = missingPrivileges();
  if (missing.length > 0) {
    const names = new Intl.ListFormat('en-GB').format(missing);
    say(`The real demo needs ${names}, which this process cannot use.`);
    say('To see it, run `npm start` as root on a Linux machine or in a privileged container.');
    say('What follows is a simulation of the same story.\n');
    process.exitCode = showSimulation() ? 0 : 1;
    return;
  }
  const once = process.argv.includes('--once');
  const end = (): void => {
    void down().finally(() => process.exit(130));
  };
  process.once('SIGINT', end);
  process.once('SIGTERM', end);
  try {
    const name = `demo${process.pid}`;
    // Ports with XDP drop bursts of frames, which would count against the farm.
    const farm = await Lab.up({ hosts: 3, clientAddresses: clientCount, name, xdpPass: false });
    labs.push(farm);
    const isFarmGood = await showFarm(farm);
    if (once) await down();
    const mirror = await Lab.up({ hosts: mirrorHosts, lans: 2, name: `${name}db` });
    labs.push(mirror);
    const isMirrorGood = await showMirror(mirror);
    if (!once) {
      const lines = [...farmLines(farm), '', ...mirrorLines(mirror)];
      say('\nBoth stay up; Ctrl-C ends them. To try, from another terminal:');
      say(lines.join('\n'));
      await new Promise(() => {});
    }
    process.exitCode = isFarmGood && isMirrorGood ? 0 : 1;
  } finally {
    await down();
  }
}

async function down(): Promise<void> {
  for (const lab of labs.splice(0)) await lab.down();
}

main().catch((error: unknown) => {
  const text =
    error instanceof HoldfastError
      ? `${error.line()}\nhint: ${error.hint}`
      : error instanceof Error
        ? (error.stack ?? error.message)
        : String(error);
  process.stderr.write(`${text}\n`);
  process.exitCode = 1;
});
