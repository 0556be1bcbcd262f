import type { Position } from '@strandline/core';
import { z } from 'zod';

/** Makes a new pipeline begin in the history of another one, which has the same outbox, mapping and stores. */
export interface StartFromOptions {
  /** The name of the other pipeline, which may be running or stopped. Where it has never run, this one starts with the outbox's rows. */
  readonly pipeline: string;
  /** The first event is the one after this point: a bookmark of that pipeline, a time, a position, or its first event. */
  readonly at:
    | 'earliest'
    | { readonly bookmark: string }
    | { readonly time: string }
    | { readonly position: Position };
  /** With `earliest`: begins with the outbox rows that are older than the history. */
  readonly fromTable?: boolean;
  /** Starts even if the range lacks events. */
  readonly allowIncomplete?: boolean;
}

const text = z.string().min(1, 'must not be empty');

export const startFromSchema = z
  .strictObject({
    pipeline: text,
    at: z.union(
      [
        z.literal('earliest'),
        z.strictObject({ bookmark: text }),
        z.strictObject({ time: text }),
        z.strictObject({ position: text }),
      ],
      "must be 'earliest', { bookmark }, { time } or { position }",
    ),
    fromTable: z.boolean().default(false),
    allowIncomplete: z.boolean().default(false),
  })
  .refine(({ at, fromTable }) => at === 'earliest' || !fromTable, {
    path: ['fromTable'],
    error: "needs at: 'earliest'",
  });

export type StartFromConfig = z.output<typeof startFromSchema>;
