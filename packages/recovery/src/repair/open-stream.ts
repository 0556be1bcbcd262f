import { advise, strandline, type Offset, type OpenRequest, type SourceStream } from '@strandline/core';
import { inLog, PipelineError, repairOf, repairPosition, type PipelineConfig } from '@strandline/delivery';
import { planLost, RepairPlan } from './plan.js';
import { RepairStream } from './repair-stream.js';
import { ReusedIds } from './reused-ids.js';

/**
 * Opens the source. If the offset lies in a repair, the stream delivers the repair's remaining rows first, and then the
 * log. The source knows nothing of repairs, so it is given only the log position at which it is to continue.
 */
export async function openStream(
  config: PipelineConfig,
  { repairOnly = false, ...request }: OpenRequest & { readonly repairOnly: boolean | undefined },
): Promise<SourceStream> {
  const last: { claimed?: Offset } = {};
  const stream = await config.source.open({
    ...request,
    load: async () => {
      const offset = await request.load();
      if (repairOnly && repairOf(offset?.watermark) === null)
        throw new PipelineError(
          'PIPELINE_OFFSET_MOVED',
          'Another process has finished the repair, or has moved the offset.',
          advise`Run ${strandline('verify')} again.`,
        );
      return offset && inLog(offset);
    },
    claim: async (seed, server) => {
      last.claimed = await request.claim(seed, server);
      return inLog(last.claimed);
    },
  });
  const { claimed: offset } = last;
  const saved = repairOf(offset?.watermark);
  if (offset === undefined || saved === null) return stream;
  try {
    // After a failover that has discarded log but no event, the source resumes at the fork, before the repair's log
    // position. The repair must use that earlier position too. The next saved offset names the new timeline, on which
    // the old position would skip events that were never read.
    const { watermark: start } = stream.offset;
    const after = stream.compare(start, saved.log) < 0 ? { ...saved, log: start } : saved;
    const { pipeline, signal, log } = request;
    const lists = config.deadLetters?.idLists?.();
    if (lists === undefined) throw planLost(after);
    const plan = new RepairPlan(lists, pipeline, after.plan);
    const size = await plan.size(after);
    const outbox = await config.source.outbox({ pipeline, signal, log });
    const remaining = size - after.row;
    if (plan.start !== null) log.info({ remaining, from: plan.start.note.pipeline }, 'catching up');
    else if (outbox === null) throw planLost(after);
    else log.info({ remaining, order: outbox.order }, 'delivering missing rows from the table');
    const parks = config.onUndeliverable === 'park';
    const allowsIncomplete = config.startFrom?.allowIncomplete === true;
    const reused = new ReusedIds(plan, (position) =>
      config.source.reader({ pipeline, signal, log, from: { after: position, identity: stream.identity } }),
    );
    const rows = {
      plan,
      size,
      reused,
      outbox,
      history: config.history?.store,
      after,
      log,
      parks,
      isUnattended: !repairOnly,
      allowsIncomplete,
    };
    return new RepairStream({
      ...rows,
      stream,
      offset: { ...offset, watermark: repairPosition(after) },
      thenLog: !repairOnly,
    });
  } catch (error) {
    await stream.close();
    throw error;
  }
}
