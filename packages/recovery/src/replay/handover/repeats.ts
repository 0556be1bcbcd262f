import type { OutboxEvent } from '@strandline/core';
import { isLogPosition, type PipelineConfig } from '@strandline/delivery';
import { isLogSpan } from '../../history/spans.js';
import { maxReadKeys } from '../../history/stretches.js';
import { rebuiltDigestOf } from '../../history/rebuilt-events.js';
import { nameOf } from './discarded-events.js';

/**
 * Recognizes the events that the history has recorded twice, so that a rebuild applies them once.
 *
 * Suppose that a pipeline has handled events 1 and 2, is reset, and starts with a second snapshot or with `startFrom`.
 * The handler gets both events again, and the history then reads 1, 2, 1, 2.
 *
 * Only a span of table rows that is not the history's first span can have such copies, so only the events of those
 * spans are tracked.
 */
export class Repeats {
  /** By `nameOf`: the contents that the rebuild has seen. */
  readonly #seen = new Map<string, string[]>();

  /** @param keys undefined for all */
  static async read(
    { history, name }: PipelineConfig,
    keys: readonly string[] | undefined,
  ): Promise<Repeats> {
    const repeats = new Repeats();
    const spans = (await history?.store.state(name))?.spans ?? [];
    const step = maxReadKeys({ history });
    const wanted = keys && new Set(keys);
    for (const { id: span } of spans.slice(1).filter((one) => !isLogSpan(one)))
      for (let from = 0; from < (keys?.length ?? 1); from += step) {
        const read = { span, keys: keys?.slice(from, from + step), content: false };
        // A store may ignore `keys`.
        for await (const page of history?.store.read(name, read) ?? [])
          for (const entry of page)
            if (wanted?.has(entry.key) !== false) repeats.#seen.set(nameOf(entry), []);
      }
    return repeats;
  }

  get arePossible(): boolean {
    return this.#seen.size > 0;
  }

  /**
   * Call it once for each event, in order. An event of the log is never a copy: if it equals an earlier event, it has
   * reused that id.
   */
  isCopy(event: OutboxEvent): boolean {
    const marks = this.arePossible ? this.#seen.get(nameOf(event)) : undefined;
    if (marks === undefined) return false;
    if (marks.includes(rebuiltDigestOf(event))) return !isLogPosition(event.position);
    marks.push(rebuiltDigestOf(event));
    return false;
  }
}
