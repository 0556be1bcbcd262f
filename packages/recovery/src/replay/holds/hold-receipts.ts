import type { HeldKey } from '@strandline/core';
import { hashedKey, replayHolds, type Session } from '@strandline/delivery';
import { z } from 'zod';
import { noteOf } from '../request/hold-note.js';

/*
 * Storing a hold does not stop live events at once. The owner may be another process, which has yet to read the hold,
 * or is in the middle of a handler call for a held key.
 *
 * The owner therefore confirms each hold with a receipt in its instance report. If a replay holds the keys a and b
 * while the handler of a is running, the receipt lists a as busy. The replay may then begin with b, and waits with a
 * until a later report no longer lists it. Reports have only digests of the keys.
 */

/** Keeps an instance report small. With more handlers still running, the receipt for all keys waits until they are fewer. */
const MAX_BUSY = 200;

const receiptSchema = z.object({ hold: z.string(), busy: z.array(z.string()) });
const reportSchema = z.object({
  replayHolds: z.array(receiptSchema),
  replayHoldsSaved: z.boolean(),
});

/**
 * An owner's confirmation that it starts no live handler under a replay hold. `busy` has digests of the keys that still
 * run.
 */
type Receipt = z.infer<typeof receiptSchema>;

/**
 * The fields that an owner adds to its instance report while it obeys replay holds. `replayHoldsSaved` says that every
 * event that it has handled of the held keys, apart from the busy keys, is saved in the offset and the dead letters.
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
  if (first.length === 0) return [];
  const inFlight = new Set(sessions.flatMap(({ dispatcher }) => dispatcher.inFlight.keys()));
  const ofOthers = others.map((holds) => new Set(holds.map(({ entry }) => receiptOf(entry))));
  const receipts = new Map<string, Receipt>();
  for (const { entry, key } of first) {
    const hold = receiptOf(entry);
    const running = key === undefined ? [...inFlight] : [key].filter((one) => inFlight.has(one));
    if (running.length > MAX_BUSY || !ofOthers.every((holds) => holds.has(hold))) continue;
    const receipt = receipts.get(hold) ?? { hold, busy: [] };
    receipt.busy.push(...running.map((one) => busyDigest(entry, one)));
    receipts.set(hold, receipt);
  }
  return [...receipts.values()];
}

/** Names a hold in an instance report, without its key. */
function receiptOf(entry: HeldKey): string {
  return noteOf(entry)?.group ?? hashedKey(entry.key, entry.at);
}

/** The receipts that a report has for these entries, and whether none is missing. */
export function receiptsFor(
  entries: Iterable<HeldKey>,
  report: HoldReport | undefined,
): { readonly own: readonly Receipt[]; readonly isComplete: boolean } {
  const receipts = new Map(report?.replayHolds.map((receipt) => [receipt.hold, receipt]));
  const found = new Set<Receipt | undefined>();
  for (const entry of entries) found.add(receipts.get(receiptOf(entry)));
  return { own: [...found].filter((receipt) => receipt !== undefined), isComplete: !found.has(undefined) };
}

export function holdReportIn(details: unknown): HoldReport | undefined {
  return reportSchema.safeParse(details).data;
}

export function busyDigest({ at }: HeldKey, key: string): string {
  return hashedKey(key, at);
}
