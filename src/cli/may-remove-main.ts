/** The program that the Debian package runs before it is removed. It fails, with the way out, if that must not happen. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connectAgent } from '../client/client.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import type { NodeStatus } from '../contract/agent.ts';
import { paths } from '../system/paths.ts';
import { errorLines, recordsOf } from './exit.ts';
import { hasOnlyCopy } from './may-remove.ts';

/** An agent that is just being replaced answers within this time. */
const answerMs = 15_000;

async function status(): Promise<NodeStatus> {
  const end = performance.now() + answerMs;
  for (;;) {
    try {
      return await connectAgent({ socketPath: paths().agentSocket }).status();
    } catch (error) {
      const reason = messageOf(error);
      if (performance.now() > end) throw new HoldfastError('HF-PACKAGE-002', { reason });
      await sleep(200);
    }
  }
}

function refuse(error: unknown): void {
  process.stderr.write(recordsOf(error).map(errorLines).join(''));
  process.exitCode = 1;
}

try {
  const { node, modules } = await status();
  for (const { name } of modules.filter((module) => hasOnlyCopy(node, module))) {
    refuse(new HoldfastError('HF-PACKAGE-001', { module: name }));
  }
} catch (error) {
  refuse(error);
}
