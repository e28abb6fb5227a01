// The TypeScript worker of tests/moving/waits.py. Usage: moving.js work|replay|bundle.
// The environment is that of tests/moving/worker.py.
'use strict';
const crypto = require('node:crypto');
const fs = require('node:fs');
const path = require('node:path');
const { CompleteAsyncError, Context } = require('@temporalio/activity');
const { Client, Connection } = require('@temporalio/client');
const { NativeConnection, Worker, bundleWorkflowCode } = require('@temporalio/worker');

const { ADDRESS, NAMESPACE, TASK_QUEUE, LEDGER, CA_FILE, QUERY } = process.env;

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

// Bundles the workflow once for each version of its source: a busy machine needs half a minute for it.
async function bundle() {
  const [workflowsPath, lock] = ['moving_workflows.ts', 'package-lock.json'].map((name) => path.join(__dirname, name));
  const hash = crypto.createHash('sha256').update(fs.readFileSync(workflowsPath)).update(fs.readFileSync(lock));
  const codePath = path.join(__dirname, `moving-${hash.digest('hex').slice(0, 16)}.js`);
  if (!fs.existsSync(codePath)) {
    const draft = `${codePath}.${process.pid}`;
    fs.writeFileSync(draft, (await bundleWorkflowCode({ workflowsPath })).code);
    fs.renameSync(draft, codePath);
  }
  return { codePath };
}

async function main(mode) {
  const workflowBundle = await bundle();
  if (mode === 'bundle') return;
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
