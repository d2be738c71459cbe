/** Text that people paste somewhere else, such as a command or a link. */
import { useEffect, useRef, useState } from 'preact/hooks';

export function Copy({ text, label }: { readonly text: string; readonly label: string }) {
  const [isDone, setDone] = useState(false);
  const box = useRef<HTMLElement>(null);
  useEffect(() => {
    if (!isDone) return undefined;
    const timer = setTimeout(() => setDone(false), 2500);
    return () => clearTimeout(timer);
  }, [isDone]);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setDone(true);
    } catch {
      // Some browsers refuse; the text is marked, so that a key can copy it.
      if (box.current !== null) getSelection()?.selectAllChildren(box.current);
    }
  };
  return (
    <div class="copy">
      <code ref={box}>{text}</code>
      <button type="button" aria-label={`Copy: ${label}`} onClick={() => void copy()}>
        {isDone ? 'Copied' : 'Copy'}
      </button>
    </div>
  );
}
