// The TypeScript worker of tests/moving/waits.py. Usage: moving.js work|replay. The environment is
// that of tests/moving/worker.py, and BUNDLE: a file that keeps the bundled workflow for later starts.
'use strict';
const fs = require('node:fs');
const path = require('node:path');
const { CompleteAsyncError, Context } = require('@temporalio/activity');
const { Client, Connection } = require('@temporalio/client');
const { NativeConnection, Worker, bundleWorkflowCode } = require('@temporalio/worker');

const { ADDRESS, NAMESPACE, TASK_QUEUE, LEDGER, CA_FILE, BUNDLE, QUERY } = process.env;

const activities = {
  async note(label) {
    const { workflowId, runId } = Context.current().info.workflowExecution;
    fs.appendFileSync(LEDGER, `${workflowId} ${runId} ${label}\n`);
  },
  async heartbeat() {
    const context = Context.current();
    const { attempt, heartbeatDetails } = context.info;
    while (heartbeatDetails === undefined) {
      context.heartbeat(42);
      await context.sleep(200);
    }
    return `attempt ${attempt} resumed at ${heartbeatDetails}`;
  },
  async backoff() {
    const { attempt } = Context.current().info;
    if (attempt === 1) throw new Error('not yet');
    return `attempt ${attempt}`;
  },
  async token() {
    await activities.note(`token=${Buffer.from(Context.current().info.taskToken).toString('hex')}`);
    throw new CompleteAsyncError();
  },
};

async function main(mode) {
  if (!fs.existsSync(BUNDLE)) {
    const { code } = await bundleWorkflowCode({ workflowsPath: path.join(__dirname, 'moving_workflows.ts') });
    fs.writeFileSync(BUNDLE, code);
  }
  const workflowBundle = { codePath: BUNDLE };
  const server = { address: ADDRESS, tls: CA_FILE ? { serverRootCACertificate: fs.readFileSync(CA_FILE) } : undefined };
  if (mode === 'replay') {
    const client = new Client({ connection: await Connection.connect(server), namespace: NAMESPACE });
    const histories = client.workflow.list({ query: QUERY }).intoHistories();
    let count = 0;
    for await (const { workflowId, error } of Worker.runReplayHistories({ workflowBundle }, histories)) {
      if (error) throw new Error(`${workflowId}: ${error}`);
      count++;
    }
    console.log(`REPLAYED ${count}`);
    process.exit(0);
  }
  const worker = await Worker.create({
    connection: await NativeConnection.connect(server),
    namespace: NAMESPACE,
    taskQueue: TASK_QUEUE,
    workflowBundle,
    activities,
    maxHeartbeatThrottleInterval: '1s',
  });
  await worker.run();
}

main(process.argv[2]).catch((error) => {
  console.error(error);
  process.exit(1);
});
