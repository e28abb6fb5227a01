// Connects the official TypeScript SDK as the TEMPORAL_* variables say, and runs one workflow.
// Prints `RESULT text`, or `FAILED` with the SDK's error and its causes.
'use strict';
const { randomUUID } = require('node:crypto');
const path = require('node:path');
const { Client, Connection } = require('@temporalio/client');
const { loadClientConnectConfig } = require('@temporalio/envconfig');
const { NativeConnection, Worker } = require('@temporalio/worker');

async function runWorkflow() {
  const { connectionOptions, namespace } = loadClientConnectConfig();
  // The worker's connection comes first, because the client's does not say why a handshake failed.
  const connection = await NativeConnection.connect(connectionOptions);
  const client = new Client({ connection: await Connection.connect(connectionOptions), namespace });
  const taskQueue = randomUUID();
  const workflow = await client.workflow.start('hello', { taskQueue, workflowId: taskQueue, args: ['Ada'] });
  const worker = await Worker.create({
    connection,
    namespace,
    taskQueue,
    workflowsPath: path.join(__dirname, 'hello_workflows.ts'),
    activities: { greet: async (name) => `Hello, ${name}!` },
  });
  return await worker.runUntil(workflow.result());
}

runWorkflow().then(
  (greeting) => {
    console.log(`RESULT ${greeting}`);
    process.exit(0);
  },
  (error) => {
    for (let cause = error; cause; cause = cause.cause) console.log(`FAILED ${cause}`);
    process.exit(1);
  },
);
