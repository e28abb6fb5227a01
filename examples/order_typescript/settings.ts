// The addresses that the three programs share.
export const address = process.env.TEMPORAL_ADDRESS ?? '127.0.0.1:7233';
export const bankUrl = new URL(process.env.BANK_URL ?? 'http://127.0.0.1:8400');
export const taskQueue = 'checkout';
