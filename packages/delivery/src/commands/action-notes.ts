import type { StoryAction } from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import type { OperationsContext } from './context.js';

/** The most events that one command notes its action for. It can cover a million. */
export const NOTED_EVENTS = 10_000;

/**
 * Adds an operator's action to the stories of these events. The action is done, so a failure only costs the note.
 *
 * @param name the stored name of one of the pipeline's logs
 */
export async function noteAction(
  { history, log }: OperationsContext,
  name: string,
  ids: readonly string[],
  ...actions: readonly StoryAction[]
): Promise<void> {
  const notes = ids.slice(0, NOTED_EVENTS).map((id) => ({ id, committedAt: null, actions }));
  await history?.addStories?.(name, notes).catch((error: unknown) => {
    log.warn({ err: errorFields(error) }, 'the command has taken effect, but the history will not show it');
  });
}
