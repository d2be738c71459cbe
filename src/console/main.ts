/**
 * The console's process. The agent starts it without root and without keys, and it ends with the agent, because then
 * its standard input closes.
 */
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { manualFolder } from '../system/manual.ts';
import { allowDistantHosts } from '../system/outbound.ts';
import { paths } from '../system/paths.ts';
import { packageRoot } from '../system/version.ts';
import { AgentLink } from './agent-link.ts';
import { Pages } from './pages.ts';
import { ConsoleServer } from './server.ts';

function fail(cause: unknown): void {
  const text = cause instanceof HoldfastError ? cause.line() : String((cause as Error).stack);
  process.stderr.write(`${text}\n`);
  process.exit(1);
}

allowDistantHosts();
const pages = new Pages(join(packageRoot, 'dist/page'), manualFolder);
let server: ConsoleServer | null = null;
let updated = Promise.resolve();
const link = new AgentLink(paths().consoleSocket, () => {
  // A certificate that cannot be used must end the process, so that the agent reports it.
  updated = updated.then(() => (server ??= new ConsoleServer(link, pages)).update()).catch(fail);
});

process.stdin.on('end', () => process.exit(0)).on('error', () => process.exit(0));
process.stdin.resume();
await link.follow(new AbortController().signal);
