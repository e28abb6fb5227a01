// What the views show, and that everybody can use them. These tests change no data.

import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import {
  DESKTOP,
  PHONE,
  accessibilityFindings,
  address,
  launch,
  open,
  shows,
  sidewaysPixels,
  visiting,
} from './browser';
import { Cluster } from './cluster';
import { MARKED_VIEWS, SHOP_VIEWS, marked, workflow } from './views';

const SCREENSHOT_BYTES_MAX = 150_000;

const cluster = new Cluster();
let browser: Browser;

before(async () => {
  browser = await launch();
  await cluster.seed();
});
after(async () => {
  await cluster.stop();
  await browser.close();
});

const visit = (steps: (page: Page) => Promise<void>, options: BrowserContextOptions = {}) =>
  visiting(browser, cluster.origin(), options, steps);

async function picture(page: Page, name: string): Promise<void> {
  const folder = process.env.PAGE_PICTURES;
  if (folder) await page.screenshot({ path: join(folder, `${name}.png`), fullPage: true });
}

/** Opens all folded parts, so that their content is checked too. */
async function unfold(page: Page): Promise<void> {
  await page.evaluate(() => {
    for (const details of document.querySelectorAll('main details')) details.setAttribute('open', '');
  });
}

/** Returns what is wrong with the open view: in light on a desktop, and in dark on a phone. */
async function faultsOfLayout(page: Page, name: string): Promise<string[]> {
  const faults: string[] = [];
  const textColours = new Set<string>();
  for (const [colorScheme, viewport] of [['light', DESKTOP] as const, ['dark', PHONE] as const]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    await picture(page, `${name}-${colorScheme}`);
    textColours.add(await page.evaluate(() => getComputedStyle(document.body).color));
    const found = await accessibilityFindings(page);
    const pixels = await sidewaysPixels(page);
    if (pixels > 0) found.push(`it scrolls ${pixels} pixels sideways`);
    faults.push(...found.map((fault) => `${name}, ${colorScheme}, ${viewport.width} pixels: ${fault}`));
  }
  return textColours.size === 2 ? faults : [...faults, `${name}: both schemes have the same colour`];
}

test('each view is accessible in both schemes, and fits into 360 pixels', () =>
  visit(async (page) => {
    const faults: string[] = [];
    for (const [name, path] of Object.entries(SHOP_VIEWS)) {
      await open(page, path);
      faults.push(...(await faultsOfLayout(page, name)));
    }
    await open(page, workflow('order-1002'));
    await unfold(page);
    faults.push(...(await faultsOfLayout(page, 'unfolded')));
    assert.equal((await page.goto(workflow('no-such-order')))?.status(), 404);
    faults.push(...(await faultsOfLayout(page, 'missing')));
    assert.deepEqual(faults, []);
  }));

test('markup in any field stays text, and its links work', () =>
  visit(
    async (page) => {
      const faults: string[] = [];
      const links = new Set<string>();
      for (const [index, [path, fields]] of MARKED_VIEWS.entries()) {
        await open(page, path);
        await picture(page, `markup-${index}`);
        await unfold(page);
        const text = (await page.locator('main').textContent()) ?? '';
        // JSON has a backslash before the quotation mark.
        const isShown = (field: string) => text.replaceAll('\\"', '"').includes(marked(field).slice(0, -1));
        const found = fields.filter((field) => !isShown(field)).map((field) => `${field} is not shown`);
        const injected = page.locator('[data-injected], [onerror], script:not([src]), [href^="javascript" i]');
        if ((await injected.count()) > 0) found.push('markup became an element');
        if ((await sidewaysPixels(page)) > 0) found.push('it scrolls sideways');
        faults.push(...found.map((fault) => `${decodeURIComponent(path).slice(0, 70)}: ${fault}`));
        const targets = await page.locator('a[href]').evaluateAll((all: HTMLAnchorElement[]) => all.map((a) => a.href));
        for (const target of targets) links.add(target.split('#')[0]);
      }
      for (const link of links) {
        assert.equal(new URL(link).origin, cluster.origin());
        const status = (await page.request.get(link)).status();
        if (status !== 200) faults.push(`${link} answers ${status}`);
      }
      assert.deepEqual(faults, []);
    },
    { viewport: PHONE },
  ));

test('the policy stops a script that got into a view, and these tests notice it', async () => {
  const visited = visit(async (page) => {
    await open(page, '/ui/connect');
    const reported = page.waitForEvent('console', (message) => message.text().includes('script-src'));
    await page.locator('main').evaluate((main) => {
      main.insertAdjacentHTML('beforeend', '<img src="/ui/missing" onerror="document.title = 1">');
    });
    await reported;
    assert.notEqual(await page.title(), '1');
    assert.match((await accessibilityFindings(page)).join(), /image-alt/);
  });
  await assert.rejects(visited, (error: assert.AssertionError) => /Content.Security.Policy/.test(String(error.actual)));
});

test('markup in the address stays text', () =>
  visit(async (page) => {
    const text = marked('typed');
    const paths = [
      address('/ui/workflows', { query: text }),
      address('/ui/workflows', { namespace: text }),
      address('/ui/workflow', { id: text, run: text }),
      address('/ui/schedule', { id: text }),
      `/ui/${encodeURIComponent(text)}`,
    ];
    for (const path of paths) {
      const response = await page.goto(path);
      assert.ok(response && response.status() < 500, path);
      assert.match(response.headers()['content-security-policy'], /default-src 'none'/, path);
      assert.equal(await page.locator('[data-injected], script:not([src])').count(), 0, path);
    }
  }));

const SENTENCES: [id: string, sentence: RegExp][] = [
  ['order-1042', /attempt 4 of charge starts .*\d\d:\d\d.*connection refused/is],
  ['order-1043', /no worker polls .*freight/is],
  ['newsletter-1', /no worker polls .*emails/is],
  ['cart-88', /timer|sleeps/i],
  ['invoice-507', /workflow task.*division by zero/is],
  ['refund-311', /signal/i],
  ['catalog-export', /export_catalog.*shop-worker@web-1/s],
  ['wholesale-9', /child.*wholesale-9-rebate/is],
  ['order-1001', /completed/i],
  ['order-1002', /failed.*the card was declined/is],
  ['cart-71', /terminated.*the sale has ended/is],
  ['return-7', /pinned to version 7 of returns, which no worker polls/],
  ['return-8', /operation refund of the endpoint payments/],
];

test('one sentence says why a workflow waits, also without scripts', () =>
  visit(
    async (page) => {
      for (const [id, sentence] of SENTENCES) {
        await open(page, workflow(id));
        assert.match(await page.locator('#summary').innerText(), sentence);
      }
    },
    { javaScriptEnabled: false },
  ));

test('queues with work and no worker come first', () =>
  visit(async (page) => {
    await open(page, '/ui/task-queues');
    const rows = await page.locator('main tbody tr').allInnerTexts();
    const names = rows.map((row) => /emails|freight|orders/.exec(row)?.[0]);
    assert.deepEqual(names.slice(0, 2).sort(), ['emails', 'freight']);
    assert.ok(names.slice(2).includes('orders'));
  }));

test('the filter stays in the address, and a wrong one is explained', () =>
  visit(async (page) => {
    const filter = "ExecutionStatus = 'Failed' AND Customer = 'Ada'";
    const field = page.locator('main [name=query]');
    await open(page, '/ui/workflows');
    await shows(page, 'main', /2\s+Failed|Failed\s+2/);
    await field.fill(filter);
    await field.press('Enter');
    await page.waitForURL((url) => url.searchParams.get('query') === filter);
    await page.reload();
    assert.equal(await field.inputValue(), filter);
    assert.deepEqual((await page.locator('main tbody').innerText()).match(/order-\d+/g), ['order-1008', 'order-1002']);
    await field.fill('Colour = 1');
    await field.press('Enter');
    await shows(page, '[role=alert]', /Colour/);
    assert.equal(await field.inputValue(), 'Colour = 1');
  }));

test('links lead to children, parents and earlier runs', () =>
  visit(async (page) => {
    await open(page, workflow('wholesale-9'));
    await page.getByRole('link', { name: 'wholesale-9-part-2' }).first().click();
    await shows(page, 'h1', /wholesale-9-part-2/);
    await page.getByRole('link', { name: 'wholesale-9', exact: true }).first().click();
    await shows(page, '#summary', /wholesale-9-rebate/);
    await open(page, workflow('subscription-grace'));
    await page.getByRole('link', { name: /previous/i }).first().click();
    await shows(page, '#summary', /continued/i);
  }));

test('a pinned workflow leads to its version, and an operation to its endpoint', () =>
  visit(async (page) => {
    await open(page, workflow('return-7'));
    await page.getByRole('link', { name: 'version 7 of returns' }).click();
    await shows(page, '#summary', /New workflows go to version 8/);
    await shows(page, '#versions', /7\s+Draining/);
    await shows(page, '#queues', /version 7.*returns\s+workflow\s+1/s);
    await open(page, workflow('return-8'));
    await page.locator('#operations').getByRole('link', { name: 'payments' }).click();
    await shows(page, 'main tbody', /queue payments in the namespace default/);
  }));

test('a long history opens by pages, which together have each event once', () =>
  visit(async (page) => {
    await open(page, workflow('stock-count'));
    const download = await page.request.get(workflow('stock-count', '/history.json'));
    const { events } = (await download.json()) as { events: { eventId: string }[] };
    const pages: string[][] = [];
    for (;;) {
      pages.push(await page.locator('#events summary .id').allInnerTexts());
      const next = page.locator('a[rel=next]');
      if ((await next.count()) === 0) break;
      await open(page, (await next.first().getAttribute('href')) ?? '');
    }
    assert.ok(events.length > 600 && pages.length > 1);
    assert.deepEqual(pages.flat().sort(), events.map((event) => event.eventId).sort());
  }));

test('the screenshot shows why an order waits, and is small', () =>
  visit(
    async (page) => {
      await open(page, workflow('order-1042'));
      await shows(page, '#summary', /connection refused/);
      const path = process.env.PAGE_SCREENSHOT ?? join(cluster.folder, 'page.png');
      await page.screenshot({ path });
      assert.ok(statSync(path).size < SCREENSHOT_BYTES_MAX);
    },
    { viewport: { width: 1200, height: 560 } },
  ));
