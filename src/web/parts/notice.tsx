/** What went wrong, with its code and what to do about it. */
import { Refusal, sentenceOf } from '../lib/api.ts';
import { moduleNames, names } from '../lib/live.ts';
import type { ErrorRecord } from '../../errors.ts';
import { Mark, type Tone } from './state.tsx';
import type { ComponentChildren } from 'preact';

export function Notice({
  tone = 'bad',
  children,
}: {
  readonly tone?: Tone;
  readonly children: ComponentChildren;
}) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      <Mark tone={tone} />
      <div>{children}</div>
    </div>
  );
}

export function ErrorNotice({ error }: { readonly error: unknown }) {
  const { code, hint } = error instanceof Refusal ? error : { code: '', hint: '' };
  return (
    <Notice>
      <RecordText record={{ code, hint, message: sentenceOf(error) }} />
    </Notice>
  );
}

export function RecordText({
  record: { code, message, hint },
}: {
  readonly record: Pick<ErrorRecord, 'message'> & {
    readonly code?: string;
    readonly hint?: string;
  };
}) {
  return (
    <>
      <p>{marked(upper(message))}</p>
      {hint === undefined || hint === '' ? null : <p class="muted">{marked(upper(hint))}</p>}
      {code === undefined || code === '' ? null : (
        <p>
          <Code code={code} />
        </p>
      )}
    </>
  );
}

/** The code of an error or an alert, as a link to its entry in the manual. */
export function Code({ code }: { readonly code: string }) {
  const href = `manual/reference/errors.html#${encodeURIComponent(code.toLowerCase())}`;
  return (
    <a class="code" href={href} target="_blank" rel="noopener">
      {code}
    </a>
  );
}

const linked = (text: string): ComponentChildren =>
  text
    .split(/\b(HF-[A-Z]+-\d{3})\b/)
    .map((part, at) => (at % 2 === 0 ? part : <Code key={at} code={part} />));

/** Returns a text with what is between backquotes as code, and with links for the codes of errors. */
export const marked = (text: string): ComponentChildren =>
  text.split('`').map((part, at) => (at % 2 === 0 ? linked(part) : <code key={at}>{part}</code>));

/**
 * Returns a message as a sentence. Messages of the registry begin in lower case, because commands
 * print them after a code. Names keep their case.
 */
export function upper(text: string): string {
  const [first = ''] = text.split(/[\s,:]/);
  const isName =
    names.value.includes(first) || moduleNames.value.includes(first) || first.includes('_');
  const whole = isName ? text : text.charAt(0).toUpperCase() + text.slice(1);
  return /[.!?:…]$/.test(whole) ? whole : `${whole}.`;
}
