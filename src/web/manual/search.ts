/** Searches the manual in the browser. tools/manual/eleventy.config.mjs writes the entries. */
import MiniSearch from 'minisearch';

/** A section of a page, or the entry of a code. */
export interface Entry {
  /** Its address, relative to the root of the site. */
  readonly href: string;
  /** The title of its page, unless it is the beginning of that page. */
  readonly page: string;
  readonly title: string;
  readonly text: string;
  /** Puts guides before the reference, and both before internals. */
  readonly weight: number;
}

export interface Hit extends Entry {
  /** The words of the entry that matched. */
  readonly terms: readonly string[];
}

export type Search = (query: string) => Hit[];

/** A code such as HF-AGENT-001 is one word. */
const words = /HF-[A-Z]+(?:-\d+)?|[\p{L}\p{N}_]+/giu;
const fillers = new Set('a an and are do does how i in is it my of the to what'.split(' '));

/** Reduces a plural to its singular, or returns null for a word that says nothing. */
function termOf(word: string): string | null {
  const term = word.toLowerCase();
  return fillers.has(term) ? null : term.replace(/(?<=^[a-z]{2,}[^su])s$/, '');
}

/** Indexes the entries in small steps, so that the reader can go on typing. */
export async function openSearch(entries: readonly Entry[]): Promise<Search> {
  const index = new MiniSearch({
    fields: ['title', 'page', 'text'],
    tokenize: (text) => text.match(words) ?? [],
    processTerm: termOf,
    searchOptions: {
      boost: { title: 4, page: 1.5 },
      boostDocument: (id: number) => entries[id]?.weight ?? 1,
      prefix: (term, at, terms) => term.length > 2 && at === terms.length - 1,
      combineWith: 'AND',
    },
  });
  await index.addAllAsync(
    entries.map((entry, id) => ({ ...entry, id })),
    { chunkSize: 200 },
  );
  return (query) => {
    // Of a pasted message, only the code counts, because the rest contains the names of one cluster.
    const code = /HF-[A-Z]+-\d{3}/i.exec(query)?.[0].toUpperCase();
    let found = index.search(code ?? query);
    for (const fuzzy of code === undefined ? [false, 0.2] : []) {
      if (found.length === 0) found = index.search(query, { fuzzy, combineWith: 'OR' });
    }
    return found
      .map(({ id, terms }) => ({ ...(entries[id as number] as Entry), terms }))
      .sort((one, other) => Number(other.title === code) - Number(one.title === code));
  };
}
