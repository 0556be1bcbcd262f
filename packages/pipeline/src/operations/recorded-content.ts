import { recordedTimeOf, type HistoryEntry, type OutboxEvent } from '@strandline/core';
import {
  errorFields,
  ROWS_PER_QUERY,
  type CompleteHistory,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';
import { erasedRecords, HistoryNotes, listsOf, Restorer } from '@strandline/recovery';

/**
 * Why the content of a recorded event is unknown. `deleted`: it is erased, its row is gone, or the source has no table. `changed`: the row has
 * another key, type or payload than the event had. `unreadable`: the outbox or the history could not be queried.
 */
export type MissingContent = 'deleted' | 'changed' | 'unreadable';

type Found = readonly [HistoryEntry, OutboxEvent | MissingContent];

/** Reads the events behind the entries of one key as a replay would: from the history if it has their content, or else from the outbox. */
export class RecordedContent {
  readonly #context: OperationsContext;
  readonly #config: PipelineConfig;
  readonly #store: CompleteHistory;

  constructor(context: OperationsContext, config: PipelineConfig, store: CompleteHistory) {
    this.#context = context;
    this.#config = config;
    this.#store = store;
  }

  /** Yields each entry once, in no particular order. Only a page of payloads is in memory. */
  async *of(pipeline: string, entries: readonly HistoryEntry[]): AsyncGenerator<Found> {
    const { source, name, signal, log } = this.#context;
    const left = new Set(entries);
    if (left.size === 0) return;
    let restorer: Restorer | undefined;
    try {
      const { keysChangedAt } = await HistoryNotes.read(listsOf(this.#config), pipeline);
      restorer = new Restorer(source, { pipeline: name, signal, log }, keysChangedAt, {
        store: this.#store,
        pipeline,
      });
      for (const entry of await erasedRecords(this.#store, pipeline, entries))
        if (left.delete(entry)) yield [entry, 'deleted'];
      for await (const [entry, kept] of this.#kept(pipeline, [...left]))
        for await (const [, event] of restore(restorer, [kept])) if (left.delete(entry)) yield [entry, event];
      for await (const found of restore(restorer, [...left])) if (left.delete(found[0])) yield found;
    } catch (error) {
      // The states and times are still of use while the source is down.
      log.warn({ err: errorFields(error) }, 'cannot read the content of recorded events');
      for (const entry of left) yield [entry, 'unreadable'];
    } finally {
      await restorer?.close();
    }
  }

  /** The entries whose content the history has, each with a copy that includes it. */
  async *#kept(
    pipeline: string,
    entries: readonly HistoryEntry[],
  ): AsyncGenerator<readonly [HistoryEntry, HistoryEntry]> {
    if (entries.length === 0) return;
    const nameOf = ({ id, position, checksum }: HistoryEntry): string =>
      JSON.stringify([id, position, checksum]);
    const wanted = new Map(entries.map((entry) => [nameOf(entry), entry]));
    const since = entries.reduce(
      (time, { transaction }) => Math.min(time, Date.parse(recordedTimeOf(transaction))),
      Infinity,
    );
    for (const { id: span } of (await this.#store.state(pipeline))?.spans ?? []) {
      const pages = this.#store.read(pipeline, {
        span,
        key: entries[0]?.key,
        content: true,
        skip: ({ latest }) => Date.parse(latest) < since,
      });
      for await (const page of pages)
        for (const kept of page) {
          const entry = wanted.get(nameOf(kept));
          if (entry !== undefined && kept.content !== null) yield [entry, kept];
        }
    }
  }
}

async function* restore(restorer: Restorer, entries: readonly HistoryEntry[]): AsyncGenerator<Found> {
  for (let from = 0; from < entries.length;) {
    const { events, failed, count } = await restorer.restorePage(entries.slice(from, from + ROWS_PER_QUERY));
    const restored = [...events];
    for (const entry of entries.slice(from, from + count)) {
      const why = failed.find((one) => one.entry === entry)?.why;
      yield [
        entry,
        (why === undefined ? restored.shift() : undefined) ?? (why === 'changed' ? why : 'deleted'),
      ];
    }
    from += count;
  }
}
