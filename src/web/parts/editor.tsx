/** A text area with line numbers and marked lines. Tab indents; after Escape, it leaves the text area. */
import type { Ref } from 'preact';
import { useImperativeHandle, useRef, useState } from 'preact/hooks';
import '../styles/editor.css';

export interface EditorProps {
  readonly label: string;
  readonly value: string;
  readonly onValue: (value: string) => void;
  /** The lines that have errors. */
  readonly marked: readonly number[];
  readonly onCursor: (position: number) => void;
  readonly control: Ref<EditorControl>;
}

export interface EditorControl {
  /** Moves the cursor and the focus to a line. */
  readonly goTo: (line: number) => void;
}

const indent = '  ';

/** Replaces a part of the text so that the browser can undo it. */
function replace(area: HTMLTextAreaElement, from: number, to: number, text: string): void {
  area.setSelectionRange(from, to);
  if (!document.execCommand('insertText', false, text)) {
    area.setRangeText(text, from, to, 'end');
    area.dispatchEvent(new Event('input', { bubbles: true }));
  }
}

function indentSelection(area: HTMLTextAreaElement): void {
  const { selectionStart: from, selectionEnd: to, value } = area;
  if (!value.slice(from, to).includes('\n')) {
    replace(area, from, to, indent);
    return;
  }
  const start = value.lastIndexOf('\n', from - 1) + 1;
  const text = value.slice(start, to).replace(/^(?=.)/gm, indent);
  replace(area, start, to, text);
  area.setSelectionRange(start, start + text.length);
}

export function Editor({ label, value, onValue, marked, onCursor, control }: EditorProps) {
  const area = useRef<HTMLTextAreaElement>(null);
  const moving = useRef<HTMLDivElement>(null);
  const [isLeaving, setLeaving] = useState(false);
  const count = value.split('\n').length;
  const scroll = (): void => {
    const top = area.current?.scrollTop ?? 0;
    if (moving.current !== null) moving.current.style.transform = `translateY(${-top}px)`;
  };
  useImperativeHandle(control, () => ({
    goTo: (line) => {
      const own = area.current;
      if (own === null) return;
      const lines = own.value.split('\n');
      const from = lines.slice(0, line - 1).join('\n').length + (line > 1 ? 1 : 0);
      own.focus();
      own.setSelectionRange(from, from + (lines[line - 1] ?? '').length);
      const height = own.scrollHeight / Math.max(1, lines.length);
      own.scrollTop = Math.max(0, (line - 5) * height);
      // Help is about the element on the line, which begins after the blanks.
      onCursor(from + (lines[line - 1] ?? '').search(/\S|$/) + 1);
    },
  }));
  const tell = (): void => onCursor(area.current?.selectionStart ?? 0);
  const onKey = (event: KeyboardEvent): void => {
    if (event.key === 'Escape') {
      setLeaving(true);
      return;
    }
    const isTab = event.key === 'Tab' && !event.shiftKey && !event.ctrlKey && !event.altKey;
    if (isTab && !isLeaving && area.current !== null) {
      event.preventDefault();
      indentSelection(area.current);
    } else if (event.key !== 'Shift' && event.key !== 'Tab') setLeaving(false);
  };
  return (
    <>
      <div class="editor">
        <div class="behind" aria-hidden="true" ref={moving}>
          {marked.map((line) => (
            <div class="strip" key={line} style={{ top: `calc(var(--row) * ${line - 1})` }} />
          ))}
          <pre>{Array.from({ length: count }, (_, at) => at + 1).join('\n')}</pre>
        </div>
        <textarea
          ref={area}
          aria-label={label}
          aria-describedby="editor-keys"
          value={value}
          wrap="off"
          spellcheck={false}
          autocomplete="off"
          autocapitalize="off"
          onScroll={scroll}
          onInput={(event) => {
            onValue(event.currentTarget.value);
            tell();
          }}
          onKeyUp={tell}
          onClick={tell}
          onBlur={() => setLeaving(false)}
          onKeyDown={onKey}
        />
      </div>
      <p class="muted" id="editor-keys" aria-live="polite">
        {isLeaving
          ? 'Tab now leaves the text.'
          : 'Tab indents. To leave the text with the keyboard, press Escape, then Tab.'}
      </p>
    </>
  );
}
