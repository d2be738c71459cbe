/** Turns risks into sentences and remedies. */
import type { Risk } from '../../contract/protection.ts';
import type { JudgedRisk } from '../../core/protection/types.ts';
import { errorRegistry, HoldfastError } from '../../errors.ts';
import { errorOf } from '../../messages/explain.ts';

export function explained(
  { id, reason, node, blocksSwap, accepted }: JudgedRisk,
  module: string,
): Risk {
  const { code, values } = reason;
  // The cause of a failed drill can be any error of the registry.
  const cause = typeof values['reason'] === 'object' ? errorOf(values['reason'], module) : null;
  const error =
    errorOf(
      cause === null ? reason : { code, values: { ...values, reason: cause.message } },
      module,
    ) ?? new HoldfastError('HF-RISK-023', { code });
  const namesNode = node === null || errorRegistry[error.code].sentence.includes('{node}');
  const text = namesNode ? error.message : `on ${node}, ${error.message}`;
  return { id, reason, node, blocksSwap, accepted, text, remedy: error.hint };
}
