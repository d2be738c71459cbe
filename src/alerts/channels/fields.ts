/** A message as named texts, for the environment of a program and for the journal. */
import type { Message } from '../message.ts';
import { cut, dedupKeyOf, headlineOf, isoTime, oneLine } from './words.ts';

/** The kernel refuses to start a program with a variable of 128 KiB. */
const valueBytesMax = 16_384;

/** Every value is one line, except STORY, which has one for each sentence. What is missing is empty. */
export function fieldsOf(message: Message): (readonly [string, string])[] {
  return Object.entries({
    ID: message.id,
    BEGIN_ID: message.beginId,
    KEY: message.key,
    DEDUP_KEY: dedupKeyOf(message),
    KIND: message.kind,
    CODE: message.code,
    SEVERITY: message.severity,
    CLUSTER: message.cluster,
    CLUSTER_ID: message.clusterId,
    NODE: message.node,
    MODULE: message.module ?? '',
    SUMMARY: headlineOf(message),
    TEXT: message.text,
    IMPACT: message.impact ?? '',
    CAUSE: message.cause ?? '',
    STORY: message.story,
    HINT: message.hint,
    SINCE: isoTime(message.sinceWallMs),
    TIME: isoTime(message.wallMs),
    LINK: message.link ?? '',
    TEST: message.isTest ? '1' : '0',
  }).map(([name, value]) => [name, cut([value].flat().map(oneLine).join('\n'), valueBytesMax)]);
}
