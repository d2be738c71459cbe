/** Tells each farm whether its tunnel reaches the members that serve, and raises its alert. */
import { alertId } from '../../messages/alert-ids.ts';
import { errorOf } from '../../messages/explain.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { overheadTo, type TunnelPath } from '../../native/tunnel.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import { type PathState, type ProbedTunnel, roundMs, TunnelProbes } from './probes.ts';
import type { Tunnel } from '../network/tunnel.ts';

export interface TunnelWatchPorts {
  readonly tunnel: ProbedTunnel & Pick<Tunnel, 'failure'>;
  readonly alerts: Pick<Alerts, 'set'>;
  readonly nodeName: (node: number) => string;
  /** Returns the other servers that have clients of a farm, or null while that is unknown. */
  readonly members: (module: string) => readonly number[] | null;
}

export interface TunnelWatch {
  /** Returns why some member cannot be reached on any network, or null if all of them can. */
  obstacle(): Reason | null;
  end(): void;
}

interface Watcher {
  readonly module: string;
  readonly onRound: () => void;
}

export class TunnelWatches {
  readonly #ports: TunnelWatchPorts;
  readonly #probes: TunnelProbes;
  readonly #watchers = new Set<Watcher>();
  #timer: NodeJS.Timeout | undefined;

  constructor(ports: TunnelWatchPorts) {
    this.#ports = ports;
    this.#probes = new TunnelProbes(ports.tunnel);
  }

  watch(module: string, onRound: () => void): TunnelWatch {
    const watcher: Watcher = { module, onRound };
    this.#watchers.add(watcher);
    this.#timer ??= setInterval(() => this.#look(), roundMs).unref();
    return { obstacle: () => this.#obstacle(module), end: () => this.#end(watcher) };
  }

  #end(watcher: Watcher): void {
    this.#watchers.delete(watcher);
    // After a change of the configuration, the next farm is already being watched.
    if (![...this.#watchers].some(({ module }) => module === watcher.module))
      this.#alert(watcher.module, null);
    if (this.#watchers.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#probes.close();
  }

  #look(): void {
    const watchers = [...this.#watchers];
    this.#probes.round(
      new Set(watchers.flatMap(({ module }) => this.#ports.members(module) ?? [])),
    );
    for (const watcher of watchers) {
      // The loss of the usual network is reported even while another one replaces it.
      const usual = this.#pathsOf(watcher.module).flatMap((paths) => paths.slice(0, 1));
      this.#alert(watcher.module, this.#fault(usual));
      watcher.onRound();
    }
  }

  /** Returns a list of paths for each member. */
  #pathsOf(module: string): readonly (readonly TunnelPath[])[] {
    const { members, tunnel } = this.#ports;
    return (members(module) ?? []).map((id) => tunnel.paths.filter(({ node }) => node === id));
  }

  #obstacle(module: string): Reason | null {
    const unproven = this.#pathsOf(module).filter((paths) => this.#in(paths, 'works').length === 0);
    const fault = this.#fault(unproven.flat());
    if (fault !== null) return fault;
    if (unproven.length === 0 && this.#ports.members(module) !== null) return null;
    return reason('HF-TUNNEL-005', { peers: this.#names(unproven.flat()) || 'the other servers' });
  }

  #fault(paths: readonly TunnelPath[]): Reason | null {
    const { port, mtu, failure } = this.#ports.tunnel;
    if (failure !== null) return reason('HF-TUNNEL-003', { port, reason: failure });
    const silent = this.#in(paths, 'silent');
    if (silent.length > 0) return reason('HF-TUNNEL-001', { peers: this.#names(silent), port });
    const narrow = this.#in(paths, 'narrow');
    if (narrow[0] === undefined) return null;
    const bytes = mtu + overheadTo(narrow[0].remote);
    return reason('HF-TUNNEL-002', { peers: this.#names(narrow), bytes });
  }

  #in(paths: readonly TunnelPath[], state: PathState): readonly TunnelPath[] {
    return paths.filter((path) => this.#probes.stateOf(path) === state);
  }

  #names(paths: readonly TunnelPath[]): string {
    return paths.map(({ node, remote }) => `${this.#ports.nodeName(node)} (${remote})`).join(', ');
  }

  #alert(module: string, fault: Reason | null): void {
    const error = fault === null ? null : errorOf(fault, module);
    const text = error === null ? '' : `${error.line()}. ${error.hint}`;
    this.#ports.alerts.set(alertId('tunnel', { module }), error !== null, 'critical', text);
  }
}
