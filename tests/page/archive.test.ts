// The archive. Its store is a folder, and the retention is a second.

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import { msToTs } from '@temporalio/common/lib/time';
import type { Browser, Page } from 'playwright-core';
import { PHONE, accessibilityFindings, launch, open, shows, sidewaysPixels, visiting } from './browser';
import { Cluster, eventually } from './cluster';
import { marked, workflow } from './views';

const ARCHIVAL_ENABLED = 2;
const IDS = ['order-1', marked('archived')];

const store = mkdtempSync(join(tmpdir(), 'steadfast-store-'));
const cluster = new Cluster('--nodes=1', `--object-store=file://${store}`);
let browser: Browser;
let client: Client;

const set = (key: string, value: string) => cluster.command(['cluster', 'config', 'set', key, JSON.stringify(value)]);
const visit = (steps: (page: Page) => Promise<void>) => visiting(browser, cluster.origin(), { viewport: PHONE }, steps);

before(async () => {
  browser = await launch();
  await cluster.serves();
  await set('system.namespaceMinRetentionLocal', '1s');
  await set('steadfast.packInterval', '0s');
  client = new Client({ connection: await Connection.connect({ address: cluster.file.grpc }) });
  const namespace = 'default';
  const config = { workflowExecutionRetentionTtl: msToTs('1s'), historyArchivalState: ARCHIVAL_ENABLED };
  await client.workflowService.updateNamespace({ namespace, config });
  for (const workflowId of IDS) {
    const run = await client.workflow.start('Order', { workflowId, taskQueue: 'orders', args: ['two lamps'] });
    await run.terminate();
  }
  await eventually(async () => {
    assert.equal((await client.workflow.count('')).count, 0);
  });
});
after(async () => {
  await cluster.stop();
  await browser.close();
  await client.connection.close();
  rmSync(store, { recursive: true, force: true });
});

test('the archive lists and filters its runs, and a run says that it is archived', () =>
  visit(async (page) => {
    await open(page, '/ui/workflows');
    await page.getByRole('link', { name: 'Archive', exact: true }).click();
    await shows(page, 'main tbody', /<img data-injected.*order-1/s);
    assert.deepEqual(await accessibilityFindings(page), []);
    assert.equal(await sidewaysPixels(page), 0);
    await page.locator('#query').fill('Nothing = 1');
    await page.getByRole('button', { name: 'Apply' }).click();
    await shows(page, '#query-problem', /invalid query/);
    await page.locator('#query').fill('WorkflowId = "order-1"');
    await page.getByRole('button', { name: 'Apply' }).click();
    await shows(page, 'main tbody th', /^order-1$/);
    await page.getByRole('link', { name: 'order-1' }).click();
    await shows(page, '#archived', /comes from the archive/);
    await shows(page, '#data', /two lamps/);
    assert.equal(await page.getByRole('link', { name: 'Reset' }).count(), 0);
    assert.deepEqual(await accessibilityFindings(page), []);
  }));

test('an ID alone opens its archived run, and an unknown ID leads to a search', () =>
  visit(async (page) => {
    await eventually(() => open(page, workflow(marked('archived'))));
    await shows(page, '#title', /Terminated\s+Archived/);
    assert.equal((await page.goto(workflow('never')))?.status(), 404);
    await page.getByRole('link', { name: 'Search the archive' }).click();
    await shows(page, '.nothing', /No archived workflow matches/);
  }));
