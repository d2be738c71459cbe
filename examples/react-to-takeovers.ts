/**
 * Reacts whenever this server takes over an automatic mirror. Run it as root on both servers:
 *
 *   node react-to-takeovers.js MODULE
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connectAgent, type EventRecord, eventOf, HoldfastError } from 'holdfast';

const [module] = process.argv.slice(2);
if (!module) throw new Error('usage: react-to-takeovers MODULE');

/** This is the place to warm a cache, or to tell your own monitoring. */
function react(record: EventRecord): void {
  const change = eventOf(record);
  if (change?.event !== 'phase') return;
  if (change.after) console.log(`${record.node} takes over from ${change.after}`);
  if (change.to === 'prim') console.log(`${record.node} now serves ${record.module}`);
}

const agent = connectAgent();
const [newest] = await agent.events({ limit: 1 });
let after = newest?.seq ?? 0;

const { state, readiness } = await agent.module(module);
console.log(`${module} is ${state} and ${readiness}`);

// The stream ends when the agent restarts, as in an update. `after` resumes it where it ended.
for (;;) {
  try {
    for await (const record of agent.followEvents({ module, after })) {
      after = record.seq;
      react(record);
    }
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    console.error(error.line());
  }
  await sleep(1000);
}
