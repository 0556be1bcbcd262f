import { advise, remoteClearingOf, type Remedy } from '@strandline/core';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import { listsOf } from '../../history/notes.js';
import { commandLineOf, replayCommand } from './command.js';
import { isPartial, type ReplayRequest } from './options.js';

/**
 * The advice to rebuild the keys whose events a replay is for. A replay of all keys after a bookmark, for example, becomes
 * `rebuild --keys-changed-since` that bookmark.
 */
export function useRebuild(request: ReplayRequest, config: PipelineConfig): Remedy {
  const line = commandLineOf(request);
  const hasIndex = config.partitioned === undefined && listsOf(config) !== undefined;
  const isRecent = hasIndex && line.keys === undefined && request.from !== 'earliest';
  const since = line.since ?? (isRecent ? line.from : undefined);
  const rebuild = replayCommand({ ...line, mode: 'rebuild', since, restart: request.restart }, config.name);
  const keys = line.keys !== undefined || since !== undefined ? 'the keys' : 'all keys';
  return advise`To clear ${keys} and deliver all their events, run ${rebuild}.`;
}

/** `useRebuild` after an inbox's refusal. The replay may have allowed an incomplete range, but a rebuild would lose effects by that. */
export function useWholeRebuild(request: ReplayRequest, config: PipelineConfig): Remedy {
  return afterAddingHook(useRebuild({ ...request, allowIncomplete: false }, config), config);
}

/** A config without the hook would refuse the rebuild, and advise the replay again. */
export function afterAddingHook(rebuild: Remedy, { code }: PipelineConfig): Remedy {
  if (code.current?.onReplayStart !== undefined) return rebuild;
  return advise`${rebuild} Add onReplayStart to the config first, because that hook does the clearing (docs/guides/projections.md).`;
}

/**
 * Refuses a replay in a config with `onReplayStart`. The hook shows that a handler keeps a projection, and a replay clears
 * nothing, so it would count its events twice.
 *
 * A part of the events can still be wanted, as when the handler has missed exactly those. The operator says so with
 * `allowIncomplete`, and an inbox knows it by itself. The whole range is always refused, because it can only be meant as a rebuild.
 *
 * @param isInbox every event reaches an inbox that skips those which it has applied
 */
export function refuseRepeats(request: ReplayRequest, config: PipelineConfig, isInbox: boolean): void {
  const { mode, former, filter, allowIncomplete } = request;
  if (mode === 'rebuild' || former !== undefined || config.code.current?.onReplayStart === undefined) return;
  const facts = { key: filter.key };
  if (!isPartial(request))
    throw new PipelineError(
      'REPLAY_REFUSED',
      'The config has onReplayStart, and a replay clears nothing, so it would apply every event a second time or have no effect. Nothing was changed.',
      useRebuild(request, config),
      facts,
    );
  if (!allowIncomplete && !isInbox)
    throw new PipelineError(
      'REPLAY_INCOMPLETE',
      'The range or the type leaves out events of the replayed keys, so the replay could not restore what onReplayStart clears. Nothing was changed.',
      useRebuild(request, config),
      facts,
    );
}

/**
 * For a replay that has reached an inbox through the user's function. It ends for good.
 *
 * @param handled the events that the handler has finished before
 */
export function hiddenInboxError(
  request: ReplayRequest,
  config: PipelineConfig,
  handled: number,
): PipelineError {
  const before =
    handled === 0 ? '' : ` Other parts of the handler have had ${String(handled)} of the events again.`;
  return new PipelineError(
    'REPLAY_REFUSED',
    `The handler calls an inbox from a function, where a replay cannot check the inbox's records, so it could apply events a second time or out of order. That inbox has refused.${before} No key stays held.`,
    advise`Make the inbox itself the handler, or a route of route(), and replay again. ${useWholeRebuild(request, config)}`,
  );
}

/** Throws `REPLAY_CONFIG` for a rebuild in which nothing would clear the keys. */
export function refuseUncleared(request: ReplayRequest, { name, code }: PipelineConfig): void {
  if (request.mode === 'replay' || code.current === null || code.current.onReplayStart !== undefined) return;
  const remote = remoteClearingOf(request.userHandler ?? code.current.handle);
  if (remote?.isDeclared === true) return;
  const resend = replayCommand({ ...commandLineOf(request), mode: 'replay', fromTable: false }, name);
  const clear =
    remote?.remedy ??
    'Add onReplayStart: ({ key }) => …, which clears that key, or all keys if it is undefined.';
  throw new PipelineError(
    'REPLAY_CONFIG',
    remote === undefined
      ? `The pipeline ${name} has no onReplayStart, so a rebuild could not clear its projection.`
      : `Nothing in the config of ${name} clears a key at the destination, so a rebuild would be dropped as duplicates or applied twice.`,
    advise`${clear} To send the events again without clearing, run ${resend}.`,
  );
}
