import { hash, randomUUID } from 'node:crypto';
import {
  callRecordOf,
  canonicalJson,
  eventsIn,
  recordedTimeOf,
  type IdListStore,
  type OutboxEvent,
  type Position,
  type Witness,
} from '@strandline/core';
import {
  CallContext,
  callInParts,
  handleOnly,
  isLogPosition,
  type AnyHandler,
  type Rebuilt,
} from '@strandline/delivery';
import { type NoteOf } from '../ledger/kind.js';
import { Ledger, PagedList } from '../ledger/ledger.js';
import { REBUILT, WITNESSES } from '../ledger/records.js';
import { checksumOf } from './entries.js';

type Note = NoteOf<typeof REBUILT>;

/**
 * The mark of a key that a rebuild has left to the live pipeline, because one of its events failed.
 *
 * An inbox may have recorded that event, or a later one, in live delivery before the key was cleared. It would then
 * skip the event, although its effect is gone. The live pipeline therefore delivers the key as part of the rebuild's
 * run, so that the inbox uses the run's records instead.
 */
export const LEFT = '';

/** By key. */
export type Marks = ReadonlyMap<string, ReadonlySet<string>>;

/**
 * The mark of a rebuilt event: a digest of its id, type and payload.
 *
 * The position cannot serve, because an event can have one position as a dead letter and another in a replay, and a
 * failover reuses positions. The payload is put in a canonical form, because a migration can rewrite its JSON in the
 * table while dead letters and the log keep the old spelling.
 */
export function rebuiltDigestOf(
  { id, type, payloadText: text }: OutboxEvent,
  payloadText = canonicalJson(text),
): string {
  return hash('sha256', `${String(checksumOf({ type, payloadText }))} ${id}`, 'base64url').slice(0, 12);
}

/** The marks that may be stored for an event. Version 0.4.0 stored the digest of the payload's exact text. */
function rebuiltDigestsOf(event: OutboxEvent): string[] {
  return [rebuiltDigestOf(event), rebuiltDigestOf(event, event.payloadText)];
}

/**
 * The parked and pending events that rebuilds have delivered in place of the live pipeline.
 *
 * Suppose that event 3 waits in the live pipeline while its key is rebuilt. The rebuild delivers 1, 2 and 3. Once the
 * key is released, the live pipeline would apply 3 a second time. So the rebuild first stores a mark for 3 in an id
 * list, and the live pipeline settles a marked event without calling the handler.
 *
 * The owner removes a list once none of its events can come again.
 */
export class RebuiltEvents implements Rebuilt {
  witnesses: readonly Witness[] = [];
  readonly #store: IdListStore;
  readonly #pipeline: string;
  readonly #compare: (a: Position, b: Position) => number;
  readonly #lists = new Map<string, Note & { readonly marks: Marks }>();

  constructor(store: IdListStore, pipeline: string, compare: (a: Position, b: Position) => number) {
    this.#store = store;
    this.#pipeline = pipeline;
    this.#compare = compare;
  }

  /** Reads the lists that are new. */
  async load(): Promise<void> {
    const ledger = await Ledger.read(this.#store, this.#pipeline);
    this.witnesses = ledger.each(WITNESSES).flatMap(([, some]) => some);
    for (const [id, note] of ledger.each(REBUILT)) {
      if (this.#lists.has(id)) continue;
      const marks = new Map<string, Set<string>>();
      for (const [key, mark] of await ledger.list(REBUILT, id).items(note.pages))
        marks.set(key, (marks.get(key) ?? new Set<string>()).add(mark));
      this.#lists.set(id, { ...note, marks });
    }
  }

  /** Stores a list. Its note is written after its pages, so a reader finds the whole list or none. */
  async add(marks: Marks, end: Omit<Note, 'pages' | 'order'>): Promise<void> {
    const list = new PagedList(this.#store, this.#pipeline, REBUILT, randomUUID());
    const pages = await list.write(pairsOf(marks));
    const order = 1 + Math.max(0, ...[...this.#lists.values()].map((known) => known.order));
    if (pages > 0) await list.writeNote({ pages, order, ...end });
  }

  has(event: OutboxEvent): boolean {
    for (const { until, committedBy, marks } of this.#lists.values())
      if (
        marks.has(event.key) &&
        rebuiltDigestsOf(event).some((mark) => marks.get(event.key)?.has(mark)) &&
        (!this.#isBefore(until, event.position) || recordedTimeOf(event.transaction) <= committedBy)
      )
        return true;
    return false;
  }

  guard(handle: AnyHandler): AnyHandler {
    return (input, ctx) => {
      if (this.#lists.size === 0) return handle(input, ctx);
      const rest = eventsIn(input).filter((event) => {
        const isRebuilt = this.has(event);
        if (isRebuilt) callRecordOf(ctx)?.markIgnored(event);
        return !isRebuilt;
      });
      if (rest.every((event) => this.#runOf(event) === undefined))
        return handleOnly(handle, rest, [input, ctx]);
      return callInParts(handle, [input, ctx], {
        events: rest,
        kindOf: this.#runOf,
        begin: (id) => {
          if (ctx instanceof CallContext)
            ctx.setReplayRun(
              id === undefined ? undefined : { id, rebuilds: this.#pipeline, isRebuild: true },
            );
        },
      });
    };
  }

  async removeSettled(
    confirmed: Position,
    haveDeadLetters: (keys: readonly string[]) => Promise<boolean>,
  ): Promise<void> {
    for (const [id, { until, marks }] of this.#lists) {
      if (
        !isLogPosition(confirmed) ||
        this.#isBefore(confirmed, until) ||
        (await haveDeadLetters([...marks.keys()]))
      )
        continue;
      await new PagedList(this.#store, this.#pipeline, REBUILT, id).remove();
      this.#lists.delete(id);
    }
  }

  /** The run id of the latest rebuild that has left the event's key to the live pipeline. */
  readonly #runOf = ({ key }: OutboxEvent): string | undefined => {
    let latest: Note | undefined;
    for (const list of this.#lists.values())
      if (list.marks.get(key)?.has(LEFT) === true && list.order >= (latest?.order ?? 0)) latest = list;
    return latest?.run;
  };

  #isBefore(a: Position, b: Position): boolean {
    return isLogPosition(a) && isLogPosition(b) && this.#compare(a, b) < 0;
  }
}

function* pairsOf(marks: Marks): Generator<(readonly [string, string])[]> {
  for (const [key, ofKey] of marks) yield [...ofKey].map((mark) => [key, mark]);
}
