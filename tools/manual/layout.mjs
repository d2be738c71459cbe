/** The frame around each page of the manual. Its navigation follows the headings and links of docs/README.md. */
import { errorsPage, linkTo } from './markdown.mjs';

/** @typedef {Map<string, import('./markdown.mjs').Section[]>} Outlines The sections of all pages, by their paths. */

const escaped = (text) => text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);

/** Returns whether a page is for those who work on Holdfast, and so lies outside the reading order. */
export const isInternal = (path) => /^(internals\/|decisions\/|dependencies\.)/.test(path);

/**
 * Returns the groups of the navigation. A page appears where it is first linked.
 * @param {Outlines} outlines
 */
export function navigation(outlines) {
  const groups = [];
  const seen = new Set();
  for (const { level, title, links } of outlines.get('index.html')) {
    if (level === 2) groups.push({ title, links: [] });
    for (const { path, text } of groups.length > 0 ? links : []) {
      if (!seen.has(path)) groups.at(-1).links.push({ path, text });
      seen.add(path);
    }
  }
  return groups.filter(({ links }) => links.length > 0);
}

function contents(page, groups, sections) {
  const headings = sections
    .filter(({ level }) => level === 2)
    .map(({ id, title }) => `<li><a href="#${id}">${escaped(title)}</a></li>`);
  const below = headings.length > 1 ? `<ul>${headings.join('')}</ul>` : '';
  const item = ({ path, text }) =>
    path === page
      ? `<li><a href="#" aria-current="page">${escaped(text)}</a>${below}</li>`
      : `<li><a href="${linkTo(page, path)}">${escaped(text)}</a></li>`;
  const own = groups.find(({ links }) => links.some(({ path }) => path === page)) ?? groups[0];
  const group = (one) =>
    `<details${one === own ? ' open' : ''}><summary>${escaped(one.title)}</summary>` +
    `<ul>${one.links.map(item).join('')}</ul></details>`;
  return groups.map(group).join('\n');
}

function neighbours(page, groups) {
  const order = groups.flatMap(({ links }) => links).filter(({ path }) => !isInternal(path));
  const at = order.findIndex(({ path }) => path === page);
  if (at === -1 && page !== 'index.html') return '';
  const link = (rel, word, to) =>
    to ? `<a rel="${rel}" href="${linkTo(page, to.path)}">${word}: ${escaped(to.text)}</a>` : '';
  return `<footer>${link('prev', 'Previous', order[at - 1])}${link('next', 'Next', order[at + 1])}</footer>`;
}

/** Lists the codes that other pages explain, so that one rule gives the address of any code. */
function otherCodes(outlines) {
  const links = [...outlines.keys()]
    .filter((path) => path !== errorsPage)
    .sort()
    .flatMap((path) =>
      outlines
        .get(path)
        .filter(({ level }) => level === 0)
        .map(
          ({ id, title }) => `<a id="${id}" href="${linkTo(errorsPage, path)}#${id}">${title}</a>`,
        ),
    );
  return `<h2>Refusals and alerts</h2>\n<p class="forwarded">${links.join(' ')}</p>`;
}

/** @param {{ page: string, content: string, outlines: Outlines, edition: string }} parts */
export function layout({ page, content, outlines, edition }) {
  const sections = outlines.get(page);
  const groups = navigation(outlines);
  const to = (path) => linkTo(page, path);
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escaped(sections[0]?.title ?? page)} · Holdfast</title>
<link rel="icon" href="${to('icon.svg')}">
<link rel="stylesheet" href="${to(`manual-${edition}.css`)}">
<script defer src="${to(`manual-${edition}.js`)}" data-index="${to(`search-${edition}.js`)}"></script>
</head>
<body>
<header>
<a class="home" href="${to('index.html')}"><img src="${to('icon.svg')}" alt="" width="26" height="26">Holdfast</a>
<input type="search" aria-label="Search the manual" placeholder="Search" autocomplete="off" autocapitalize="off" spellcheck="false">
<a class="jump" href="#site-contents">Contents</a>
</header>
<main>
<section id="search-results" aria-label="Results" hidden><p role="status"></p><ol></ol></section>
<article>
${content}${page === errorsPage ? otherCodes(outlines) : ''}
${neighbours(page, groups)}
</article>
</main>
<nav id="site-contents" aria-label="Contents">
${contents(page, groups, sections)}
</nav>
</body>
</html>
`;
}
