/** A state as colour, shape and word, so that it can be told apart without seeing colours. */
import type { ComponentChildren } from 'preact';

export type Tone = 'good' | 'moving' | 'bad' | 'warn' | 'idle';

/** The shapes differ in their outline: a disc, a ring that is half full, a square, a triangle. */
const shapes: Readonly<Record<Tone, ComponentChildren>> = {
  good: (
    <>
      <circle cx="8" cy="8" r="7" />
      <path class="on" d="M4.8 8.3l2.2 2.2 4.3-4.6" />
    </>
  ),
  moving: (
    <>
      <circle class="ring" cx="8" cy="8" r="6" />
      <path d="M8 2a6 6 0 0 1 0 12z" />
    </>
  ),
  bad: (
    <>
      <rect x="1" y="1" width="14" height="14" rx="2.5" />
      <path class="on" d="M5.2 5.2l5.6 5.6M10.8 5.2l-5.6 5.6" />
    </>
  ),
  warn: (
    <>
      <path d="M8 1.2l7.2 13H.8z" />
      <path class="on" d="M8 6v3.6M8 11.9v.2" />
    </>
  ),
  idle: <circle class="ring" cx="8" cy="8" r="6" />,
};

export function Mark({ tone, label }: { readonly tone: Tone; readonly label?: string }) {
  const hidden =
    label === undefined ? { 'aria-hidden': true } : ({ role: 'img', 'aria-label': label } as const);
  return (
    <svg class={`mark ${tone}`} viewBox="0 0 16 16" {...hidden}>
      {shapes[tone]}
    </svg>
  );
}
