// Plays a slow bank. It books one payment for each idempotency key, and keeps them in memory.
import { createServer } from 'node:http';
import { bankUrl } from './settings';

/** Leaves you time to kill a worker or a node while a payment is under way. */
const ANSWER_DELAY_MS = 3000;

const receipts = new Map<string, string>();

function book(key: string): string {
  const known = receipts.get(key);
  const receipt = known ?? `receipt-${String(receipts.size + 1)}`;
  receipts.set(key, receipt);
  console.log(known === undefined ? `booked ${key}` : `${key} was booked before`);
  return receipt;
}

createServer((request, response) => {
  const key = request.headers['idempotency-key'];
  if (typeof key !== 'string') {
    response.writeHead(400).end('send the header Idempotency-Key');
    return;
  }
  const receipt = book(key);
  setTimeout(() => response.end(receipt), ANSWER_DELAY_MS);
}).listen(Number(bankUrl.port), bankUrl.hostname, () => {
  console.log(`ready for payments at ${bankUrl.href}`);
});
