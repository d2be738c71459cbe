/** Dialogs. The browser keeps the focus inside, and Escape closes them. */
import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';

export interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
  readonly wide?: boolean;
  /** If true, a click beside the dialog does not close it, because what was typed would be lost. */
  readonly hasInput?: boolean;
}

export function Dialog({ title, onClose, children, wide = false, hasInput = false }: DialogProps) {
  const box = useRef<HTMLDialogElement>(null);
  const id = useId();
  // The dialog opens before the browser handles the next key, which would otherwise be taken for a shortcut.
  useLayoutEffect(() => {
    const dialog = box.current;
    const opener = document.activeElement;
    dialog?.showModal();
    return () => {
      dialog?.close();
      if (opener instanceof HTMLElement && opener.isConnected) opener.focus();
    };
  }, []);
  return (
    <dialog
      ref={box}
      class={wide ? 'wide' : ''}
      aria-labelledby={id}
      onCancel={(event) => {
        event.preventDefault();
        onClose();
      }}
      onClick={(event) => {
        // The dialog itself is only hit outside its content.
        if (event.target === box.current && !hasInput) onClose();
      }}
    >
      <div class="dialog">
        <h2 id={id}>{title}</h2>
        {children}
      </div>
    </dialog>
  );
}
