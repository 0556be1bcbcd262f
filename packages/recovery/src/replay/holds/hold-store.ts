import type { Controls, HeldKey, InstanceReport, Logger, PipelineOffsets } from '@strandline/core';
import { editControls, InstanceReporter, NAMED_HANDLERS, type Session } from '@strandline/delivery';
import { z } from 'zod';
import { endSchema, startSchema } from '../request/options.js';

/** The parts of a pipeline that a replay through the live handler coordinates with. */
export interface ReplayHost {
  readonly name: string;
  readonly offsets: PipelineOffsets;
  /** The id under which this process reports. */
  readonly instance: string;
  sessions(): readonly Session[];
  /** Whether a process holds the source's lock. False if the source cannot tell. */
  isOwned(): Promise<boolean>;
  checkIdentity(dryRun: boolean): Promise<void>;
}

const noteSchema = z.object({
  from: startSchema,
  to: endSchema,
  type: z.string().optional(),
  handler: z.string().optional(),
  allowIncomplete: z.boolean().default(false),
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

/**
 * Changes the stored list of held keys. The sessions of this process see the change at once. `edit` returns null for no
 * change, and may run again.
 */
export async function editHolds(
  live: ReplayHost,
  edit: (held: readonly HeldKey[]) => readonly HeldKey[] | null,
): Promise<void> {
  await editControls(live.offsets.controls, live.name, live.sessions(), (read: Controls) => {
    const held = edit(read.held);
    return held && { paused: read.paused, held };
  });
}

const heartbeatSchema = z.object({ replay: z.string(), by: z.string() });

/** A process that runs a replay through the live handler. `by` is the same as in its hold, or the id of a `NameLock`. */
export type Heartbeat = z.infer<typeof heartbeatSchema> & Pick<InstanceReport, 'host' | 'pid'>;

/** Replays report under a name of their own, because they are not processes of the pipeline. */
export function heartbeatName({ name }: ReplayHost): string {
  return name.endsWith(NAMED_HANDLERS) ? name : name + NAMED_HANDLERS;
}

/**
 * The host for rebuilds through a named handler, which keep their holds under a separate name. No owner obeys those
 * holds: they only keep such rebuilds from overlapping each other.
 */
export function apartFrom(live: ReplayHost): ReplayHost {
  return { ...live, name: heartbeatName(live), sessions: () => [], isOwned: () => Promise.resolve(false) };
}

/** Creates the heartbeat of a replay's process. The caller starts it. */
export function heartbeatOf(
  live: ReplayHost,
  details: Pick<Heartbeat, 'replay' | 'by'>,
  log: Logger,
): InstanceReporter {
  return new InstanceReporter({
    register: live.offsets.instances,
    pipeline: heartbeatName(live),
    log,
    snapshot: () => ({ state: 'replaying', epoch: null, details }),
  });
}

export async function heartbeats(live: ReplayHost): Promise<readonly Heartbeat[]> {
  const reports = await live.offsets.instances.list(heartbeatName(live));
  return reports.flatMap(({ host, pid, details }) => {
    const { data } = heartbeatSchema.safeParse(details);
    return data === undefined ? [] : [{ ...data, host, pid }];
  });
}
