import { backoff } from '@strandline/core';
import { duration } from '@strandline/core/schemas';
import { z } from 'zod';
import { MAX_TIMEOUT } from './validation.js';

const count = z.number().int().positive();
const milliseconds = z.number().min(1).max(MAX_TIMEOUT);

const scheduleSchema = z.strictObject({
  initialDelay: duration(milliseconds),
  maxDelay: duration(milliseconds),
});

export const parkingSchema = z.strictObject({
  limits: z.strictObject({ perKey: count, inAll: count }).default({ perKey: 100_000, inAll: 1_000_000 }),
  poll: duration(milliseconds.min(10)).default(1_000),
  schedule: scheduleSchema.nullable().default({ initialDelay: 30_000, maxDelay: 900_000 }),
  concurrency: count.max(1_000).optional(),
  acceptKeyMapping: z.string().optional(),
});

/** The wait of a key that has run out of retries `rounds` times before. */
export function slowRetryDelay(schedule: z.output<typeof scheduleSchema>, rounds: number): number {
  return backoff(schedule.initialDelay, schedule.maxDelay, rounds);
}
