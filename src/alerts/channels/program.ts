/** The channel `<exec>`. It runs in the agent, so this file loads no package. */
import type { ExecChannel } from '../../config/alerts-model.ts';
import type { Deliver } from '../message.ts';
import { type Limits, oneByOne } from './attempt.ts';
import { fieldsOf } from './fields.ts';
import { type Account, run } from './run.ts';

const programLimitMs = 30_000;

/** Returns a channel that runs the program once for each message, as `account`, or as this process if that is null. */
export function openProgram(
  { name, path }: ExecChannel,
  account: Account | null,
  { limitMs = programLimitMs }: Limits = {},
): Deliver {
  return oneByOne(async (message) => {
    const fields = [...fieldsOf(message), ['CHANNEL', name] as const];
    const env = Object.fromEntries(fields.map(([key, value]) => [`HOLDFAST_ALERT_${key}`, value]));
    const said = await run({ path, args: [], env, input: null, account, limitMs });
    return said === '' ? 'exit status 0' : `exit status 0: ${said}`;
  });
}
