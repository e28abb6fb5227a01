// What the page changes. The official client checks each result.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Client, Connection, type WorkflowHandle } from '@temporalio/client';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { accessibilityFindings, launch, open, shows, visiting } from './browser';
import { Cluster, eventually, output, setting } from './cluster';
import { marked, schedule, workflow } from './views';

/** No view has more places for the focus. */
const TAB_STOPS_MAX = 200;

const cluster = new Cluster();
let browser: Browser;
let client: Client;

before(async () => {
  browser = await launch();
  await cluster.seed();
  client = new Client({ connection: await Connection.connect({ address: cluster.file.grpc }) });
});
after(async () => {
  await cluster.stop();
  await browser.close();
  await client.connection.close();
});

const visit = (steps: (page: Page) => Promise<void>, options: BrowserContextOptions = {}) =>
  visiting(browser, cluster.origin(), options, steps);
const link = (page: Page, name: RegExp) => page.locator('main').getByRole('link', { name }).first();
const button = (page: Page, name: RegExp) => page.locator('main').getByRole('button', { name });

/** Starts a workflow that waits for the signal `approve`, and lets it finish its first task. */
async function startRefund(workflowId: string): Promise<WorkflowHandle> {
  const handle = await client.workflow.start('ApproveRefund', { workflowId, taskQueue: 'orders', args: [500] });
  await handle.query('status');
  return handle;
}

async function statusOf(handle: WorkflowHandle): Promise<string> {
  return (await handle.describe()).status.name;
}

/** Presses Tab until an element has the focus, which must be visible. */
async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  await page.waitForLoadState();
  for (let stop = 0; stop < TAB_STOPS_MAX; stop++) {
    if (await target.evaluate((element) => element === document.activeElement)) {
      assert.notEqual(await target.evaluate((element) => getComputedStyle(element).outlineStyle), 'none');
      return;
    }
    await page.keyboard.press('Tab');
  }
  assert.fail(`the keyboard does not reach ${target.toString()}`);
}

test('a workflow is started, queried and signalled without scripts', () =>
  visit(
    async (page) => {
      await open(page, '/ui/workflows');
      await link(page, /^Start/).click();
      await page.getByLabel(/workflow id/i).fill('refund/by hand');
      await page.getByLabel(/type/i).fill('ApproveRefund');
      await page.getByLabel(/task queue/i).fill('orders');
      await page.getByLabel(/input/i).fill('{broken');
      await button(page, /^Start/).click();
      await shows(page, '[role=alert]', /JSON/);
      await page.getByLabel(/input/i).fill('1200');
      await button(page, /^Start/).click();
      await shows(page, 'h1', /refund\/by hand/);

      await link(page, /^Query/).click();
      await page.getByLabel('Query name').fill('status');
      await button(page, /query/i).click();
      await shows(page, 'main', /waiting with 0 notes/);

      await open(page, workflow('refund/by hand'));
      await link(page, /^Signal/).click();
      await page.getByLabel(/name/i).fill('approve');
      await page.getByLabel(/input/i).fill('"Ada"');
      await button(page, /signal/i).click();
      assert.equal(await client.workflow.getHandle('refund/by hand').result(), 'Ada approved 1200 cents');
    },
    { javaScriptEnabled: false },
  ));

test('the keyboard alone finds a workflow and terminates it, after a question', () =>
  visit(async (page) => {
    const handle = await startRefund('by-keyboard');
    const enter = async (target: Locator, text = '') => {
      await tabTo(page, target);
      await page.keyboard.type(text);
      await Promise.all([page.waitForEvent('load'), page.keyboard.press('Enter')]);
    };
    await open(page, '/');
    await enter(page.getByRole('navigation').getByRole('link', { name: 'Workflows' }));
    await enter(page.locator('main [name=query]'), "WorkflowId = 'by-keyboard'");
    await enter(link(page, /^by-keyboard$/));
    await enter(link(page, /^Terminate/));
    await shows(page, 'main', /\?.*by-keyboard/s);
    assert.equal(await statusOf(handle), 'RUNNING');
    await enter(page.getByLabel(/reason/i), 'a duplicate');
    await shows(page, '#summary', /terminated.*a duplicate/is);
    assert.equal(await statusOf(handle), 'TERMINATED');
  }));

test('a workflow is cancelled after a question', () =>
  visit(async (page) => {
    const handle = await startRefund('to-cancel');
    await open(page, workflow('to-cancel'));
    await link(page, /^Cancel/).click();
    await shows(page, 'main', /\?.*to-cancel/s);
    assert.ok(!(await handle.fetchHistory()).events?.some((e) => e.workflowExecutionCancelRequestedEventAttributes));
    await button(page, /cancel/i).click();
    await shows(page, '#summary', /was cancell?ed/i);
    assert.equal(await statusOf(handle), 'CANCELLED');
  }));

test('a question applies to the run that it names, not to a later one', () =>
  visit(async (page) => {
    const first = await startRefund('two-runs');
    await open(page, workflow('two-runs'));
    await link(page, /^Terminate/).click();
    await page.getByLabel(/reason/i).fill('too late');
    await first.signal('approve', 'Ada');
    await first.result();
    const second = await startRefund('two-runs');
    await button(page, /terminate/i).click();
    await shows(page, '[role=alert]', /\w/);
    assert.equal(await statusOf(second), 'RUNNING');
  }));

test('a workflow is reset after a question', () =>
  visit(async (page) => {
    const handle = client.workflow.getHandle('order-1001');
    const { runId } = await handle.describe();
    await open(page, workflow('order-1001'));
    await link(page, /^Reset/).click();
    await shows(page, 'main', /\?.*order-1001/s);
    assert.equal((await handle.describe()).runId, runId);
    await page.getByRole('combobox', { name: /task/i }).selectOption('4');
    await page.getByLabel(/reason/i).fill('wrong address');
    await button(page, /reset/i).click();
    await page.waitForURL((url) => url.pathname === '/ui/workflow');
    const reset = await handle.describe();
    assert.notEqual(reset.runId, runId);
    await shows(page, 'main', new RegExp(reset.runId));
    assert.match(String(await handle.result()), /^parcel for /);
  }));

test('a schedule is paused, triggered and resumed', () =>
  visit(async (page) => {
    const handle = client.schedule.getHandle('nightly-sales-report');
    await eventually(async () => {
      assert.deepEqual((await handle.describe()).info.runningActions, []);
    });
    await open(page, schedule('nightly-sales-report'));
    await button(page, /^Pause/).click();
    await button(page, /^Resume/).waitFor();
    const paused = await handle.describe();
    assert.ok(paused.state.paused);
    await link(page, /^Trigger/).or(button(page, /^Trigger/)).click();
    await shows(page, 'h1', /\?/);
    assert.equal((await handle.describe()).info.numActionsTaken, paused.info.numActionsTaken);
    await button(page, /trigger/i).click();
    await eventually(async () => {
      assert.equal((await handle.describe()).info.numActionsTaken, paused.info.numActionsTaken + 1);
    });
    await button(page, /^Resume/).click();
    await button(page, /^Pause/).waitFor();
    assert.ok(!(await handle.describe()).state.paused);
  }));

test('forms work for an id with markup, and the result of a query stays text', () =>
  visit(async (page) => {
    await open(page, workflow(marked('sleeps'), '/query', 'markup'));
    await page.getByLabel('Query name').fill(marked('query-name'));
    await button(page, /query/i).click();
    await shows(page, 'main', /query-result.*<script>/);
    assert.equal(await page.locator('[data-injected]').count(), 0);
    assert.deepEqual(await accessibilityFindings(page), []);
  }));

test('the official SDK replays a downloaded history', () =>
  visit(async (page) => {
    await open(page, workflow('order-1003'));
    const [download] = await Promise.all([page.waitForEvent('download'), link(page, /download/i).click()]);
    const file = join(cluster.folder, 'order-1003.json');
    await download.saveAs(file);
    const { historyLength } = await client.workflow.getHandle('order-1003').describe();
    const printed = await output(setting('PAGE_PYTHON'), [join(__dirname, '../replay.py'), file]);
    assert.equal(printed.trim(), `replayed ${historyLength} events`);
  }));

test('the page follows a running workflow, and keeps the focus and what is unfolded', () =>
  visit(async (page) => {
    const handle = await startRefund('followed');
    await open(page, workflow('followed'));
    let loads = 0;
    page.on('load', () => loads++);
    const first = page.locator('#events summary', { hasText: 'WorkflowExecutionStarted' });
    await first.click();
    await handle.signal('approve', 'Grace');
    await shows(page, '#summary', /completed/i);
    await shows(page, 'main', /Grace approved 500 cents/);
    const isKept = (summary: Element) => summary === document.activeElement && summary.closest('details')?.open;
    assert.ok(await first.evaluate(isKept));
    assert.equal(loads, 0);
  }));

test('a page of another origin can neither use the API nor post a form', async (context) => {
  const handle = await startRefund('guarded');
  const origin = cluster.origin();
  const form = `${origin}${workflow('guarded', '/terminate')}`;
  const other = createServer((_, response) => {
    response.setHeader('content-type', 'text/html');
    response.end(`<form method="post" action="${form}"><button name="reason" value="forged">Win</button></form>`);
  });
  await once(other.listen(0, '127.0.0.1'), 'listening');
  const page = await browser.newPage();
  context.after(async () => {
    await page.close();
    other.close();
  });
  await page.goto(`http://127.0.0.1:${(other.address() as AddressInfo).port}/`);

  const api = `${origin}/api/v1/namespaces/default/workflows/guarded`;
  const requests: [string, RequestInit][] = [
    [api, {}],
    [`${origin}${workflow('guarded')}`, {}],
    [`${api}/terminate`, { method: 'POST', body: '{}', headers: { 'content-type': 'application/json' } }],
    [`${api}/terminate`, { method: 'POST', body: '{}', mode: 'no-cors' }],
    [`${api}/terminate`, { method: 'POST', mode: 'no-cors' }],
  ];
  const read = ([url, options]: [string, RequestInit]) =>
    fetch(url, options).then(
      (answer) => answer.text(),
      () => '',
    );
  for (const request of requests) assert.equal(await page.evaluate(read, request), '');
  const [posted] = await Promise.all([page.waitForResponse(form), page.getByRole('button').click()]);
  assert.equal(posted.status(), 403);
  assert.equal(await statusOf(handle), 'RUNNING');

  // The same request acts when no other page sends it.
  assert.equal((await fetch(...requests[2])).status, 200);
  assert.equal(await statusOf(handle), 'TERMINATED');
});
