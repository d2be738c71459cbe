/** Keeps the addresses of a running replication engine equal to those in cluster.xml. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { type EngineStatus, engineStatus } from '../../../native/engine-status.ts';
import type { ClusterConfig, ModuleConfig } from '../../../config/model.ts';
import type { Places } from '../../policy/mirror-endpoints.ts';
import { hostPort, type MirrorPorts } from '../ports.ts';
import type { EngineAnswer, EngineValues, Replica } from './process.ts';
import { messageOf } from '../../../errors.ts';

/** The version of the control socket that added `readdress` and `open from=`. */
const sinceVersion = 3;
const probeMs = 1000;

const canReaddress = (status: EngineAnswer): boolean =>
  (engineStatus(status).controlHighest ?? 1) >= sinceVersion;

/** Returns the values `from` for `open`, or none if the engine with this status predates them. */
export function sourceValues({ from }: Places, status: EngineAnswer): EngineValues {
  return canReaddress(status) ? from.map((addr) => ['from', hostPort(addr, 0)] as const) : [];
}

/** Returns the IP addresses that an engine needs in its role, or null if it is too old to tell. */
export function addressesInUse(status: EngineAnswer): readonly string[] | null {
  if (!canReaddress(status)) return null;
  const { role, addrPeer, addrDistant, addrFrom, addrListen } = engineStatus(status);
  const lists = role === 'prim' ? [addrPeer, addrDistant, addrFrom] : [addrListen];
  const ends = lists.flatMap((list) => list ?? []);
  return ends.map((end) => end.replace(/^\[?(.*?)]?:\d+$/, '$1'));
}

export class Readdresser {
  readonly #config: () => ModuleConfig;
  readonly #ports: MirrorPorts;
  /** The cluster.xml and the engine's addresses when they last agreed. */
  #agreed: { readonly cluster: ClusterConfig; readonly used: string } | null = null;
  #isBusy = false;
  #refusal = '';

  constructor(config: () => ModuleConfig, ports: MirrorPorts) {
    this.#config = config;
    this.#ports = ports;
  }

  /** Compares the engine's latest status with cluster.xml. What fails is tried again next time. */
  async follow(replica: Replica): Promise<void> {
    const status = engineStatus(replica.status);
    const { cluster } = this.#ports;
    const used = addressesInUse(replica.status)?.join();
    if (this.#isBusy || used === undefined || status.phase !== 'open') return;
    if (this.#agreed?.cluster === cluster && this.#agreed.used === used) return;
    this.#isBusy = true;
    try {
      const values = await (status.role === 'prim' ? this.#calls(status) : this.#listens(status));
      if (values === 'agreed') this.#agreed = { cluster, used };
      else if (values !== 'later' && engineStatus(replica.status).role === status.role) {
        await replica.request('readdress', values);
        const now = [...new Set(addressesInUse(replica.status))].join(', ');
        this.#ports.record('peer', `replication: now uses the addresses ${now}`, {});
      }
      this.#refusal = '';
    } catch (error) {
      const reason = messageOf(error);
      if (reason !== this.#refusal)
        this.#ports.record('refusal', `replication: keeps its addresses for now: ${reason}`, {});
      this.#refusal = reason;
    } finally {
      this.#isBusy = false;
    }
  }

  /** A secondary stays on the network that it has chosen, unless it has lost its address there. */
  #listens(status: EngineStatus): EngineValues | 'agreed' {
    const config = this.#config();
    const port = this.#ports.port(config);
    const primaries = [null, ...(config.rfs?.distant ?? []).map(({ node }) => node)];
    const at = (primary: number | null): string =>
      hostPort(this.#ports.places(config, primary).listen, port);
    if (primaries.some((primary) => at(primary) === status.addrListen?.[0])) return 'agreed';
    const seen = status.peerNode ?? 0;
    return [['listen', at(seen > 0 ? seen - 1 : null)]];
  }

  /** A primary gives up a working connection only when the new address accepts one. */
  async #calls(status: EngineStatus): Promise<EngineValues | 'agreed' | 'later'> {
    const config = this.#config();
    const port = this.#ports.port(config);
    const { peer, distant, from } = this.#ports.places(config, null);
    const targets = [...(status.addrPeer ?? []), ...(status.addrDistant ?? [])];
    const sources = status.addrFrom ?? [];
    const links = await Promise.all(
      [peer, ...distant].map(async (addr, index) => {
        const own = from[index] ?? '';
        const wanted = { to: hostPort(addr, port), from: hostPort(own, 0) };
        const present = { to: targets[index] ?? '', from: sources[index] ?? '' };
        if (wanted.to === present.to && wanted.from === present.from)
          return { ...present, step: 'none' };
        const isUp = (index === 0 ? status : status.distant[index - 1])?.peer === 'connected';
        const mayMove = !isUp || (await accepts(addr, port, own));
        return mayMove ? { ...wanted, step: 'move' } : { ...present, step: 'wait' };
      }),
    );
    if (links.every(({ step }) => step === 'none')) return 'agreed';
    if (!links.some(({ step }) => step === 'move')) return 'later';
    return links.flatMap(
      (link, index): EngineValues => [
        [index === 0 ? 'peer' : 'distant', link.to],
        ['from', link.from],
      ],
    );
  }
}

/** Returns whether a TCP connection can be made between these addresses. */
async function accepts(host: string, port: number, localAddress: string): Promise<boolean> {
  const socket = connect({ host, port, localAddress });
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(probeMs) });
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
