// Runs the workflow and its activities until Ctrl-C. An argument names the worker in histories.
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import * as activities from './activities';
import { address, taskQueue } from './settings';

async function work(identity: string): Promise<void> {
  Runtime.install({ logger: new DefaultLogger('WARN') });
  const connection = await NativeConnection.connect({ address });
  const workflowsPath = require.resolve('./workflows');
  const worker = await Worker.create({ connection, taskQueue, identity, workflowsPath, activities });
  console.log('ready for orders');
  await worker.run();
  await connection.close();
}

// Node.js prints the error of a rejected promise, and exits with 1.
void work(process.argv.at(2) ?? `worker-${String(process.pid)}`);
