import type { ComponentChildren } from 'preact';

/** A table in a frame. If the screen is too small for it, the frame scrolls, also with the keyboard. */
export function Table({
  label,
  children,
}: {
  readonly label: string;
  readonly children: ComponentChildren;
}) {
  return (
    <div class="scroll framed" role="group" aria-label={label} tabIndex={0}>
      <table class="plain">{children}</table>
    </div>
  );
}
