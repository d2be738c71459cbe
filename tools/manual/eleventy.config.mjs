/** Tells Eleventy how to make dist/manual/ from docs/ and CHANGELOG.md. tools/lib/manual.mjs runs it. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { gzipSync } from 'node:zlib';
import { isInternal, layout, navigation } from './layout.mjs';
import { adaptPage, sitePath } from './markdown.mjs';

const edition = process.env['MANUAL_EDITION'];
const output = 'dist/manual';
/** @type {import('./layout.mjs').Outlines} */
const outlines = new Map();

/** Returns the file of the repository from which Eleventy makes a page. */
const sourceOf = (data) => data.source ?? posix.normalize(data.page.inputPath);

/** Returns a page that lists those of a folder, as a repository's browser does. */
function listOf(folder, title) {
  const items = readdirSync(`docs/${folder}`)
    .filter((file) => file.endsWith('.md'))
    .sort()
    .map((file) => {
      const [, heading = file] =
        /^# (.+)/m.exec(readFileSync(`docs/${folder}/${file}`, 'utf8')) ?? [];
      return `- [${heading}](${file})\n`;
    });
  return `# ${title}\n\n${items.join('')}`;
}

/** Returns what the search finds, as src/web/manual/search.ts reads it. Internal pages are found only by their titles. */
function searchEntries() {
  const first = new Set(navigation(outlines)[0].links.map(({ path }) => path));
  const weightOf = (path, level) => {
    if (isInternal(path)) return 0.2;
    if (level === 0 || path === 'changelog.html' || path === 'index.html') return 0.4;
    if (first.has(path)) return 1.5;
    return path.startsWith('reference/') ? 0.8 : 1;
  };
  return [...outlines.keys()].sort().flatMap((path) => {
    const sections = outlines.get(path);
    return sections
      .slice(0, isInternal(path) ? 1 : undefined)
      .map(({ id, level, title, text }) => ({
        href: level === 1 ? path : `${path}#${id}`,
        page: level === 1 ? '' : sections[0].title,
        title,
        text: isInternal(path) ? '' : text.replace(/\s+/g, ' ').replace(/ ·$/, '').trim(),
        weight: weightOf(path, level) * (level === 1 ? 1.5 : 1),
      }));
  });
}

export default function configure(eleventy) {
  eleventy.setUseGitIgnore(false);
  eleventy.addPassthroughCopy('docs/**/*.{png,svg,json}');
  eleventy.addPassthroughCopy({ 'src/web/icon.svg': 'icon.svg' });
  eleventy.addTemplate('changelog.md', readFileSync('CHANGELOG.md', 'utf8'), {
    source: 'CHANGELOG.md',
  });
  eleventy.addTemplate('decisions/index.md', listOf('decisions', 'Decisions'));
  eleventy.addTemplate('internals/index.md', listOf('internals', 'Internals'));
  eleventy.addGlobalData('permalink', () => (data) => sitePath(sourceOf(data)));
  eleventy.amendLibrary('md', (markdown) => {
    // Eleventy turns indented code off.
    markdown.enable('code');
    markdown.core.ruler.push('manual', (state) => {
      const source = sourceOf(state.env);
      outlines.set(sitePath(source), adaptPage(state, source));
    });
  });
  // Eleventy renders the content of all pages before the first layout, so all outlines are known by then.
  eleventy.addGlobalData('layout', 'page.11ty.js');
  eleventy.addTemplate('_includes/page.11ty.js', (data) =>
    layout({ page: sitePath(sourceOf(data)), content: data.content, outlines, edition }),
  );
  eleventy.on('eleventy.after', () => {
    // A page from file:// cannot fetch JSON, but it can load a script.
    const script = `window.manualEntries = ${JSON.stringify(searchEntries())};\n`;
    writeFileSync(`${output}/search-${edition}.js`, script);
    writeFileSync(`${output}/search-${edition}.js.gz`, gzipSync(script));
  });
  return {
    dir: { input: 'docs', output },
    templateFormats: ['md', '11ty.js'],
    markdownTemplateEngine: false,
  };
}
