/** What the API itself keeps for its callers, beside the agent: summaries, and orders that go on without their caller. */
import type { Agent } from '../contract/agent.ts';
import { OperationTable } from '../agent/operation-table.ts';
import { Operations } from './operations.ts';
import { ClusterOverview } from './overview/overview.ts';
import { OwnSummary } from './overview/own-summary.ts';
import type { NodeKeys } from '../cluster/certificates/pki.ts';
import { Turns } from '../system/keyed-queue.ts';

export interface Views {
  readonly own: OwnSummary;
  readonly overview: ClusterOverview;
  /** The results of orders whose callers do not wait. */
  readonly operations: Operations;
  readonly running: OperationTable;
  /** Orders that change a module on several servers, by its name. */
  readonly turns: Turns;
  readonly close: () => void;
}

/** `port` is the HTTPS port of the other servers. */
export function openViews(
  agent: Agent,
  keys: NodeKeys,
  port: number,
  running = new OperationTable(agent.node),
): Views {
  const operations = new Operations({ node: agent.node, changed: () => own.changed() });
  const own = new OwnSummary(agent, () => operations.recent());
  const overview = new ClusterOverview({ agent, keys, port, own });
  return {
    own,
    overview,
    operations,
    running,
    turns: new Turns(),
    close: () => {
      overview.close();
      own.close();
    },
  };
}
