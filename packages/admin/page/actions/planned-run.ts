import type { ReplayResponse } from '@strandline/admin';
import { get, pipelinePath, post } from '../api/client.ts';
import { Problem, problemFrom } from '../api/problem.ts';
import { tokenRequired } from '../browser/settings.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { notify, notifyProblem } from '../state/notices.ts';
import { planText } from '../text/replay-plan.ts';
import { operatorField, runAction } from './run-action.ts';

/** The fields that a replay and a rebuild share. */
export interface RunRequest {
  readonly key?: string;
  readonly handler?: string;
  readonly as?: string;
  readonly restart?: true;
  readonly allowIncomplete?: true;
}

/** Milliseconds. */
const POLL_INTERVAL = 250;
const MAX_MISSES = 40;
const LOST_PLAN = {
  code: 'CONSOLE_OUT_OF_REACH',
  problem: 'The process that was making the plan no longer answers here, or was stopped.',
  remedy: 'Ask for the plan again.',
};

/** Shows the plan, which is the result of a dry run, and carries out that plan if the operator confirms it. */
export async function planAndStart(
  pipeline: string,
  mode: ReplayResponse['mode'],
  request: RunRequest,
  title: string,
): Promise<boolean> {
  const verb = mode === 'replay' ? 'Replay' : 'Rebuild';
  const start = (step: object): Promise<ReplayResponse> =>
    post<ReplayResponse>(pipelinePath(pipeline, `/${mode}s`), { ...request, ...step, ...operatorField() });
  let dryRun: ReplayResponse;
  try {
    dryRun = await ended(pipeline, await start({ dryRun: true }));
  } catch (error) {
    const problem = problemFrom(error);
    if (problem.code === 'ADMIN_TOKEN') tokenRequired.value = true;
    notifyProblem(`The ${mode} has not begun.`, problem);
    return false;
  }
  const text = planText(dryRun, request.handler);
  if ((await requestConfirmation({ title, text, confirm: verb, danger: true, note: false })) === null)
    return false;
  return runAction(
    verb,
    () => start({ plan: { token: dryRun.plan?.token } }),
    ({ name }) => `Started ${mode} ${name}.`,
  );
}

/** Only the process that runs the dry run lists it. Throws `Problem` unless it ends with a plan. */
async function ended(pipeline: string, started: ReplayResponse): Promise<ReplayResponse> {
  let dryRun = started;
  if (dryRun.state === 'running') notify('Still counting the events for the plan.', null);
  for (let misses = 0; dryRun.state === 'running' && misses < MAX_MISSES;) {
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL));
    const { replays } = await get<{ replays: readonly ReplayResponse[] }>(pipelinePath(pipeline, '/replays'));
    const found = replays.find(({ id }) => id === started.id);
    misses = found === undefined ? misses + 1 : 0;
    dryRun = found ?? dryRun;
  }
  if (dryRun.plan === undefined) throw new Problem(dryRun.error ?? LOST_PLAN, 0);
  return dryRun;
}
