// Repeats the stories of tests/tests/beyond_temporal.rs until SIGTERM.
//
// Environment: ADDRESS. Prints READY, then DONE with the number of rounds. A failed check ends the program.

import assert from 'node:assert/strict';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import * as sdk from '@temporalio/client';
import { msToTs } from '@temporalio/common/lib/time';
import { temporal } from '@temporalio/proto';
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { TASK_LIMIT } from './workflows';

const namespace = 'default';
const address = process.env.ADDRESS;
// The configuration limits the activities of the first queue, and a call those of the second.
const [QUEUE, CALL_QUEUE] = ['typescript', 'typescript-call'];
const client = new sdk.Client({ connection: sdk.Connection.lazy({ address }) });

/** Starts a workflow whose fairness key is the first part of its id. */
function start(type: string, workflowId: string, ...args: string[]): Promise<sdk.WorkflowHandle> {
  const options = { taskQueue: QUEUE, priority: { fairnessKey: workflowId.split('/')[0] } };
  return client.workflow.start(type, { ...options, workflowId, args, workflowTaskTimeout: TASK_LIMIT });
}

async function end(...handles: sdk.WorkflowHandle[]) {
  for (const handle of handles) await handle.signal('end');
  for (const handle of handles) await handle.result();
}

/** Returns the last parts of the ids. Each page has one workflow. */
async function listed(query: string): Promise<string[]> {
  const roles = [];
  for await (const run of client.workflow.list({ query, pageSize: 1 })) roles.push(run.workflowId.split('/')[1]);
  return roles;
}

function failsWith(handle: sdk.WorkflowHandle, cause: new (...args: never[]) => Error): Promise<void> {
  const hasCause = (error: unknown) => error instanceof sdk.WorkflowFailedError && error.cause instanceof cause;
  return assert.rejects(handle.result(), hasCause);
}

async function isFound(call: Promise<unknown>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (error instanceof sdk.WorkflowNotFoundError || error instanceof sdk.ActivityNotFoundError) return false;
    throw error;
  }
}

async function limitOfWorkflows(name: string) {
  const [first, second] = [await start('Sync', `${name}/first`), await start('Sync', `${name}/second`)];
  const [cancelled, signalled] = [await start('Sync', `${name}/cancelled`), await start('Sync', `${name}/signalled`)];
  await end(await start('Sync', `${name}-other/first`));
  const waiting = `SteadfastWaitsFor = 'sync' AND WorkflowId LIKE '${name}/%' ORDER BY WorkflowId`;
  assert.deepEqual(await listed(waiting), ['cancelled', 'signalled']);
  await signalled.signal('end');
  await assert.rejects(signalled.executeUpdate('change'), ({ cause }: Error) => {
    return sdk.isGrpcServiceError(cause) && cause.code === status.FAILED_PRECONDITION && cause.details.includes('sync');
  });
  await cancelled.cancel();
  await failsWith(cancelled, sdk.CancelledFailure);
  const parent = await start('Parent', `${name}/parent`, `${name}/child`);
  assert.equal(await parent.result(), 'cancelled');
  assert.deepEqual(await listed(waiting), ['signalled']);
  await end(first, second);
  await signalled.result();
}

async function queuedStarts(name: string) {
  const steps = [];
  for (const number of '123') steps.push(await start('Step', `${name}-order/${number}`));
  await end(...steps.reverse());
  assert.deepEqual(await listed(`WorkflowId LIKE '${name}-order/_' ORDER BY CloseTime ASC`), ['1', '2', '3']);
}

async function limitsOfActivities(name: string) {
  const fans = await Promise.all([QUEUE, CALL_QUEUE].map((queue) => start('Fan', `${name}-fan/${queue}`, queue)));
  for (const fan of fans) await fan.result();
}

async function retention(name: string) {
  const failed = await start('Report', `${name}-report/failed`, 'failed');
  await failsWith(failed, sdk.ApplicationFailure);
  const completed = await start('Report', `${name}-report/completed`, 'completed');
  while (await isFound(completed.describe())) await setTimeout(200);
  assert.equal((await failed.describe()).status.name, 'FAILED');
}

/** The SDK has no option for this, so the start is a raw call. No worker polls the queue. */
async function eagerActivity(name: string) {
  // If a killed leader took the answer, the SDK's retry gets no task.
  for (let attempt = 0; ; attempt++) {
    const activityId = `${name}-${String(attempt)}`;
    const { eagerActivityTask } = await client.workflowService.startActivityExecution({
      namespace,
      activityId,
      requestId: activityId,
      activityType: { name: 'Work' },
      taskQueue: { name: 'no worker' },
      startToCloseTimeout: msToTs('90s'),
      requestEagerExecution: true,
    });
    if (!eagerActivityTask?.taskToken) continue;
    // A retry of the completion finds no attempt.
    await isFound(client.activity.complete(eagerActivityTask.taskToken, name));
    assert.equal(await client.activity.getHandle(activityId).result(), name);
    return;
  }
}

async function limitByCall() {
  const { config } = await client.workflowService.updateTaskQueueConfig({
    namespace,
    taskQueue: CALL_QUEUE,
    taskQueueType: temporal.api.enums.v1.TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY,
    updateQueueConcurrencyLimit: { concurrencyLimit: { concurrentTasks: 2 } },
  });
  assert.equal(config?.queueConcurrencyLimit?.concurrencyLimit?.concurrentTasks, 2);
}

async function main() {
  const stop = new AbortController();
  process.on('SIGTERM', () => {
    stop.abort();
  });
  Runtime.install({ logger: new DefaultLogger('WARN'), shutdownSignals: [] });
  await limitByCall();
  const connection = await NativeConnection.connect({ address });
  const options = { connection, activities: { Work: () => setTimeout(100) } };
  const workflowBundle = { codePath: path.join(__dirname, 'bundle.js') };
  const workers = [
    await Worker.create({ ...options, taskQueue: QUEUE, workflowBundle }),
    await Worker.create({ ...options, taskQueue: CALL_QUEUE }),
  ];
  const play = async () => {
    const stories = [limitOfWorkflows, queuedStarts, limitsOfActivities, retention, eagerActivity];
    let rounds = 0;
    for (; rounds === 0 || !stop.signal.aborted; rounds++) {
      await Promise.all(stories.map((story) => story(`${QUEUE}-${String(rounds)}`)));
    }
    console.log('DONE', String(rounds));
  };
  console.log('READY');
  await Promise.race([play(), ...workers.map((worker) => worker.run())]);
}

main().then(
  () => process.exit(0),
  (error: unknown) => {
    console.error(error);
    process.exit(1);
  },
);
