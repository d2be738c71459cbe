/** Reads the properties of systemd units. */
import { parseUnit, type Unit } from '../core/checks/unit-properties.ts';
import { answerOf, NoAnswer } from './answer.ts';

export type { Unit };

export interface UnitQuery {
  /** The properties that are needed besides `Id`. By default, all are read. */
  readonly properties?: readonly string[];
  /** The command `systemctl`, with arguments before those of the call. */
  readonly command?: readonly [string, ...string[]];
  readonly timeoutMs?: number;
}

async function show(names: readonly string[], query: UnitQuery): Promise<string[]> {
  const { properties, command: [program, ...before] = ['systemctl'], timeoutMs = 20_000 } = query;
  const only = properties === undefined ? [] : [`--property=${['Id', ...properties].join()}`];
  const args = [...before, 'show', ...only, '--', ...names];
  const env = { ...process.env, LC_ALL: 'C' };
  const text = (await answerOf(program, args, { env, timeout: timeoutMs })).trimEnd();
  // systemd answers in the order of the names, with an empty line between two units.
  const blocks = names.length === 1 ? [text] : text.split('\n\n');
  if (text !== '' && blocks.length === names.length) return blocks;
  throw new NoAnswer([program, ...args], 'it does not describe each unit');
}

/** Rejects with `NoAnswer`. A unit that does not exist has the `LoadState` "not-found". */
export async function readUnit(name: string, query: UnitQuery = {}): Promise<Unit> {
  const [lines = ''] = await show([name], query);
  return parseUnit(lines);
}

/** Does the same for several units. Named properties are read in a single call. */
export async function readUnits(names: readonly string[], query: UnitQuery = {}): Promise<Unit[]> {
  // The command line of a unit may contain an empty line.
  if (query.properties === undefined) return Promise.all(names.map((one) => readUnit(one, query)));
  return names.length === 0 ? [] : (await show(names, query)).map(parseUnit);
}

export async function readProperty(
  name: string,
  property: string,
  timeoutMs: number,
): Promise<string> {
  return (await readUnit(name, { properties: [property], timeoutMs })).field(property);
}

/** systemd links each run of a unit here, before it starts the first process. */
export const runsFolder = '/run/systemd/units';
