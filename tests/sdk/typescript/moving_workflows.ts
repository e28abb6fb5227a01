// The workflow of moving.js. tests/moving/worker.py explains it.
import * as wf from '@temporalio/workflow';

interface Activities {
  note(label: string): Promise<void>;
  heartbeat(): Promise<string>;
  backoff(): Promise<string>;
  token(): Promise<string>;
}

const { note } = wf.proxyActivities<Activities>({ startToCloseTimeout: '1 day' });

async function wait(kind: string, seconds: number, link: number, signals: string[]): Promise<string> {
  const { workflowId, attempt } = wf.workflowInfo();
  switch (kind) {
    case 'timer':
      await wf.sleep(seconds * 1000);
      return kind;
    case 'heartbeat':
    case 'backoff':
    case 'token':
      return wf.proxyActivities<Activities>({
        startToCloseTimeout: '1 day',
        heartbeatTimeout: kind === 'heartbeat' ? seconds * 1000 : undefined,
        retry: { initialInterval: kind === 'backoff' ? seconds * 1000 : 100 },
      })[kind]();
    case 'signal':
    case 'update':
    case 'buffered':
      await wf.condition(() => signals.length >= (kind === 'buffered' ? 2 : 1));
      return signals.join(' ');
    case 'child':
      return `child: ${await wf.executeChild(Parked, { workflowId: `${workflowId}-child`, args: ['signal', 0, 0] })}`;
    case 'chain':
      await wf.condition(() => link !== 2 || signals.length > 0);
      return link < 3 ? wf.continueAsNew<typeof Parked>(kind, seconds, link + 1) : `link ${link}`;
    case 'retry':
      if (attempt === 1) throw wf.ApplicationFailure.retryable('not yet');
      return `attempt ${attempt}`;
    default:
      return kind;
  }
}

export async function Parked(kind: string, seconds: number, link: number): Promise<string> {
  const signals: string[] = [];
  wf.setHandler(wf.defineSignal<[string]>('go'), (value) => void signals.push(value));
  wf.setHandler(wf.defineUpdate<string>('hold'), async () => {
    await wf.condition(() => signals.length > 0);
    return `held until ${signals[0]}`;
  });
  await note('before');
  const result = await wait(kind, seconds, link, signals);
  await note('after');
  return result;
}
