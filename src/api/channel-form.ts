/** Lets a person manage the channels for alerts in the console. */
import { secretProblem } from '../alerts/channels/needs.ts';
import type { ClusterStatus } from '../client/client.ts';
import {
  type ChannelEdit,
  channelIn,
  withChannel,
  withoutChannel,
} from '../config/channel-text.ts';
import type { ChannelSettings } from '../contract/alert-delivery.ts';
import { HoldfastError } from '../errors.ts';
import { editCluster, validCluster } from './cluster-edit.ts';
import type { RouteContext } from './route.ts';

type Context = Pick<RouteContext, 'agent' | 'cluster' | 'alertDesk'>;

export interface ChannelOrder extends ChannelEdit {
  /** Refuses to replace a channel with the same name. */
  readonly isNew: boolean;
  /** The new value of the channel's secret, or null to leave it as it is. */
  readonly secret: string | null;
}

const pathOf = (name: string): string => `/alerts/channels/${encodeURIComponent(name)}`;

export function channelSettings({ agent }: Context): ChannelSettings {
  const { xml, config } = agent.cluster();
  const channels = (config.alerts?.channels ?? []).map(({ name, kind, secret }) => {
    const { name: _name, ...values } = channelIn(xml, name) ?? {};
    return { name, kind, secret, values };
  });
  return { channels, beatSecret: config.alerts?.beat?.secret ?? null };
}

/** Changes nothing if the channel or its secret is invalid. Rejects with HF-NOTIFY-004, -008 or -009, or like `editCluster`. */
export async function setChannel(
  context: Context,
  name: string,
  { secret, ...order }: ChannelOrder,
  by: string,
): Promise<ClusterStatus> {
  if (name === '')
    throw new HoldfastError('HF-CONFIG-202', { attribute: 'name', element: order.kind });
  const change = (xml: string): string => {
    if (order.isNew && channelIn(xml, name) !== null)
      throw new HoldfastError('HF-NOTIFY-008', { name });
    return withChannel(xml, name, order);
  };
  const { channels = [], beat = null } =
    validCluster(change(context.agent.cluster().xml)).alerts ?? {};
  const key = channels.find((one) => one.name === name)?.secret ?? null;
  const hasSecret = key !== null && secret !== null;
  if (hasSecret) {
    const users = [...channels, beat ?? []].flat().filter((user) => user.secret === key);
    // A secret is called like its channel by default, and that name may belong to the secret of another one.
    if (order.isNew && users.length > 1) throw new HoldfastError('HF-NOTIFY-009', { name: key });
    const [reason] = users.flatMap((user) => secretProblem(user, secret) ?? []);
    if (reason !== undefined) throw new HoldfastError('HF-NOTIFY-004', { name: key, reason });
  }
  const status = await editCluster(context, change, {
    method: 'PUT',
    path: pathOf(name),
    json: order,
  });
  if (hasSecret) await context.alertDesk.setSecret(key, secret, by);
  return status;
}

/** The channel's secret stays, because others may use it. Rejects with HF-NOTIFY-002, or like `editCluster`. */
export async function removeChannel(context: Context, name: string): Promise<ClusterStatus> {
  const change = (xml: string): string => {
    if (channelIn(xml, name) !== null) return withoutChannel(xml, name);
    const names = channelSettings(context).channels.map((one) => one.name);
    throw new HoldfastError('HF-NOTIFY-002', { name, names: names.join(', ') || 'none' });
  };
  return await editCluster(context, change, { method: 'DELETE', path: pathOf(name) });
}
