import { pipelinePath, post } from '../api/client.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { amount } from '../text/numbers.ts';
import { visible } from '../text/visible.ts';
import { runAction, operatorField } from './run-action.ts';

export async function pausePipeline(pipeline: string): Promise<void> {
  const note = await requestConfirmation({
    title: `Pause ${pipeline}`,
    text: [
      'No handler starts until you resume the pipeline. Running handlers finish.',
      'Reading stops when the window is full. The server retains the unread log.',
      'The pause survives restarts and takeovers.',
    ],
    confirm: 'Pause',
    danger: true,
    note: true,
  });
  if (note === null) return;
  await runAction(
    `Pause ${pipeline}`,
    () =>
      post<{ changed: boolean; paused: { by: string; at: string } }>(pipelinePath(pipeline, '/pause'), {
        ...operatorField(),
        note,
      }),
    ({ changed, paused }) =>
      changed
        ? `${pipeline} is paused.`
        : `${pipeline} was already paused by ${visible(paused.by, 100)}. That pause stays.`,
    ({ changed, paused }) => (changed ? () => void resumePipeline(pipeline, paused.at) : null),
  );
}

/** @param since the time of the pause that is meant. Another one, such as a colleague's, stays. */
export async function resumePipeline(pipeline: string, since?: string): Promise<void> {
  await runAction(
    `Resume ${pipeline}`,
    () => post<{ changed: boolean }>(pipelinePath(pipeline, '/resume'), { since, ...operatorField() }),
    ({ changed }) => `${pipeline} ${changed ? 'is resumed' : 'was not paused'}.`,
  );
}

export async function retryAll(pipeline: string): Promise<void> {
  await runAction(
    'Retry all',
    () =>
      post<{ parked: number; live: number; complete: boolean }>(
        pipelinePath(pipeline, '/retry-all'),
        operatorField(),
      ),
    ({ parked, live, complete }) =>
      `${amount(parked + live, 'key')} will run again, in order.${complete ? '' : ' Another process with failing keys did not reply.'}`,
  );
}
