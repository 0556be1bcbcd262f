import type { HeldKey } from '@strandline/core';
import { z } from 'zod';
import { endSchema, startSchema } from './options.js';

const noteSchema = z.object({
  from: startSchema,
  to: endSchema,
  type: z.string().optional(),
  handler: z.string().optional(),
  allowIncomplete: z.boolean().default(false),
  acceptOrder: z.boolean().optional(),
  fromTable: z.boolean().default(false),
  /** Set for a replay of several keys, whose list is in the SQL store. */
  several: z.literal(true).optional(),
  /** Names the entries that were placed in one write. An owner that has one of them has all, and confirms them with one receipt. */
  group: z.string().optional(),
  /** Absent if a release up to 0.7.0 began the run. */
  mode: z.enum(['replay', 'rebuild']).optional(),
  /** Set for a rebuild. In a note without `mode`, it means what `former-runs.ts` says. */
  strict: z.literal(true).optional(),
  /**
   * Set if the destination clears the keys. An owner that started before the config got `clearsOnRebuild` learns from
   * this that it must finish the replay as a rebuild.
   */
  remote: z.literal(true).optional(),
  /**
   * The saved progress no longer matches the projection, so the next attempt starts over. It names the process that has
   * spoiled it: another replay that has cleared some of the keys, or an attempt that may not end cleanly.
   */
  spoiledBy: z.string().optional(),
  /** Whether the pipeline's owner finishes the replay if its process disappears. */
  automatic: z.boolean(),
  /** Where a replay stores that instead. An owner of 0.7.0 would finish it by its own rules, and sees false above. */
  replay: z.object({ automatic: z.boolean() }).optional(),
  /** The replay has joined the queue of replays for the same keys. Later ones wait for it. */
  queued: z.boolean().optional(),
});

/** The note of a replay hold, as JSON: with the entry's name and key, all that is needed to resume the replay. */
export type HoldNote = z.infer<typeof noteSchema>;

/** Caches the last parsed note, because the thousands of entries of a group have the same one. */
let lastNote: { readonly text: string; readonly parsed: HoldNote } | undefined;

export function noteOf({ note }: HeldKey): HoldNote | null {
  try {
    if (lastNote?.text !== note) {
      const { replay, ...stored } = noteSchema.parse(JSON.parse(note));
      lastNote = { text: note, parsed: { ...stored, ...replay } };
    }
    return lastNote.parsed;
  } catch {
    return null;
  }
}

export function noteText(note: Partial<HoldNote>): string {
  const { mode, automatic } = note;
  return JSON.stringify(mode === 'replay' ? { ...note, automatic: false, replay: { automatic } } : note);
}

export function withNote(entry: HeldKey, change: Partial<HoldNote>): HeldKey {
  return { ...entry, note: noteText({ ...noteOf(entry), ...change }) };
}

/** `withNote` for the entries of a group. */
export function withNotes(entries: Iterable<HeldKey>, change: Partial<HoldNote>): HeldKey[] {
  const changed = new Map<string, string>();
  return Array.from(entries, (entry) => {
    const note = changed.get(entry.note) ?? withNote(entry, change).note;
    changed.set(entry.note, note);
    return { ...entry, note };
  });
}
