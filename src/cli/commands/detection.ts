/** detection: shows how reliable the heartbeats were, what each timeout costs, and which one to set. */
import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import type { Command } from 'commander';
import { withLostCount } from '../../config/retime.ts';
import { parseDuration } from '../../config/values.ts';
import { HoldfastError } from '../../errors.ts';
import type { DetectionStatus } from '../../contract/agent.ts';
import { adviceOf, since } from '../../agent/heartbeats/timeout-advice.ts';
import { after } from '../../system/timers.ts';
import { adviceText, lossesText } from '../advice-text.ts';
import { cannotWrite } from '../files.ts';
import {
  act,
  type CommonOptions,
  fromNodes,
  printJson,
  type Run,
  tellFailure,
  wholeNumber,
  withNodes,
} from '../run.ts';

interface Options extends CommonOptions {
  readonly for?: string;
  readonly load?: string;
  readonly yearly: string;
  readonly write?: string;
}

const busyMax = 1024;

/** Adds `detection`. */
export function detectionCommand(program: Command, run: Run): void {
  const command = withNodes(
    program
      .command('detection')
      .description(
        'show how often each timeout would suspect a living server, measured by the heartbeats of this cluster, and which timeout to set',
      ),
  )
    .option(
      '--for <duration>',
      'measure for this long from now on, instead of using earlier measurements',
    )
    .option(
      '--load <processes>',
      'with --for: run this many busy processes on this server meanwhile',
    )
    .option('--yearly <number>', 'the acceptable number of false suspicions in a year', '1')
    .option(
      '--write <file>',
      'write a cluster.xml with the proposed timeout, for `holdfast cluster config`',
    );
  act(run, command, async (options: Options) => {
    const yearly = wholeNumber('detection', options.yearly, 1, 1_000_000);
    const nodes = { ...options, host: options.host ?? '*' };
    const before = options.for === undefined ? [] : await look(run, nodes);
    if (options.for !== undefined) {
      const busy = wholeNumber('detection', options.load ?? '0', 0, busyMax);
      await underLoad(
        busy,
        () => new Promise<void>((end) => void after(durationOf(options.for ?? ''), end)),
      );
    }
    const seen = since(await look(run, nodes), before);
    const advice = adviceOf(seen, yearly);
    const xml = await run.io.connect().clusterXml();
    const proposal = advice.proposed === null ? null : withLostCount(xml, advice.proposed);
    const { parseClusterConfig } = await import('../../config/cluster.ts');
    // Never proposes a configuration that `cluster config` would refuse.
    const wrong = proposal === null ? undefined : parseClusterConfig(proposal).errors[0];
    if (wrong !== undefined) throw wrong;
    const isChange = proposal !== null && advice.proposed !== advice.lostCount;
    const { losses } = isChange ? await run.io.connect().checkClusterXml(proposal) : { losses: [] };
    if (options.write !== undefined && proposal !== null) {
      await writeFile(options.write, proposal).catch(cannotWrite(options.write));
    }
    if (options.json === true) printJson(run.io, { ...advice, losses, nodes: seen });
    else run.io.out(adviceText(advice, seen, options.write) + lossesText(losses, advice.profile));
  });
}

/** Reports each node that does not answer, and returns the results of the others. */
async function look(run: Run, options: Options): Promise<readonly DetectionStatus[]> {
  const answers = await fromNodes(run, options, (client) => client.detection());
  return answers.flatMap(({ result, failure }) => {
    if (failure !== null) tellFailure(run, options, failure.cause);
    return result === undefined ? [] : [result];
  });
}

function durationOf(text: string): number {
  const parsed = parseDuration(text, 's');
  if (parsed.ok && parsed.ms > 0) return parsed.ms;
  const expected = 'a duration such as 90s, 10m or 2h';
  throw new HoldfastError('HF-CLI-005', { value: text, expected, command: 'detection' });
}

/**
 * Runs `work` while `processes` busy loops load the machine. They end with `work`, or with this
 * process.
 */
async function underLoad(processes: number, work: () => Promise<unknown>): Promise<void> {
  // Each loop checks from time to time whether this process is still its parent.
  const loop = `const parent = process.ppid; while (process.ppid === parent) for (let i = 0; i < 1e8; i++);`;
  const busy = Array.from({ length: processes }, () =>
    spawn(process.execPath, ['-e', loop], { stdio: 'ignore' }),
  );
  try {
    await work();
  } finally {
    for (const child of busy) child.kill('SIGKILL');
  }
}
