import {
  isUndeliverable,
  type LogReader,
  type OutboxEvent,
  type Position,
  type ReadOptions,
  type SourceBatch,
} from '@strandline/core';
import { parkable, UNKNOWN_KEY, type PipelineConfig, type PipelineFilter } from '@strandline/delivery';
import type { EventFilter } from '../request/options.js';
import type { ReplayRange } from '../request/range.js';

/** The key and type filters of a replay or tail, and the pipeline's `filter` where that applies. */
export interface EventSelection extends EventFilter, ReadOptions {
  readonly pipelineFilter?: PipelineFilter | undefined;
  /**
   * Selects the keys of a group, in place of the key and type filters and before the pipeline's `filter`. Events of
   * other keys are not counted as skipped, because another group may replay them.
   */
  readonly hasKey?: ((key: string) => boolean) | undefined;
  /** Counts the events that do not match. */
  readonly tally?: { skipped: number };
  /** Leaves out further events, after all other filters. */
  readonly narrow?: ((events: readonly OutboxEvent[]) => Promise<readonly OutboxEvent[]>) | undefined;
}

/** A reader stops at an undeliverable event if the pipeline does. */
export function readOptionsOf({ onUndeliverable }: Pick<PipelineConfig, 'onUndeliverable'>): ReadOptions {
  return { undeliverable: onUndeliverable === 'park' ? 'include' : 'throw' };
}

export type LogEnd = Pick<ReplayRange, 'until' | 'before'>;

/** Reads a log up to a position, with its undeliverable events. */
export function readThrough(
  reader: LogReader,
  until: Position,
  hasKey?: (key: string) => boolean,
): AsyncGenerator<SourceBatch> {
  return new LogSlice(reader, { undeliverable: 'include', hasKey }, { until, before: null }).read();
}

/** Reads the events of a log that match a filter, up to an end. Events that do not match count as passed. */
export class LogSlice {
  /** Is given the events of each batch that have another key or type than the wanted ones. */
  onOthers: ((events: readonly OutboxEvent[]) => void) | undefined;
  readonly #reader: LogReader;
  readonly #filter: EventSelection;
  readonly #end: LogEnd | null;
  readonly #matchesAll: boolean;
  #position: Position;
  #isOver = false;

  constructor(reader: LogReader, filter: EventSelection, end: LogEnd | null) {
    this.#reader = reader;
    this.#filter = filter;
    this.#end = end;
    this.#matchesAll = filter.key === undefined && filter.type === undefined;
    this.#position = reader.start;
  }

  /** How far the log was read. */
  get position(): Position {
    return this.#position;
  }

  /** The end of the slice was reached. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Yields the matching events. The last batch passes the last position that was read. Call it only once. */
  async *read(): AsyncGenerator<SourceBatch> {
    const { undeliverable = 'throw', narrow, tally } = this.#filter;
    for await (const batch of this.#reader.read({ undeliverable })) {
      const { events, passed } = this.#select(batch);
      const wanted = narrow === undefined ? events : await narrow(events);
      if (tally) tally.skipped += events.length - wanted.length;
      yield { events: wanted, passed };
      if (this.#isOver) return;
    }
  }

  #select(batch: SourceBatch): SourceBatch {
    const reach = this.#reachOf(batch);
    const events: OutboxEvent[] = [];
    const others: OutboxEvent[] = [];
    for (const event of batch.events.map(parkable)) {
      this.#isOver = this.#isBeyond(event, reach);
      if (this.#isOver) break;
      this.#position = event.position;
      const isOfGroup = this.#filter.hasKey?.(event.key) !== false;
      const matches = isOfGroup && this.#matches(event);
      if (!matches) others.push(event);
      if (matches && this.#filter.pipelineFilter?.rejects(event) !== true) events.push(event);
      else if (isOfGroup && this.#filter.tally) this.#filter.tally.skipped += 1;
    }
    this.onOthers?.(others);
    if (this.#isOver) return { events, passed: this.#position };
    if (batch.passed !== null) this.#position = batch.passed;
    if (reach === 'end' && this.#end !== null)
      this.#isOver = this.#reader.compare(this.#position, this.#end.until) >= 0;
    return { events, passed: this.#isOver ? this.#position : batch.passed };
  }

  /** Whether the batch may reach the end. Its last position decides that, which saves comparing each event. */
  #reachOf({ events, passed }: SourceBatch): 'inside' | 'end' {
    const last = passed ?? events.at(-1)?.position;
    if (this.#end === null || last === undefined) return 'inside';
    return this.#reader.compare(last, this.#end.until) < 0 ? 'inside' : 'end';
  }

  #isBeyond({ position, transaction }: OutboxEvent, reach: 'inside' | 'end'): boolean {
    if (this.#end === null) return false;
    const { until, before } = this.#end;
    if (before !== null && transaction.commitTime >= before) return true;
    return reach === 'end' && this.#reader.compare(position, until) > 0;
  }

  /**
   * Applies the key and type filters. If an undeliverable event's key or type could not be read, it matches any filter
   * for that field, so that the event is not left out unnoticed.
   */
  #matches(event: OutboxEvent): boolean {
    if (this.#matchesAll) return true;
    const { key, type } = event;
    const filter = this.#filter;
    const hasKey = (filter.key ?? key) === key || key === UNKNOWN_KEY;
    return hasKey && ((filter.type ?? type) === type || (type === null && isUndeliverable(event)));
  }
}
