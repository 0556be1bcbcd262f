import type { BookmarkResponse, ReplayResponse } from '@strandline/admin';
import { pipelinePath, post } from '../api/client.ts';
import { requestConfirmation } from '../state/confirmation.ts';
import { visible } from '../text/visible.ts';
import { runAction, operatorField } from './run-action.ts';

/** A point in the log, in the API's format. */
export type LogTarget =
  | 'earliest'
  | { readonly bookmark: string }
  | { readonly position: string }
  | { readonly time: string };

export interface ReplayRequest {
  readonly from: LogTarget;
  readonly to?: 'now' | Exclude<LogTarget, 'earliest'>;
  readonly key?: string;
  readonly type?: string;
  readonly handler?: string;
  readonly as?: string;
  readonly restart?: true;
  readonly dryRun?: true;
  readonly allowIncomplete?: true;
  readonly fromTable?: true;
}

export function createBookmark(pipeline: string, name: string, position: string | null): Promise<boolean> {
  return runAction(
    `Bookmark ${name}`,
    () =>
      post<BookmarkResponse>(pipelinePath(pipeline, '/bookmarks'), {
        name,
        ...(position === null ? {} : { position }),
        ...operatorField(),
      }),
    () => `Created bookmark ${name}.`,
    () => () => void removeBookmark(pipeline, name),
  );
}

export function deleteBookmark(pipeline: string, { name, position }: BookmarkResponse): Promise<boolean> {
  return runAction(
    `Delete bookmark ${name}`,
    () => post(pipelinePath(pipeline, '/bookmarks/delete'), { name, ...operatorField() }),
    () => `Deleted bookmark ${name}.`,
    () => () => void createBookmark(pipeline, name, position),
  );
}

export async function startReplay(pipeline: string, request: ReplayRequest): Promise<boolean> {
  if (request.dryRun !== true) {
    const note = await requestConfirmation({
      title: `Replay events of ${pipeline}${request.key === undefined ? '' : ` for key ${visible(request.key)}`}`,
      text: [
        'The handler is called again for past events, which are marked as replayed.',
        request.handler === undefined
          ? `Live events of ${request.key === undefined ? 'all keys' : 'this key'} wait until the replay has finished.`
          : 'A separate handler runs beside live traffic.',
        ...(request.allowIncomplete === true
          ? ['The replay runs even if its range lacks events. A dry run shows which.']
          : []),
        'The live offset does not move. Side effects are repeated unless the handler or its destination checks that mark.',
      ],
      confirm: 'Replay',
      danger: true,
      note: false,
    });
    if (note === null) return false;
  }
  return runAction(
    'Replay',
    () => post<ReplayResponse>(pipelinePath(pipeline, '/replays'), { ...request, ...operatorField() }),
    ({ name, dryRun }) => (dryRun ? `Started dry run ${name}.` : `Started replay ${name}.`),
  );
}

export async function stopReplay(pipeline: string, { name, id }: ReplayResponse): Promise<void> {
  await runAction(
    `Stop replay ${name}`,
    () => post<ReplayResponse>(pipelinePath(pipeline, '/replays/stop'), { name, id, ...operatorField() }),
    () => `Stopped replay ${name}. Start it again with the same name to resume it.`,
  );
}

async function removeBookmark(pipeline: string, name: string): Promise<void> {
  await runAction(
    `Delete bookmark ${name}`,
    () => post(pipelinePath(pipeline, '/bookmarks/delete'), { name, ...operatorField() }),
    () => `Deleted bookmark ${name}.`,
  );
}
