import type { HeldKey } from '@strandline/core';
import { hashedKey, receiptOf, replayHolds, type Session } from '@strandline/delivery';
import { z } from 'zod';

/** Keeps an instance report small. With more handlers still running, the receipt waits until they are fewer. */
const MAX_BUSY = 200;

const receiptSchema = z.object({ hold: z.string(), busy: z.array(z.string()) });
const reportSchema = z.object({
  replayHolds: z.array(receiptSchema),
  replayHoldsSaved: z.boolean().optional(),
});

/**
 * An owner's confirmation that it starts no live handler under a replay hold. `busy` has digests of the keys that still
 * run.
 */
type Receipt = z.infer<typeof receiptSchema>;

/**
 * What an owner adds to its instance report while it obeys replay holds. `replayHoldsSaved` says that the offset and the dead
 * letters have all that it has handled of the held keys that are not busy. Version 0.4.0 does not report it.
 */
export type HoldReport = z.infer<typeof reportSchema>;

export function holdReportOf(sessions: readonly Session[]): HoldReport | undefined {
  const receipts = receiptsOf(sessions);
  if (receipts.length === 0) return undefined;
  const saved = sessions.map(({ holdFlush }) => holdFlush.ensureSaved());
  return { replayHolds: receipts, replayHoldsSaved: !saved.includes(false) };
}

/** The receipts for the replay holds that all these sessions obey. */
function receiptsOf(sessions: readonly Session[]): Receipt[] {
  const [first = [], ...others] = sessions.map(({ controls }) =>
    replayHolds(controls?.current ?? { held: [] }),
  );
  const inFlight = first.length === 0 ? [] : sessions.flatMap(({ dispatcher }) => dispatcher.inFlight.keys());
  return first.flatMap(({ entry, key }) => {
    const hold = receiptOf(entry);
    if (!others.every((holds) => holds.some((other) => receiptOf(other.entry) === hold))) return [];
    const running = inFlight.filter((one) => one === (key ?? one));
    return running.length > MAX_BUSY ? [] : [{ hold, busy: running.map((one) => busyDigest(entry, one)) }];
  });
}

export function holdReportIn(details: unknown): HoldReport | undefined {
  return reportSchema.safeParse(details).data;
}

export function busyDigest({ at }: HeldKey, key: string): string {
  return hashedKey(key, at);
}
