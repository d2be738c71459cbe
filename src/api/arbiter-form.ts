/** Lets a person choose the arbiter of the cluster in the console. */
import { isDeepStrictEqual } from 'node:util';
import { arbiterIn, withArbiter } from '../config/arbiter-text.ts';
import { schemaOf } from '../config/schema.ts';
import type { ArbiterAnswer, ArbiterKind, WitnessTest } from '../contract/answers/configuration.ts';
import { isUnsafe } from '../arbiter/bucket-setup.ts';
import { witnessLimitMs } from '../arbiter/register.ts';
import { WitnessRegister } from '../arbiter/witness.ts';
import type { ClusterStatus } from '../client/client.ts';
import type { ErrorRecord } from '../errors.ts';
import { keyFiles } from '../cluster/certificates/pki.ts';
import { paths } from '../system/paths.ts';
import { retestEverywhere } from './bucket-form.ts';
import type { Changed } from './changed.ts';
import { type ClusterEditor, editCluster, validCluster } from './cluster-edit.ts';
import type { Servers } from '../cluster/modules/cluster-modules.ts';

interface Kind {
  readonly type: string;
  readonly effect: string;
  readonly needs: string;
  readonly required: readonly string[];
  readonly optional: readonly string[];
}

/** In the order in which they should be considered. */
const kinds: readonly Kind[] = [
  {
    type: 'witness',
    effect: 'If either server fails, the other one takes over.',
    needs: 'A third machine, which can be very small, with the package `holdfast-witness`.',
    required: ['name', 'addr'],
    optional: ['port'],
  },
  {
    type: 'bucket',
    effect: 'If either server fails, the other one takes over.',
    needs:
      'A bucket of S3 or a compatible store, and a key that may read, write and list it. Every server tests the store first.',
    required: ['url'],
    optional: ['region', 'secret', 'ca'],
  },
  {
    type: 'static',
    effect:
      'If the other server fails, the named one takes over. If the named one fails, the application is away until it is back.',
    needs:
      'Nothing but the two servers. Name the one that fails less often. A witness or a bucket protects from the failure of either server.',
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
  editor: ClusterEditor,
  type: string,
  values: Readonly<Record<string, string>>,
): Promise<ClusterStatus & Changed & { readonly warnings?: readonly ErrorRecord[] }> {
  const wanted = type === 'operator' ? null : { type, ...values };
  let changed = true;
  // The same text is applied too, because a server may have missed it.
  const change = (xml: string): string => {
    const next = withArbiter(xml, wanted);
    changed = !isDeepStrictEqual(arbiterIn(xml), arbiterIn(next));
    return changed ? next : xml;
  };
  const call = { method: 'PUT', path: '/cluster/arbiter', json: { type, values } } as const;
  const { xml } = editor.agent.cluster();
  const [present, next] = [xml, change(xml)].map((text) => validCluster(text).arbiter);
  // Setting the same bucket again says that its store has been repaired. A takeover may be waiting
  // for that, so it must not need the other server.
  if (next?.type === 'bucket' && isDeepStrictEqual(present, next)) {
    const warnings = await retestEverywhere(editor);
    const status = editor.cluster.status();
    const isAgreed = status.nodes.every((one) => one.sameConfig !== false);
    if (isAgreed) return { changed: false, ...status, warnings };
  }
  const status = await editCluster(editor, change, call);
  // A server may still distrust this store from an earlier use. The change has been made by now, so
  // a mere outage is left to the inspections.
  if (next?.type === 'bucket' && status.node === editor.agent.node) {
    const warnings = await retestEverywhere(editor).catch((error: unknown) => {
      if (isUnsafe(error)) throw error;
      return [];
    });
    return { changed, ...status, warnings };
  }
  // If another server has made the change, its answer counts.
  return { changed, ...status };
}

/** Reads a record of a witness, which need not be the arbiter yet, and changes nothing. Rejects with HF-CONFIG-…. */
export async function testWitness(
  { agent, cluster }: ClusterEditor,
  values: Readonly<Record<string, string>>,
): Promise<WitnessTest> {
  const { arbiter } = validCluster(
    withArbiter(agent.cluster().xml, { ...values, type: 'witness' }),
  );
  if (arbiter?.type !== 'witness') throw new Error('the witness is missing in cluster.xml');
  const witness = new WitnessRegister({
    ...arbiter,
    clusterId: cluster.clusterId,
    keyFiles: keyFiles(paths()),
    timeLimitMs: witnessLimitMs,
  });
  const answer = await witness.read('test');
  await witness.close();
  return { node: agent.node, error: 'why' in answer ? answer.why : null };
}
