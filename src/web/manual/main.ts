/** The script of the manual's pages: the search box, and the forwarding of codes that another page explains. */
import './manual.css';
import { type Entry, type Hit, openSearch, type Search } from './search.ts';

declare global {
  interface Window {
    readonly manualEntries: readonly Entry[];
  }
}

const shownHits = 30;
const excerptLength = 220;

const find = <E extends HTMLElement>(selector: string): E => document.querySelector(selector) as E;
const input = find<HTMLInputElement>('header input');
const results = find('#search-results');
const status = find('#search-results [role=status]');
const list = find('#search-results ol');
/** The index lies in the root of the site. */
const indexUrl = new URL(document.currentScript?.dataset['index'] ?? '', location.href);

let opened: Promise<Search> | undefined;

/** Loads the index when it is first needed. */
function load(): Promise<Search> {
  opened ??= new Promise((resolve, reject) => {
    const script = document.createElement('script');
    script.src = indexUrl.href;
    script.addEventListener('load', resolve);
    script.addEventListener('error', reject);
    document.head.append(script);
  }).then(() => openSearch(window.manualEntries));
  return opened;
}

function element(tag: string, ...children: readonly (Node | string)[]): HTMLElement {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** Returns the text around the first match, with the matches marked. */
function excerpt({ text, terms }: Hit): (Node | string)[] {
  // Terms contain only letters, digits, hyphens and underscores.
  const matches = new RegExp(`\\b((?:${terms.join('|')})s?)\\b`, 'i');
  const from = text.lastIndexOf(' ', text.search(matches) - excerptLength / 3) + 1;
  const to = text.indexOf(' ', from + excerptLength);
  const part =
    (from > 0 ? '… ' : '') + (to === -1 ? text.slice(from) : `${text.slice(from, to)} …`);
  return part.split(matches).map((piece, at) => (at % 2 === 1 ? element('mark', piece) : piece));
}

function itemOf(hit: Hit): HTMLElement {
  const link = element('a', hit.page === '' ? hit.title : `${hit.page} › ${hit.title}`);
  link.setAttribute('href', new URL(hit.href, indexUrl).href);
  return element('li', link, element('p', ...excerpt(hit)));
}

function countText(count: number): string {
  if (count === 0) return 'Nothing was found.';
  if (count > shownHits) return `The best ${shownHits} of ${count} results`;
  return count === 1 ? '1 result' : `${count} results`;
}

async function show(): Promise<void> {
  const query = input.value.trim();
  results.hidden = query === '';
  if (query === '') return list.replaceChildren();
  scrollTo(0, 0);
  status.textContent = 'Searching…';
  const search = await load().catch(() => null);
  if (input.value.trim() !== query) return;
  const hits = search?.(query) ?? [];
  list.replaceChildren(...hits.slice(0, shownHits).map(itemOf));
  status.textContent =
    search === null ? 'The index could not be loaded. Reload this page.' : countText(hits.length);
}

function close(): void {
  input.value = '';
  void show();
}

function forward(): void {
  const link = document.getElementById(location.hash.slice(1));
  if (link instanceof HTMLAnchorElement && link.matches('.forwarded a'))
    location.replace(link.href);
}

input.addEventListener('input', () => void show());
input.addEventListener('keydown', ({ key }) => {
  if (key === 'Enter') void show().then(() => list.querySelector('a')?.click());
  if (key === 'Escape') close();
});
// A link may lead to a place on this page, which the results hide.
addEventListener('click', ({ target, ctrlKey, metaKey, shiftKey }) => {
  if (target instanceof Element && target.closest('a') && !(ctrlKey || metaKey || shiftKey))
    close();
});
addEventListener('hashchange', forward);
forward();
