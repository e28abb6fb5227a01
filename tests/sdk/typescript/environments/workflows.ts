import { defineQuery, proxyActivities, setHandler, sleep, workflowInfo } from '@temporalio/workflow';

export const DAY_MS = 86_400_000;
export const charged = defineQuery<number[]>('charged');

const { charge } = proxyActivities<{ charge: () => Promise<void> }>({ startToCloseTimeout: '1 minute' });

/** Charges after each period, and returns the days on which it did. */
export async function subscription(periods: number, periodMs: number): Promise<number[]> {
  const days: number[] = [];
  setHandler(charged, () => days);
  while (days.length < periods) {
    await sleep(periodMs);
    await charge();
    days.push(Math.floor((Date.now() - workflowInfo().startTime.getTime()) / DAY_MS));
  }
  return days;
}
