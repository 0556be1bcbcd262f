import { callRecordOf, warning, type HandlerContext, type OutboxEvent } from '@strandline/core';
import {
  without,
  type Database,
  type InboxConnection,
  type InboxRecords,
  type OpenTransaction,
} from './database.js';
import { digestsOf, sortedDistinct } from './digests.js';
import type { HeldClaims } from './held-claims.js';
import type { LastingRecords } from './lasting-records.js';
import type { ValidOptions } from './options.js';
import { unrecorded, withOrigins, type EventDigests } from './origins.js';
import type { Passed } from './same-name.js';
import type { Requirement, WitnessCheck } from './witness-check.js';

/** What a transaction has found of its events. */
export interface Recorded extends Pick<OpenTransaction, 'unrecordFrom'> {
  /** The events that were not recorded before, in order. */
  readonly fresh: readonly OutboxEvent[];
  readonly passed: Passed;
  /** Gives the pipeline the transaction's witness. */
  readonly committed: () => void;
}

/** A transaction has not found these witnesses. */
export interface Lacking {
  readonly lacking: readonly string[];
}

/** The records of some events, and the digests of each event. The live ones are those that a rebuild inserts as well. */
export interface EventRecords {
  readonly records: ReturnType<typeof recordsOf>;
  readonly digests: readonly EventDigests[];
  readonly live: InboxRecords | undefined;
  readonly liveDigests: readonly EventDigests[];
}

/** What a transaction is about to send. */
export interface Plan {
  readonly own: EventRecords;
  readonly required: Requirement | null;
  /** Its own records, with the witnesses. */
  readonly records: InboxRecords;
}

/** Chooses the records of a call's events, inserts them, and tells which events are new. */
export class Recorder {
  readonly #database: Database<unknown>;
  readonly #claims: HeldClaims;
  readonly #lasting: LastingRecords;
  readonly #witnesses: WitnessCheck | null;
  readonly #name: string | null;
  readonly #keep: number;

  constructor(
    database: Database<unknown>,
    options: ValidOptions,
    claims: HeldClaims,
    lasting: LastingRecords,
  ) {
    this.#database = database;
    this.#claims = claims;
    this.#lasting = lasting;
    this.#witnesses = lasting.witnesses;
    this.#name = options.name;
    this.#keep = options.keep;
  }

  /** A rebuild has its own records for each run, and so has a replay to another handler, unless the inbox has a `name`. */
  recordsFor(events: readonly OutboxEvent[], ctx: HandlerContext): EventRecords {
    const isLasting = this.#lasting.isUsedBy(ctx);
    const run = isLasting ? null : ctx.replayRun;
    const call = callRecordOf(ctx);
    const server = call?.outboxServer ?? null;
    const digests = withOrigins(events, digestsOf(events, run?.id), server);
    // Live events that were waiting during a rebuild must not be applied on top of it.
    const rebuilds = run ? (this.#name ?? run.rebuilds) : null;
    const liveDigests = rebuilds === null ? [] : withOrigins(events, digestsOf(events), server);
    const live = rebuilds === null ? undefined : recordsOf(this.#claims.nameFor(ctx, rebuilds), liveDigests);
    // The live pipeline can continue the run of a rebuild, so its records are under that pipeline's name.
    const name =
      (run?.isRebuild === true ? rebuilds : null) ??
      this.#name ??
      (isLasting ? call?.eventsOf : null) ??
      ctx.pipeline;
    const records = recordsOf(this.#claims.nameFor(ctx, name), digests);
    return { records, digests, live, liveDigests };
  }

  /** Call it just before the transaction begins. */
  plan(events: readonly OutboxEvent[], own: EventRecords, ctx: HandlerContext): Plan {
    const required = this.#witnesses?.required(own.records.inbox, events, ctx) ?? null;
    const { digests: witnesses = [], lead = 0 } = required ?? {};
    return { own, required, records: { ...own.records, witnesses, lead } };
  }

  async insert(
    connection: InboxConnection<unknown>,
    events: readonly OutboxEvent[],
    { own: { records, digests, live, liveDigests }, required, records: planned }: Plan,
    ctx: HandlerContext,
  ): Promise<Recorded | Lacking> {
    const found = await connection.record(planned, live, ctx);
    const { existing, existingAlso, related, lacking } = found;
    if (lacking.length > 0) return { lacking };
    const ignored = required && (await this.#lasting.ignoredOf(events));
    let fresh = events;
    let kept = events.length;
    const committed = (): void => {
      if (required === null) return;
      const withEffects = new Set(events.slice(0, kept).filter((event) => ignored?.has(event) !== true));
      this.#witnesses?.committed(required, { ...found, events, digests, fresh, withEffects }, ctx);
    };
    const unrecordFrom = async (event: OutboxEvent): Promise<void> => {
      kept = events.indexOf(event);
      await unrecord(connection, records, existing, digests.slice(0, kept));
      if (live !== undefined) await unrecord(connection, live, existingAlso, liveDigests.slice(0, kept));
    };
    const passed = { database: this.#database, inbox: records.inbox, digests: records.digests, skipped: [] };
    if (existing.length === 0 && !records.hasRepeats) return { fresh, passed, unrecordFrom, committed };
    const onDoubt = ({ table, id }: OutboxEvent): void => {
      ctx.log.warn(
        {
          table,
          id,
          ...warning(
            'INBOX_CONFIG',
            "If the ids have started over, rebuild the event's key. Otherwise correct the clock of the inbox's server.",
          ),
        },
        "Skipped an event that is newer than an earlier release's record of its id. Either the inbox's clock is behind, or the ids have started over.",
      );
    };
    fresh = unrecorded(events, digests, existing, related, { keep: this.#keep, onDoubt });
    const applied = new Set<OutboxEvent | undefined>(fresh);
    const skipped = digests.flatMap(({ id, origin }, index) =>
      applied.has(events[index]) ? [] : (origin ?? id),
    );
    return { fresh, passed: { ...passed, skipped }, unrecordFrom, committed };
  }
}

/** Deletes the records that the transaction has inserted, except those of the kept events. Two events can have one record. */
async function unrecord(
  connection: InboxConnection<unknown>,
  { inbox, digests: all }: InboxRecords,
  existing: readonly string[],
  kept: readonly EventDigests[],
): Promise<void> {
  const digests = without(all, [...existing, ...recordsOf(inbox, kept).digests]);
  if (digests.length > 0) await connection.unrecord({ inbox, digests });
}

/** `hasRepeats`: two of the events have the same id. */
function recordsOf(
  inbox: string,
  events: readonly EventDigests[],
): InboxRecords & { readonly hasRepeats: boolean } {
  const all: string[] = [];
  for (const { id, origin } of events) {
    all.push(id);
    if (origin !== null) all.push(origin);
  }
  const digests = sortedDistinct(all);
  return { inbox, digests, hasRepeats: digests.length < all.length };
}
