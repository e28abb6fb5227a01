// The addresses of the views, for the data of `seed.py`.

import { address } from './browser';

/** Returns the same text as `marked` in `markup.py`. */
export function marked(field: string): string {
  const elements = '</textarea></title><img data-injected src=x onerror=alert(1)><script>alert(1)</script>';
  return `${field}"'>${elements}&a=%2F#/../\u202e`;
}

export function workflow(id: string, action = '', namespace = 'default'): string {
  return address(`/ui/workflow${action}`, { namespace, id });
}

export function schedule(id: string, namespace = 'default'): string {
  return address('/ui/schedule', { namespace, id });
}

const LISTS = [
  'task-queues',
  'limits',
  'workflows',
  'start',
  'schedules',
  'batch-jobs',
  'workers',
  'deployments',
  'nexus-endpoints',
];
const ACTIONS = ['signal', 'query', 'cancel', 'terminate', 'reset'];

/** Each kind of view with the shop's data, by the name of its picture. */
export const SHOP_VIEWS: Record<string, string> = {
  ...Object.fromEntries(['cluster', 'namespaces', 'connect', 'configuration', ...LISTS].map((name) => [name, `/ui/${name}`])),
  ...Object.fromEntries(ACTIONS.map((name) => [name, workflow('refund-311', `/${name}`)])),
  retrying: workflow('order-1042'),
  completed: workflow('order-1001'),
  failed: workflow('order-1002'),
  'failing-task': workflow('invoice-507'),
  heartbeats: workflow('catalog-export'),
  parent: workflow('wholesale-9'),
  chain: workflow('subscription-grace'),
  schedule: schedule('nightly-sales-report'),
  deployment: address('/ui/deployment', { name: 'returns' }),
  operation: workflow('return-8'),
};

const markedWorkflow = (way: string, action = '') => workflow(marked(way), action, 'markup');
const markedList = (name: string) => address(`/ui/${name}`, { namespace: 'markup' });

/** The views of the namespace `markup`, each with the fields whose text it must show. */
export const MARKED_VIEWS: [path: string, fields: string[]][] = [
  [markedList('task-queues'), ['queue', 'unpolled-queue', 'identity']],
  [markedList('workflows'), ['completes', 'workflow-type']],
  [markedList('namespaces'), ['description']],
  [markedList('cluster'), []],
  [markedList('schedules'), ['schedule-id', 'note']],
  [markedList('batch-jobs'), ['job-id', 'job-reason']],
  [markedList('workers'), ['identity', 'queue']],
  [markedList('deployments'), ['build-id']],
  [address('/ui/deployment', { namespace: 'markup', name: 'returns' }), ['build-id', 'identity']],
  [markedList('nexus-endpoints'), ['endpoint']],
  [schedule(marked('schedule-id'), 'markup'), ['schedule-id', 'note', 'workflow-type']],
  [markedWorkflow('completes'), ['input', 'result', 'memo-key', 'memo-value', 'search-attribute', 'summary']],
  [markedWorkflow('fails'), ['workflow-failure', 'failure', 'failure-type', 'cause', 'activity-input']],
  [markedWorkflow('retries'), ['activity-type', 'activity-id', 'failure', 'heartbeat']],
  [markedWorkflow('sleeps'), ['timer-summary', 'signal-name', 'signal-input', 'update-name', 'update-result']],
  [markedWorkflow('breaks'), ['task-failure']],
  [markedWorkflow('parent'), ['child']],
  [markedWorkflow('child'), ['parent']],
  [markedWorkflow('terminated'), ['reason', 'identity']],
  [markedWorkflow('unpolled'), ['unpolled-queue']],
  ...ACTIONS.map((name): [string, string[]] => [markedWorkflow('sleeps', `/${name}`), ['sleeps']]),
];
