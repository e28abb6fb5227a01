// The page of a cluster with TLS and access control.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { PHONE, accessibilityFindings, address, launch, open, shows, sidewaysPixels, visiting } from './browser';
import { Cluster } from './cluster';
import { workflow } from './views';

const cluster = new Cluster('--access-control', '--namespace=shop', '--namespace=payroll');
let browser: Browser;

before(async () => {
  browser = await launch();
  await cluster.serves();
  await visit(async (page) => {
    await open(page, '/ui/login');
    await logIn(page, cluster.adminKey);
    await shows(page, '#summary', /of 3 members/);
    for (const namespace of ['shop', 'payroll']) await start(page, namespace);
  });
});
after(async () => {
  await cluster.stop();
  await browser.close();
});

/** The browser does not know the CA that `dev` has just made. */
const visit = (steps: (page: Page) => Promise<void>) =>
  visiting(browser, cluster.origin(), { ignoreHTTPSErrors: true, viewport: PHONE }, steps);
const isAtLogin = async (page: Page) => (await page.locator('input[type=password]').count()) === 1;

async function logIn(page: Page, key: string): Promise<void> {
  await page.locator('input[type=password]').fill(key);
  await Promise.all([page.waitForEvent('load'), page.keyboard.press('Enter')]);
}

async function start(page: Page, namespace: string): Promise<void> {
  await open(page, address('/ui/start', { namespace }));
  await page.getByLabel(/workflow id/i).fill(`${namespace}-1`);
  await page.getByLabel(/type/i).fill('Waiting');
  await page.getByLabel(/task queue/i).fill('nobody');
  await page.locator('main').getByRole('button', { name: /^Start/ }).click();
  await shows(page, '#summary', /no worker/i);
}

async function createKey(role: string): Promise<{ id: string; key: string }> {
  const printed = await cluster.command(['key', 'create', '--owner=ada', `--role=${role}`, '--output=json']);
  return JSON.parse(printed) as { id: string; key: string };
}

test('without a valid key, each view shows only the login', () =>
  visit(async (page) => {
    for (const path of ['/', '/ui/configuration', '/ui/task-queues', workflow('shop-1', '', 'shop')]) {
      await page.goto(path);
      assert.ok(await isAtLogin(page), path);
    }
    const download = await page.request.get(workflow('shop-1', '/history.json', 'shop'));
    assert.doesNotMatch(await download.text(), /Waiting/);
    await logIn(page, 'not-a-key');
    await shows(page, '[role=alert]', /key/i);
    assert.deepEqual(await page.context().cookies(), []);
    assert.deepEqual(await accessibilityFindings(page), []);
    assert.equal(await sidewaysPixels(page), 0);
  }));

test('a login returns to the wanted view, and ends with the logout', () =>
  visit(async (page) => {
    const wanted = workflow('shop-1', '', 'shop');
    await page.goto(wanted);
    await logIn(page, cluster.adminKey);
    await shows(page, 'h1', /shop-1/);
    const cookies = await page.context().cookies();
    assert.deepEqual(
      cookies.map(({ httpOnly, secure, sameSite }) => ({ httpOnly, secure, sameSite })),
      [{ httpOnly: true, secure: true, sameSite: 'Lax' }],
    );
    assert.ok(!(page.url() + (await page.content())).includes(cluster.adminKey));
    await Promise.all([page.waitForEvent('load'), page.getByRole('button', { name: /log out/i }).click()]);
    assert.deepEqual(await page.context().cookies(), []);
    await page.goto(wanted);
    assert.ok(await isAtLogin(page));
  }));

test('a reader of one namespace sees no other, and changes nothing', () =>
  visit(async (page) => {
    await page.goto('/');
    await logIn(page, (await createKey('shop:read')).key);
    await shows(page, '#summary', /needs the role/);
    for (const path of ['/', '/ui/namespaces', '/ui/workflows']) {
      await open(page, path);
      await shows(page, 'main', /shop/);
      assert.doesNotMatch(await page.content(), /payroll/);
    }
    for (const path of [workflow('payroll-1', '', 'payroll'), '/ui/configuration']) {
      assert.equal((await page.goto(path))?.status(), 403, path);
      assert.doesNotMatch(await page.content(), /Waiting/);
    }
    await open(page, workflow('shop-1', '/terminate', 'shop'));
    await page.getByLabel(/reason/i).fill('not allowed');
    await page.keyboard.press('Enter');
    await shows(page, '[role=alert]', /role|unauthorized/i);
    await open(page, workflow('shop-1', '', 'shop'));
    await shows(page, '#summary', /no worker/i);
  }));

test('a revocation ends the login of an open page', () =>
  visit(async (page) => {
    const { id, key } = await createKey('shop:write');
    await page.goto(workflow('shop-1', '', 'shop'));
    await logIn(page, key);
    await shows(page, 'h1', /shop-1/);
    await cluster.command(['key', 'revoke', id]);
    await shows(page, '[role=status]', /session has ended/);
    await page.reload();
    assert.ok(await isAtLogin(page));
    assert.doesNotMatch(await page.content(), /Waiting/);
  }));
