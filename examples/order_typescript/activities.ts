// Activities touch the outside world. Each can run more than once, so a repeat must do no harm.
import { bankUrl } from './settings';

export interface Order {
  id: string;
  cents: number;
}

/** Asks the bank for the money, and returns its receipt. */
export async function collectPayment(order: Order): Promise<string> {
  console.log(`collecting ${order.id}`);
  const answer = await fetch(new URL('/payments', bankUrl), {
    method: 'POST',
    // All attempts send the same key, so the bank books only one of them.
    headers: { 'Idempotency-Key': order.id },
    body: JSON.stringify({ cents: order.cents }),
  });
  const text = await answer.text();
  if (!answer.ok) {
    throw new Error(`the bank answered ${String(answer.status)}: ${text}`);
  }
  console.log(`collected ${order.id}`);
  return text;
}

/** Returns the confirmation. A real shop would mail it to the customer. */
export function confirmOrder(order: Order, receipt: string): Promise<string> {
  console.log(`confirming ${order.id}`);
  return Promise.resolve(`${order.id} is paid with ${receipt}`);
}
