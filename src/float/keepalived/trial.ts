/** Has each server try an imported module, and reports the results at the lines of keepalived.conf. */
import { findKeepalivedUse, keepalivedUseText } from '../../machine/scripts/keepalived-use.ts';
import { readScriptSources } from '../../machine/scripts/script-sources.ts';
import type { AgentClient } from '../../client/client.ts';
import { messageOf } from '../../errors.ts';
import { type Finding, taskAt } from './ledger.ts';
import type { Origin } from './merge.ts';

/** A server whose file was not given runs the same notify scripts as the last one. */
export async function tryOnServers(
  agent: AgentClient,
  { name, xml }: { readonly name: string; readonly xml: string },
  origins: readonly Origin[],
  servers: readonly string[],
): Promise<{ readonly findings: readonly Finding[]; readonly tried: boolean }> {
  let tried = true;
  const answers = servers.map(async (server) => {
    const origin = origins.find((one) => one.server === server) ?? origins.at(-1);
    if (origin === undefined) return [];
    const { at, places, notifiers } = origin;
    try {
      const draft = { template: null, xml, trial: { notifiers } };
      const { prerequisites } = await agent.onNode(server).prerequisites(name, draft, false);
      return prerequisites.map(({ subject = '', text }) =>
        taskAt(places.get(subject) ?? at, `On ${server}, ${text.replace(/^The/, 'the')}`),
      );
    } catch (error) {
      tried = false;
      const remedy =
        'Make sure that this version of Holdfast runs there, and import the files again.';
      return [taskAt(at, `Nothing could be tried on ${server}: ${messageOf(error)}. ${remedy}`)];
    }
  });
  const findings = (await Promise.all(answers)).flat();
  return { findings, tried };
}

/** Without a cluster, the commands can still be read, and so can the scripts that this machine has. */
export function readHere(origins: readonly Origin[]): readonly Finding[] {
  const places = new Map(origins.toReversed().flatMap((origin) => [...origin.places]));
  return [...places].flatMap(([command, at]) => {
    try {
      const use = findKeepalivedUse(readScriptSources(command, []).sources);
      return use === null ? [] : [taskAt(at, `The script ${keepalivedUseText(use)}`)];
    } catch (error) {
      return [
        taskAt(at, `The script cannot be read: ${messageOf(error)}. Import the files as root.`),
      ];
    }
  });
}
