/** The channel `<webhook>`, and the call of `<beat>`. */
import { createHmac } from 'node:crypto';
import type { WebhookChannel } from '../../config/alerts-model.ts';
import type { Deliver } from '../message.ts';
import { failure, type Limits, oneByOne, together } from './attempt.ts';
import { slackBody, teamsBody } from './chat-bodies.ts';
import { alertmanagerBody, jsonBody, pagerDutyBody } from './event-bodies.ts';
import { call } from './http.ts';
import { endpointIn, SecretProblem } from './secret.ts';

const webhookLimitMs = 10_000;

export function openWebhook(
  { name, format, isWrapped, ca }: WebhookChannel,
  secret: string | null,
  { limitMs = webhookLimitMs }: Limits,
): Deliver {
  const { url, key } = endpointIn(secret, format);
  const post = (content: object): Promise<string> => {
    const body = JSON.stringify(content);
    const headers = format === 'json' && key !== null ? signatureOf(body, key) : {};
    return call({ url, key, body, headers, ca, limitMs });
  };
  switch (format) {
    case 'json':
      return oneByOne((message) => post(jsonBody(message)));
    case 'alertmanager':
      return oneByOne((message) => post(alertmanagerBody(message, name)));
    case 'pagerduty':
      return oneByOne((message) => post(pagerDutyBody(message, key ?? '')));
    case 'slack':
      return together((messages) => post(slackBody(messages)));
    case 'teams':
      return together((messages) => post(teamsBody(messages, isWrapped)));
  }
}

function signatureOf(body: string, key: string): Record<string, string> {
  const digest = createHmac('sha256', key).update(body).digest('hex');
  return { 'X-Holdfast-Signature': `sha256=${digest}` };
}

/** Tells a watcher with a GET that the cluster lives. Resolves with its answer, or rejects with a DeliveryError. */
export async function callWatcher(
  url: string,
  { limitMs = webhookLimitMs }: Limits = {},
): Promise<string> {
  try {
    return await call({ ...endpointIn(url, 'beat'), body: null, headers: {}, ca: null, limitMs });
  } catch (error) {
    if (!(error instanceof SecretProblem)) throw error;
    throw failure('HF-CHANNEL-001', { problem: error.message });
  }
}
