/** Draws the small part of Markdown that the descriptions of ready-made modules use. Text stays text. */
import type { ComponentChildren } from 'preact';

export function Markdown({ text }: { readonly text: string }) {
  const blocks = text.split(/\n\s*\n/).filter((block) => block.trim() !== '');
  return (
    <div class="markdown">
      {blocks.map((block, at) => (
        <Block key={`${at}`} text={block.trim()} />
      ))}
    </div>
  );
}

function Block({ text }: { readonly text: string }) {
  if (text.startsWith('#')) return <h3>{inline(text.replace(/^#+\s*/, ''))}</h3>;
  if (!text.startsWith('- ')) return <p>{inline(text)}</p>;
  return (
    <ul class="bullets">
      {text
        .slice(2)
        .split(/\n- /)
        .map((item) => (
          <li key={item}>{inline(item)}</li>
        ))}
    </ul>
  );
}

/** Every second part lies between two backquotes. */
function inline(text: string): ComponentChildren {
  const parts = text.replace(/\s+/g, ' ').split('`');
  return parts.map((part, at) => (at % 2 === 1 ? <code key={`${at}`}>{part}</code> : part));
}
