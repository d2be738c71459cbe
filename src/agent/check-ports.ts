/** What the checks of all modules share: one list of processes, one socket for pings, one view of the devices. */
import { readFileSync } from 'node:fs';
import { alertId } from '../messages/alert-ids.ts';
import { Pinger } from '../checkers/ping.ts';
import { repeating } from '../checkers/pings.ts';
import { systemLoad } from '../checkers/load.ts';
import { systemTimers } from '../checkers/poll.ts';
import { ProcessTable } from '../checkers/processes.ts';
import type { CheckPorts } from './app/checks.ts';
import type { NodeParts } from './node-parts.ts';

const overloadText =
  'the server is overloaded: applications do not answer in time. None of them is restarted for that';

export function openCheckPorts(
  { paths, fabric, keyFiles, alerts }: Pick<NodeParts, 'paths' | 'fabric' | 'keyFiles' | 'alerts'>,
  reboot: CheckPorts['reboot'],
): CheckPorts {
  systemLoad.onChange((on) => alerts.set(alertId('overloaded'), on, 'critical', overloadText));
  return {
    paths,
    timers: systemTimers,
    links: fabric.links,
    pinger: repeating(new Pinger()),
    processes: new ProcessTable(systemTimers),
    reboot,
    alert: (id, on, message) => alerts.set(id, on, 'warning', message),
    clusterCa: readFileSync(keyFiles.caCert, 'utf8'),
  };
}
