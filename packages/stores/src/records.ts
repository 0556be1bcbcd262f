import type { Offset, OffsetChange } from '@strandline/core';
import { z } from 'zod';

/*
 * The fields that the stores' records have in common. Each store adds its own, such as a format number. The order of the
 * fields decides which one an error about a damaged record names.
 */

export const identitySchema = z.record(z.string(), z.string());

export const changeSchema = z.object({
  identity: identitySchema,
  watermark: z.string(),
  completed: z.array(z.object({ first: z.string(), last: z.string() })),
});

export const replacedSchema = z.object({ offset: changeSchema.nullable(), replacedAt: z.string() });

/** Without the name, which Redis stores as the hash field. */
export const bookmarkSchema = z.object({
  position: z.string(),
  identity: identitySchema,
  committedAt: z.string().nullable(),
  createdAt: z.string(),
});

const command = { by: z.string(), at: z.string(), note: z.string() };

export const controlsSchema = z.object({
  paused: z.object(command).nullable(),
  held: z.array(z.object({ key: z.string(), ...command })),
});

/** Drops the epoch, revision and time of an offset. */
export function changeOf({ identity, watermark, completed }: OffsetChange): OffsetChange {
  return { identity, watermark, completed };
}

/** Whether the stored offset is the one that was read. A store that was lost and recreated can repeat its counters. */
export function isSameOffset(stored: Offset | null, read: Offset | null): boolean {
  if (stored === null || read === null) return stored === read;
  return (
    stored.epoch === read.epoch &&
    stored.revision === read.revision &&
    stored.watermark === read.watermark &&
    stored.savedAt === read.savedAt
  );
}
