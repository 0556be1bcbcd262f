import type { BookmarkResponse, ReplayResponse } from '@strandline/admin';
import { pipelinePath, post } from '../api/client.ts';
import { visible } from '../text/visible.ts';
import { planAndStart, type RunRequest } from './planned-run.ts';
import { runAction, operatorField } from './run-action.ts';

/** A point in the log, in the API's format. */
export type LogTarget =
  | 'earliest'
  | { readonly bookmark: string }
  | { readonly position: string }
  | { readonly time: string };

export interface ReplayRequest extends RunRequest {
  readonly from: LogTarget;
  readonly to?: 'now' | Exclude<LogTarget, 'earliest'>;
  readonly type?: string;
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

export function startReplay(pipeline: string, request: ReplayRequest): Promise<boolean> {
  const title = `Replay events of ${pipeline}${request.key === undefined ? '' : ` for key ${visible(request.key)}`}`;
  return planAndStart(pipeline, 'replay', request, title);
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
