// Runs the workflow and its activities until Ctrl-C. An argument names the worker in histories.
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import * as activities from './activities';
import { address, taskQueue } from './settings';

async function work(identity: string): Promise<void> {
  Runtime.install({ logger: new DefaultLogger('WARN') });
  const connection = await NativeConnection.connect({ address });
  // Bundling the workflows takes seconds. A worker that must start quickly gets a finished bundle.
  const codePath = process.env.WORKFLOW_BUNDLE;
  const workflows = codePath ? { workflowBundle: { codePath } } : { workflowsPath: require.resolve('./workflows') };
  const worker = await Worker.create({ connection, taskQueue, identity, activities, ...workflows });
  console.log('ready for orders');
  await worker.run();
  await connection.close();
}

// Node.js prints the error of a rejected promise, and exits with 1.
void work(process.argv.at(2) ?? `worker-${String(process.pid)}`);
