// The test environments of the official TypeScript SDK, with STEADFAST_BIN as their server.

import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { TestWorkflowEnvironment } from '@temporalio/testing';
import { Worker, bundleWorkflowCode } from '@temporalio/worker';
import type { WorkflowBundle } from '@temporalio/worker';
import { DAY_MS, charged, subscription } from './workflows';

const executable = { type: 'existing-path', path: process.env.STEADFAST_BIN ?? 'steadfast' } as const;
const options = { taskQueue: 'billing', workflowId: 'subscription' };

async function withWorker(env: TestWorkflowEnvironment, workflowBundle: WorkflowBundle, test: () => Promise<void>) {
  try {
    const worker = await Worker.create({
      connection: env.nativeConnection,
      namespace: env.namespace,
      taskQueue: options.taskQueue,
      workflowBundle,
      // Takes real time, in which the clock must not jump to the time-out.
      activities: { charge: () => setTimeout(50) },
    });
    await worker.runUntil(test);
  } finally {
    await env.teardown();
  }
}

async function runsAWorkflow(bundle: WorkflowBundle) {
  const env = await TestWorkflowEnvironment.createLocal({ server: { executable, namespace: 'shop' } });
  await withWorker(env, bundle, async () => {
    assert.deepEqual(await env.client.workflow.execute(subscription, { ...options, args: [1, 1] }), [0]);
  });
}

async function billsForAYear(bundle: WorkflowBundle) {
  const env = await TestWorkflowEnvironment.createTimeSkipping({ server: { executable } });
  await withWorker(env, bundle, async () => {
    const began = await env.currentTimeMs();
    const daysPassed = async () => Math.floor(((await env.currentTimeMs()) - began) / DAY_MS);
    const handle = await env.client.workflow.start(subscription, { ...options, args: [12, 30 * DAY_MS] });
    await env.sleep('91 days');
    assert.deepEqual(await handle.query(charged), [30, 60, 90]);
    assert.equal(await daysPassed(), 91);
    assert.deepEqual(await handle.result(), [30, 60, 90, 120, 150, 180, 210, 240, 270, 300, 330, 360]);
    assert.equal(await daysPassed(), 360);
  });
}

async function main() {
  const bundle = await bundleWorkflowCode({ workflowsPath: require.resolve('./workflows') });
  await runsAWorkflow(bundle);
  await billsForAYear(bundle);
}

main().catch((error: unknown) => {
  console.error(error);
  process.exit(1);
});
