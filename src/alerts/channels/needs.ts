/** What the agent must know about channels. This file loads no package. */
import type { BeatConfig, ChannelConfig } from '../../config/alerts-model.ts';
import { endpointIn, passphrasesIn, passwordIn, SecretProblem } from './secret.ts';

/** Returns how many messages one call of a channel may get. Mail and chat put them into one mail or post. */
export function batchOf(config: ChannelConfig): number {
  if (config.kind === 'mail') return 50;
  // Teams refuses posts of more than 28 KB.
  return config.kind === 'webhook' && ['slack', 'teams'].includes(config.format) ? 10 : 1;
}

/** Returns why this value cannot work as the secret, in a phrase that shows no part of it, or null if it can. */
export function secretProblem(config: ChannelConfig | BeatConfig, secret: string): string | null {
  try {
    if (!('kind' in config)) endpointIn(secret, 'beat');
    else if (config.kind === 'webhook') endpointIn(secret, config.format);
    else if (config.kind === 'snmp' && config.user !== null) passphrasesIn(secret);
    else if (config.secret !== null) passwordIn(secret);
    return null;
  } catch (error) {
    if (error instanceof SecretProblem) return error.message;
    throw error;
  }
}
