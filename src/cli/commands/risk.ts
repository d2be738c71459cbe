/** risk: shows why a module is not protected, and accepts such a risk. */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import type { RiskList } from '../../contract/protection.ts';
import { acceptancesText, risksText } from '../protection-text.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  oneAgent,
  printJson,
  type Run,
  withModuleOnOneNode,
} from '../run.ts';

interface RiskOptions extends CommonOptions {
  readonly reason?: string;
}

const isCode = (word = ''): boolean => /^HF-[A-Z]+-\d{3}/i.test(word);

/** Adds `risk list`, `risk accept` and `risk revoke`. */
export function riskCommands(program: Command, run: Run): void {
  const risk = program
    .command('risk')
    .description('see why a module would not survive a failure, and accept such a risk');
  const list = risk
    .command('list')
    .description(
      'inspect a module on all of its servers now, and show its risks with their remedies',
    );
  act(run, withModuleOnOneNode(list), (options: RiskOptions, module) =>
    show(run, 'risk list', options, module, async (client, at) => {
      await client.ask({ method: 'POST', path: `${at}/inspect`, json: {}, timeoutMs: 180_000 });
      return client.ask({ method: 'GET', path: `${at}/risks` });
    }),
  );
  for (const [verb, description] of [
    ['accept', 'accept a risk for the whole cluster: it is still shown, but raises no alert'],
    ['revoke', 'take back the acceptance of a risk'],
  ] as const) {
    const command = risk
      .command(verb)
      .description(description)
      .argument('<risk>', 'its id as `risk list` shows it, or a code for all risks that have it')
      .option('--reason <text>', 'why, for `risk list` and the journal');
    act(run, withModuleOnOneNode(command), (options: RiskOptions, first, second) => {
      // Most commands take the module first, so people do that here, too.
      const [id, module] = isCode(second) && !isCode(first) ? [second, first] : [first, second];
      const json = { risk: id, accepted: verb === 'accept', reason: options.reason };
      return show(run, `risk ${verb}`, options, module, (client, at) =>
        client.ask({ method: 'POST', path: `${at}/risks`, json }),
      );
    });
  }
}

async function show(
  run: Run,
  command: string,
  options: RiskOptions,
  argument: string | undefined,
  call: (client: AgentClient, path: string) => Promise<RiskList>,
): Promise<void> {
  const { io } = run;
  const client = oneAgent(run, options, command);
  const module = await chosenModule(client, command, options.module ?? argument);
  const list = await call(client, `/modules/${encodeURIComponent(module)}`);
  if (options.json === true) printJson(io, list);
  else io.out(risksText(module, list, io.color) + acceptancesText(list, io.nowMs()));
}
