// Drives Chromium, and notes what no view may ever do.

import assert from 'node:assert/strict';
import axe from 'axe-core';
import { type Browser, type BrowserContextOptions, type Page, chromium } from 'playwright-core';
import { LIMIT_MS, eventually, setting } from './cluster';

export const PHONE = { width: 360, height: 740 };
export const DESKTOP = { width: 1280, height: 800 };

export function launch(): Promise<Browser> {
  // No name resolves, so neither the browser nor a faulty page can reach another machine.
  const args = ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  return chromium.launch({ executablePath: setting('PAGE_BROWSER'), args });
}

/** Returns a path with its query. */
export function address(path: string, query: Record<string, string>): string {
  return `${path}?${new URLSearchParams(query).toString()}`;
}

/**
 * Runs `visit` in a new profile of the browser. Fails if a dialog opened, a script threw, the content
 * security policy was violated, or a request went to another origin.
 */
export async function visiting(
  browser: Browser,
  origin: string,
  options: BrowserContextOptions,
  visit: (page: Page) => Promise<void>,
): Promise<void> {
  const context = await browser.newContext({ baseURL: origin, viewport: DESKTOP, timezoneId: 'UTC', ...options });
  context.setDefaultTimeout(LIMIT_MS);
  const faults: string[] = [];
  context.on('dialog', (dialog) => {
    faults.push(`a dialog opened: ${dialog.message()}`);
    void dialog.dismiss();
  });
  context.on('weberror', (thrown) => faults.push(`a script threw: ${thrown.error().message}`));
  context.on('console', (message) => {
    if (/Content.Security.Policy/i.test(message.text())) faults.push(message.text());
  });
  context.on('request', (request) => {
    if (new URL(request.url()).origin !== origin) faults.push(`a request went to ${request.url()}`);
  });
  try {
    await visit(await context.newPage());
    assert.deepEqual(faults, []);
  } finally {
    await context.close();
  }
}

/** Opens a view, which must exist. */
export async function open(page: Page, path: string): Promise<void> {
  const response = await page.goto(path);
  assert.equal(response?.status(), 200, `${path}: ${await page.locator('body').innerText()}`);
}

/** Waits until an element shows a text. Does not load the page again. */
export async function shows(page: Page, selector: string, expected: RegExp): Promise<void> {
  await eventually(async () => {
    assert.match((await page.locator(selector).allInnerTexts()).join('\n'), expected);
  });
}

/** Returns the findings of axe. It checks WCAG 2.2 AA and its best practices. */
export async function accessibilityFindings(page: Page): Promise<string[]> {
  // The policy forbids script elements, but not the browser's debugging protocol.
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source);
  const tags = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];
  const options: axe.RunOptions = { runOnly: tags, resultTypes: ['violations'], preload: false };
  return page.evaluate(async (options) => {
    const { violations } = await (window as unknown as { axe: typeof axe }).axe.run(options);
    return violations.map(({ id, nodes }) => `${id}: ${nodes[0].html.slice(0, 200)} ${nodes[0].failureSummary ?? ''}`);
  }, options);
}

/** Returns by how many pixels the document is wider than the window. */
export function sidewaysPixels(page: Page): Promise<number> {
  return page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
}
