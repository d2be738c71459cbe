/** Former calls of the other parts of src/agent. */
import * as derived from '../agent/alerts/derived-alerts.ts';
import * as maintenance from '../agent/installed/maintenance.ts';
import * as installer from '../agent/configuration/installer.ts';
import * as linkWatch from '../agent/farm/link-watch.ts';
import * as farm from '../agent/farm/runner.ts';
import type { Hosted } from '../agent/hosted-module.ts';
import * as runner from '../agent/module/runner.ts';
import * as starts from '../agent/pending-starts.ts';
import * as reboots from '../agent/reboot/reboots.ts';
import * as stopped from '../agent/installed/stopped-modules.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import { HoldfastError } from '../errors.ts';
import { adaptCheckPorts, adaptRunner } from './app.ts';
import { toFormer } from './sentences.ts';

/** @deprecated Use agent/module/runner. */
export class HostedModule extends runner.HostedModule {
  constructor(...[config, ports, record]: ConstructorParameters<typeof runner.HostedModule>) {
    super(config, { ...ports, checks: adaptCheckPorts(ports.checks) }, record);
    adaptRunner(this);
  }
}

/** @deprecated Use agent/farm/runner. */
export class Farm extends farm.Farm {
  override why(): readonly string[] {
    return toFormer(super.why());
  }

  linklessDevices(): readonly string[] {
    const { down, isCut } = this.links();
    return isCut ? down : [];
  }
}

interface FarmLinksPorts extends Pick<linkWatch.FarmLinksPorts, 'alerts'> {
  farms(): Iterable<readonly [string, Pick<Farm, 'bar' | 'linklessDevices'>]>;
}

/** @deprecated Use agent/farm/link-watch. This one only acts when a farm has lost all its links. */
export class FarmLinks extends linkWatch.FarmLinks {
  constructor(ports: FarmLinksPorts) {
    super({
      alerts: ports.alerts,
      linklessOf: () => 0,
      changed: () => undefined,
      *farms() {
        for (const [name, one] of ports.farms()) {
          const links = () => ({ down: one.linklessDevices(), isCut: true });
          yield [name, { bar: one.bar.bind(one), links, hasStandIn: () => false }];
        }
      },
    });
  }
}

/** @deprecated Use agent/pending-starts. */
export class Starts extends starts.Starts {
  override why(hosted: Hosted): readonly string[] {
    return toFormer(super.why(hosted));
  }
}

/** @deprecated Use agent/installed/stopped-modules. */
export class GivenUp extends stopped.GivenUp {
  override look(): void {
    super.look(() => false);
  }
}

/** @deprecated Use agent/installed/maintenance. */
export class MaintenanceOrders extends maintenance.MaintenanceOrders {
  override async order(
    ...[module, entry, order]: Parameters<maintenance.MaintenanceOrders['order']>
  ) {
    const hosted: Partial<Hosted> | null = entry.hosted;
    if (hosted !== null && hosted.maintain === undefined)
      throw new HoldfastError('HF-AGENT-045', { module });
    return super.order(module, entry, order);
  }
}

/** @deprecated Use agent/reboot/reboots. */
export const Reboots = {
  [Symbol.hasInstance]: (value: unknown): boolean => value instanceof reboots.Reboots,

  async open(ports: reboots.RebootPorts): Promise<reboots.Reboots> {
    const opened = await reboots.Reboots.open(ports);
    const want = opened.want.bind(opened);
    // The name of the rule says nothing that the check does not say.
    opened.want = (module, by) => want(module, toFormer(by).replace(/^\S+: (?=\S+ is down, )/, ''));
    return opened;
  },
};

type Alerts = derived.NoteworthyPorts['alerts'];

/** @deprecated Use agent/alerts/derived-alerts. */
export class Noteworthy extends derived.Noteworthy {
  constructor(
    ports: Omit<derived.NoteworthyPorts, 'alerts'> & {
      alerts: Pick<Alerts, 'set'> & Partial<Alerts>;
    },
  ) {
    const { alerts } = ports;
    super({ ...ports, alerts: { set: alerts.set.bind(alerts), get: (id) => alerts.get?.(id) } });
  }
}

type Entry = Awaited<ReturnType<installer.Installer['read']>>;

interface InstallerPorts
  extends Pick<
    installer.InstallerPorts,
    'paths' | 'name' | 'fabric' | 'alerts' | 'configured' | 'record'
  > {
  readonly modules: Map<string, Entry>;
  readonly entry: (name: string) => Entry;
  readonly read: (name: string) => Promise<Entry>;
  readonly status: (name: string) => ModuleStatus;
  readonly silence: (name: string) => void;
  readonly forget: (name: string) => void;
  readonly greetAll: () => void;
}

/** @deprecated Use agent/configuration/installer. */
export class Installer extends installer.Installer {
  constructor(ports: InstallerPorts) {
    // The rest of the node is only needed by `read`, which the caller supplies.
    super({
      logger: { info: () => undefined },
      ...ports,
      modules: Object.assign(ports.modules, { entry: ports.entry }),
      exchange: ports,
      lifecycle: { status: ports.status, starts: ports },
    } as unknown as installer.InstallerPorts);
    this.read = ports.read;
  }
}
