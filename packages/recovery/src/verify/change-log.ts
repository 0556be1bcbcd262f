import type { LogRelation, OffsetChange } from '@strandline/core';
import { inLog, isSameLog, moveEarlierDeadLetters, relationTo } from '@strandline/delivery';
import { HistoryNotes } from '../history/notes.js';
import { claimHistory } from '../history/open-history.js';
import type { Restarted } from './comparison.js';
import {
  loadBaseline,
  loadOffset,
  type CheckedOffset,
  type LockedContext,
  type VerifyContext,
} from './context.js';
import { readRemainingLog, type RemainingLog } from './remaining-log.js';

export async function restartIfLost(
  context: LockedContext,
  mayRestart: (lost: RemainingLog) => Promise<boolean>,
): Promise<Restarted | undefined> {
  await loadOffset(context);
  await loadBaseline(context);
  const log = await readRemainingLog(context, null);
  if (log.gap?.kind !== 'lost' || log.resume !== null || !(await mayRestart(log))) return undefined;
  await context.confirmLock();
  return { ...log, resume: await changeLog(context, log.offset, null) };
}

/**
 * Moves the SQL store to a log that was kept, or else begins a new one. The old log is related to it first, because the
 * old slot is the evidence of a restore.
 */
export async function changeLog(
  context: VerifyContext,
  offset: CheckedOffset,
  kept: OffsetChange | null,
): Promise<OffsetChange> {
  const { config, source, recovery, deadLetters, pipeline, signal, log } = context;
  const opening = { pipeline, signal, log };
  const relation = await relationTo(source, opening, offset, offset.identity);
  const resume = kept ?? { ...(await recovery.restart()), completed: [] };
  if (context.refuted) await (await HistoryNotes.read(context.lists, pipeline)).setRefuted(resume);
  if (relation.kind === 'same') return resume;
  const state = await source.inspect(opening);
  const compare = state.compare.bind(state);
  await moveEarlierDeadLetters(deadLetters, { pipeline, relation, compare, signal });
  const recorded = await config.history.store.state(pipeline);
  await claimHistory(
    config.history,
    { pipeline, epoch: recorded?.epoch ?? 0 },
    {
      identity: resume.identity,
      compare,
      marks: [inLog(offset)],
      // A store that has gone back may still be on the log before the offset's.
      relationTo: ({ identity }): Promise<LogRelation> =>
        Promise.resolve(isSameLog(identity, offset.identity, 'any') ? relation : { kind: 'unrelated' }),
    },
  );
  return resume;
}
