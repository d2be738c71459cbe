/**
 * The process in the sandbox of a rehearsal. It answers one line with another. Then it stays, so that the agent can see
 * that the copy has stood still until the end.
 */
import { createInterface } from 'node:readline';
import { type RehearsalOrder, rehearseInside } from './rehearsal-steps.ts';

for await (const line of createInterface(process.stdin)) {
  const result = await rehearseInside(JSON.parse(line) as RehearsalOrder);
  process.stdout.write(`${JSON.stringify(result)}\n`);
}
