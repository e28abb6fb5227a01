// The workflows of main.ts.

import * as workflow from '@temporalio/workflow';

// A killed leader may take a task with it.
export const TASK_LIMIT = '3s';

/** Holds its place until a signal. */
export async function Sync(): Promise<void> {
  await new Promise<void>((resolve) => {
    workflow.setHandler(workflow.defineSignal('end'), resolve);
  });
}

export const Step = Sync;

/** Cancels a child, which inherits the fairness key. */
export async function Parent(workflowId: string): Promise<string> {
  const scope = new workflow.CancellationScope();
  const child = await scope.run(() => workflow.startChild('Sync', { workflowId }));
  scope.cancel();
  return child.result().then(
    () => 'completed',
    (error: unknown) => (workflow.isCancellation(error) ? 'cancelled' : String(error)),
  );
}

export async function Fan(taskQueue: string): Promise<void> {
  const work = (fairnessKey: string) =>
    workflow.scheduleActivity('Work', [], { taskQueue, startToCloseTimeout: TASK_LIMIT, priority: { fairnessKey } });
  await Promise.all(['a', 'a', 'b', 'b', 'c', 'c'].map(work));
}

export function Report(ending: string): Promise<void> {
  return ending === 'failed' ? Promise.reject(new workflow.ApplicationFailure('no data')) : Promise.resolve();
}
