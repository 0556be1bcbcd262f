import type { SourceIdentity } from '@strandline/core';
import { z } from 'zod';
import { json, kind, orNull, type NoteOf } from './kind.js';

const [text, number] = [z.string(), z.number()];
const identity = z.custom<SourceIdentity>((value) => typeof value === 'object' && value !== null);
const offset = z.object({ identity, watermark: text });

const integer = text.regex(/^-?\d+$/);
const horizon = z.object({
  /** No checked row was written by this transaction or a later one, unless it looks recent. */
  transaction: integer,
  /** The `RowTally` of the checked rows. */
  rows: number,
  sum: integer,
  /** The history has their events up to this position, in spans up to this one. The log ended there when they had been read. */
  watermark: text,
  span: number,
  logEnd: offset,
  /** A hash of the baseline and the mapping. */
  subject: text,
  /** Whether any of the rows is in the history, and whether the baseline has an id that no row has. */
  hasEvents: z.boolean(),
  lacksOlderRows: z.boolean(),
  /** The entry before the `RecentEntries`; null if there is none. */
  newest: z.object({ span: number, after: text }).nullable(),
});
const horizonState = z.object({
  horizon: horizon.nullable(),
  /** Why the last check has stored no horizon. */
  problem: text.optional(),
  /** Unix milliseconds: when that check ended, and when the next one may read the recent rows, or all. */
  at: number,
  restsUntil: z.object({ recent: number, all: number }),
});
/** The rows that a comparison after a failover need not read, as `verify/horizon.ts` explains. The owner, 0.7.0. */
export const HORIZON = kind('horizon', { note: orNull(json(horizonState)) });
export type HorizonState = NonNullable<NoteOf<typeof HORIZON>>;
export type Horizon = NonNullable<HorizonState['horizon']>;
