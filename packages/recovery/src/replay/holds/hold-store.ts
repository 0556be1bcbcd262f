import type {
  Controls,
  HeldKey,
  InstanceReport,
  Logger,
  PipelineOffsets,
  SourceIdentity,
} from '@strandline/core';
import { editControls, InstanceReporter, NAMED_HANDLERS, type Session } from '@strandline/delivery';
import { z } from 'zod';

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
  /** Throws if no owner has checked the log of a new server yet, and it fails the check. */
  checkServer(present: SourceIdentity): Promise<void>;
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
