/** What webhooks post to chats: several messages at a time, in which no text can act as markup or as a mention. */
import type { Message } from '../message.ts';
import { cut, explanationOf, factsOf, headlineOf } from './words.ts';

/** An invisible character. It keeps a chat from recognizing the characters around it as one token. */
const joiner = '\u2060';

interface Paragraph {
  readonly headline: string;
  readonly lines: readonly string[];
  readonly facts: string;
}

/** Returns the words of a message, which are shortened so that all of a post's paragraphs fit in `bytesMax`. */
function paragraphOf(message: Message, bytesMax: number): Paragraph {
  const share = (part: number): number => Math.max(16, Math.floor(bytesMax * part));
  const all = explanationOf(message);
  const lines = all.length > 12 ? [...all.slice(0, 11), `… and ${all.length - 11} more`] : all;
  const facts = factsOf(message).map(([label, value]) => `${label}: ${value}`);
  return {
    headline: cut(headlineOf(message), share(0.25)),
    lines: lines.map((line) => cut(line, share(0.55 / lines.length))),
    facts: cut(facts.join(' · '), share(0.2)),
  };
}

/** Renders a post, with ever shorter texts until its JSON has at most `bytesMax` bytes. */
function fitted(
  messages: readonly Message[],
  bytesMax: number,
  render: (paragraphOf: (message: Message) => Paragraph) => object,
): object {
  for (let each = bytesMax; ; each *= 0.7) {
    const body = render((message) => paragraphOf(message, each));
    const isShortest = each * messages.length < 100;
    if (isShortest || Buffer.byteLength(JSON.stringify(body)) <= bytesMax) return body;
  }
}

const linkOf = (messages: readonly Message[]): string | null => messages.at(-1)?.link ?? null;

export function slackBody(messages: readonly Message[]): object {
  // Slack cuts a text after 40,000 characters.
  return fitted(messages, 39_000, (wordsOf) => {
    const paragraphs = messages
      .map(wordsOf)
      .map(({ headline, lines, facts }) => [headline, ...lines, facts].join('\n'))
      // Slack needs <…> for a mention, but other chats that take its format react to a bare @channel.
      .map((text) => text.replace(/(?<![\p{L}\p{N}])@/gu, `@${joiner}`));
    const text = [...paragraphs, linkOf(messages) ?? '']
      .join('\n\n')
      .trimEnd()
      .replaceAll('&', '&amp;')
      .replaceAll('<', '&lt;')
      .replaceAll('>', '&gt;');
    return { text, mrkdwn: false, unfurl_links: false, unfurl_media: false };
  });
}

/** Unlike a TextBlock, a TextRun is never read as Markdown. It does expand {{DATE(…)}}, which the joiner prevents. */
function plainBlock(text: string, style: object = {}, place: object = { spacing: 'Small' }) {
  const run = { type: 'TextRun', text: text.replace(/\{(?=\{)/g, `{${joiner}`), ...style };
  return { type: 'RichTextBlock', inlines: [run], ...place };
}

function colorOf({ kind, severity }: Message): string {
  if (kind === 'end') return 'Good';
  return { info: 'Default', warning: 'Warning', critical: 'Attention' }[severity];
}

export function teamsBody(messages: readonly Message[], isWrapped: boolean): object {
  const link = linkOf(messages);
  // Teams refuses a post of more than 28 KB.
  return fitted(messages, 26_000, (wordsOf) => {
    const body = messages.flatMap((message, index) => {
      const { headline, lines, facts } = wordsOf(message);
      const style = { weight: 'Bolder', color: colorOf(message) };
      return [
        plainBlock(headline, style, { separator: index > 0 }),
        ...lines.map((line) => plainBlock(line)),
        plainBlock(facts, { isSubtle: true, size: 'Small' }),
      ];
    });
    const content = {
      $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
      type: 'AdaptiveCard',
      version: '1.2',
      body,
      actions: link === null ? [] : [{ type: 'Action.OpenUrl', title: 'Open console', url: link }],
    };
    const attachment = { contentType: 'application/vnd.microsoft.card.adaptive', content };
    return isWrapped ? { type: 'message', attachments: [attachment] } : content;
  });
}
