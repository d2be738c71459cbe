/** The modules that are installed on this server, by name. */
import { HoldfastError } from '../../errors.ts';
import type { Entry } from './active-config.ts';
import type { Hosted } from '../hosted-module.ts';
import { OperationTable } from '../operation-table.ts';

export class ModuleTable extends Map<string, Entry> {
  /** What is under way for them. */
  readonly operations: OperationTable;
  readonly #node: string;

  constructor(node: string) {
    super();
    this.#node = node;
    this.operations = new OperationTable(node);
  }

  /** Throws HF-AGENT-003 if the module is not installed. */
  entry(module: string): Entry {
    const entry = this.get(module);
    if (entry !== undefined) return entry;
    throw new HoldfastError('HF-AGENT-003', { module, node: this.#node });
  }

  /** Also throws HF-AGENT-004 if the module has no valid configuration. */
  hosted(module: string): Hosted {
    const { hosted } = this.entry(module);
    if (hosted !== null) return hosted;
    throw new HoldfastError('HF-AGENT-004', { module });
  }

  /** Yields the modules that have a valid configuration. */
  *allHosted(): IterableIterator<readonly [string, Hosted]> {
    for (const [name, { hosted }] of this) if (hosted !== null) yield [name, hosted];
  }
}
