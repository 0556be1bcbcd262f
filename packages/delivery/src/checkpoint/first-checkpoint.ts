import { isDeepStrictEqual } from 'node:util';
import type { CheckpointStore, Offset, SourceIdentity, SourceStream } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { SessionWitnesses } from '../engine/witnesses.js';
import { inLog } from '../support/position.js';
import { checkpointId, ownerIdentity, recordsOf, unbound, type Records } from '../support/progress.js';
import { rangesOn } from './ahead.js';
import { checkpointsOf, type ClaimedProgress } from './progress.js';

export interface FirstCheckpoint {
  readonly store: CheckpointStore;
  /** The server of the store; null if the store cannot name it. */
  readonly server: string | null;
  readonly id: string;
  /** The checkpoint that the saved offset names, if its settled ranges still hold. */
  readonly follows: string | null;
  readonly identity: SourceIdentity;
  readonly witnesses?: string | undefined;
  /** The last owner ended between a checkpoint and its offset. In an idle log, nothing else would make that catch up. */
  readonly isOffsetBehind: boolean;
  /** The session's settled ranges without those that were ahead of the checkpoint, whose events the history may lack. */
  readonly ranges: Offset['completed'];
}

/** The witnesses of the effects that a start from this progress would not apply again. */
export function savedWitnesses({ saved, server, owner, behind }: ClaimedProgress): SessionWitnesses {
  // After a failover of the store, the events ahead of the checkpoint come again, so an inbox beside it may lack their effects.
  const ahead = behind === null && saved !== null ? recordsOf(saved.identity).ahead : undefined;
  const texts = [owner?.checkpoint?.witnesses, ahead?.server === server ? ahead.witnesses : undefined];
  return new SessionWitnesses(texts.join(' '));
}

/** Stores where a session begins, before it admits an event. Null if the pipeline keeps no checkpoints. */
export async function firstCheckpoint(
  config: PipelineConfig,
  stream: SourceStream,
  progress: ClaimedProgress,
  records: Records,
): Promise<FirstCheckpoint | 'fenced' | null> {
  const store = checkpointsOf(config);
  if (store === undefined) return null;
  const { saved, offset: claimed, server } = progress;
  const { epoch, revision, watermark } = stream.offset;
  // After a fork, or when the source renumbers its rows, it drops ranges. A repair only divides them where it meets the log.
  const endsOf = (offset: Offset): string[] => inLog(offset).completed.map(({ last }) => last);
  const holds =
    saved !== null &&
    watermark === claimed?.watermark &&
    isDeepStrictEqual(claimed.completed, rangesOn(server, saved)) &&
    isDeepStrictEqual(endsOf(stream.offset), endsOf(claimed));
  const follows = holds ? (recordsOf(saved.identity).checkpoint ?? null) : null;
  // The store has failed over since the offset was claimed with the ranges that applied to the former server.
  if (((await store.server?.()) ?? null) !== server) return 'fenced';
  const witnesses = savedWitnesses(progress).text;
  const first = {
    ...(witnesses !== undefined && { witnesses }),
    id: checkpointId(epoch, revision),
    follows,
    identity: unbound(ownerIdentity(stream, records)),
  };
  const result = await store.save({ pipeline: storedAs(config), epoch }, { ...first, watermark });
  if (result === 'fenced') return result;
  const ranges = (holds && recordsOf(saved.identity).ahead?.server === server ? saved : stream.offset)
    .completed;
  return { ...first, store, server, ranges, isOffsetBehind: holds && saved.watermark !== watermark };
}
