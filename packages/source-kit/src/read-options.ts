import { isUndeliverable, type ReadOptions, type SourceBatch } from '@strandline/core';

/** Applies `ReadOptions` to batches that may contain undeliverable events. */
export function withReadOptions(
  batches: AsyncGenerator<SourceBatch>,
  options: ReadOptions | undefined,
): AsyncGenerator<SourceBatch> {
  return options?.undeliverable === 'include' ? batches : untilUndeliverable(batches);
}

async function* untilUndeliverable(batches: AsyncIterable<SourceBatch>): AsyncGenerator<SourceBatch> {
  for await (const batch of batches) {
    const event = batch.events.find(isUndeliverable);
    if (event === undefined) {
      yield batch;
      continue;
    }
    const events = batch.events.slice(0, batch.events.indexOf(event));
    if (events.length > 0) yield { events, passed: null };
    throw event.undeliverable('');
  }
}
