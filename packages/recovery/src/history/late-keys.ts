import { randomUUID } from 'node:crypto';
import type { HistoryFence, IdListStore, OutboxEvent } from '@strandline/core';
import type { HistoryConfig } from '@strandline/delivery';
import { Ledger, PagedList, type ListOf } from '../ledger/ledger.js';
import { LATE, LATE_SINCE } from '../ledger/records.js';

/*
 * `rebuild --keys-changed-since 10:00` needs every key that had an event handled after 10:00. The history says when it wrote its
 * entries, and most events have settled by then. Three kinds are handled later, and would leave no trace of that:
 *
 * - a dead letter, such as one that was parked at 9:00 and retried at 11:00;
 * - an event that was held or retrying when its entry was written;
 * - an event that is read again, after a crash or after the offset was moved back.
 *
 * The owner notes the id of such a _late_ event with the time, before it removes the dead letter or the pending mark. So at any
 * moment the event is either still unsettled in the stores, or noted. Other events cost nothing.
 */

/** Milliseconds. An event that settles sooner after its entry was written is not late. A search looks back that much further. */
export const LATE_AFTER = 500;

/** A page is written again for each addition until it has this many ids, so that a few ids at a time do not take a row each. */
const OPEN_PAGE = 100;
const MAX_PAGE = 2_000;
/** The history has the epoch of the last claim that succeeded, which can be some starts ago. */
const KEPT_EPOCHS = 10;
const DAY = 86_400_000;

type Item = readonly [at: number, id: string];

/** One session's or replay's writer of the late events. It begins a list for each day on which it has any. */
export class LateEvents {
  readonly #lists: IdListStore;
  readonly #pipeline: string;
  #open: { list: ListOf<typeof LATE>; until: number; page: number; items: readonly Item[] } | null = null;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(lists: IdListStore, pipeline: string) {
    this.#lists = lists;
    this.#pipeline = pipeline;
  }

  /** Resolves when the ids are stored, and earlier calls have ended. After a failure, call it again. */
  add(ids: readonly string[]): Promise<void> {
    const written = this.#writing.then(() => this.#write(ids));
    this.#writing = written.catch(() => undefined);
    return written;
  }

  /** `add` for dead letters. One event of each key is enough, and the entry of the last one expires last. */
  readonly addKeysOf = (events: readonly OutboxEvent[]): Promise<void> =>
    this.add([...new Map(events.map(({ key, id }) => [key, id])).values()]);

  async #write(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return;
    const at = Date.now();
    if (this.#open === null || at >= this.#open.until) {
      const list = new PagedList(this.#lists, this.#pipeline, LATE, randomUUID());
      await list.writeNote(at + DAY);
      this.#open = { list, until: at + DAY, page: 0, items: [] };
    }
    const open = this.#open;
    for (let from = 0; from < ids.length; from += MAX_PAGE) {
      const items = [...open.items, ...ids.slice(from, from + MAX_PAGE).map((id): Item => [at, id])];
      await open.list.write([items], open.page);
      if (items.length < OPEN_PAGE) open.items = items;
      else [open.page, open.items] = [open.page + 1, []];
    }
  }
}

/**
 * Records that this owner notes late events. Call it before the history is claimed. If the history's last owner did not, as one
 * of 0.7.0, the notes are complete only from now on.
 *
 * @param isFirstStart is asked if there is no history. The notes of a new pipeline are complete since the time 0.
 */
export async function beginNoting(
  ledger: Ledger,
  { store }: HistoryConfig,
  { pipeline, epoch }: HistoryFence,
  isFirstStart: () => Promise<boolean>,
): Promise<void> {
  const note = ledger.get(LATE_SINCE);
  // No other owner can have come in between, which spares a takeover the queries below.
  if (note?.epochs.at(-1) === epoch - 1) {
    await ledger.set(LATE_SINCE, { since: note.since, epochs: [...note.epochs.slice(-KEPT_EPOCHS), epoch] });
    return;
  }
  const state = await store.state(pipeline);
  const known = state && notedSince(ledger, state.epoch);
  // The claim may fail, and the history then keeps the epoch that it has.
  const epochs = state === null || known === null ? [epoch] : [state.epoch, epoch];
  const since = state === null && (await isFirstStart()) ? 0 : (known ?? Date.now());
  await ledger.set(LATE_SINCE, { since, epochs });
}

/** The time from which every late event is noted; null if the owner with this epoch notes none. */
export function notedSince(ledger: Ledger, epoch: number): number | null {
  const note = ledger.get(LATE_SINCE);
  return note?.epochs.includes(epoch) === true ? note.since : null;
}

/** The ids of the late events that were handled at this time or later, in pages, some more than once. */
export async function* lateIds(ledger: Ledger, since: number): AsyncGenerator<readonly string[]> {
  for (const [name, until] of ledger.each(LATE))
    if (until > since)
      for await (const page of ledger.list(LATE, name).pages())
        yield page.flatMap(([at, id]) => (at >= since ? id : []));
}

/** Removes the lists whose events are all past the retention. */
export async function expireLateEvents(
  lists: IdListStore,
  pipeline: string,
  retention: number,
): Promise<void> {
  const ledger = await Ledger.read(lists, pipeline);
  for (const [name, until] of ledger.each(LATE))
    if (until < Date.now() - retention) await ledger.list(LATE, name).remove();
}
