/** Finds out in which element of an XML text the cursor is. The text may be incomplete, because somebody is typing. */

export interface XmlPlace {
  /** The names of the elements around the cursor, the outermost first. */
  readonly path: readonly string[];
  /** The attribute at the cursor, or null. */
  readonly attribute: string | null;
}

/** A comment or the like, or a tag with its attributes; the last one may lack its end. */
const markup =
  /<!--[^]*?(?:-->|$)|<!\[CDATA\[[^]*?(?:\]\]>|$)|<[?!][^>]*(?:>|$)|<(\/?)([\w:.-]+)((?:"[^"]*"|'[^']*'|[^>"'])*)(?:>|$|(?=["']))/g;

export function placeAt(text: string, position: number): XmlPlace {
  const open: string[] = [];
  for (const match of text.matchAll(markup)) {
    const { 0: whole, 1: slash, 2: name, 3: rest = '' } = match;
    const { index } = match;
    if (index >= position) break;
    if (name === undefined) continue;
    const isInside = position < index + whole.length;
    if (isInside && slash === '') {
      const from = index + 1 + name.length;
      return { path: [...open, name], attribute: attributeAt(rest, position - from) };
    }
    if (isInside) return { path: [...open], attribute: null };
    if (slash === '/') {
      const at = open.lastIndexOf(name);
      if (at >= 0) open.length = at;
    } else if (!rest.endsWith('/')) open.push(name);
  }
  return { path: open, attribute: null };
}

function attributeAt(text: string, position: number): string | null {
  for (const match of text.matchAll(/([\w:.-]+)(?:\s*=\s*(?:"[^"]*"?|'[^']*'?)?)?/g)) {
    const from = match.index;
    if (position >= from && position <= from + match[0].length) return match[1] ?? null;
  }
  return null;
}
