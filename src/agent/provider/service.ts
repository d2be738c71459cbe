/** Chooses the mover of each module on this server, and has it validated for the verdict. */
import { arrivesBy } from '../../config/arrival.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ClusterConfig, ModuleConfig } from '../../config/model.ts';
import { providedAddrsOf } from '../../config/provider.ts';
import type { EventRecord } from '../../contract/agent.ts';
import type { RiskFinding } from '../../contract/protection.ts';
import { Accounts } from '../../provider/accounts.ts';
import { checkProviderSecret, providerNames } from '../../provider/credentials.ts';
import type { Mover, Target } from '../../provider/mover.ts';
import type { Paths } from '../../system/paths.ts';
import type { Hosted } from '../hosted-module.ts';
import type { Journal } from '../journal/journal.ts';
import type { Fabric } from '../network/fabric.ts';
import type { Movers } from './open.ts';
import { needScript, type ScriptMoment, scriptMover } from './script.ts';
import { Validation } from './validation.ts';

export interface ProviderPorts {
  readonly paths: Paths;
  readonly node: string;
  readonly me: number;
  readonly cluster: () => ClusterConfig;
  readonly fabric: Fabric;
  readonly journal: Pick<Journal, 'onEvent'>;
  readonly record: (
    module: string | null,
    kind: EventRecord['kind'],
    text: string,
    data?: EventRecord['data'],
  ) => void;
  readonly secretOf: (name: string) => string | null;
  readonly module: (name: string) => Hosted | null;
  readonly modules: () => Iterable<readonly [string, Hosted]>;
  /** Has a module inspected again soon. */
  readonly makeDue: (module: string) => void;
}

/** What is known for one configuration of a module and one value of its secret. */
interface Known {
  readonly secret: string | null;
  readonly validation: Validation;
  cloud?: Mover;
}

/** How soon a replaced secret is validated. */
const secretsEveryMs = 2000;

export class Providers implements Movers {
  readonly #ports: ProviderPorts;
  readonly #known = new WeakMap<ModuleConfig, Known>();
  #accounts: Accounts | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(ports: ProviderPorts) {
    this.#ports = ports;
  }

  moverOf(config: ModuleConfig, now: ScriptMoment): Mover {
    const { paths, node, me, cluster, record } = this.#ports;
    const { name, provider } = config;
    const known = this.#knownOf(config);
    const secret = provider?.secret
      ? checkProviderSecret(provider.type, provider.secret, known.secret)
      : '';
    const id = provider?.ids[me];
    if (provider !== undefined && provider.type !== 'script') {
      this.#accounts ??= new Accounts();
      const options = { id, targets: () => this.#targetsOf(config) };
      return (known.cloud ??= this.#accounts.moverOf(provider, secret, options));
    }
    const lan = cluster().lans.find(({ command }) => command);
    const variables = {
      HOLDFAST_ADDRESS: lan?.nodes.find((one) => one.node === me)?.addr ?? '',
      ...(secret !== '' && { HOLDFAST_SECRET: secret }),
      ...(id !== undefined && { HOLDFAST_PROVIDER_ID: id }),
      ...now.variables,
    };
    return scriptMover(
      config,
      { paths, node, record: (...event) => record(name, ...event) },
      { ...now, variables },
    );
  }

  onDoubt(module: string, listener: () => void): () => void {
    return this.#ports.journal.onEvent((event) => {
      const hasFailed = event.data['event'] === 'probed' && event.data['outcome'] !== 'answered';
      if (event.module === module && (hasFailed || event.kind === 'config')) listener();
    });
  }

  /** Returns why clients would not follow the module to this server. */
  async inspect(config: ModuleConfig, isStandby: boolean): Promise<readonly RiskFinding[]> {
    if (config.provider === undefined && !arrivesBy(config, 'provider')) return [];
    const fault = await this.#knownOf(config).validation.run();
    if (fault === null) return [];
    const { code, values } = fault;
    // A finding that blocks a swap is sent at once, which a slow first answer does not justify.
    return [{ reason: { code, values }, blocksSwap: isStandby && code !== 'HF-PROVIDER-010' }];
  }

  /** Makes the next inspection a thorough one, because somebody is about to rely on it. */
  doubt(module: string): void {
    const hosted = this.#ports.module(module);
    if (hosted) this.#known.get(hosted.config)?.cloud?.doubt?.();
  }

  async #validate(config: ModuleConfig, signal: AbortSignal): Promise<void> {
    const { paths, module } = this.#ports;
    if ((config.provider?.type ?? 'script') === 'script') needScript(paths, config.name);
    const current = module(config.name)?.status().state ?? 'STOP';
    await this.moverOf(config, { current, action: 'start' }).validate?.(signal);
  }

  /** Forgets what was found out with other credentials. */
  #knownOf(config: ModuleConfig): Known {
    const { secretOf, makeDue, modules } = this.#ports;
    const { name, provider } = config;
    const secret = provider?.secret ? secretOf(provider.secret) : null;
    const former = this.#known.get(config);
    if (former?.secret === secret) return former;
    const validation = new Validation({
      provider: providerNames[provider?.type ?? 'script'],
      validate: (signal) => this.#validate(config, signal),
      onNews: () => makeDue(name),
    });
    const known = { secret, validation };
    this.#known.set(config, known);
    if (former !== undefined) makeDue(name);
    if (provider?.secret && this.#timer === undefined) {
      this.#timer = setInterval(() => {
        for (const [, hosted] of modules()) this.#knownOf(hosted.config);
      }, secretsEveryMs).unref();
    }
    return known;
  }

  #targetsOf(config: ModuleConfig): Target[] {
    const { fabric, modules } = this.#ports;
    const vips = [...modules()].flatMap(([, hosted]) => virtualAddrsOf(hosted.config));
    const addresses = fabric.link.addresses().filter(({ addr }) => !vips.includes(addr));
    const devices = fabric.link.devices();
    return providedAddrsOf(config).map(({ addr, iface }) => {
      const device = fabric.deviceName(config, iface) ?? `the device of ${addr}`;
      const own = addresses.filter((one) => one.device === device).map((one) => one.addr);
      return { addr, device, own, mac: devices.find(({ name }) => name === device)?.mac ?? '' };
    });
  }
}
