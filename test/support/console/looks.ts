/**
 * Examines what a page shows, in both colour modes and on a wide and a narrow screen. If HOLDFAST_PICTURES names a
 * folder, a picture of each is stored there.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Page } from 'playwright-core';

interface Finding {
  readonly id: string;
  readonly impact: string | null;
  readonly nodes: readonly {
    readonly target: readonly string[];
    readonly failureSummary?: string;
  }[];
}

const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

async function seriousFindings(page: Page): Promise<string[]> {
  // The content security policy of the console would refuse a script element.
  if (await page.evaluate(`typeof axe === 'undefined'`)) await page.evaluate(axe);
  const found = await page.evaluate<readonly Finding[]>(`axe.run().then((all) => all.violations)`);
  return found
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(({ id, nodes: [first] }) => `${id}: ${first?.target.join()} ${first?.failureSummary}`);
}

/** Fails if the page is wider than the screen, or if axe-core finds something serious. */
export async function assertLooksWell(page: Page, name: string): Promise<void> {
  const folder = process.env['HOLDFAST_PICTURES'];
  const before = page.viewportSize();
  const faults: string[] = [];
  for (const colorScheme of ['light', 'dark'] as const) {
    for (const width of [1280, 390]) {
      // Without motion, no colour is measured in the middle of a transition.
      await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
      await page.setViewportSize({ width, height: 844 });
      // Charts adapt to a new width in the frame that follows it.
      await page.evaluate(
        'new Promise((r) => requestAnimationFrame(() => requestAnimationFrame(r)))',
      );
      const where = `${name}, ${colorScheme}, ${width} pixels`;
      const wide = await page.evaluate<number>('document.documentElement.scrollWidth');
      if (wide > width) faults.push(`${where}: the page is ${wide} pixels wide`);
      if (folder !== undefined) {
        const path = join(folder, `${name.replaceAll('/', '-')}.${colorScheme}.${width}.png`);
        await page.evaluate('scrollTo(0, 0)');
        await page.screenshot({ path, fullPage: (await page.locator('dialog').count()) === 0 });
      }
      // Two of the four combinations cover both sets of colours and both layouts.
      if ((width === 1280) !== (colorScheme === 'light')) continue;
      faults.push(...(await seriousFindings(page)).map((finding) => `${where}: ${finding}`));
    }
  }
  await page.emulateMedia({ colorScheme: null, reducedMotion: null });
  if (before !== null) await page.setViewportSize(before);
  assert.deepEqual(faults, []);
}
