/** Lets a person choose the arbiter of the cluster in the console. */
import { arbiterIn, withArbiter } from '../config/arbiter-text.ts';
import { schemaOf } from '../config/schema.ts';
import { HoldfastError } from '../errors.ts';
import type { ArbiterAnswer, ArbiterKind } from '../contract/answers/configuration.ts';
import type { AgentClient, ClusterStatus } from '../client/client.ts';
import type { ClusterService } from '../cluster/membership/service.ts';
import type { Servers } from '../cluster/modules/cluster-modules.ts';

interface Kind {
  readonly type: string;
  readonly effect: string;
  readonly needs: string;
  readonly required: readonly string[];
  readonly optional: readonly string[];
}

/** Each server is asked before the change, and may have to read a register. */
const timeoutMs = 10 * 60_000;

/** In the order in which they should be considered. */
const kinds: readonly Kind[] = [
  {
    type: 'witness',
    effect: 'If either server fails, the other one takes over.',
    needs:
      'A third machine, which can be very small. Install the package holdfast-witness there, and take the address and the token from the command that "Add a server" on the page "Cluster" shows. Run `holdfast-witness join ADDRESS --token TOKEN --name NAME`, which also starts the witness.',
    required: ['name', 'addr'],
    optional: ['port'],
  },
  {
    type: 'static',
    effect:
      'If the other server fails, the named one takes over. If the named one fails, the application is away until it is back.',
    needs:
      'Nothing but the two servers. Name the one that fails less often. A witness protects from the failure of either server.',
    required: ['node'],
    optional: [],
  },
  {
    type: 'fence',
    effect: 'If either server fails, the other one switches its power off, then takes over.',
    needs:
      'A power switch for each server that the other one can reach, such as a BMC with a power supply of its own, and a file for each server in the directory.',
    required: ['path'],
    optional: ['delay', 'timeout'],
  },
  {
    type: 'directory',
    effect: 'If either server fails, the other one takes over.',
    needs:
      'A directory of a file server that both servers mount, with an empty file `holdfast-register` in it.',
    required: ['path'],
    optional: [],
  },
  {
    type: 'etcd',
    effect: 'If either server fails, the other one takes over.',
    needs: 'An etcd cluster on other machines.',
    required: ['endpoints'],
    optional: ['prefix', 'ca', 'cert', 'key'],
  },
  {
    type: 'operator',
    effect:
      'No server takes over by itself: if the primary fails, the application is away until you order the other server to serve.',
    needs: 'Nothing but the two servers.',
    required: [],
    optional: [],
  },
];

/** Returns the arbiter in force and the possible ones. */
export function arbiterForm({ agent }: Pick<Servers, 'agent'>): ArbiterAnswer {
  const { xml, config } = agent.cluster();
  const { type = 'operator', ...values } = arbiterIn(xml) ?? {};
  const rules = schemaOf('cluster').root.children.get('arbiter')?.attributes;
  const names = config.nodes.map(({ name }) => name);
  const list = kinds.map(({ required, optional, ...kind }): ArbiterKind => {
    const fields = [...required, ...optional].map((name) => ({
      name,
      text: textFor(kind.type, rules?.get(name)?.text ?? ''),
      preset: rules?.get(name)?.preset ?? null,
      required: required.includes(name),
      suggestions: name === 'node' ? names : [],
    }));
    return { ...kind, fields };
  });
  return { type, values, kinds: list };
}

/** The documentation of an attribute has a part for each type that uses it, as in "For fence: its directory." */
function textFor(type: string, text: string): string {
  const parts = text.split(/(?=\bFor [a-z]+: )/);
  const own = parts.find((part) => part.startsWith(`For ${type}: `)) ?? text;
  const plain = own.replace(/^For [a-z]+: /, '').trim();
  return plain.charAt(0).toUpperCase() + plain.slice(1);
}

/**
 * Sets the arbiter on all servers, through the one that has the key of the cluster CA. Rejects with what
 * `holdfast cluster config` would say.
 */
export async function setArbiter(
  { cluster }: { readonly agent: Servers['agent']; readonly cluster: ClusterService },
  type: string,
  values: Readonly<Record<string, string>>,
): Promise<ClusterStatus> {
  const change = (xml: string): string =>
    withArbiter(xml, type === 'operator' ? null : { type, ...values });
  try {
    return await cluster.apply(change, 'cluster');
  } catch (error) {
    if (!(error instanceof HoldfastError && error.code === 'HF-CLUSTER-010')) throw error;
    const holder = await cluster.otherHolder();
    if (holder === null) throw error;
    return await setThere(holder, { type, values }, change);
  }
}

/** The server with the key has the newest file, and changes it without a gap in which others could. */
async function setThere(
  client: AgentClient,
  json: { readonly type: string; readonly values: Readonly<Record<string, string>> },
  change: (xml: string) => string,
): Promise<ClusterStatus> {
  try {
    return await client.ask({ method: 'PUT', path: '/cluster/arbiter', json, timeoutMs });
  } catch (error) {
    // It has an older version.
    if (!(error instanceof HoldfastError && error.code === 'HF-API-003')) throw error;
    return await client.applyClusterXml(change(await client.clusterXml()), 'cluster');
  }
}
