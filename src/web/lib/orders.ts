/** What a person can order on the page of a module, depending on its mode and state. */
import type { Role } from '../../api/route.ts';
import type { ModuleSummary } from '../../contract/answers/overview.ts';
import { hasCode } from '../../messages/reason.ts';

export interface Order {
  /** As the command line and the preview name it, such as `swap nosync`. */
  readonly verb: string;
  readonly label: string;
  /** The route below the module, and its body. */
  readonly path: string;
  readonly method?: 'POST' | 'DELETE';
  readonly body: unknown;
  readonly needs: Role;
  /** Frequent orders have a button; the others are in the menu. */
  readonly isFrequent: boolean;
}

const order = (
  verb: string,
  label: string,
  isFrequent: boolean,
  body: unknown = {},
  more: Partial<Order> = {},
): Order => {
  const [path = verb] = verb.split(' ');
  return { verb, label, path: `/${path}`, body, needs: 'control', isFrequent, ...more };
};

const start = order('start', 'Start', true);
const tryAgain = order('start', 'Try again now', true);
const isSetback = (code: string): boolean =>
  hasCode(code, ['pausing', 'awaitsOperator', 'noTakeoverWithoutOperator', 'failedHere']);
const stop = order('stop', 'Stop', true);
const restart = order('restart', 'Restart the application', false);
const forcestop = order('forcestop', 'Force it to stop', false);
const uninstall = order('uninstall', 'Uninstall', false, undefined, {
  path: '',
  method: 'DELETE',
  needs: 'admin',
});

/** Maintenance from the page lasts as long as a usual change of a server. */
const maintenanceMs = 3600_000;

function maintenance({ maintenance: current }: ModuleSummary): Order {
  return current === null
    ? order('checker off', 'Begin maintenance (1 hour)', false, { on: false, forMs: maintenanceMs })
    : order('checker on', 'End maintenance', true, { on: true });
}

function mirrorOrders(module: ModuleSummary): Order[] {
  const { state, readiness, mirror } = module;
  const isPrimary = state === 'PRIM' || state === 'ALONE';
  const failover = mirror?.failover ?? null;
  const isManual = failover === null;
  const needsForce = module.protection?.risks.some(({ blocksSwap }) => blocksSwap) === true;
  return [
    ...(state === 'STOP' && !isManual ? [start] : []),
    ...(isManual && !isPrimary ? [order('prim', 'Make this server the primary', true, {})] : []),
    ...(isManual && state === 'STOP' ? [order('second', 'Make it the secondary', true, {})] : []),
    ...(!isManual && state === 'WAIT' ? [order('prim', 'Begin on this server', true, {})] : []),
    ...(!isManual && isPrimary
      ? [order('swap', 'Move to the other server', true, { sync: true }), restart]
      : []),
    ...(!isManual && state === 'SECOND' ? [order('swap', 'Move here', true, { sync: true })] : []),
    ...(!isManual && needsForce && (state === 'PRIM' || state === 'SECOND')
      ? [order('swap force', 'Move despite the risks', false, { sync: true, force: true })]
      : []),
    ...(state === 'STOP' ? [] : [stop]),
    ...(isManual || !isPrimary
      ? []
      : [order('swap nosync', 'Move away, and keep this copy as it is', false, { sync: false })]),
    ...(isManual || state === 'STOP'
      ? []
      : [
          failover === true
            ? order('failover off', 'Switch automatic takeover off', false, { on: false })
            : order('failover on', 'Switch automatic takeover on', true, { on: true }),
        ]),
    ...(isPrimary ? [order('verify', 'Compare both copies', false)] : []),
    // A secondary that keeps up needs neither of these, and is refused them.
    ...(isPrimary || (state === 'SECOND' && readiness === 'Ready')
      ? []
      : [
          order(
            'second fullsync',
            'Replace this copy',
            false,
            { way: 'fullsync' },
            { needs: 'admin' },
          ),
          order(
            'second discard',
            'Undo what only this server has',
            false,
            { way: 'discard' },
            { needs: 'admin' },
          ),
          order(
            'prim force',
            'Force this server to be primary',
            false,
            { force: true },
            { needs: 'admin' },
          ),
        ]),
  ];
}

function farmOrders({ state, farm, float }: ModuleSummary, node: string): Order[] {
  if (state === 'STOP') return [start];
  const isDraining = farm?.draining === true;
  const move = float?.role === 'holder' ? 'Move to a standby' : 'Move here';
  const undrain = float ? 'Let it take over again' : 'Give it clients again';
  return [
    ...(float && float.role !== 'unfit' ? [order('swap', move, true, { sync: true })] : []),
    isDraining
      ? order('undrain', undrain, true, { node, on: false }, { path: '/drain' })
      : order('drain', 'Drain', true, { node, on: true }),
    // Such a module never starts or stops the application.
    ...(float ? [] : [restart]),
    stop,
  ];
}

/** Returns the orders that make sense now, the usual ones first. */
export function ordersFor(module: ModuleSummary, node: string): readonly Order[] {
  const { mode, state } = module;
  const own =
    mode === 'mirror'
      ? mirrorOrders(module)
      : mode === 'farm'
        ? farmOrders(module, node)
        : state === 'STOP'
          ? [start]
          : [{ ...restart, isFrequent: true }, stop];
  const again = module.codes?.some(isSetback) ? [tryAgain] : [];
  return [...again, ...own, ...(state === 'STOP' ? [uninstall] : [maintenance(module), forcestop])];
}
