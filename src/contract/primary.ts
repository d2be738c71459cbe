/** Tells from a status whether a server is the primary of a mirror. */
import type { ModuleStatus } from './agent.ts';

/** Returns whether the state is `PRIM` or `ALONE`, which includes a primary that starts or stops its application. */
export const isPrimary = (status: { readonly state: string | null } | null | undefined): boolean =>
  status?.state === 'PRIM' || status?.state === 'ALONE';

/** Like `isPrimary`, but false for a manual mirror, of which both servers may be primary. */
export const isAutomaticPrimary = (status: Pick<ModuleStatus, 'pair'> | null): boolean =>
  status?.pair?.role === 'primary';

/** Like `isPrimary`, but a manual mirror has its role from the order on, while it still shows `WAIT`. */
export const hasPrimaryRole = (status: Pick<ModuleStatus, 'pair' | 'replica'>): boolean =>
  status.pair === null ? status.replica?.role === 'prim' : isAutomaticPrimary(status);
