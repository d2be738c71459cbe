/** What the plan of `protect` says about the way by which clients arrive. */
import { parseArrival } from '../config/arrival-option.ts';
import { nearest } from '../config/reach.ts';
import type { RunningService } from '../contract/agent.ts';
import type { HoldfastError } from '../errors.ts';
import type { Design } from './design.ts';
import { wrongValue } from './discover.ts';
import { ownAddresses } from './ports.ts';

type Addresses = Pick<Design, 'arrival' | 'vips'>;

function wayOf({ arrival: option = 'arp' }: Addresses) {
  const { arrival, defaults, settings } = parseArrival(option);
  const { port, type } = { ...defaults, ...settings };
  return { arrival, port, type };
}

/** Returns what must be set up outside Holdfast before a client is served. */
export function arrivalNotes(design: Addresses, module: string): string[] {
  const { arrival, port, type } = wayOf(design);
  const astray = design.vips.filter((vip) => nearest(ownAddresses(), vip) === null);
  const notes = {
    arp: astray.map(
      (vip) =>
        `ARP cannot attract the clients of ${vip}. If a balancer, a provider or a route brings them, say so with --arrival.`,
    ),
    balancer: [`Clients arrive once the balancer checks port ${port} of every server.`],
    route: [
      'Clients arrive by BGP, so each server needs BIRD or FRR with the lines of `holdfast route config`.',
    ],
    provider: [
      type === 'script'
        ? `Clients arrive once you have written the module's bin/move_clients, and run \`holdfast module copy ${module} --replace\`.`
        : 'The primary asks the provider to send it the clients.',
    ],
  };
  return notes[arrival];
}

/** `older` are the servers that know only ARP. */
export function arrivalObstacles(
  design: Addresses,
  older: readonly string[],
  services: readonly Pick<RunningService, 'ports'>[],
): HoldfastError[] {
  const { arrival, port = '' } = wayOf(design);
  if (arrival !== 'arp' && older.length > 0)
    return [wrongValue('--arrival', `known to ${older.join(', ')}, which needs an update`)];
  const isTaken = services.some(({ ports }) =>
    ports.some((one) => one.protocol === 'tcp' && one.port === Number(port)),
  );
  return isTaken ? [wrongValue(port, 'a free port, which the checks of the balancer need')] : [];
}
