// Places one order, and prints its confirmation. An argument sets the order's id.
import { randomUUID } from 'node:crypto';
import { Client, Connection } from '@temporalio/client';
import { address, taskQueue } from './settings';
import { checkout } from './workflows';

async function buy(id: string): Promise<void> {
  const connection = await Connection.connect({ address });
  const { workflow } = new Client({ connection });
  const order = { id, cents: 1999 };
  console.log(await workflow.execute(checkout, { taskQueue, workflowId: id, args: [order] }));
  await connection.close();
}

void buy(process.argv.at(2) ?? randomUUID());
