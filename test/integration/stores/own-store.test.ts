import { MemoryDeadLetters, sourceKinds, testOutbox, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { Pipelines } from '../shared/pipelines.js';

test.each(sourceKinds)(
  "on %s, a user's own store without state() or a history gets a pause that outlasts its process",
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using pipelines = new Pipelines(outbox);
    const letters = new MemoryDeadLetters();
    // Without controls, like Redis and files.
    const define = () =>
      pipelines.define(pipelines.record, {
        deadLetters: letters.store(),
        offsets: Object.assign(pipelines.shared.offsets, { controls: undefined, instances: undefined }),
      });
    const first = define();
    await first.start();
    expect(first.history).toBeNull();
    await define().control.pause();
    await pipelines.stop(first);

    const second = define();
    await second.start();
    const ids = await outbox.insert([{ key: 'a' }]);
    await waitUntil('the event waits', () => second.status().unsettled === 1);
    expect(pipelines.ids).toEqual([]);
    await define().control.resume();
    await pipelines.untilHandled(ids);
  },
);
