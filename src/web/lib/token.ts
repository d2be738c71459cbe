/** The token with which a server or a witness joins the cluster. */
import type { IssuedToken } from '../../client/client.ts';
import { call, on, Refusal } from './api.ts';
import { answering } from './live.ts';

/** Asks one server after the other, because only the one with the key of the cluster CA issues tokens. */
export async function issueToken([node = '', ...others] = answering()): Promise<IssuedToken> {
  try {
    return await call<IssuedToken>(on(node, '/cluster/tokens'), { method: 'POST', json: {} });
  } catch (error) {
    const lacksKey = error instanceof Refusal && error.code === 'HF-CLUSTER-010';
    if (!lacksKey || others.length === 0) throw error;
    return await issueToken(others);
  }
}
