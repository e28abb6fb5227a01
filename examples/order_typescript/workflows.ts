// Workflow code only decides. After a crash, another worker replays it from the history.
import { proxyActivities } from '@temporalio/workflow';
import type * as activities from './activities';

const shop = proxyActivities<typeof activities>({
  // If a worker dies during an activity, the next attempt begins after this time.
  startToCloseTimeout: '60s',
  // The pause doubles after each failure: 2, 4, 8 and 16 seconds.
  retry: { initialInterval: '2s', maximumAttempts: 5 },
});

/** Takes the customer's money, then confirms the order. Returns the confirmation. */
export async function checkout(order: activities.Order): Promise<string> {
  const receipt = await shop.collectPayment(order);
  return shop.confirmOrder(order, receipt);
}
