/** Adapts Markdown that was written for a repository to the site, and records the outline of each page. */
import { existsSync, statSync } from 'node:fs';
import { posix } from 'node:path';
import Slugger from 'github-slugger';

/**
 * @typedef {{ id: string, level: number, title: string, text: string, links: Link[] }} Section
 *   A heading with what follows it. The entry of a code is a section too, and has level 0.
 * @typedef {{ path: string, text: string }} Link
 */

/** Every code has an anchor on this page. */
export const errorsPage = 'reference/errors.html';
/** On these pages, a row that begins with a code is the entry of that code. */
const codePages = [errorsPage, 'reference/refusals.html', 'reference/alerts.html'];
const codes = /(HF-[A-Z]+-\d{3})/;
const isCode = (text) => codes.exec(text)?.[0] === text;

/** Returns the place on the site of a file or folder of the repository, or null if it has none. */
export function sitePath(source) {
  if (source === 'CHANGELOG.md') return 'changelog.html';
  if (source === 'docs/README.md') return 'index.html';
  if (!source.startsWith('docs/')) return null;
  const path = source.slice('docs/'.length);
  if (existsSync(source) && statSync(source).isDirectory()) return posix.join(path, 'index.html');
  return path.replace(/\.md$/, '.html');
}

/** Returns a link from one place on the site to another. It is relative, so the site works in any folder. */
export const linkTo = (from, to) => posix.relative(posix.dirname(from), to);

const textOf = (tokens) =>
  tokens
    .filter(({ type }) => ['text', 'code_inline', 'softbreak'].includes(type))
    .map(({ type, content }) => (type === 'softbreak' ? ' ' : content))
    .join('');

/** Points the links of a paragraph at the site, and returns those to its pages. */
function adaptLinks(tokens, source) {
  const links = [];
  for (const [index, token] of tokens.entries()) {
    const attribute = { link_open: 'href', image: 'src' }[token.type];
    if (attribute === undefined || /^([a-z]+:|#)/.test(token.attrGet(attribute))) continue;
    const [file, anchor] = token.attrGet(attribute).split('#');
    const target = posix.join(posix.dirname(source), file);
    const path = sitePath(target);
    const end = tokens.findIndex(({ type }, at) => at > index && type === 'link_close');
    if (path !== null) {
      token.attrSet(attribute, linkTo(sitePath(source), path) + (anchor ? `#${anchor}` : ''));
      if (path.endsWith('.html')) links.push({ path, text: textOf(tokens.slice(index, end)) });
    } else if (token.type === 'link_open') {
      // The site does not contain the source code, so it only names such a file.
      token.tag = tokens[end].tag = 'span';
      token.attrs = [['title', `${target} in the source of Holdfast`]];
    }
  }
  return links;
}

/** Returns the tokens of a paragraph, with each code that it mentions as a link to its entry. */
function linkCodes(tokens, page, Token) {
  const make = (type, content) => Object.assign(new Token(type, '', 0), { content });
  const linked = (token) => {
    const href = `${linkTo(page, errorsPage)}#${token.content.toLowerCase()}`;
    return [make('html_inline', `<a href="${href}">`), token, make('html_inline', '</a>')];
  };
  let depth = 0;
  return tokens.flatMap((token) => {
    if (token.type.startsWith('link_')) depth += token.nesting;
    if (depth > 0 || !codes.test(token.content)) return token;
    if (token.type === 'code_inline' && isCode(token.content)) return linked(token);
    if (token.type !== 'text') return token;
    const parts = token.content.split(codes).map((text) => make('text', text));
    return parts.flatMap((part) => (isCode(part.content) ? linked(part) : part));
  });
}

/** Labels the cells of each table with their columns, so that a narrow screen can stack those that hold sentences. */
function adaptTables(tokens) {
  let table, columns, lengths;
  for (const [index, token] of tokens.entries()) {
    if (token.type === 'table_open') [table, columns, lengths] = [token, [], []];
    if (token.type === 'th_open' || token.type === 'td_open') {
      const text = textOf(tokens[index + 1].children);
      // The console's content security policy allows no style attribute.
      token.attrs = token.attrGet('style') === 'text-align:right' ? [['class', 'right']] : null;
      if (token.type === 'th_open') columns.push(text);
      else token.attrSet('data-label', columns[(lengths.push(text.length) - 1) % columns.length]);
    }
    if (token.type !== 'table_close') continue;
    const mean = lengths.reduce((sum, length) => sum + length, 0) / lengths.length;
    if (mean > 25) table.attrSet('class', 'stacked');
    // A table that scrolls must be reachable with the keyboard.
    table.attrSet('tabindex', '0');
  }
}

/**
 * Adapts the tokens of the page that was made from the file `source`.
 * @returns {Section[]}
 */
export function adaptPage({ tokens, Token }, source) {
  const page = sitePath(source);
  const slugger = new Slugger();
  const sections = [];
  const begin = (token, level, title) => {
    const id = slugger.slug(title);
    token.attrSet('id', id);
    sections.push({ id, level, title, text: '', links: [] });
  };
  adaptTables(tokens);
  for (const [index, token] of tokens.entries()) {
    const section = sections.at(-1);
    if (token.type === 'fence' || token.type === 'code_block') {
      token.attrSet('tabindex', '0');
      if (section) section.text += ` ${token.content}`;
    }
    if (token.type !== 'inline') continue;
    const text = textOf(token.children);
    const links = adaptLinks(token.children, source);
    const [row, parent] = [tokens[index - 2], tokens[index - 1]];
    if (parent.type === 'heading_open') {
      begin(parent, Number(parent.tag.slice(1)), text);
    } else if (row?.type === 'tr_open' && isCode(text) && codePages.includes(page)) {
      begin(row, 0, text);
    } else if (section) {
      section.text += parent.type === 'td_open' ? ` ${text} ·` : ` ${text}`;
      section.links.push(...links);
      token.children = linkCodes(token.children, page, Token);
    }
  }
  return sections;
}
