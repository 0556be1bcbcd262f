import { databaseOf, SOURCE_OPERATION, type OperationCheckpoints, type OnDoubt } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { withRequestFields } from '../support/request-fields.js';
import { overlay } from '../support/overlay.js';

/**
 * The config as one operation sees it, such as a start, `verify` or a replay. Its source is pinned to one server and reuses its
 * sessions, and a change of server fails the next call with a transient error. Other sources than our SQL ones have no such view.
 *
 * @param current a signal that aborts when the operation has ended. Later calls are as independent as those of `config`.
 * @param onDoubt receives the doubts of all its readers
 */
export function inOperation(
  config: PipelineConfig,
  current: () => AbortSignal,
  onDoubt?: OnDoubt,
): PipelineConfig {
  const { source, deadLetters } = config;
  if (databaseOf(source) === undefined) return config;
  const pinned = {
    ...config,
    source: withRequestFields(source, () => ({ [SOURCE_OPERATION]: current(), onDoubt })),
  };
  if (deadLetters?.checkpoints === undefined) return pinned;
  const store: OperationCheckpoints = deadLetters.checkpoints;
  const server = store.server?.bind(store);
  const calls: OperationCheckpoints = {
    load: (pipeline, operation = current()) => store.load(pipeline, operation),
    ...(server && { server: (operation = current()) => server(operation) }),
  };
  return {
    ...pinned,
    deadLetters: overlay(deadLetters, { checkpoints: overlay(deadLetters.checkpoints, calls) }),
  };
}
