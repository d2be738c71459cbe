/** Reads and searches the manual in a real browser, both through the console and from the disk. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type Browser, chromium, type Page } from 'playwright-core';
import { errorRegistry } from '../../../src/errors.ts';
import { manualEntry, manualFolder } from '../../../src/system/manual.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { Console } from '../../support/console/fixture.ts';
import { assertLooksWell } from '../../support/console/looks.ts';

const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' });
const files = filesIn(manualFolder);
const pages = files.filter((file) => file.endsWith('.html'));
const onDisk = `${pathToFileURL(manualFolder).href}/`;

interface Parsed {
  readonly ids: readonly string[];
  readonly links: readonly string[];
  /** What the page loads by itself. */
  readonly loads: readonly string[];
  /** The number of elements with styles or scripts of their own, which the console would refuse. */
  readonly inline: number;
}

const parse = (html: string): string => `{
  const page = new DOMParser().parseFromString(${JSON.stringify(html)}, 'text/html');
  const all = (selector, name) => Array.from(page.querySelectorAll(selector), (one) => one.getAttribute(name));
  ({
    ids: all('[id]', 'id'),
    links: all('a[href]', 'href'),
    loads: [...all('[src]', 'src'), ...all('link', 'href'), ...all('[data-index]', 'data-index')],
    inline: page.querySelectorAll('[style], style, script:not([src])').length,
  });
}`;

describe('the manual', { timeout: 600_000 }, () => {
  let browser: Browser;
  let console: Console;
  const parsed = new Map<string, Parsed>();
  const bases = {
    'through the console': () => `https://127.0.0.1:${console.port}/manual/`,
    'from the disk': () => onDisk,
  };

  before(async () => {
    const args = ['--disable-background-networking', '--disable-component-update'];
    browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args });
    console = await Console.start();
    const page = await browser.newPage();
    for (const name of pages)
      parsed.set(name, await page.evaluate(parse(readFileSync(join(manualFolder, name), 'utf8'))));
  });
  after(async () => {
    await browser.close();
    await console.stop();
  });

  /** Opens the first page. The test fails if the browser complains, or asks for anything outside the manual. */
  async function visit(base: string, read: (page: Page) => Promise<void>): Promise<void> {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    const faults: string[] = [];
    page.on('request', (request) => request.url().startsWith(base) || faults.push(request.url()));
    page.on('pageerror', (error) => faults.push(String(error)));
    page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
    await page.goto(`${base}index.html`);
    await read(page);
    await page.close();
    assert.deepEqual(faults, []);
  }

  /** Returns the addresses of the results, relative to the manual. */
  async function search(page: Page, query: string): Promise<string[]> {
    await page.getByRole('searchbox').fill(query);
    await page
      .getByRole('status')
      .getByText(/result|Nothing/)
      .waitFor();
    const links = `Array.from(document.querySelectorAll('#search-results a'), (one) => one.href)`;
    return (await page.evaluate<string[]>(links)).map((link) => link.replace(/^.*\/manual\//, ''));
  }

  test('has every page of docs/, and the changelog', () => {
    const wanted = filesIn(join(packageRoot, 'docs'))
      .filter((file) => file.endsWith('.md'))
      .map((file) => file.replace(/^README/, 'index').replace(/md$/, 'html'));
    assert.deepEqual(
      [...wanted, 'changelog.html'].filter((name) => !pages.includes(name)),
      [],
    );
  });

  test('no link or anchor is broken, and no page needs another host or inline code', () => {
    const faults = [...parsed].flatMap(([name, { ids, links, loads, inline }]) => {
      const isBroken = (link: string): boolean => {
        const [file = '', id = ''] = new URL(link, onDisk + name).href
          .replace(onDisk, '')
          .split('#');
        if (!files.includes(file)) return true;
        return id !== '' && parsed.get(file)?.ids.includes(decodeURIComponent(id)) !== true;
      };
      return [
        ...[...links.filter((link) => !link.startsWith('https://')), ...loads].filter(isBroken),
        ...ids.filter((id, at) => ids.indexOf(id) !== at).map((id) => `two anchors ${id}`),
        ...(inline > 0 ? ['inline code'] : []),
      ].map((fault) => `${name}: ${fault}`);
    });
    assert.deepEqual(faults, []);
  });

  test('every code has an anchor on the page of errors', () => {
    const { ids = [] } = parsed.get('reference/errors.html') ?? {};
    const missing = Object.keys(errorRegistry).filter((code) => !ids.includes(code.toLowerCase()));
    assert.deepEqual(missing, []);
    assert.equal(manualEntry('HF-AGENT-001'), `${onDisk}reference/errors.html#hf-agent-001`);
  });

  test('the console serves every file, under its own policy and without a login', async () => {
    const policy = (await console.ask('GET', '')).headers['content-security-policy'];
    for (const name of ['', 'decisions/', ...files.filter((file) => /\.(?!gz$)\w+$/.test(file))]) {
      const { status, headers } = await console.ask('HEAD', `manual/${name}`);
      assert.deepEqual([status, headers['content-security-policy']], [200, policy], name);
    }
    assert.equal((await console.ask('GET', 'manual')).headers.location, 'manual/');
    for (const name of ['nothing.html', '../../package.json', '%2e%2e/sbom.cdx.json'])
      assert.equal((await console.ask('GET', `manual/${name}`)).status, 404, name);
  });

  for (const [way, baseOf] of Object.entries(bases)) {
    test(`${way}, a search for a code leads to its entry`, () =>
      visit(baseOf(), async (page) => {
        const entries = {
          'hf-agent-001': 'errors.html#hf-agent-001',
          'HF-MIRROR-102': 'refusals.html#hf-mirror-102',
          'HF-ALERT-101': 'alerts.html#hf-alert-101',
          'error[HF-AGENT-003] module shop is not installed on db1': 'errors.html#hf-agent-003',
        };
        for (const [query, entry] of Object.entries(entries))
          assert.equal((await search(page, query))[0], `reference/${entry}`);
        await page.getByRole('searchbox').press('Enter');
        await page.locator('tr:target').getByText('is not installed on').waitFor();
        // This result is on the same page.
        await search(page, 'HF-CONFIG-012');
        await page.locator('#search-results a').first().click();
        await page.locator('#hf-config-012:target').waitFor();
        assert.ok(await page.evaluate(`scrollY > innerHeight`));
        await page.goto(`${baseOf()}reference/errors.html#hf-mirror-102`, { waitUntil: 'commit' });
        await page.locator('tr:target').getByText('this copy is not up to date').waitFor();
      }));

    test(`${way}, a search for words finds the guides before the internals`, () =>
      visit(baseOf(), async (page) => {
        for (const query of [
          'keepalived',
          'witness',
          'restore a backup',
          'keepalive',
          'witnesss',
        ]) {
          const best = (await search(page, query)).slice(0, 5);
          assert.match(best.join(' '), /\boperate\//, query);
          assert.doesNotMatch(best.join(' '), /\b(internals|decisions)\//, query);
        }
        assert.ok(
          (await search(page, 'how Holdfast is put together')).includes(
            'internals/architecture.html',
          ),
        );
        assert.deepEqual(await search(page, 'zqxjv (['), []);
      }));
  }

  test('the reading order follows docs/README.md, and leaves out the internals', () =>
    visit(onDisk, async (page) => {
      const text = readFileSync(join(packageRoot, 'docs/README.md'), 'utf8');
      const listed =
        text.slice(text.indexOf('\n## ')).match(/(?<=\]\()[\w/.-]+(?=\.md[#)])/g) ?? [];
      const wanted = [...new Set(listed)]
        .filter((name) => !/^(internals|decisions|dependencies|\.\.\/(?!CHANGELOG))/.test(name))
        .map((name) => `${onDisk}${name.replace('../CHANGELOG', 'changelog')}.html`);
      const read: string[] = [];
      for (const next = page.locator('a[rel=next]'); (await next.count()) > 0;) {
        read.push(new URL((await next.getAttribute('href')) ?? '', page.url()).href);
        await page.goto(read.at(-1) ?? '');
        const width = `document.documentElement.scrollWidth`;
        await page.setViewportSize({ width: 360, height: 800 });
        assert.equal(await page.evaluate(width), 360, `${page.url()} is wider than a phone`);
      }
      assert.deepEqual(read, wanted);
    }));

  test('it can be read in both colour modes, and on a phone', () =>
    visit(bases['through the console'](), async (page) => {
      for (const name of ['index', 'tutorial', 'reference/refusals']) {
        await page.goto(`${bases['through the console']()}${name}.html`);
        await assertLooksWell(page, `manual-${name.replace('/', '-')}`);
      }
      await search(page, 'witness');
      await assertLooksWell(page, 'manual-search');
    }));
});
