import type { HeldKey } from '@strandline/core';
import { hashedKey, receiptOf, replayHolds, type Session } from '@strandline/delivery';
import { z } from 'zod';

/** Keeps an instance report small. With more handlers still running, the receipt waits until they are fewer. */
const MAX_BUSY = 200;

const receiptSchema = z.object({ hold: z.string(), busy: z.array(z.string()) });
const detailsSchema = z.object({ replayHolds: z.array(receiptSchema) });

/**
 * An owner's confirmation that it starts no live handler under a replay hold. `busy` has digests of the keys that still
 * run.
 */
type Receipt = z.infer<typeof receiptSchema>;

/** The receipts for the replay holds that all these sessions obey. */
export function receiptsOf(sessions: readonly Session[]): readonly Receipt[] {
  const [first = [], ...others] = sessions.map(({ controls }) =>
    replayHolds(controls?.current ?? { held: [] }),
  );
  return first.flatMap(({ entry, key }) => {
    const hold = receiptOf(entry);
    if (!others.every((holds) => holds.some((other) => receiptOf(other.entry) === hold))) return [];
    const running = sessions
      .flatMap(({ dispatcher }) => dispatcher.inFlight.keys())
      .filter((one) => one === (key ?? one));
    return running.length > MAX_BUSY ? [] : [{ hold, busy: running.map((one) => busyDigest(entry, one)) }];
  });
}

export function receiptsIn(details: unknown): readonly Receipt[] {
  return detailsSchema.safeParse(details).data?.replayHolds ?? [];
}

export function busyDigest({ at }: HeldKey, key: string): string {
  return hashedKey(key, at);
}
