/** A browser on a client's machine in the lab, with the addresses and cables of that machine. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import type { Host } from '../../../src/lab/host.ts';
import { pidOf } from '../../../src/lab/tool.ts';

export class Visitor {
  readonly #browser: Browser;
  readonly #folder: string;

  private constructor(browser: Browser, folder: string) {
    this.#browser = browser;
    this.#folder = folder;
  }

  static async open(client: Host): Promise<Visitor> {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-browser-'));
    const program = join(folder, 'browser');
    const enter = `nsenter --target ${pidOf(client.process)} --net`;
    writeFileSync(program, `#!/bin/sh\nexec ${enter} chromium "$@"\n`);
    chmodSync(program, 0o755);
    const args = ['--disable-gpu', '--disable-background-networking', '--disable-component-update'];
    return new Visitor(await chromium.launch({ executablePath: program, args }), folder);
  }

  /** Returns a browser without cookies, which has accepted the certificate of the console. */
  async newPerson(options: Parameters<Browser['newContext']>[0] = {}): Promise<BrowserContext> {
    return await this.#browser.newContext({ ignoreHTTPSErrors: true, ...options });
  }

  async close(): Promise<void> {
    await this.#browser.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Opens a page of a console, which takes a moment to start after the first invitation. */
async function open(page: Page, link: string): Promise<void> {
  for (const end = performance.now() + 60_000; ;) {
    try {
      await page.goto(link);
      return;
    } catch (error) {
      if (performance.now() > end) throw error;
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }
}

/** For scripts in the page: the headers that the console wants beside the cookie. */
export const proof = `{ 'holdfast-proof': localStorage.getItem('holdfast proof ' + location.pathname) }`;

/** Accepts an invitation and waits for the overview. */
export async function accept(page: Page, link: string, password: string): Promise<void> {
  await open(page, link);
  await page.getByLabel('Choose a password').fill(password);
  await page.getByRole('button', { name: 'Set the password' }).click();
  await page.getByRole('navigation', { name: 'Pages' }).waitFor();
}
