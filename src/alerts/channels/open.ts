/** Opens the channels that run in the process without root. The agent must not load this file. */
import type { ChannelConfig, ExecChannel } from '../../config/alerts-model.ts';
import type { Deliver } from '../message.ts';
import { failure, type Limits } from './attempt.ts';
import { openJournald } from './journald.ts';
import { openMail } from './mail.ts';
import { SecretProblem } from './secret.ts';
import { openSnmp } from './snmp.ts';
import { openWebhook } from './webhook.ts';

/**
 * Returns a channel, which holds nothing open between its attempts. If the secret is missing or cannot work, each
 * attempt fails and says so.
 */
export function openChannel(
  config: Exclude<ChannelConfig, ExecChannel>,
  secret: string | null,
  limits: Limits = {},
): Deliver {
  try {
    switch (config.kind) {
      case 'mail':
        return openMail(config, secret, limits);
      case 'snmp':
        return openSnmp(config, secret, limits);
      case 'webhook':
        return openWebhook(config, secret, limits);
      case 'journald':
        return openJournald(limits);
    }
  } catch (error) {
    if (!(error instanceof SecretProblem)) throw error;
    return () => Promise.reject(failure('HF-CHANNEL-001', { problem: error.message }));
  }
}
