/** Creates the runner that fits the configuration of a module, and owns what all runners share. */
import type { ModuleConfig } from '../config/model.ts';
import { openCheckPorts } from './check-ports.ts';
import type { CheckPorts } from './app/checks.ts';
import { ShutdownDelay } from './app/shutdown-delay.ts';
import type { Configured } from './installed/active-config.ts';
import type { Exchange } from './heartbeats/exchange.ts';
import { Notify } from './float/notify.ts';
import { FloatingRoutes } from './float/routes.ts';
import { FloatFarm } from './float/runner.ts';
import type { Hosted } from './hosted-module.ts';
import type { NodeContext } from './node-parts.ts';
import { Mirrors } from './mirror/mirrors.ts';
import { HostedModule } from './module/runner.ts';
import type { ModulePorts } from './module/ports.ts';
import type { Movers } from './provider/open.ts';
import type { RecordFile } from './state/module-record.ts';
import { RuntimeFile } from './state/runtime.ts';
import type { Lifecycle } from './lifecycle.ts';
import { Groups } from './dependencies/groups.ts';
import { MemberHealth, servingMembers } from './farm/member-health.ts';
import { ModuleWhereabouts } from './dependencies/whereabouts.ts';

interface RunnerPorts extends NodeContext, Pick<Configured, 'clusterOf'> {
  readonly exchange: Exchange;
  /** Called when the state of a module may have changed. */
  readonly changed?: () => void;
  readonly movers?: Movers;
  readonly observation?: CheckPorts['observation'];
  readonly startGate?: CheckPorts['startGate'];
}

export class Runners {
  readonly mirrors: Mirrors;
  readonly groups: Groups;
  readonly #ports: RunnerPorts;
  readonly #checks: CheckPorts;

  constructor(ports: RunnerPorts, lifecycle: Lifecycle) {
    this.#ports = ports;
    this.groups = new Groups(ports);
    this.#checks = {
      ...openCheckPorts(ports, (module, by) => lifecycle.reboots?.want(module, by)),
      observation: ports.observation,
      startGate: ports.startGate,
      openShutdownDelay: (module) =>
        new ShutdownDelay(module, ports.paths, (text) => ports.logger.warn(text, { module })),
      members: new MemberHealth(ports.channel, (module) => servingMembers(ports, module)),
      whereabouts: new ModuleWhereabouts(ports),
      untilFollowersStop: (module, signal) => this.groups.untilFollowersStop(module, signal),
    };
    this.mirrors = new Mirrors({
      ...ports,
      checks: this.#checks,
      want: (module) => lifecycle.want(module, true),
      mustTakePart: () => lifecycle.starts.check(null),
    });
  }

  async host(config: ModuleConfig, record: RecordFile): Promise<Hosted> {
    const hosted: Hosted =
      config.service.mode === 'mirror'
        ? await this.mirrors.host(config, record)
        : new HostedModule(config, this.#modulePorts(config.name), record);
    if (record.value.maintenance !== null) hosted.maintain(true);
    return hosted;
  }

  /** Returns whether the configuration requires a different kind of module than the current one. */
  isOther(hosted: Hosted, config: ModuleConfig): boolean {
    const isMirror = config.service.mode === 'mirror';
    if ((hosted.config.service.mode === 'mirror') !== isMirror) return true;
    return isMirror && this.mirrors.isOther(hosted, config);
  }

  #modulePorts(name: string): ModulePorts {
    const { paths, node, beat, fabric, alerts, exchange, record } = this.#ports;
    const runtime = new RuntimeFile(paths.run, name).read();
    const leaseSlot = fabric.takeSlot(name, runtime?.leaseSlot ?? null);
    let notify: Notify | undefined;
    const ports: ModulePorts = {
      paths,
      node,
      nowMs: () => beat.nowMs(),
      leaseSlot,
      beatBoot: () => String(beat.stats().boot),
      checks: this.#checks,
      openAddresses: this.#ports.openAddresses,
      record: (...event) => record(name, ...event),
      openFarm: (config, hooks) => {
        if (config.float === undefined) return exchange.openFarm(config, leaseSlot, hooks);
        notify ??= new Notify(name, ports, () => routes.done);
        const { link, links } = fabric;
        const serverOf = (mac: string) => fabric.serverOf(mac);
        const more = {
          link,
          links,
          serverOf,
          notify,
          routes,
          movers: this.#ports.movers,
          leaseHeld: () => exchange.leaseHeld(name),
          clients: this.mirrors.clients(ports),
        };
        return exchange.openFarm(
          config,
          leaseSlot,
          hooks,
          (_config, nodes, timing, farm) =>
            new FloatFarm(config, nodes, timing, { ...ports, ...farm, ...more }),
        );
      },
      notified: () => notify?.done.then(() => routes.done),
      closeFarm: (farm) => exchange.closeFarm(farm),
      replayPeers: (farm) => exchange.replayPeers(name, farm),
      silence: () => exchange.silence(name),
      alert: (...alert) => alerts.set(...alert),
      changed: () => this.#ports.changed?.(),
    };
    const routes = new FloatingRoutes(name, { ...ports, links: fabric.links });
    // The previous agent may have ended while the module was stopping.
    if (!runtime?.farm) routes.set([]);
    return ports;
  }
}
