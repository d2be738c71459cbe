/** The token with which a server or a witness joins the cluster. */
import type { IssuedToken } from '../../client/client.ts';
import { call, on, Refusal } from './api.ts';
import { answering } from './live.ts';

/** Asks one server after the other, because only the one with the key of the cluster CA issues tokens. */
export async function issueToken(
  json: { readonly witness?: true } = {},
  [node = '', ...others] = answering(),
): Promise<IssuedToken> {
  try {
    return await call<IssuedToken>(on(node, '/cluster/tokens'), { method: 'POST', json });
  } catch (error) {
    // A server before 0.4.0 cannot limit a token.
    const isOlder = json.witness && error instanceof Refusal && error.code === 'HF-API-001';
    if (isOlder) return await issueToken({}, [node, ...others]);
    const lacksKey = error instanceof Refusal && error.code === 'HF-CLUSTER-010';
    if (!lacksKey || others.length === 0) throw error;
    return await issueToken(json, others);
  }
}
