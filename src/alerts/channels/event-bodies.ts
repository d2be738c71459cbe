/** What webhooks post to programs: one message at a time. */
import type { Message } from '../message.ts';
import { cut, dedupKeyOf, digestOf, headlineOf, isoTime } from './words.ts';

/** Alertmanager writes this as the end of an alert that still lasts. */
const never = '0001-01-01T00:00:00Z';
const pagerDutySummaryMax = 1024;

/** The fields are named one by one, because receivers rely on them, whatever becomes of `Message`. */
export function jsonBody(message: Message): object {
  const { id, beginId, key, kind, code, severity, cluster, clusterId, node, module } = message;
  const { text, story, hint, link, isTest } = message;
  return {
    version: 1,
    id,
    beginId,
    key,
    dedupKey: dedupKeyOf(message),
    kind,
    code,
    severity,
    cluster,
    clusterId,
    node,
    module,
    text,
    impact: message.impact ?? '',
    cause: message.cause ?? null,
    story,
    hint,
    since: isoTime(message.sinceWallMs),
    time: isoTime(message.wallMs),
    link,
    isTest,
  };
}

/** Returns version 4 of what Alertmanager posts to its receivers, with a group of one alert. */
export function alertmanagerBody(message: Message, receiver: string): object {
  const status = message.kind === 'end' ? 'resolved' : 'firing';
  const groupLabels = { cluster_id: message.clusterId, key: message.key };
  // Labels identify an alert. The server is none of them, because another one may report the end.
  const labels = {
    alertname: message.code,
    ...groupLabels,
    cluster: message.cluster,
    severity: message.severity,
    ...(message.module === null ? {} : { module: message.module }),
    ...(message.isTest ? { test: 'true' } : {}),
  };
  const annotations = {
    summary: message.text,
    description: [message.text, ...message.story].join('\n'),
    hint: message.hint,
    kind: message.kind,
    node: message.node,
    ...(message.impact ? { impact: message.impact } : {}),
    ...(message.cause ? { cause: message.cause } : {}),
  };
  const alert = {
    status,
    labels,
    annotations,
    startsAt: isoTime(message.sinceWallMs),
    endsAt: message.kind === 'end' ? isoTime(message.wallMs) : never,
    generatorURL: message.link ?? '',
    fingerprint: digestOf(dedupKeyOf(message)),
  };
  return {
    receiver,
    status,
    alerts: [alert],
    groupLabels,
    commonLabels: labels,
    commonAnnotations: annotations,
    externalURL: message.link ?? '',
    version: '4',
    groupKey: `{}:{cluster_id="${message.clusterId}", key=${JSON.stringify(message.key)}}`,
    truncatedAlerts: 0,
  };
}

/** Returns an event of PagerDuty's Events API v2. */
export function pagerDutyBody(message: Message, routingKey: string): object {
  const event = { routing_key: routingKey, dedup_key: dedupKeyOf(message) };
  if (message.kind === 'end') return { ...event, event_action: 'resolve' };
  const { text, impact, story, hint, key, link } = message;
  return {
    ...event,
    event_action: 'trigger',
    payload: {
      summary: cut(headlineOf(message), pagerDutySummaryMax),
      source: message.node,
      severity: message.severity,
      timestamp: isoTime(message.wallMs),
      ...(message.module === null ? {} : { component: message.module }),
      group: message.cluster,
      class: message.code,
      custom_details: { text, impact, story, hint, key, since: isoTime(message.sinceWallMs) },
    },
    client: 'Holdfast',
    ...(link === null ? {} : { client_url: link }),
  };
}
