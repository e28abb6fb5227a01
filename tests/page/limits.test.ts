// Limits of running work, and sorted lists. No worker runs, so each place stays taken.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import type { Browser, Page } from 'playwright-core';
import { PHONE, accessibilityFindings, address, launch, open, shows, sidewaysPixels, visiting } from './browser';
import { Cluster } from './cluster';
import { marked, workflow } from './views';

const RULES = { sync: { workflowType: 'Sync', per: 'fairnessKey', running: 5 } };
const IDS = Array.from({ length: 18 }, (_, number) => `sync-${String(number).padStart(2, '0')}`);

const cluster = new Cluster('--nodes=1');
let browser: Browser;
let client: Client;

const set = (key: string, value: unknown) => cluster.command(['cluster', 'config', 'set', key, JSON.stringify(value)]);
const visit = (steps: (page: Page) => Promise<void>) => visiting(browser, cluster.origin(), { viewport: PHONE }, steps);
const listedIds = (page: Page) => page.locator('main tbody th').allInnerTexts();

before(async () => {
  browser = await launch();
  await cluster.serves();
  await set('steadfast.workflowLimits', RULES);
  await set('steadfast.queueConcurrency', { [marked('queue')]: { running: 8, perFairnessKey: 2 } });
  client = new Client({ connection: await Connection.connect({ address: cluster.file.grpc }) });
  for (const workflowId of IDS) {
    await client.workflow.start('Sync', { workflowId, taskQueue: 'syncs', priority: { fairnessKey: 'customer-7' } });
  }
});
after(async () => {
  await cluster.stop();
  await browser.close();
  await client.connection.close();
});

test('a rule leads to its waiting runs, and each says why it waits', () =>
  visit(async (page) => {
    await open(page, '/ui/limits');
    await shows(page, '#rules tbody', /sync\s+Sync\s+all\s+fairnessKey\s+5\s+100,000\s+5\s+13/);
    await shows(page, '#queues tbody', /<img data-injected.*\s8\s+2\s+0\s+0/s);
    assert.deepEqual(await accessibilityFindings(page), []);
    assert.equal(await sidewaysPixels(page), 0);
    await page.getByRole('link', { name: 'sync', exact: true }).click();
    await shows(page, 'main tbody', /Waits for a place/);
    assert.deepEqual(await listedIds(page), IDS.slice(5).reverse());
    await open(page, workflow('sync-17'));
    assert.equal(
      await page.locator('#verdict').innerText(),
      'The workflow waits for a place: 5 of 5 of the rule sync run for customer-7, and 12 wait before it.',
    );
  }));

test('a heading sorts the list, and a sort of too many rows is explained', () =>
  visit(async (page) => {
    const sortById = async (field: string | null) => {
      await page.getByRole('link', { name: 'Workflow ID' }).click();
      await page.waitForURL((url) => url.searchParams.get('sort') === field);
    };
    const query = "WorkflowId LIKE '%-0_' ORDER BY StartTime";
    await open(page, address('/ui/workflows', { query, status: 'Running' }));
    await shows(page, '#counts', /All\s+10/);
    await sortById('WorkflowId');
    assert.deepEqual(await listedIds(page), IDS.slice(0, 10));
    await sortById('-WorkflowId');
    assert.deepEqual(await listedIds(page), IDS.slice(0, 10).reverse());
    await shows(page, '[aria-sort=descending]', /Workflow ID/);
    assert.deepEqual(await accessibilityFindings(page), []);
    await sortById(null);
    assert.deepEqual(await listedIds(page), IDS.slice(0, 10));

    await set('steadfast.sortRowsMax', IDS.length - 1);
    await open(page, '/ui/workflows');
    await sortById('WorkflowId');
    await shows(page, '.problem', /narrow the filter/);
    await page.getByRole('link', { name: /its own order/ }).click();
    await shows(page, 'main tbody', /sync-17/);
  }));
