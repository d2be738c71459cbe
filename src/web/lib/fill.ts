/** Lets a server fill in and review the form of a configuration while somebody types. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { FilledForm } from '../../contract/answers/configuration.ts';
import { call, ofModule, Refusal } from './api.ts';

const settleMs = 350;
const againMs = 700;

export interface Filling {
  readonly filled: FilledForm | null;
  /** The values to which the errors of `filled` belong. */
  readonly reviewed: FillOrder['values'];
  /** Why the server could not review it, or null. */
  readonly error: unknown;
  /** Reviews at once. Resolves with null if the server could not do it. */
  readonly review: () => Promise<FilledForm | null>;
}

export interface FillOrder {
  readonly node: string;
  readonly module: string;
  readonly xml: string;
  readonly values: Readonly<Record<string, string>>;
  readonly arrival?: string | undefined;
  /** If true, a network that nobody has chosen becomes the one that the server suggests first. */
  readonly picksNetwork?: boolean;
}

/** Asks again once if the connection is lost, because the question changes nothing. */
export async function fill({ node, module, xml, values, arrival }: FillOrder): Promise<FilledForm> {
  const ask = () => {
    const path = ofModule(node, module, '/config/form');
    return call<FilledForm>(path, { method: 'POST', json: { xml, values, arrival } });
  };
  try {
    return await ask();
  } catch (error) {
    if (error instanceof Refusal) throw error;
    await new Promise((resolve) => setTimeout(resolve, againMs));
    return ask();
  }
}

/** The best network depends on the virtual IP, so it is known only after a first answer. */
async function fillWithNetwork(order: FillOrder): Promise<FilledForm> {
  const filled = await fill(order);
  const field = filled.form.find(({ kind, name }) => kind === 'network' && !(name in order.values));
  const best = field?.suggestions[0];
  if (field === undefined || best === undefined || best === field.value) return filled;
  return await fill({ ...order, values: { ...order.values, [field.name]: best } });
}

/** Answers that arrive after a newer question are ignored. */
export function useFilling(order: FillOrder): Filling {
  const [state, setState] = useState<Pick<Filling, 'filled' | 'error' | 'reviewed'>>({
    filled: null,
    reviewed: {},
    error: null,
  });
  const round = useRef(0);
  const review = async (): Promise<FilledForm | null> => {
    const own = (round.current += 1);
    try {
      const filled = await (order.picksNetwork ? fillWithNetwork(order) : fill(order));
      if (own === round.current) setState({ filled, reviewed: order.values, error: null });
      return filled;
    } catch (error) {
      if (own === round.current) setState((former) => ({ ...former, error }));
      return null;
    }
  };
  useEffect(() => {
    if (order.module === '' || order.node === '') return undefined;
    const timer = setTimeout(() => void review(), settleMs);
    return () => clearTimeout(timer);
  }, [JSON.stringify(order)]);
  return { ...state, review };
}

export const mistakesOf = (filled: FilledForm): number =>
  filled.errors.length + filled.form.filter(({ errors }) => errors.length > 0).length;
