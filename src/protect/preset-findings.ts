/** Judges what the presets have found on the servers. */
import { unmetNeeds } from '../core/protection/needs.ts';
import { HoldfastError } from '../errors.ts';
import type { Finding } from '../module/prerequisites.ts';
import { unique } from './commands.ts';

/** A server of a version before 0.3.0 sends no `findings`. */
interface Answer {
  readonly node: string;
  readonly findings?: readonly Finding[];
}

export const remedyFor = (command: string): string =>
  command === '' ? 'Correct this, and repeat the command.' : `Run \`${command}\` there.`;

/** Returns what forbids protecting the application on the server that has found this. */
export const problemsIn = ({ found, risks = [] }: Finding) =>
  found
    .filter(({ state, text }) => state === 'missing' && !risks.includes(text))
    .map(({ text, command }) => ({ problem: text, remedy: remedyFor(command) }));

/** Compares the servers. The first one has the data. */
export function compareFindings(answers: readonly Answer[]) {
  const servers = answers.flatMap(({ node, findings }) =>
    // The answer of a server that has a problem may be incomplete.
    findings === undefined || findings.flatMap(problemsIn).length > 0
      ? []
      : {
          node,
          stocks: findings.flatMap(({ stocks = [] }) => stocks),
          shared: findings.flatMap(({ shared }) => shared),
          remarks: findings.flatMap(({ found, unsynced = [] }) => [
            ...found.filter(({ state }) => state !== 'met').map(({ text }) => text),
            ...unsynced,
          ]),
        },
  );
  const obstacles: HoldfastError[] = unmetNeeds(servers).map(
    (one) => new HoldfastError('HF-PROTECT-042', one),
  );
  const notes = unique(servers.flatMap(({ remarks }) => remarks));
  const [first, ...others] = servers;
  for (const { node, shared } of others) {
    for (const { name, value, state } of shared) {
      const own = first?.shared.find((one) => one.name === name)?.value ?? value;
      if (own === value) continue;
      const problem = `${name} is ${value} there, but ${own} on ${first?.node}.`;
      const remedy = 'Make the servers equal, and repeat the command.';
      if (state !== 'missing') notes.push(`${node} differs, which is a risk: ${problem}`);
      else obstacles.push(new HoldfastError('HF-PROTECT-010', { node, problem, remedy }));
    }
  }
  return { obstacles, notes };
}
