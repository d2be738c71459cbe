/** Connects the parts that know who may use the console, and starts the console when somebody may. */
import { join } from 'node:path';
import { alertId } from '../../messages/alert-ids.ts';
import { consoleOf } from '../../config/console.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { removedAlert } from '../../agent/membership/admission.ts';
import type { Alerts } from '../../agent/alerts/active-alerts.ts';
import { ConsoleProcess } from '../../agent/console-process.ts';
import { consoleAccount } from '../../system/accounts.ts';
import type { Agent, PeerChannel } from '../../contract/agent.ts';
import type { Logger } from '../../system/logger.ts';
import type { Paths } from '../../system/paths.ts';
import { packageRoot, version } from '../../system/version.ts';
import { otherNodes } from '../transport/dial.ts';
import { clusterKeys, type KeyPair, type NodeKeys } from '../certificates/pki.ts';
import { Readers } from '../certificates/readers.ts';
import { Access } from './access.ts';
import { operatorsCertificate } from './console-certificate.ts';
import { People } from './users.ts';
import { Spread } from './replication.ts';
import { ConsoleStore } from './store.ts';

export interface PeopleServiceOptions {
  readonly paths: Pick<Paths, 'state' | 'consoleCertificate'>;
  readonly keys: NodeKeys;
  readonly cluster: () => ClusterConfig;
  readonly channel: Pick<PeerChannel, 'connected' | 'onConnection'>;
  /** The port of the API on all servers. */
  readonly port?: number;
  readonly alerts: Pick<Alerts, 'set'>;
}

const upkeepMs = 3600_000;

export class PeopleService {
  readonly store: ConsoleStore;
  readonly people: People;
  readonly access: Access;
  readonly readers: Readers;
  readonly #spread: Spread;
  readonly #upkeep: NodeJS.Timeout;

  private constructor(store: ConsoleStore, options: PeopleServiceOptions) {
    const { paths, keys, cluster, alerts } = options;
    const { node } = keys;
    this.store = store;
    this.#spread = new Spread({
      ...options,
      store,
      nodes: () => otherNodes(cluster(), node),
      widenedLogouts: () => this.people.widenedLogouts(),
    });
    const me = cluster().nodes.find(({ name }) => name === node)?.id ?? 0;
    this.people = new People({
      store,
      me,
      cluster,
      operators: () => readOperators(paths.consoleCertificate, alerts),
      spread: () => this.#spread.all(),
    });
    this.readers = new Readers({ store, spread: () => this.#spread.all() });
    const { sessionKey } = clusterKeys(keys.secret);
    this.access = new Access({
      ...{ node, version, cluster, people: this.people, store },
      get sessionKey() {
        return keys.live?.sessionKey ?? sessionKey;
      },
    });
    // A renewal that fails is tried again an hour later.
    const upkeep = (): void => void this.people.upkeep().catch(() => null);
    this.#upkeep = setInterval(upkeep, upkeepMs).unref();
    upkeep();
  }

  static async open(options: PeopleServiceOptions): Promise<PeopleService> {
    const { clusterId } = clusterKeys(options.keys.secret);
    const store = await ConsoleStore.open(options.paths.state, clusterId);
    tell(options.alerts, 'file', store.damage);
    return new PeopleService(store, options);
  }

  /**
   * Runs the console's process as long as somebody may use it. It ends if this server is removed from the cluster:
   * nobody would tell this server whom the others let in, and its page would show all of them as silent.
   */
  run(
    logger: Logger,
    alerts: Alerts,
    cluster: () => ClusterConfig,
    agent: Pick<Agent, 'onEvent'>,
  ): void {
    const root = process.env['HOLDFAST_ROOT'];
    const console = new ConsoleProcess({
      program: join(packageRoot, 'dist/programs/console.js'),
      env: root === undefined ? {} : { HOLDFAST_ROOT: root },
      // `holdfast sync` may give the account another number.
      get account() {
        return consoleAccount();
      },
      port: () => consoleOf(cluster()).port,
      alerts,
      logger,
    });
    const isRemoved = (): boolean => alerts.list().some(({ id }) => id === removedAlert);
    const follow = (): void => console.set(this.people.isNeeded && !isRemoved());
    this.store.onChange(follow);
    agent.onEvent(({ kind }) => {
      if (kind === 'alert') follow();
    });
    follow();
  }

  close(): void {
    clearInterval(this.#upkeep);
    this.#spread.close();
  }
}

/** The files are read each time, so that a program which renews them need not tell anybody. */
function readOperators(folder: string, alerts: Pick<Alerts, 'set'>): KeyPair | null {
  try {
    const pair = operatorsCertificate(folder);
    tell(alerts, 'certificate', null);
    return pair;
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    tell(alerts, 'certificate', error);
    return null;
  }
}

function tell(alerts: Pick<Alerts, 'set'>, part: string, error: HoldfastError | null): void {
  alerts.set(
    alertId('consolePart', { part }),
    error !== null,
    'warning',
    error === null ? '' : `${error.message}. ${error.hint}`,
  );
}
