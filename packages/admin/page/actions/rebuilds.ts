import type { ReplayResponse } from '@strandline/admin';
import { get, pipelinePath, post } from '../api/client.ts';
import { Problem } from '../api/problem.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { amount, count } from '../text/numbers.ts';
import { visible } from '../text/visible.ts';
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
const MAX_MISSES = 40;
const LOST_PLAN = {
  code: 'CONSOLE_OUT_OF_REACH',
  problem: 'The process that was planning the rebuild no longer answers here, or has begun another plan.',
  remedy: 'Press “Show the plan” again.',
};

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
  const title = `Rebuild the projection of ${pipeline} for ${selectionText(request)}`;
  if ((await requestConfirmation({ title, text, confirm: 'Rebuild', danger: true, note: false })) === null)
    return;
  await runAction(
    'Rebuild',
    () => start(false),
    ({ name }) => `Started rebuild ${name}.`,
  );
}

/** Only the process that runs the dry run lists it. Another may list an earlier one under the same name, for other keys. */
async function ended(pipeline: string, started: Plan): Promise<Plan> {
  let plan = started;
  for (let misses = 0; plan.state === 'running';) {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL));
    const { replays } = await get<{ replays: readonly ReplayResponse[] }>(pipelinePath(pipeline, '/replays'));
    const found = replays.find(({ id }) => id === started.id);
    misses = found === undefined ? misses + 1 : 0;
    if (misses === MAX_MISSES) throw new Problem(LOST_PLAN, 0);
    plan = { ...plan, ...found };
  }
  return plan;
}

function selectionText({ key, keysChangedSince }: RebuildRequest): string {
  if (key !== undefined) return `key ${visible(key)}`;
  return keysChangedSince ? `the keys changed since ${visible(keysChangedSince.time)}` : 'all keys';
}

function planText(
  { name, keyCounts, incompleteKeys = [], events, omissions, tableOrder, continues, warnings = [] }: Plan,
  { handler }: RebuildRequest,
): string[] {
  const keys = keyCounts ? `${count(keyCounts.replayed)} of ${amount(keyCounts.total, 'key')}` : 'all keys';
  const waits = keyCounts ? "wait during their key's turn" : 'wait until the rebuild has finished';
  return [
    `The rebuild clears ${keys}.`,
    `The ${handler === undefined ? 'live handler' : `handler ${handler}`} then gets ${amount(events, 'event')}.`,
    ...(handler === undefined ? [`Live events ${waits}.`] : []),
    ...(keyCounts?.incomplete
      ? [
          `Left as they are: ${amount(keyCounts.incomplete, 'key')}.`,
          ...[...new Set(incompleteKeys.map(({ reason }) => reason))].slice(0, 3),
        ]
      : []),
    ...warnings,
    ...omissions,
    ...(tableOrder === null ? [] : [`Order of the rows from the table: ${tableOrder}`]),
    ...(continues
      ? [`${name} is unfinished, and is continued. If the handler has changed since, start over instead.`]
      : []),
  ];
}
