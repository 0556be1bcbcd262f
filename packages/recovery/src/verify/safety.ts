import type { LogReaderRequest, LogRelation, OffsetSeed, Source } from '@strandline/core';
import { relationTo } from '@strandline/delivery';
import type { Compared } from './comparison.js';
import type { VerifyContext } from './context.js';

/*
 * The conditions for a repair without an operator. An automatic repair must deliver every missing event, in order
 * within its key. If the rows of a gap may have been deleted, for example, it would continue after a loss that nobody
 * has noticed. The pipeline then stops instead, with one of the sentences below, in which "It" is the automatic repair.
 */

const UNUSABLE: Readonly<Record<LogRelation['kind'], string>> = {
  unrelated: 'It needs the same database system, but this is another one, or it was restored.',
  forked: 'It needs every handled commit, but the database has lost some.',
  same: 'It only replaces a log that is lost, and giving up this one is for an operator to decide.',
};

/** Why a log that exists, but does not continue the offset, is not repaired automatically. */
export async function whyUnusable(
  source: Source,
  opening: Omit<LogReaderRequest, 'from'>,
  offset: OffsetSeed,
): Promise<string> {
  return UNUSABLE[(await relationTo(source, opening, offset, offset.identity)).kind];
}

/** The condition that keeps a gap from being repaired without an operator; null if there is none. */
export async function whyUnsafe(
  context: VerifyContext,
  { report, log, gaps, gapDoubts }: Compared,
): Promise<string | null> {
  const { gap, missing, undeliverable, risks } = report;
  if (gap?.kind === 'unusable')
    return `${await whyUnusable(context.source, context, log.offset)} ${gap.problem}`;
  if (await mayBeRestored(context, log))
    return 'It must know that no handled commit was lost, but the SQL store has gone back in time without a failover, as after a restore.';
  if (gapDoubts.length > 0)
    return `It needs the missing rows to be in the table. ${gapDoubts.map(({ problem }) => problem).join(' ')}`;
  if (risks.length > 0) return `It needs confirmation. ${risks.join(' ')}`;
  if (gaps.some(({ isCovered }) => !isCovered) && missing > 0)
    return 'The offset was moved past an earlier part of the log, whose rows a repair would deliver too.';
  return undeliverable > 0
    ? `${String(undeliverable)} of the missing rows cannot be turned into events.`
    : null;
}

/**
 * Whether the database may have been restored from a backup: the SQL store has gone back in time, no log is left to
 * read, and no failover explains that. Positions cannot show a restore, because the restored log can grow past the
 * offset, and without a slot nothing reveals that it now has other transactions.
 */
export async function mayBeRestored(
  context: VerifyContext,
  { offset, resume }: Pick<Compared['log'], 'offset' | 'resume'>,
): Promise<boolean> {
  if (offset.behind !== 'SQL store' || resume !== null) return false;
  const { source, pipeline, signal, log } = context;
  return (await relationTo(source, { pipeline, signal, log }, offset, offset.identity)).kind !== 'forked';
}
