/** Keeps track of the files that the applications of this server use. */
import type { KeptEqual, ObservationCommands } from '../../contract/observation.ts';
import type { NodeContext } from '../node-parts.ts';

export class Observation implements ObservationCommands {
  readonly #ports: Pick<NodeContext, 'hosted'>;

  constructor(ports: Pick<NodeContext, 'hosted'>) {
    this.#ports = ports;
  }

  async keptEqual(module: string): Promise<KeptEqual> {
    const { inspect, rfs } = this.#ports.hosted(module).config;
    const ignored = [
      ...(inspect?.ignored ?? []),
      ...(rfs?.directories ?? []).map(({ dir }) => dir),
    ];
    return { paths: inspect?.compared ?? [], ignored, packages: [] };
  }
}
