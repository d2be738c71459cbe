/** A button that opens a menu. It closes after a choice, with Escape, and when somebody points elsewhere. */
import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

export function Menu({
  title,
  label,
  class: own = '',
  children,
}: {
  readonly title: string;
  readonly label: string;
  readonly class?: string;
  readonly children: ComponentChildren;
}) {
  const box = useRef<HTMLDetailsElement>(null);
  const close = (): void => {
    if (box.current !== null) box.current.open = false;
  };
  useEffect(() => {
    const onPointer = (event: Event): void => {
      if (event.target instanceof Node && box.current?.contains(event.target) !== true) close();
    };
    document.addEventListener('pointerdown', onPointer);
    return () => document.removeEventListener('pointerdown', onPointer);
  }, []);
  return (
    <details
      class={`menu ${own}`}
      ref={box}
      onClick={({ target }) => {
        if (target instanceof Element && target.closest('li') !== null) close();
      }}
      onKeyDown={(event) => {
        if (event.key !== 'Escape') return;
        close();
        box.current?.querySelector('summary')?.focus();
      }}
    >
      <summary aria-label={label}>{title}</summary>
      {children}
    </details>
  );
}
