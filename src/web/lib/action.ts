/** The state of a request that a button starts. */
import { useState } from 'preact/hooks';

export interface Action {
  readonly isBusy: boolean;
  /** Why the last attempt has failed, or null. */
  readonly error: unknown;
  readonly run: (work: () => Promise<unknown>) => void;
}

export function useAction(): Action {
  const [state, setState] = useState<Omit<Action, 'run'>>({ isBusy: false, error: null });
  const run: Action['run'] = (work) => {
    if (state.isBusy) return;
    setState({ isBusy: true, error: null });
    work().then(
      () => setState({ isBusy: false, error: null }),
      (error: unknown) => setState({ isBusy: false, error }),
    );
  };
  return { ...state, run };
}
