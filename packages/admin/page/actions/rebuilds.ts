import type { PipelineDetailsResponse } from '@strandline/admin';
import { pipelinePath, post } from '../api/client.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { keysText } from '../text/replay-plan.ts';
import { visible } from '../text/visible.ts';
import { planAndStart, type RunRequest } from './planned-run.ts';
import { operatorField, runAction } from './run-action.ts';

export interface RebuildRequest extends RunRequest {
  readonly keysChangedSince?: { readonly time: string } | { readonly bookmark: string };
}

export function startRebuild(pipeline: string, request: RebuildRequest): Promise<boolean> {
  const title = `Rebuild the projection of ${pipeline} for ${selectionText(request)}`;
  return planAndStart(pipeline, 'rebuild', request, title);
}

/** Releases all holds of a replay or rebuild, once the operator has seen what that leaves. */
export async function abandonReplay(
  pipeline: string,
  replay: string,
  holds: PipelineDetailsResponse['controls']['replayHolds'],
): Promise<void> {
  const keys = holds.flatMap(({ key }) => key ?? []);
  const held = keysText(keys.length < holds.length ? null : keys, keys.length);
  const note = await requestConfirmation({
    title: `Abandon ${replay}`,
    text: [
      `Live events of ${held} run again, and the rest of ${replay} is given up.`,
      'If it is a rebuild, they are applied to half-rebuilt rows. That stays a problem until you rebuild those keys.',
    ],
    confirm: 'Abandon',
    danger: true,
    note: false,
  });
  if (note === null) return;
  await runAction(
    `Abandon ${replay}`,
    () =>
      post<{ readonly changed: boolean }>(pipelinePath(pipeline, '/keys/release'), {
        key: `replay:${replay}`,
        since: holds[0]?.at,
        ...operatorField(),
      }),
    ({ changed }) => (changed ? `${replay} is abandoned.` : `${replay} had ended already.`),
  );
}

function selectionText({ key, keysChangedSince: since }: RebuildRequest): string {
  if (key !== undefined) return `key ${visible(key)}`;
  if (since === undefined) return 'all keys';
  return `the keys changed since ${visible('time' in since ? since.time : since.bookmark)}`;
}
