import type { ReplayResponse } from '@strandline/admin';
import { get, pipelinePath, post } from '../api/client.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { amount, count } from '../text/numbers.ts';
import { operatorField, runAction } from './run-action.ts';

export interface RebuildRequest {
  readonly key?: string;
  readonly keysChangedSince?: { readonly time: string };
  readonly handler?: string;
  readonly as?: string;
  readonly restart?: true;
}

type Plan = ReplayResponse & { readonly continues: boolean };

/** Milliseconds. */
const POLL_INTERVAL = 250;

/** Shows the plan, which is the result of a dry run, and starts the rebuild if the operator confirms it. */
export async function startRebuild(pipeline: string, request: RebuildRequest): Promise<void> {
  const start = (dryRun: boolean): Promise<Plan> =>
    post<Plan>(pipelinePath(pipeline, '/rebuilds'), { ...request, dryRun, ...operatorField() });
  let plan = null as Plan | null;
  await runAction(
    'Planning the rebuild',
    async () => (plan = await ended(pipeline, await start(true))),
    ({ name, state }) => `The dry run of ${name} is ${state}.`,
  );
  if (plan?.state !== 'completed') return;
  const text = planText(plan, request);
  const title = `Rebuild the projection of ${pipeline}`;
  if ((await requestConfirmation({ title, text, confirm: 'Rebuild', danger: true, note: false })) === null)
    return;
  await runAction(
    'Rebuild',
    () => start(false),
    ({ name }) => `Started rebuild ${name}.`,
  );
}

async function ended(pipeline: string, started: Plan): Promise<Plan> {
  let plan = started;
  while (plan.state === 'running') {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL));
    const { replays } = await get<{ replays: readonly ReplayResponse[] }>(pipelinePath(pipeline, '/replays'));
    const found = replays.find(({ name, dryRun }) => name === started.name && dryRun);
    plan = { ...plan, ...(found ?? { state: 'interrupted' }) };
  }
  return plan;
}

function planText(
  { name, keyCounts, events, omissions, tableOrder, continues }: Plan,
  { handler }: RebuildRequest,
): string[] {
  const keys = keyCounts ? `${count(keyCounts.replayed)} of ${amount(keyCounts.total, 'key')}` : 'all keys';
  const waits = keyCounts ? "wait during their key's turn" : 'wait until the rebuild has finished';
  return [
    `onReplayStart clears ${keys}.`,
    `The ${handler === undefined ? 'live handler' : `handler ${handler}`} then gets ${amount(events, 'event')}.`,
    ...(handler === undefined ? [`Live events ${waits}.`] : []),
    ...(keyCounts?.incomplete
      ? [`Left as they are, because events are missing: ${amount(keyCounts.incomplete, 'key')}.`]
      : []),
    ...omissions,
    ...(tableOrder === null ? [] : [`Order of the rows from the table: ${tableOrder}`]),
    ...(continues
      ? [`${name} is unfinished, and is continued. If the handler has changed since, start over instead.`]
      : []),
  ];
}
