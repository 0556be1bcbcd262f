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

/**
 * Begins a new log ahead of the comparison, if no part of the old one can be read and `mayRestart` agrees. The repair
 * then compares the table only once. Returns undefined if it has changed nothing.
 */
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
 * Switches the pipeline's SQL store to the log in which a repair continues: the `kept` log, or else a new one that is
 * begun here.
 *
 * After a restore or a failover that lost commits, an old position can name a different event in the new log. A dead
 * letter at position 90 must still precede a new event at 60. So unless the new log continues the old one, the dead
 * letters and the history's spans are moved before it.
 *
 * The relation of the two logs is determined first, because beginning a new log replaces the old slot, which is the
 * evidence of a restore.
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
      // A SQL store that has gone back in time may have spans of an even earlier log than the offset's. Those count as
      // unrelated.
      relationTo: ({ identity }): Promise<LogRelation> =>
        Promise.resolve(isSameLog(identity, offset.identity, 'any') ? relation : { kind: 'unrelated' }),
    },
  );
  return resume;
}
